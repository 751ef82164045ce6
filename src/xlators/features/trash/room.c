/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client that meets a full set makes room itself, so that no writer outruns the keeper. */
#include "core/env.h"
#include "fop/fop_codec.h"
#include "fop/space_limits.h"
#include "xlators/features/trash/sets.h"
#include "xlators/features/trash/trash.h"

enum {
    TRIES_MAX = 64,
    KEEPER_WAIT_S = 10,
    KEEPER_POLL_MS = 200,
    KEEPER_PAUSE_S = 60,
};

static bool is_squashed(const struct trash *trash)
{
    return (trash->squashes_root || trash->squashes_all) && !trash->is_trusted;
}

/* For a client that may not delete. After a wait in vain, errors are prompt for a while. */
static bool keeper_await_locked(struct trash *trash)
{
    const uint64_t until_ns = env_now_ns() + KEEPER_WAIT_S * NS_PER_S;
    struct fsstat before, now;

    if (env_now_ns() < trash->impatient_until_ns || trash_statfs(&trash->root, &before) < 0)
        return false;
    while (env_now_ns() < until_ns) {
        env_sleep(KEEPER_POLL_MS * NS_PER_MS);
        if (trash_statfs(&trash->root, &now) < 0)
            return false;
        if (now.bavail > before.bavail || now.ffree > before.ffree)
            return true;
    }
    trash->impatient_until_ns = env_now_ns() + KEEPER_PAUSE_S * NS_PER_S;
    return false;
}

bool trash_room_make(struct trash *trash, uint64_t rooms, const struct trash_need *need)
{
    FLOCK(&trash->reclaiming);

    if (trash->rooms != rooms)
        return true;
    if (atomic_exchange(&trash->has_new_entries, false))
        trash_reclaimer_resume(&trash->reclaimer);
    const int ret = is_squashed(trash) ? -EACCES : trash_reclaim(&trash->reclaimer, need);
    const bool has_room = ret == -EACCES || ret == -EBUSY
                              ? keeper_await_locked(trash)
                              : ret != -EFBIG && trash->reclaimer.has_room;
    trash->rooms += has_room;
    return has_room;
}

static bool is_short(uint64_t left, uint64_t size)
{
    return (double)left * 100 < (double)size * (100 - SPACE_TRASH_NONE_PERCENT);
}

static bool volume_is_full(const struct trash_io *io)
{
    struct fsstat disks, quota;

    if (trash_set_statfs(io, TRASH_ALL_SETS, &disks) < 0 || trash_statfs(io, &quota) < 0)
        return false;
    return is_short(disks.bavail, disks.blocks) || is_short(disks.ffree, disks.files) ||
           is_short(quota.bfree, quota.blocks) || is_short(quota.ffree, quota.files);
}

int trash_room_check(struct trash *trash)
{
    const uint64_t rooms = trash->rooms;

    if (env_now_ns() < trash->space_until_ns)
        return 0;
    /* If writers take the room at once, it is still the older entries that have to go. */
    if (volume_is_full(&trash->root) && !trash_room_make(trash, rooms, NULL) &&
        env_now_ns() >= trash->reclaimer.expects_until_ns && volume_is_full(&trash->root))
        return -ENOSPC;
    trash->space_until_ns = env_now_ns() + NS_PER_S;
    return 0;
}

/* A sync is not among them: its failure may stand for lost writes. */
static bool may_repeat(enum fop op)
{
    switch (op) {
    case FOP_WRITEV:
    case FOP_FALLOCATE:
    case FOP_ZEROFILL:
    case FOP_COPY_FILE_RANGE:
    case FOP_TRUNCATE:
    case FOP_FTRUNCATE:
    case FOP_SETXATTR:
    case FOP_FSETXATTR:
    case FOP_OPEN:
        return true;
    default:
        return fop_info[op].modifies == MODIFIES_ENTRY;
    }
}

/* Deleting from the trash does nothing for a quota below the root. */
static bool is_limited_by_root(const struct trash_io *io, struct inode *file)
{
    struct statfs_reply out = { 0 };
    struct fsstat root;
    const bool is_same = trash_call(io, FOP_STATFS, &(struct statfs_args){ .inode = file }, &out) ==
                             0 &&
                         trash_statfs(io, &root) == 0 && out.statfs.blocks == root.blocks;

    statfs_reply_fini(&out);
    return is_same;
}

/* The space that an allocation still needs. A failed one may have kept a part. */
static struct trash_need need_of(const struct trash_io *io, enum fop op, const union fop_args *in,
                                 int error)
{
    struct iatt stat;

    if ((op != FOP_FALLOCATE && op != FOP_ZEROFILL) ||
        (error == -EDQUOT && !is_limited_by_root(io, fop_subject_fd(op, in)->inode)) ||
        trash_lookup(io, fd_gfid(fop_subject_fd(op, in)), "", &stat) < 0)
        return (struct trash_need){ 0 };
    const uint64_t offset = op == FOP_FALLOCATE ? in->fallocate.offset : in->zerofill.offset;
    const uint64_t bytes = op == FOP_FALLOCATE ? in->fallocate.size : in->zerofill.size;
    const uint64_t held = stat.blocks * 512 - MIN(stat.blocks * 512, offset);
    return (struct trash_need){ stat.gfid, bytes - MIN(bytes, held), NULL };
}

int trash_forward(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    struct trash *trash = xl->state;
    bool is_last = false;

    for (unsigned tries = 1;; tries++) {
        const uint64_t rooms = trash->rooms;
        const int ret = fop_call(first_child(xl), call, op, args, reply);
        const bool is_full = ret == -ENOSPC || (ret == -EDQUOT && !is_squashed(trash));
        if (!is_full || is_last || tries == TRIES_MAX || !may_repeat(op))
            return ret;
        const struct trash_need need = need_of(&trash->root, op, args, ret);
        /* Without success it tries once more, because another may have made room. */
        is_last = !trash_room_make(trash, rooms, need.bytes ? &need : NULL);
        /* Some brick has the undone file open, so the frontend must bring a new fd and gfid. */
        if (op == FOP_CREATE && ((const struct create_args *)args)->fd->inode)
            return is_last ? ret : -ESTALE;
        fop_reply_fini(op, reply);
    }
}
