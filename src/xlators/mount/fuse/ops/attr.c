/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GETATTR, STATX, SETATTR, ACCESS, STATFS. */
#include "xlators/mount/fuse/ops/attr.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <math.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "core/env.h"
#include "core/guards.h"
#include "graph/set_id.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/crash/notes.h"
#include "xlators/mount/fuse/names/alias.h"
#include "xlators/mount/fuse/names/coherence.h"
#include "xlators/mount/fuse/names/export.h"
#include "xlators/mount/fuse/names/mount_points.h"
#include "xlators/mount/fuse/names/moved.h"
#include "xlators/mount/fuse/names/removed.h"
#include "xlators/mount/fuse/names/replaced.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/ops/tree.h"
#include "xlators/mount/fuse/pages/held_mtime.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/pages/second_walk.h"
#include "xlators/mount/fuse/pages/size.h"
#include "xlators/mount/fuse/permissions/vouch.h"
#include "xlators/mount/fuse/state/inode_state.h"
#include "xlators/mount/fuse/sync/changes.h"

enum {
    BLOCK_BYTES = 128 * 1024
}; /* st_blksize: what programs size their buffers by */

#define STATX_BTIME_BIT 0x800u
#define STATX_BASIC_BITS 0x7ffu

/* --- what the kernel knows -------------------------------------------------------------------- */
static _Atomic uint64_t *told_of(struct fuse *fuse, const struct iatt *stat)
{
    return &fuse->told[gfid_ino(&stat->gfid) % FUSE_TOLD_MAX];
}

bool attr_is_told(struct fuse *fuse, const struct iatt *stat)
{
    return *told_of(fuse, stat) == attr_digest(stat);
}

/* --- forms ------------------------------------------------------------------------------------ */

static unsigned rdev_major(const struct iatt *stat)
{
    return (unsigned)(stat->rdev >> 32);
}

static unsigned rdev_minor(const struct iatt *stat)
{
    return (unsigned)(stat->rdev & 0xffffffff);
}

/* The kernel's 32-bit form of a device number. */
static uint32_t rdev_encode(const struct iatt *stat)
{
    unsigned major = rdev_major(stat), minor = rdev_minor(stat);
    return (minor & 0xff) | major << 8 | (minor & ~0xffu) << 12;
}

static void attr_fill(struct fuse *fuse, const struct iatt *stat, struct fuse_attr *ret_attr)
{
    *told_of(fuse, stat) = attr_digest(stat);
    *ret_attr = (struct fuse_attr){
        .ino = attr_ino(fuse, stat),
        .size = stat->size,
        .blocks = stat->blocks,
        .atime = (uint64_t)stat->atime.sec,
        .mtime = (uint64_t)stat->mtime.sec,
        .ctime = (uint64_t)stat->ctime.sec,
        .atimensec = stat->atime.nsec,
        .mtimensec = stat->mtime.nsec,
        .ctimensec = stat->ctime.nsec,
        .mode = stat->mode,
        .nlink = stat->nlink,
        .uid = stat->uid,
        .gid = stat->gid,
        .rdev = rdev_encode(stat),
        .blksize = BLOCK_BYTES,
    };
}

void timeout_fill(double seconds, uint64_t *ret_seconds, uint32_t *ret_nsec)
{
    double whole = floor(seconds);

    *ret_seconds = (uint64_t)whole;
    *ret_nsec = (uint32_t)((seconds - whole) * NS_PER_S);
}

/* What is reached through .gfid has another name, too: the kernel asks each time whether this one
 * is still right. Likewise for what a second attempt has found (replaced.h). */
void entry_out_fill(const struct request *req, const char *name, uint64_t nodeid,
                    const struct iatt *stat, struct fuse_entry_out *ret_entry)
{
    *ret_entry = (struct fuse_entry_out){ .nodeid = nodeid };
    /* An address may serve again for another file: this tells file handles of the two apart. */
    ret_entry->generation = gfid_generation(&stat->gfid);
    const bool is_uncached = req->way || replaced_is_noted(req);
    timeout_fill(is_uncached ? 0 : coherence_name_timeout(req, name, stat->mode),
                 &ret_entry->entry_valid, &ret_entry->entry_valid_nsec);
    timeout_fill(coherence_attr_timeout(req, &stat->gfid), &ret_entry->attr_valid,
                 &ret_entry->attr_valid_nsec);
    attr_fill(req->fuse, stat, &ret_entry->attr);
}

/* Not of .meta or .gfid. attr may be NULL. Returns whether the kernel may cache them. */
static bool note_attributes(const struct request *req, const struct iatt *stat,
                            struct fuse_attr *attr)
{
    struct inode *inode = nodeid_is_tree(req->in.nodeid) ? NULL : request_inode(req);
    struct inode_state *state = inode ? slot_get(&inode->slots, req->fuse->xl) : NULL;

    if (!inode || !gfid_equal(&stat->gfid, &inode->gfid))
        return true;
    vouch_note_stat(req, inode, stat);
    if (!state)
        return true;
    ledger_note_permissions(state, inode);
    removed_note_attributes(req, inode, &state->names.last, stat);
    if (S_ISREG(stat->mode))
        size_note_attributes(&state->pages.size, stat->size);
    return !held_mtime_apply(req, inode, stat, attr);
}

/* --- answers that name an inode --------------------------------------------------------------- */

/* Counts a look-up. 0: no memory. */
static uint64_t nodeid_get(const struct request *req, struct inode *inode,
                           const struct inode_state *state)
{
    if (req->operation->flags & OP_NAMES)
        changes_note(req->fuse, inode);
    if (req->way && S_ISDIR(inode->type))
        return alias_get(req, inode);
    inode_lookups_add(inode);
    ledger_note_lookups(state, 1);
    return inode_nodeid(inode);
}

void nodeid_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count)
{
    count_add(&fuse->names.inodes_forgotten, 1);
    if (nodeid_is_bell(nodeid) || !nodeid_is_known(fuse, nodeid))
        return;
    if (nodeid_is_tree(nodeid))
        tree_forget(fuse, nodeid, count);
    else if (nodeid_is_alias(nodeid))
        alias_forget(fuse, nodeid, count);
    else if (nodeid != FUSE_ROOT_ID)
        export_forget(fuse, nodeid_inode(fuse, nodeid), count);
}

int entry_fill(struct request *req, const char *name, const struct iatt *stat,
               struct fuse_entry_out *ret_entry, struct inode **ret_inode)
{
    if (gfid_is_null(&stat->gfid))
        return -EIO;
    AUTO(inode) inode = inode_get(req->fuse->xl->graph->inodes, &stat->gfid);
    struct inode_state *state = inode ? inode_state_get(req->fuse, inode) : NULL;
    if (!state)
        return -ENOMEM;
    inode->type = stat->mode & S_IFMT;
    removed_note_attributes(req, inode, &state->names.last, stat);
    if (S_ISREG(stat->mode))
        size_note_entry(&state->pages.size, stat->size);
    uint64_t nodeid = nodeid_get(req, inode, state);
    if (!nodeid)
        return -ENOMEM;
    const bool is_named = !req->way && name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
    if (is_named)
        state->names.name_key = mount_point_key(req, name);
    if (is_named && S_ISDIR(inode->type))
        moved_note_parent(req->fuse, inode, request_inode(req));

    vouch_note_stat(req, inode, stat);
    ledger_note_permissions(state, inode);
    entry_out_fill(req, name, nodeid, stat, ret_entry);
    if (held_mtime_apply(req, inode, stat, &ret_entry->attr))
        ret_entry->attr_valid = ret_entry->attr_valid_nsec = 0;
    *ret_inode = TAKE(inode);
    return 0;
}

int entry_reply(struct request *req, const char *name, const struct iatt *stat)
{
    struct fuse_entry_out out;
    AUTO(inode) inode = NULL;
    int ret = entry_fill(req, name, stat, &out, &inode);

    if (ret < 0)
        return ret;
    ret = request_reply(req, &out, sizeof(out));
    if (ret < 0)
        nodeid_forget(req->fuse, out.nodeid, 1); /* the kernel did not take it */
    return ret;
}

/* --- GETATTR, STATX --------------------------------------------------------------------------- */

/* The kernel does not always say through which handle it asks. For what was removed while it is
 * open any of them is the only way. */
static bool is_gone(int ret)
{
    return ret == -ESTALE || ret == -ENOENT;
}

static int stat_get(struct request *req, struct fd *fd, struct iatt *ret_stat)
{
    int ret = child_stat(req->fuse, &req->call, fd ? NULL : request_inode(req), fd, ret_stat);
    AUTO(fd) open = !fd && is_gone(ret) ? replaced_fd_of(req, request_inode(req)) : NULL;

    return open ? child_stat(req->fuse, &req->call, NULL, open, ret_stat) : ret;
}

static struct wire_sx_time sx_time(const struct iatt_time *time)
{
    return (struct wire_sx_time){ .sec = time->sec, .nsec = time->nsec };
}

static void statx_fill(struct fuse *fuse, const struct iatt *stat, struct wire_statx_out *out)
{
    *told_of(fuse, stat) = attr_digest(stat);
    out->mask = STATX_BASIC_BITS | (stat->flags & IATT_BTIME ? STATX_BTIME_BIT : 0);
    out->blksize = BLOCK_BYTES;
    out->attributes = stat->attributes;
    out->attributes_mask = stat->attributes_mask;
    out->nlink = stat->nlink;
    out->uid = stat->uid;
    out->gid = stat->gid;
    out->mode = (uint16_t)stat->mode;
    out->ino = attr_ino(fuse, stat);
    out->size = stat->size;
    out->blocks = stat->blocks;
    out->atime = sx_time(&stat->atime);
    out->btime = sx_time(&stat->btime);
    out->ctime = sx_time(&stat->ctime);
    out->mtime = sx_time(&stat->mtime);
    out->rdev_major = rdev_major(stat);
    out->rdev_minor = rdev_minor(stat);
}

static int statx_reply(struct request *req, const struct iatt *stat)
{
    struct wire_statx_out out = {};

    timeout_fill(coherence_attr_timeout(req, &stat->gfid), &out.attr_valid, &out.attr_valid_nsec);
    statx_fill(req->fuse, stat, &out);
    if (!note_attributes(req, stat, NULL))
        out.attr_valid = out.attr_valid_nsec = 0;
    return request_reply(req, &out, sizeof(out));
}

int attr_reply(struct request *req, const struct iatt *stat)
{
    struct fuse_attr_out out = {};

    if (req->in.opcode == WIRE_STATX)
        return statx_reply(req, stat);
    timeout_fill(coherence_attr_timeout(req, &stat->gfid), &out.attr_valid, &out.attr_valid_nsec);
    attr_fill(req->fuse, stat, &out.attr);
    if (!note_attributes(req, stat, &out.attr))
        out.attr_valid = out.attr_valid_nsec = 0;
    return request_reply(req, &out, sizeof(out));
}

/* The kernel sends the same GETATTR for stat and for a check of permissions. */
static int stat_for_caller(struct request *req, struct iatt *ret_stat)
{
    coherence_take_old_times(req);
    const int ret = stat_get(req, NULL, ret_stat);

    if (!req->cover.has_old_times || (ret >= 0 && caller_only_walks(req)))
        return ret;
    coherence_begin(req);
    return stat_get(req, NULL, ret_stat);
}

int getattr_run(struct request *req)
{
    const struct handle *handle = req->subjects.handles[0];
    const struct pages_stat begun = pages_stat_begin(req);
    struct kept_look look;
    struct iatt stat;
    /* Attributes from a descriptor with locks are not cached, so that a cached read notices their
     * loss. A direct read notices it anyway, and io_submit would wait for each GETATTR. */
    const bool by_fd = handle && (req->in.opcode == WIRE_STATX || !(handle->fd->flags & O_DIRECT));

    pages_look_begin(req->fuse, request_inode(req), &req->call, &look);
    if (!look.kept) /* it has no pages */
        req->call.cover->stamps = NULL;
    int ret = !handle && req->in.opcode == FUSE_GETATTR
                  ? stat_for_caller(req, &stat)
                  : stat_get(req, by_fd ? handle->fd : NULL, &stat);
    kept_look_end(&req->call, &look, ret < 0 ? NULL : &stat);
    if (ret >= 0 && !handle && second_walk_is_due(req, &stat, replaced_is_noted(req)))
        ret = -ESTALE;
    else if (ret >= 0)
        pages_stat_end(req, handle, begun, &look, &stat);
    else if (!handle && is_gone(ret) && removed_stat(req, &stat))
        ret = 0;
    pages_stat_reply(req);
    return ret < 0 ? ret : attr_reply(req, &stat);
}

/* --- SETATTR ---------------------------------------------------------------------------------- */
static int size_set(struct request *req, struct fd *fd, uint64_t size, struct iatt *ret_stat)
{
    struct xlator *child = fuse_child(req->fuse);
    int ret;

    if (fd) {
        struct ftruncate_args args = { .fd = fd, .offset = size };
        struct ftruncate_reply out = {};
        ret = fop_ftruncate(child, &req->call, &args, &out);
        *ret_stat = out.poststat;
        ftruncate_reply_fini(&out);
    } else {
        struct truncate_args args = { .inode = request_inode(req), .offset = size };
        struct truncate_reply out = {};
        ret = fop_truncate(child, &req->call, &args, &out);
        *ret_stat = out.poststat;
        truncate_reply_fini(&out);
    }
    return ret;
}

static int attributes_set_by_fd(struct request *req, struct fd *fd, int32_t valid,
                                const struct iatt *stat, struct iatt *ret_stat)
{
    struct fsetattr_args args = { .fd = fd, .stat = *stat, .valid = valid };
    struct fsetattr_reply out = {};
    int ret = fop_fsetattr(fuse_child(req->fuse), &req->call, &args, &out);

    *ret_stat = out.poststat;
    fsetattr_reply_fini(&out);
    return ret;
}

static int attributes_set(struct request *req, struct inode *inode, struct fd *fd, int32_t valid,
                          const struct iatt *stat, struct iatt *ret_stat)
{
    if (fd)
        return attributes_set_by_fd(req, fd, valid, stat, ret_stat);
    struct setattr_args args = { .inode = inode, .stat = *stat, .valid = valid };
    struct setattr_reply out = {};
    int ret = fop_setattr(fuse_child(req->fuse), &req->call, &args, &out);

    *ret_stat = out.poststat;
    setattr_reply_fini(&out);
    if (!is_gone(ret))
        return ret;
    AUTO(fd) open = replaced_fd_of(req, inode);
    return open ? attributes_set_by_fd(req, open, valid, stat, ret_stat) : ret;
}

static bool is_in_group(const struct call *call, uint32_t gid)
{
    if (call->gid == gid)
        return true;
    for (uint32_t i = 0; i < call->group_count; i++)
        if (call->groups[i] == gid)
            return true;
    return false;
}

/* As local file systems do: set-group-id without group-execute stays only for the group's
 * members. */
uint32_t mode_without_privileges(const struct iatt *stat, const struct call *call)
{
    uint32_t mode = stat->mode;

    if (!S_ISREG(mode))
        return mode;
    mode &= ~(uint32_t)S_ISUID;
    if ((mode & S_IXGRP) || !is_in_group(call, stat->gid))
        mode &= ~(uint32_t)S_ISGID;
    return mode;
}

/* In the caller's name: our bricks let who may write a file take these bits away, and root may be
 * nobody there. Others let only the owner do it, or root. */
static int mode_set(struct request *req, struct inode *inode, struct fd *fd, uint32_t mode,
                    struct iatt *stat)
{
    const struct iatt set = { .mode = mode & 07777 };
    uint32_t uid = req->call.uid;

    request_groups(req);
    int ret = attributes_set(req, inode, fd, VALID_MODE, &set, stat);
    if (ret == -EPERM || ret == -EACCES) {
        req->call.uid = 0;
        ret = attributes_set(req, inode, fd, VALID_MODE, &set, stat);
        req->call.uid = uid;
    }
    return ret;
}

int privileges_drop(struct request *req, struct inode *inode, struct fd *fd, struct iatt *stat)
{
    struct iatt mapped = { .mode = stat->mode, .gid = stat->gid };

    if ((stat->mode & (S_ISGID | S_IXGRP)) == S_ISGID) {
        request_groups(req);
        mapped.gid = caller_mapped_group(req, stat);
    }
    uint32_t mode = mode_without_privileges(&mapped, &req->call);
    if (mode == stat->mode)
        return 0;

    int ret = mode_set(req, inode, fd, mode, stat);
    if (ret == 0 && (inode || (fd && fd->inode)))
        kernel_forget_attributes(req->fuse, inode ? inode : fd->inode); /* its mode is old */
    return ret;
}

int privileges_drop_if_squashed(struct request *req, struct inode *inode, struct fd *fd,
                                struct iatt *stat)
{
    const uint32_t mode = stat->mode;
    int ret = set_id_clear_if_squashed(fuse_child(req->fuse), &req->call, inode, fd, stat);

    if (stat->mode != mode && inode)
        kernel_forget_attributes(req->fuse, inode);
    return ret;
}

static struct iatt_time time_now(void)
{
    struct timespec now = env_wallclock();
    return (struct iatt_time){ .sec = now.tv_sec, .nsec = (uint32_t)now.tv_nsec };
}

/* The protocol's valid bits as ours (without the size's), and the values. */
static int32_t setattr_read(const struct fuse_setattr_in *in, struct iatt *stat)
{
    static const struct {
        uint32_t theirs;
        int32_t ours;
    } bits[] = {
        { FATTR_MODE, VALID_MODE },
        { FATTR_UID, VALID_UID },
        { FATTR_GID, VALID_GID },
        { FATTR_ATIME | FATTR_ATIME_NOW, VALID_ATIME },
        { FATTR_MTIME | FATTR_MTIME_NOW, VALID_MTIME },
        { FATTR_CTIME, VALID_CTIME },
    };
    int32_t valid = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(bits); i++)
        if (in->valid & bits[i].theirs)
            valid |= bits[i].ours;
    stat->mode = in->mode & 07777;
    stat->uid = in->uid;
    stat->gid = in->gid;
    stat->atime = (struct iatt_time){ .sec = (int64_t)in->atime, .nsec = in->atimensec };
    stat->mtime = (struct iatt_time){ .sec = (int64_t)in->mtime, .nsec = in->mtimensec };
    stat->ctime = (struct iatt_time){ .sec = (int64_t)in->ctime, .nsec = in->ctimensec };
    struct iatt_time now = time_now();
    if (in->valid & FATTR_ATIME_NOW)
        stat->atime = now;
    if (in->valid & FATTR_MTIME_NOW)
        stat->mtime = now;
    return valid;
}

/* truncate(2), whose path may be /proc/PID/fd/N of an unlinked file: see replaced.h. */
static int size_set_by_path(struct request *req, uint64_t size, struct iatt *ret_stat)
{
    const bool is_by_descriptor = replaced_is_by_descriptor(req);
    AUTO(fd) fd = NULL;

    replaced_over(req);
    int ret = is_by_descriptor ? replaced_open_unlinked(req, O_WRONLY, &fd) : 0;
    if (ret == 0)
        ret = size_set(req, fd, size, ret_stat);
    if (ret == -ESTALE && !is_by_descriptor)
        replaced_note_refused(req, O_WRONLY | O_TRUNC);
    return ret;
}

static int setattr_size(struct request *req, const struct fuse_setattr_in *in, struct fd *fd,
                        struct iatt *ret_stat)
{
    if (in->valid & FATTR_LOCKOWNER)
        request_owner(req, in->lock_owner);
    int ret = fd ? size_set(req, fd, in->size, ret_stat)
                 : size_set_by_path(req, in->size, ret_stat);
    if (ret == 0 && (in->valid & FATTR_KILL_SUIDGID))
        ret = privileges_drop(req, request_inode(req), fd, ret_stat);
    else if (ret == 0)
        ret = privileges_drop_if_squashed(req, request_inode(req), fd, ret_stat);
    return ret;
}

/* chown(2) with two -1 becomes this, and so does the kernel's care for set-id bits before a write,
 * which takes them itself. A brick that is to set nothing takes them for anybody. */
static int nothing_set(struct request *req, struct fd *fd, struct iatt *ret_stat)
{
    const struct iatt nothing = {};
    int ret = stat_get(req, fd, ret_stat);

    if (ret < 0)
        return ret;
    /* No WRITE follows in passthrough, and the kernel writes to the brick as root. */
    if (req->call.uid != 0 && req->call.uid != ret_stat->uid)
        return pages_have_passthrough_writer(req->fuse, request_inode(req))
                   ? privileges_drop(req, request_inode(req), fd, ret_stat)
                   : 0;
    return attributes_set(req, request_inode(req), fd, 0, &nothing, ret_stat);
}

/* With its write-back cache the kernel keeps times, and writes them also of a file that was removed
 * meanwhile. Nobody will see them; an error would be what the next syncfs(2) says. */
static bool is_afterthought(const struct fuse *fuse, const struct fuse_setattr_in *in)
{
    return (fuse->flags & FUSE_WRITEBACK_CACHE) && in->valid == (FATTR_MTIME | FATTR_CTIME);
}

/* A chown that clears set-ID bits changes the mode, which CAP_CHOWN alone does not permit. Linux
 * leaves the clearing to FUSE, and omits that check. */
static int chown_check(struct request *req)
{
    const struct kernel_view *view = &request_inode(req)->kernel_view;
    const uint64_t owner = view->owner;
    const struct iatt stat = { .mode = view->mode, .uid = owner >> 32, .gid = (uint32_t)owner };

    if (S_ISDIR(stat.mode) || !(stat.mode & (S_ISUID | S_ISGID)) || stat.uid == req->in.uid)
        return 0;
    const uint64_t has = process_capabilities((int32_t)req->in.pid);
    if (!(has & CAP_TO_MASK(CAP_CHOWN)) || (has & CAP_TO_MASK(CAP_FOWNER)))
        return 0;
    request_groups(req);
    const bool keeps_bits = (stat.mode & (S_ISUID | S_IXGRP)) == 0 &&
                            (is_in_group(&req->call, stat.gid) || (has & CAP_TO_MASK(CAP_FSETID)));
    return keeps_bits ? 0 : -EPERM;
}

static int setattr_answer(struct request *req)
{
    const struct fuse_setattr_in *in = request_in(req);
    struct fd *fd = in->valid & FATTR_FH ? handle_of(in->fh)->fd : NULL;
    struct iatt set = {}, stat = {};
    int32_t valid = setattr_read(in, &set);
    int ret = valid & (VALID_UID | VALID_GID) ? chown_check(req) : 0;

    if (ret == 0 && (in->valid & FATTR_SIZE)) {
        if (fd)
            handle_of(in->fh)->changes++;
        ret = setattr_size(req, in, fd, &stat);
        if (in->valid & FATTR_MTIME_NOW) /* the truncation has set it */
            valid &= ~VALID_MTIME;
    }
    if (ret == 0 && valid)
        ret = attributes_set(req, request_inode(req), fd, valid, &set, &stat);
    else if (ret == 0 && !(in->valid & FATTR_SIZE))
        ret = nothing_set(req, fd, &stat);
    if (ret == -ESTALE && is_afterthought(req->fuse, in))
        ret = 0;
    if (ret == 0 && (in->valid & FATTR_SIZE))
        pages_note_truncated(req, in->size);
    return ret < 0 ? ret : attr_reply(req, &stat);
}

static int truncation_run(struct request *req)
{
    struct pages *pages = pages_truncate_begin(req);
    const int ret = setattr_answer(req);

    pages_truncate_end(req, pages);
    return ret;
}

/* It may be the kernel's, so it must cut nothing. A program can repeat it after the error. */
static int doubtful_truncation_run(struct request *req)
{
    const struct fuse_setattr_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);
    struct iatt stat;

    const int ret = stat_get(req, handle->fd, &stat);
    if (ret < 0)
        return ret;
    if (in->size == stat.size)
        return attr_reply(req, &stat);
    if (in->size > stat.size)
        return truncation_run(req);
    pages_truncation_refused(req, handle, stat.size);
    guards_count(GUARD_KERNEL_TRUNCATE);
    return -EBUSY;
}

int setattr_run(struct request *req)
{
    const struct fuse_setattr_in *in = request_in(req);

    if (!(in->valid & FATTR_SIZE))
        return setattr_answer(req);
    switch (pages_truncation_origin(req)) {
    case BY_KERNEL:
        guards_count(GUARD_KERNEL_TRUNCATE);
        return -EBUSY; /* the kernel ignores the result */
    case BY_EITHER:
        return doubtful_truncation_run(req);
    default:
        return truncation_run(req);
    }
}

/* --- ACCESS, STATFS --------------------------------------------------------------------------- */
int access_run(struct request *req)
{
    const struct fuse_access_in *in = request_in(req);
    struct access_args args = { .inode = request_inode(req), .mask = in->mask };
    struct access_reply out = {};
    int ret = fop_access(fuse_child(req->fuse), &req->call, &args, &out);

    access_reply_fini(&out);
    return ret < 0 ? ret : request_reply(req, NULL, 0);
}

int statfs_run(struct request *req)
{
    struct statfs_args args = { .inode = request_inode(req) };
    struct statfs_reply reply = {};
    int ret = fop_statfs(fuse_child(req->fuse), &req->call, &args, &reply);
    const struct fsstat *stat = &reply.statfs;
    struct fuse_statfs_out out = { .st = {
                                       .blocks = stat->blocks,
                                       .bfree = stat->bfree,
                                       .bavail = stat->bavail,
                                       .files = stat->files,
                                       .ffree = stat->ffree,
                                       .bsize = (uint32_t)stat->bsize,
                                       .namelen = (uint32_t)stat->namemax,
                                       .frsize = (uint32_t)(stat->frsize ? stat->frsize
                                                                         : stat->bsize),
                                   } };

    statfs_reply_fini(&reply);
    return ret < 0 ? ret : request_reply(req, &out, sizeof(out));
}
