/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/passthrough.h"

#include <errno.h>
#include <linux/capability.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "core/env_local.h"
#include "graph/gate.h"
#include "graph/leases/held_lease.h"
#include "xlators/mount/fuse/pages/lock_files.h"

/* Of <linux/fuse.h> 7.40, which is newer than the oldest header that we build with. */
struct backing_map {
    int32_t fd;
    uint32_t flags;
    uint64_t padding;
};
#define BACKING_OPEN _IOW(FUSE_DEV_IOC_MAGIC, 1, struct backing_map)
#define BACKING_CLOSE _IOW(FUSE_DEV_IOC_MAGIC, 2, uint32_t)
enum {
    OPEN_OUT_BACKING_ID_OFFSET = 12,
};

enum {
    SECTOR_BYTES = 512,
    SMALL_FILE_BYTES = 128 * 1024, /* reading it costs no more than a lease, and it stays cached */
};

void pages_init_reply(const struct fuse *fuse, struct wire_init_out *reply)
{
    const uint32_t depth = 1; /* leaves one level for overlayfs on top of the mount */

    if (fuse->flags & WIRE_INIT_PASSTHROUGH)
        reply->max_stack_depth = depth;
}

static struct held_lease *pin(const struct fuse *fuse, struct fd *fd, bool is_for_mapping)
{
    unsigned rights = bypass_of_open(fd->flags) | BYPASS_PINNED;
    struct xlator *leaf;
    unsigned allowed = bypass_allowed(fuse_child(fuse), fd->inode, &leaf);
    const struct lease_ops *ops = leaf->type->lease_ops;

    if (!ops || !ops->pin)
        return NULL;
    if (is_for_mapping)
        return rights & BYPASS_READ ? ops->pin(leaf, fd, rights | RIGHT_MAPPED, fuse->token) : NULL;
    if ((rights & ~allowed) || (fd->flags & O_APPEND) || fd->pid < 0)
        return NULL;
    return ops->pin(leaf, fd, rights, fuse->token);
}

static bool has_large_sectors(const struct held_lease *lease)
{
    struct statx st;

    return env_statx(lease->fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) == 0 &&
           (st.stx_mask & STATX_DIOALIGN) && st.stx_dio_offset_align > SECTOR_BYTES;
}

/* In passthrough, fcntl cannot turn O_DIRECT off again. Programs that copy into a file, such as dd,
 * do that for the last partial block, so only readers and in-place writers qualify. A volume also
 * accepts direct I/O of 512 bytes on any disk, which takes the brick's help. */
static struct held_lease *pin_for_io(struct fuse *fuse, struct fd *fd, uint64_t file_size)
{
    bool is_direct = fd->flags & O_DIRECT;

    if (is_direct && ((fd->flags & O_ACCMODE) == O_WRONLY || file_size == 0))
        return NULL;
    AUTO(held_lease) lease = pin(fuse, fd, false);
    if (lease && (lease->rights & BYPASS_WRITE) && !lock_files_declare_all(fuse))
        return NULL;
    return lease && is_direct && has_large_sectors(lease) ? NULL : TAKE(lease);
}

/* The kernel writes to a backing file with the credentials of the thread that registered it.
 * Without CAP_FSETID those writes clear set-ID bits, also bits that this mount has not seen. */
static int backing_register(int device, struct backing_map *map, bool keeps_set_id)
{
    struct __user_cap_header_struct header = { .version = _LINUX_CAPABILITY_VERSION_3 };
    struct __user_cap_data_struct usual[_LINUX_CAPABILITY_U32S_3], less[_LINUX_CAPABILITY_U32S_3];

    if (keeps_set_id)
        return ioctl(device, BACKING_OPEN, map);
    if (syscall(SYS_capget, &header, usual) < 0)
        return -1;
    memcpy(less, usual, sizeof(less));
    less[CAP_TO_INDEX(CAP_FSETID)].effective &= ~CAP_TO_MASK(CAP_FSETID);
    if (syscall(SYS_capset, &header, less) < 0)
        return -1;
    int id = ioctl(device, BACKING_OPEN, map), error = errno;
    long restored = syscall(SYS_capset, &header, usual);
    assert(restored == 0);
    errno = error;
    return id;
}

/* Returns the backing ID, or 0. The backing file stays open as long as any reader does, and the
 * kernel takes only its path, so it must not be one that the brick counts as a writer. It
 * carries the mount's token, by which the brick sees when the kernel has closed the file. */
static int32_t backing_open(struct fuse *fuse, const struct held_lease *lease, bool keeps_set_id)
{
    AUTO_FD fd = lease->rights & BYPASS_WRITE ? env_reopen(lease->fd, O_RDONLY | O_CLOEXEC)
                                              : env_dup(lease->fd);
    struct flock token = { .l_type = F_RDLCK,
                           .l_start = lease_token_offset(fuse->token),
                           .l_len = 1 };

    if (fd < 0 || env_flock_ofd(fd, F_OFD_SETLK, &token) < 0)
        return 0;
    struct backing_map map = { .fd = fd };
    int id = backing_register(fuse->devices[0].fd, &map, keeps_set_id);

    if (id < 0 && errno != ENOMEM) { /* no privilege, or the brick is on a stacked file system */
        log_info(fuse->xl, -errno, "the kernel refuses passthrough: this process does the I/O");
        fuse->pages.is_passthrough_refused = true;
    }
    return MAX(id, 0);
}

static void open_first(struct fuse *fuse, struct handle *handle, const struct opened_file *file)
{
    bool is_cached_reader = (handle->fd->flags & (O_ACCMODE | O_DIRECT)) == O_RDONLY;

    /* A file without a version may be mapped in passthrough, and cached pages would go stale. */
    if (!(fuse->flags & WIRE_INIT_PASSTHROUGH) || fuse->pages.is_passthrough_refused ||
        (is_cached_reader && file->version && file->size <= SMALL_FILE_BYTES))
        return;
    AUTO(held_lease) lease = pin_for_io(fuse, handle->fd, file->size);
    if (lease)
        handle->inode_state->pages.backing_id = backing_open(fuse, lease, file->is_for_root);
    handle->inode_state->pages.backing_keeps_set_id = file->is_for_root;
    if (handle->inode_state->pages.backing_id)
        handle->pages.lease = TAKE(lease);
}

bool passthrough_open(struct fuse *fuse, struct handle *handle, const struct opened_file *file,
                      struct fuse_open_out *reply)
{
    struct inode_state *state = handle->inode_state;

    FLOCK(&state->pages.mutex);
    if (state->pages.opens++ == 0)
        open_first(fuse, handle, file);
    else if (state->pages.backing_id && ((handle->fd->flags & O_ACCMODE) == O_RDONLY ||
                                         state->pages.backing_keeps_set_id == file->is_for_root))
        handle->pages.lease = pin_for_io(fuse, handle->fd, file->size);
    if (!state->pages.backing_id)
        return false;
    handle->pages.file->cached_version = 0;
    handle->pages.writes_unseen = bypass_of_open(handle->fd->flags) & BYPASS_WRITE;
    reply->open_flags = WIRE_OPEN_PASSTHROUGH;
    memcpy((char *)reply + OPEN_OUT_BACKING_ID_OFFSET, &state->pages.backing_id, sizeof(int32_t));
    if (!handle->pages.lease) {
        reply->open_flags |= FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES;
        handle->pages.lease = pin(fuse, handle->fd, true);
    }
    return true;
}

/* Whether a program has a lock on the file, or may rely on one that a crash has lost. */
static bool may_be_locked(struct fuse *fuse, const struct inode_state *state)
{
    if (!state->was_locked)
        return false;
    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (at->inode_state == state &&
            (at->crash.bars_locker || (at->crash.is_lost && at->pages.writes_unseen) ||
             handle_may_hold_lock(at)))
            return true;
    return false;
}

void passthrough_lift_bar(struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);
    struct xlator *leaf;

    FLOCK(&fuse->pages.lock_files.mutex);
    if (may_be_locked(fuse, state))
        return;
    state->pages.declared_in = 0;
    bypass_allowed(fuse_child(fuse), inode, &leaf);
    const struct lease_ops *ops = leaf->type->lease_ops;
    if (ops && ops->note_unlocked && ops->note_unlocked(leaf, &inode->gfid, fuse->token) < 0 &&
        state->pages.backing_id)
        fuse->pages.owes_lifts = true;
}

static bool is_lock_file(const struct fuse *fuse, const struct inode_state *state)
{
    return fuse->pages.lock_files.are_needed && state->was_locked;
}

static void inode_review(struct inode *inode, void *arg)
{
    struct fuse *fuse = arg;
    const struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state && ((state->pages.opens && state->pages.backing_id) || is_lock_file(fuse, state)))
        passthrough_lift_bar(fuse, inode);
}

/* A brick that has restarted does not know which files had locks, and may bar all of them. */
void pages_review_bars(struct fuse *fuse)
{
    struct graph *graph = fuse->xl->graph;
    const uint64_t sessions = graph->brick_sessions;

    if (!(fuse->flags & WIRE_INIT_PASSTHROUGH) || fuse->crash.is_pinning ||
        (!atomic_exchange(&fuse->pages.owes_lifts, false) &&
         sessions == fuse->pages.reviewed_sessions))
        return;
    fuse->pages.reviewed_sessions = sessions;
    graph_enter(graph);
    inode_table_each(graph->inodes, inode_review, fuse);
    graph_leave(graph);
}

void pages_leave_open(const struct fuse *fuse, struct handle *handle)
{
    if (!handle->pages.file ||
        !(handle->inode_state->pages.backing_id || is_lock_file(fuse, handle->inode_state)))
        return;
    handle->fd->is_left_open = handle_may_hold_lock(handle);
    held_lease_abandon(TAKE(handle->pages.lease));
}

bool passthrough_pin_again(const struct fuse *fuse, struct handle *handle)
{
    if (!handle->pages.lease)
        handle->pages.lease = pin(fuse, handle->fd, handle->pages.is_direct);
    return handle->pages.lease || handle->pages.is_direct;
}

void passthrough_release(struct fuse *fuse, struct handle *handle)
{
    struct inode_state *state = handle->inode_state;

    AUTO(held_lease) lease = TAKE(handle->pages.lease);
    AUTO_FD inherited = TAKE_FD(handle->pages.inherited_lease);
    if (!fuse->stopping && (state->pages.backing_id || fuse->pages.lock_files.are_needed) &&
        (handle->crash.is_lost || state->was_locked))
        passthrough_lift_bar(fuse, handle->fd->inode);
    FLOCK(&state->pages.mutex);
    assert(state->pages.opens > 0);
    if (--state->pages.opens == 0 && state->pages.backing_id) {
        /* If that fails, the end of the connection closes it. */
        (void)ioctl(fuse->devices[0].fd, BACKING_CLOSE, &state->pages.backing_id);
        state->pages.backing_id = 0;
    }
}

bool pages_have_writer(struct inode *inode)
{
    const struct fd *fd;

    HOLD(&inode->slots.mutex);
    LIST_FOREACH(fd, &inode->fds, of_inode)
    {
        if (bypass_of_open(fd->flags) & BYPASS_WRITE)
            return true;
    }
    return false;
}

bool pages_have_passthrough_writer(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = inode ? slot_get(&inode->slots, fuse->xl) : NULL;

    if (!state)
        return false;
    FLOCK(&state->pages.mutex);
    return state->pages.backing_id && pages_have_writer(inode);
}
