/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/removed.h"

#include <errno.h>
#include <fcntl.h>

#include "fop/uncached.h"
#include "graph/handover/codec.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/state/inode_state.h"

#define RETRY_NS (5 * NS_PER_S)

/* --- second attempts -------------------------------------------------------------------------- */

static struct retry *retry_slot(const struct request *req)
{
    return &req->fuse->names.retries[req->in.pid % RETRYING_THREADS];
}

/* Threads that the mount cannot see all have the number 0. */
static bool is_retrying(const struct request *req)
{
    return req->in.pid && retry_slot(req)->thread == req->in.pid;
}

static void retry_add_locked(struct retry *retry, const struct inode *inode)
{
    if (inode)
        retry->keys[retry->count++ % RETRY_INODES_MAX] = gfid_key(&inode->gfid);
}

/* Linux ignores the error of a LOOKUP that verifies an entry, and repeats it within the same
 * attempt. So a directory does not count as seen because a LOOKUP in it has failed. */
static void retry_begin(const struct request *req)
{
    struct retry *retry = retry_slot(req);

    HOLD(&req->fuse->mutex);
    retry->thread = req->in.pid;
    retry->count = 0;
    retry->until_ns = env_now_ns() + RETRY_NS;
    if (req->in.opcode == FUSE_LOOKUP)
        return;
    for (unsigned i = 0; i < ARRAY_SIZE(req->subjects.inodes); i++)
        retry_add_locked(retry, req->subjects.inodes[i]);
}

static void retry_end(const struct request *req)
{
    uint32_t thread = req->in.pid;

    if (is_retrying(req))
        atomic_compare_exchange_strong(&retry_slot(req)->thread, &thread, 0);
}

/* Whether the thread has come to this inode although Linux has looked its path up again. */
static bool is_second_attempt(const struct request *req, const struct inode *inode)
{
    const struct retry *retry = retry_slot(req);

    HOLD(&req->fuse->mutex);
    if (!inode || !is_retrying(req) || env_now_ns() >= retry->until_ns)
        return false;
    for (uint32_t i = 0; i < MIN(retry->count, (uint32_t)RETRY_INODES_MAX); i++)
        if (retry->keys[i] == gfid_key(&inode->gfid))
            return true;
    return false;
}

/* ESTALE has other causes too, and those must not look like a missing name. A missing root is a
 * failed brick, not an empty volume. The cache's recall may still be under way. */
static bool is_gone(struct request *req, struct inode *inode)
{
    AUTO(dict) xdata = dict_new();
    struct stat_args args = { .inode = inode, .xdata = xdata };
    struct stat_reply out = { 0 };

    if (gfid_is_root(&inode->gfid) || !xdata || uncached_request(xdata) < 0)
        return false;
    const int ret = fop_stat(fuse_child(req->fuse), &req->call, &args, &out);
    const uint32_t links = out.stat.nlink;

    stat_reply_fini(&out);
    return ret == -ESTALE || ret == -ENOENT || (ret >= 0 && links == 0);
}

/* A regular file may have been replaced, and then its name was never missing. On a local file
 * system, only link(2) fails for that reason. */
static bool has_lost_twice(struct request *req)
{
    for (unsigned i = 0; i < ARRAY_SIZE(req->subjects.inodes); i++) {
        struct inode *inode = req->subjects.inodes[i];
        if (is_second_attempt(req, inode) &&
            (!S_ISREG(inode->type) || req->in.opcode == FUSE_LINK) && is_gone(req, inode))
            return true;
    }
    return false;
}

/* An open directory that has been removed is empty, and has nothing to sync. */
static int open_directory_result(struct request *req, int ret)
{
    const bool lists = request_is(req, OP_LISTS);

    if ((!lists && req->in.opcode != FUSE_FSYNCDIR) || !req->subjects.handles[0] ||
        !is_gone(req, req->subjects.handles[0]->fd->inode))
        return ret;
    return lists ? -ENOENT : request_reply(req, NULL, 0);
}

int removed_result(struct request *req, int ret)
{
    const bool has_path = req->subjects.inodes[0] && !req->subjects.handles[0];

    /* The kernel's entry for the source may be an old one. */
    if (ret == -ENOENT && req->in.opcode == FUSE_LINK && req->in.pid &&
        !is_second_attempt(req, req->subjects.inodes[1]))
        ret = -ESTALE;
    if (ret >= 0 && has_path && !request_is(req, OP_ON_WAY)) {
        retry_end(req);
        replaced_over(req);
    }
    if (ret != -ESTALE)
        return ret;
    if (!has_path)
        return open_directory_result(req, ret);
    if (has_lost_twice(req))
        return -ENOENT;
    retry_begin(req);
    replaced_note(req, O_RDONLY); /* an OPEN has noted its own flags already */
    return -ESTALE;
}

/* --- attributes ------------------------------------------------------------------------------- */

void removed_note_attributes(const struct request *req, struct inode *inode,
                             struct last_attributes *last, const struct iatt *stat)
{
    if (req->in.opcode == FUSE_LOOKUP && is_retrying(req)) {
        HOLD(&req->fuse->mutex);
        retry_add_locked(retry_slot(req), inode);
    }
    HOLD(&inode->slots.mutex);
    *last = (struct last_attributes){
        .mode = stat->mode,
        .uid = stat->uid,
        .gid = stat->gid,
        .rdev = stat->rdev,
        .size = stat->size,
        .sec = { stat->atime.sec, stat->mtime.sec, stat->ctime.sec },
        .nsec = { stat->atime.nsec, stat->mtime.nsec, stat->ctime.nsec },
    };
}

/* An open regular file has a handle, so in doubt it is a path whose file has been replaced. */
static bool may_stat_descriptor(const struct request *req, const struct inode *inode)
{
    const enum caller_syscall caller = caller_syscall(req);

    return caller == CALLER_STATS_DESCRIPTOR || (caller == CALLER_HIDDEN && !S_ISREG(inode->type));
}

bool removed_stat(struct request *req, struct iatt *ret_stat)
{
    struct inode *inode = request_inode(req);
    const struct inode_state *state = slot_get(&inode->slots, req->fuse->xl);

    if (!state || gfid_is_root(&inode->gfid) ||
        !(is_second_attempt(req, inode) || may_stat_descriptor(req, inode)))
        return false;
    req->cover.attr_until_ns = 0; /* a path through it must fail here again */
    HOLD(&inode->slots.mutex);
    const struct last_attributes *last = &state->names.last;
    *ret_stat = (struct iatt){
        .gfid = inode->gfid,
        .mode = last->mode,
        .uid = last->uid,
        .gid = last->gid,
        .rdev = last->rdev,
        .size = MAX(last->size, state->pages.size.extended), /* this mount may have written since */
        .atime = { last->sec[0], last->nsec[0] },
        .mtime = { last->sec[1], last->nsec[1] },
        .ctime = { last->sec[2], last->nsec[2] },
    };
    return last->mode != 0;
}

static void attributes_transfer(struct handover *state, struct last_attributes *last)
{
    HANDOVER(state, last->mode);
    HANDOVER(state, last->uid);
    HANDOVER(state, last->gid);
    HANDOVER(state, last->rdev);
    HANDOVER(state, last->size);
    for (size_t i = 0; i < ARRAY_SIZE(last->sec); i++) {
        HANDOVER(state, last->sec[i]);
        HANDOVER(state, last->nsec[i]);
    }
}

void names_inode_transfer(struct handover *state, struct names_inode *own)
{
    attributes_transfer(state, &own->last);
    HANDOVER(state, own->name_key);
    HANDOVER(state, own->parent_key);
    HANDOVER(state, own->parent_epoch);
}
