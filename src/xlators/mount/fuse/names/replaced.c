/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/replaced.h"

#include <errno.h>
#include <fcntl.h>

#include "core/env.h"
#include "fop/cluster_keys.h"

enum {
    TRIES_MAX = 100,
    PAUSE_MS_MAX = 25,
    /* Linux adds O_LARGEFILE, which has no name here. */
    OPEN_FLAGS = O_ACCMODE | O_APPEND | O_DIRECT | O_SYNC | O_NOATIME | O_NONBLOCK,
};
#define WAIT_NS (60 * NS_PER_S) /* for the second look-up: its brick may be away */
#define REMOVAL_NS (2 * NS_PER_S) /* this mount's own, which may wait for a recall */
#define KEEP_NS (5 * NS_PER_S)  /* for the OPEN that follows it */

/* Under fuse->mutex. A slot is free when its time is over and it holds nothing. */
static struct replaced *slot_of_locked(struct fuse *fuse, int32_t pid)
{
    for (unsigned i = 0; i < FUSE_REPLACED_MAX; i++)
        if (fuse->names.replaced[i].until_ns && fuse->names.replaced[i].pid == pid)
            return &fuse->names.replaced[i];
    return NULL;
}

static struct replaced *slot_free_locked(struct fuse *fuse)
{
    for (unsigned i = 0; i < FUSE_REPLACED_MAX; i++)
        if (!fuse->names.replaced[i].until_ns)
            return &fuse->names.replaced[i];
    return NULL;
}

/* *ret_fd: what it held, to be closed without the mutex. */
static void slot_end_locked(struct fuse *fuse, struct replaced *slot, struct fd **ret_fd)
{
    *ret_fd = slot->fd;
    *slot = (struct replaced){};
    fuse->names.replaced_count--;
}

/* Ends the first slot that is over at now_ns. false: there is none. */
static bool slot_expire(struct fuse *fuse, uint64_t now_ns)
{
    AUTO(fd) fd = NULL;

    HOLD(&fuse->mutex);
    for (unsigned i = 0; i < FUSE_REPLACED_MAX; i++) {
        struct replaced *slot = &fuse->names.replaced[i];
        if (slot->until_ns && slot->until_ns <= now_ns) {
            slot_end_locked(fuse, slot, &fd);
            return true;
        }
    }
    return false;
}

void replaced_drop_all(struct fuse *fuse)
{
    while (slot_expire(fuse, UINT64_MAX))
        ;
}

void replaced_expire(struct fuse *fuse)
{
    while (fuse->names.replaced_count > 0 && slot_expire(fuse, env_now_ns()))
        ;
}

void replaced_note(struct request *req, uint32_t flags)
{
    struct fuse *fuse = req->fuse;
    const int32_t pid = (int32_t)req->in.pid;

    if (!pid) /* all threads that the mount's process cannot see have the number 0 */
        return;
    HOLD(&fuse->mutex);
    struct replaced *slot = slot_of_locked(fuse, pid) ?: slot_free_locked(fuse);
    if (!slot)
        return; /* many at once: the others see ESTALE */
    if (!slot->until_ns) {
        *slot = (struct replaced){ .pid = pid, .flags = flags };
        fuse->names.replaced_count++;
    }
    slot->until_ns = env_now_ns() + WAIT_NS;
}

/* Linux looks twice when the name means another file than it thought: what was opened for the first
 * answer is no use when the second one is another again. */
static bool slot_wanted(struct fuse *fuse, int32_t pid, const gfid_t *gfid, uint32_t *ret_flags)
{
    AUTO(fd) former = NULL;

    if (fuse->names.replaced_count == 0)
        return false;
    HOLD(&fuse->mutex);
    struct replaced *slot = slot_of_locked(fuse, pid);
    if (!slot || (slot->fd && gfid_equal(&slot->fd->inode->gfid, gfid)))
        return false;
    former = TAKE(slot->fd);
    /* what O_TRUNC does must not be done before the kernel has allowed it */
    *ret_flags = slot->flags & ~(uint32_t)O_TRUNC;
    return true;
}

static void slot_fill(struct fuse *fuse, int32_t pid, struct fd *fd)
{
    HOLD(&fuse->mutex);
    struct replaced *slot = slot_of_locked(fuse, pid);
    if (slot && !slot->fd) {
        slot->fd = fd_ref(fd);
        slot->until_ns = MIN(slot->until_ns, env_now_ns() + KEEP_NS);
    }
}

static int file_open(struct request *req, const gfid_t *gfid, uint32_t flags)
{
    AUTO(inode) inode = inode_get(req->fuse->xl->graph->inodes, gfid);
    AUTO(fd) fd = inode ? fd_new(inode, flags, req->call.pid) : NULL;
    if (!fd)
        return -ENOMEM;
    struct open_args args = { .inode = inode, .fd = fd, .flags = flags };
    struct open_reply out = {};
    int ret = fop_open(fuse_child(req->fuse), &req->call, &args, &out);

    open_reply_fini(&out);
    if (ret >= 0)
        slot_fill(req->fuse, (int32_t)req->in.pid, fd);
    return ret;
}

static void slot_set_refused(struct request *req, const gfid_t *gfid)
{
    if (req->fuse->names.replaced_count == 0)
        return;
    HOLD(&req->fuse->mutex);
    struct replaced *slot = slot_of_locked(req->fuse, (int32_t)req->in.pid);
    if (slot)
        slot->refused = *gfid;
}

void replaced_miss(struct request *req)
{
    if (req->fuse->names.replaced_count == 0)
        return;
    HOLD(&req->fuse->mutex);
    struct replaced *slot = slot_of_locked(req->fuse, (int32_t)req->in.pid);
    if (!slot)
        return;
    slot->refused = gfid_null;
    slot->until_ns = MIN(slot->until_ns, env_now_ns() + KEEP_NS);
}

int replaced_lookup(struct request *req, const struct lookup_args *args, struct iatt *stat)
{
    uint32_t flags;

    slot_set_refused(req, &gfid_null);
    if (!S_ISREG(stat->mode) || !slot_wanted(req->fuse, (int32_t)req->in.pid, &stat->gfid, &flags))
        return 0;
    const uint64_t until_ns = env_now_ns() + REMOVAL_NS;
    for (int i = 0; i < TRIES_MAX && S_ISREG(stat->mode); i++) {
        const gfid_t tried = stat->gfid;
        int ret = file_open(req, &stat->gfid, flags);
        if (ret != -ESTALE && ret != -ENOENT)
            break; /* open, or refused for a reason that OPEN shall tell */
        struct lookup_reply out = {};
        ret = fop_lookup(fuse_child(req->fuse), &req->call, args, &out);
        *stat = out.stat;
        lookup_reply_fini(&out);
        if (ret < 0)
            return ret;
        /* The cache keeps a name until this mount's removal of it has returned. */
        if (gfid_equal(&tried, &stat->gfid) && env_now_ns() < until_ns)
            env_sleep(MIN((uint64_t)i + 1, (uint64_t)PAUSE_MS_MAX) * NS_PER_MS);
    }
    return 0;
}

struct fd *replaced_take(struct request *req, const struct inode *inode, uint32_t flags)
{
    struct fuse *fuse = req->fuse;
    AUTO(fd) fd = NULL;
    bool is_it = false;

    if (fuse->names.replaced_count == 0)
        return NULL;
    {
        HOLD(&fuse->mutex);
        struct replaced *slot = slot_of_locked(fuse, (int32_t)req->in.pid);
        if (slot) {
            is_it = slot->fd && slot->fd->inode == inode && !(flags & O_TRUNC) &&
                    !((slot->flags ^ flags) & OPEN_FLAGS);
            slot_end_locked(fuse, slot, &fd);
        }
    }
    return is_it ? TAKE(fd) : NULL;
}

bool replaced_is_noted(const struct request *req)
{
    if (req->fuse->names.replaced_count == 0)
        return false;
    HOLD(&req->fuse->mutex);
    return slot_of_locked(req->fuse, (int32_t)req->in.pid) != NULL;
}

struct fd *replaced_peek(struct request *req, const struct inode *inode)
{
    if (req->fuse->names.replaced_count == 0)
        return NULL;
    HOLD(&req->fuse->mutex);
    const struct replaced *slot = slot_of_locked(req->fuse, (int32_t)req->in.pid);
    return slot && slot->fd && slot->fd->inode == inode ? fd_ref(slot->fd) : NULL;
}

struct fd *replaced_fd_of(struct request *req, const struct inode *inode)
{
    return handle_fd_of(req->fuse, inode) ?: replaced_peek(req, inode);
}

void replaced_over(struct request *req)
{
    fd_unref(replaced_take(req, NULL, 0));
}

bool replaced_is_by_descriptor(struct request *req)
{
    if (req->fuse->names.replaced_count == 0)
        return false;
    const gfid_t *gfid = &request_inode(req)->gfid;
    HOLD(&req->fuse->mutex);
    const struct replaced *slot = slot_of_locked(req->fuse, (int32_t)req->in.pid);
    return slot && gfid_equal(&slot->refused, gfid);
}

void replaced_note_refused(struct request *req, uint32_t flags)
{
    replaced_note(req, flags);
    slot_set_refused(req, &request_inode(req)->gfid);
}

int replaced_open_unlinked(struct request *req, uint32_t flags, struct fd **ret_fd)
{
    AUTO(fd) holder = handle_fd_of(req->fuse, request_inode(req));

    return holder ? replaced_open_again(req, holder->inode, flags, ret_fd) : -ESTALE;
}

int replaced_open_again(struct request *req, struct inode *inode, uint32_t flags,
                        struct fd **ret_fd)
{
    AUTO(fd) fd = fd_new(inode, flags, req->call.pid);
    AUTO(dict) xdata = dict_new();
    if (!fd || !xdata || dict_set_int(xdata, OPEN_AGAIN_KEY, 1) < 0)
        return -ENOMEM;
    struct open_args args = { .inode = fd->inode, .fd = fd, .flags = flags, .xdata = xdata };
    struct open_reply out = {};
    int ret = fop_open(fuse_child(req->fuse), &req->call, &args, &out);

    open_reply_fini(&out);
    if (ret >= 0)
        *ret_fd = TAKE(fd);
    return MIN(ret, 0);
}
