/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/lock_files.h"

#include "graph/leases/held_lease.h"
#include "xlators/mount/fuse/state/inode_state.h"

/* Never 0. A declaration is repeated in each session, because it may end with the former. */
static uint64_t session_number(const struct fuse *fuse)
{
    return fuse->xl->graph->brick_sessions + 1;
}

/* A handle that writes in passthrough has a lease, which keeps its locks. */
static bool is_undeclared(const struct fuse *fuse, struct handle *handle)
{
    return handle->inode_state && !(handle->pages.writes_unseen && !handle->pages.is_direct) &&
           handle->inode_state->pages.declared_in != session_number(fuse) &&
           handle_may_hold_lock(handle);
}

static struct held_lease *lease_request(const struct fuse *fuse, struct fd *fd, unsigned rights)
{
    struct xlator *leaf;

    bypass_allowed(fuse_child(fuse), fd->inode, &leaf);
    const struct lease_ops *ops = leaf->type->lease_ops;
    return ops && ops->pin ? ops->pin(leaf, fd, rights, fuse->token) : NULL;
}

static bool declare_locked(struct fuse *fuse, struct fd *fd, unsigned rights)
{
    struct inode_state *state = slot_get(&fd->inode->slots, fuse->xl);
    const uint64_t session = session_number(fuse);
    struct held_lease *lease = lease_request(fuse, fd, rights);

    if (!lease)
        return false;
    held_lease_abandon(lease); /* it ends with passthrough_lift_bar */
    state->pages.declared_in = session;
    return true;
}

static struct fd *next_undeclared(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (at->refs > 0 && is_undeclared(fuse, at))
            return fd_ref(at->fd);
    return NULL;
}

bool lock_files_declare_all(struct fuse *fuse)
{
    struct lock_files *files = &fuse->pages.lock_files;
    const uint64_t session = session_number(fuse);

    if (files->declared_in == session)
        return true;
    files->are_needed = true; /* first, so that a lock that the search misses declares itself */
    FLOCK(&files->mutex);
    for (;;) {
        AUTO(fd) fd = next_undeclared(fuse);
        if (!fd)
            break;
        if (!declare_locked(fuse, fd, RIGHTS_LOCK_FILE))
            return false;
    }
    files->declared_in = session;
    return true;
}

void lock_file_declare(struct fuse *fuse, struct handle *handle)
{
    struct lock_files *files = &fuse->pages.lock_files;

    if (!files->are_needed)
        return;
    FLOCK(&files->mutex);
    if (is_undeclared(fuse, handle) && !declare_locked(fuse, handle->fd, RIGHTS_LOCK_FILE))
        files->declared_in = 0;
}

/* A refusal leaves the file barred. A writer has a lease of its own, and so returns this one. */
void lock_file_inherit(struct fuse *fuse, struct handle *handle)
{
    FLOCK(&fuse->pages.lock_files.mutex);
    if (is_undeclared(fuse, handle))
        (void)declare_locked(fuse, handle->fd, RIGHTS_INHERITED_LOCK_FILE);
    else
        held_lease_unref(lease_request(fuse, handle->fd, RIGHTS_INHERITED_LOCK_FILE));
}
