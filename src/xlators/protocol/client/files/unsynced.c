/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the brick has answered and nobody has synced is in the memory of its host, and goes when
 * that loses power. Only we can tell: then the next fsync of the file fails, once through every
 * descriptor that was open, as a local file system says that it could not write something back.
 * Until it did, who wrote hears it from close(2), too. Where nobody had it open, the next hears it,
 * as long as somebody here knows the inode.
 *
 * So it is with attributes, and with a directory whose names changed. What was changed long before
 * is on the disk anyway, and would be a false alarm for programs that take it seriously. */
#include "xlators/protocol/client/files/unsynced.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "core/env.h"
#include "core/guards.h"

enum { NAMED_MAX = 16 }; /* files in the log, for each loss */
/* Kernels write data back after half a minute, on a busy host later; names go with the journal,
 * which ext4 commits after 5 s, XFS and btrfs after 30. */
#define WRITTEN_BACK_NS (600 * NS_PER_S)
#define JOURNALLED_NS (120 * NS_PER_S)

/* Of an inode: its slot. */
struct unsynced {
    _Atomic uint32_t since;    /* remote->boot of the oldest change that no fsync has begun to
                                * sync; 0: none */
    _Atomic uint64_t due_ns;   /* by when the latest change is on the disk in any case */
    uint32_t under_way;        /* `since` of what is being synced; remote's mutex, as all below */
    uint32_t syncs;
    struct inode *inode;       /* whose slot it is */
};

/* Made when needed. NULL: no memory, and nobody hears of it. */
static struct unsynced *of_inode(struct remote *remote, struct inode *inode)
{
    struct unsynced *unsynced = slot_get(&inode->slots, remote->xl);
    if (unsynced)
        return unsynced;
    struct unsynced *mine = calloc(1, sizeof(*mine));
    if (mine)
        mine->inode = inode;
    unsynced = mine ? slot_add(&inode->slots, remote->xl, mine) : NULL;
    if (unsynced != mine)
        free(mine);
    return unsynced;
}

void unsynced_transfer(struct handover *state, struct xlator *xl, struct inode *inode)
{
    struct remote *remote = xl->state;
    struct unsynced *unsynced = of_inode(remote, inode);
    if (!handover_has(state, unsynced))
        return;
    HOLD(&remote->mutex);
    if (unsynced->syncs)
        handover_fail(state, -EAGAIN, "it is busy: a sync does not end");
    HANDOVER(state, unsynced->since);
    HANDOVER(state, unsynced->due_ns);
}

void unsynced_transfer_fd(struct handover *state, struct fd *fd, struct remote_fd *rfd)
{
    const uint32_t count = fd->inode->losses.count;
    const bool has_written_before = handover_number(state, rfd->losses_before != count);
    if (state->is_loading)
        rfd->losses_before = count - has_written_before;
}

/* --- what changes ----------------------------------------------------------------------------- */

static struct fd *written_fd(enum fop op, const void *args)
{
    switch (op) {
    case FOP_WRITEV: case FOP_FTRUNCATE: case FOP_FALLOCATE: case FOP_DISCARD: case FOP_ZEROFILL:
        return fop_subject_fd(op, args);
    case FOP_COPY_FILE_RANGE:
        return ((const struct copy_file_range_args *)args)->out;
    default:
        return NULL;
    }
}

/* The inode whose fsync must cover a change of names or attributes. */
static struct inode *journalled_in(enum fop op, const void *args)
{
    switch (op) {
    case FOP_CREATE: case FOP_MKDIR: case FOP_MKNOD: case FOP_SYMLINK:
    case FOP_UNLINK: case FOP_RMDIR: case FOP_TRUNCATE:
    case FOP_SETATTR: case FOP_SETXATTR: case FOP_REMOVEXATTR:
    case FOP_FSETATTR: case FOP_FSETXATTR: case FOP_FREMOVEXATTR:
        return fop_subject(op, args);
    case FOP_XATTROP: /* a sharded file's size; type 0 is for marks, which their users sync */
        return ((const struct xattrop_args *)args)->op ? fop_subject(op, args) : NULL;
    case FOP_LINK:
        return ((const struct link_args *)args)->newparent;
    case FOP_RENAME:
        return ((const struct rename_args *)args)->newparent;
    default:
        return NULL;
    }
}

static bool is_synced_at_once(enum fop op, const struct fd *fd, const void *args)
{
    return op == FOP_WRITEV && (((const struct writev_args *)args)->flags | fd->flags) & O_DSYNC;
}

/* --- losses ----------------------------------------------------------------------------------- */

static bool went(const struct remote *remote, const struct unsynced *unsynced, uint32_t since)
{
    if (!since || since == remote->boot)
        return false;
    return remote->boot - since > BOOTS_KNOWN ||
           unsynced->due_ns > remote->boot_end_ns[since % BOOTS_KNOWN];
}

/* A loss is counted when somebody asks. What was changed since then counts on. */
static void settle_locked(const struct remote *remote, struct unsynced *unsynced)
{
    if (went(remote, unsynced, unsynced->since) || went(remote, unsynced, unsynced->under_way))
        inode_note_loss(unsynced->inode, -EIO);
    if (unsynced->since)
        unsynced->since = remote->boot;
    if (unsynced->under_way)
        unsynced->under_way = remote->boot;
}

static void note(struct remote *remote, struct unsynced *unsynced, uint32_t boot,
                 uint64_t delay_ns)
{
    uint64_t due_ns = env_now_ns() + delay_ns;
    uint32_t since = unsynced->since, none = 0;
    if (since && since != boot) { /* that is judged by its own age */
        HOLD(&remote->mutex);
        settle_locked(remote, unsynced);
    }
    if (atomic_load_explicit(&unsynced->due_ns, memory_order_relaxed) + NS_PER_S < due_ns)
        unsynced->due_ns = due_ns + NS_PER_S; /* once a second: writers share it */
    if (!atomic_load_explicit(&unsynced->since, memory_order_relaxed)) /* the oldest counts */
        atomic_compare_exchange_strong(&unsynced->since, &none, boot);
}

/* What was lost before the first write through a descriptor is none of its own. */
static struct unsynced *first_write(struct remote *remote, struct fd *fd, struct remote_fd *rfd)
{
    struct unsynced *unsynced = fd->inode ? of_inode(remote, fd->inode) : NULL;
    if (!unsynced || !rfd)
        return unsynced;
    HOLD(&remote->mutex);
    settle_locked(remote, unsynced);
    rfd->losses_before = fd->inode->losses.count;
    rfd->written = unsynced;
    return unsynced;
}

static void note_written(struct remote *remote, struct fd *fd, uint32_t boot)
{
    struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    struct unsynced *unsynced = rfd ? rfd->written : NULL;
    if (!unsynced)
        unsynced = first_write(remote, fd, rfd);
    if (unsynced)
        note(remote, unsynced, boot, WRITTEN_BACK_NS);
}

static void note_journalled(struct remote *remote, struct inode *inode, uint32_t boot)
{
    struct unsynced *unsynced = of_inode(remote, inode);
    if (unsynced)
        note(remote, unsynced, boot, JOURNALLED_NS);
}

void unsynced_note(struct remote *remote, enum fop op, const void *args, uint32_t boot)
{
    struct fd *fd = boot ? written_fd(op, args) : NULL;
    struct inode *inode = boot && !fd ? journalled_in(op, args) : NULL;
    if (fd && !is_synced_at_once(op, fd, args))
        note_written(remote, fd, boot);
    if (inode)
        note_journalled(remote, inode, boot);
    if (inode && op == FOP_RENAME)
        note_journalled(remote, ((const struct rename_args *)args)->oldparent, boot);
}

/* --- who is told ------------------------------------------------------------------------------ */

bool unsynced_is_lost(struct remote *remote, struct fd *fd)
{
    const struct remote_fd *rfd = slot_get(&fd->slots, remote->xl);
    struct unsynced *unsynced = rfd ? rfd->written : NULL;
    HOLD(&remote->mutex);
    if (unsynced)
        settle_locked(remote, unsynced);
    return unsynced && fd->inode->losses.count != rfd->losses_before && fd_has_loss(fd);
}

bool unsynced_is_pending(struct remote *remote, struct inode *inode)
{
    const struct unsynced *unsynced = slot_get(&inode->slots, remote->xl);
    HOLD(&remote->mutex);
    return unsynced && (unsynced->since || unsynced->under_way) &&
           unsynced->due_ns > remote->left_ns;
}

void unsynced_begin(struct remote *remote, struct fd *fd)
{
    struct unsynced *unsynced = of_inode(remote, fd->inode);
    HOLD(&remote->mutex);
    if (!unsynced)
        return;
    settle_locked(remote, unsynced);
    uint32_t since = atomic_exchange(&unsynced->since, 0);
    if (since)
        unsynced->under_way = since;
    unsynced->syncs++;
}

void unsynced_end(struct remote *remote, struct fd *fd, bool is_synced)
{
    struct unsynced *unsynced = slot_get(&fd->inode->slots, remote->xl);
    HOLD(&remote->mutex);
    if (!unsynced || !unsynced->syncs)
        return;
    settle_locked(remote, unsynced);
    if (!is_synced && unsynced->under_way)
        unsynced->since = unsynced->under_way;
    if (--unsynced->syncs == 0)
        unsynced->under_way = 0;
}

void unsynced_report(struct remote *remote)
{
    const struct remote_fd *rfd;
    char gfid[UUID_TEXT_SIZE];
    unsigned count = 0;
    HOLD(&remote->mutex);
    LIST_FOREACH(rfd, &remote->fds, link) {
        const struct unsynced *unsynced = rfd->written;
        if (unsynced && went(remote, unsynced, unsynced->since) && count++ < NAMED_MAX) {
            guards_count(GUARD_UNSYNCED_LOST);
            log_error(remote->xl, -EIO,
                      "the brick's host has rebooted: unsynced writes to gfid %s may be lost; its "
                      "next fsync fails",
                      gfid_format(&rfd->gfid, gfid));
        }
    }
    if (count > NAMED_MAX)
        log_error(remote->xl, -EIO,
                  "%u more files may have lost unsynced writes", count - NAMED_MAX);
}
