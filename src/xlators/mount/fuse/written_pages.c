/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/written_pages.h"

#include <fcntl.h>
#include <unistd.h>

#include "graph/lease_breaks.h"
#include "xlators/mount/fuse/attr.h"
#include "xlators/mount/fuse/file.h"
#include "xlators/mount/fuse/inode_state.h"
#include "xlators/mount/fuse/self_setattr.h"

#define RETRY_NS (60 * NS_PER_S)
#define BYPASS_NS NS_PER_S

enum {
    KEPT_BYTES_MIN = 64 * 1024 + 1, /* protocol/client caches smaller files */
    UNREAD_FILES_MAX = 16,
};

/* Filling pages costs time. A program whose files nobody reads back, such as one that copies a
 * tree, pays that for only one file in each BYPASS_NS. */
static void count_unread(struct fuse *fuse, const struct handle *handle, unsigned files)
{
    if (atomic_exchange(&fuse->last_writer.pid, handle->fd->pid) != handle->fd->pid)
        fuse->last_writer.unread_files = 0;
    fuse->last_writer.unread_files += files;
    const bool is_wasteful = fuse->last_writer.unread_files >= UNREAD_FILES_MAX;
    fuse->last_writer.bypass_until_ns = is_wasteful ? env_now_ns() + BYPASS_NS : 0;
}

void written_pages_note_open(struct fuse *fuse, const struct handle *handle)
{
    struct inode_state *state = handle->inode_state;

    state->written.writer = NULL;
    if (!state->written.version)
        return;
    if ((handle->fd->flags & O_ACCMODE) == O_RDONLY) {
        fuse->last_writer.unread_files = 0;
        fuse->last_writer.bypass_until_ns = 0;
    } else {
        state->written.version = 0;
        state->cached_version = 0;
    }
}

/* There a rollback can change a file without a recall. */
static bool is_dispersed(const struct xlator *xl)
{
    while (xl->child_count > 0 && xl->type->children_hold != CHILDREN_HOLD_FRAGMENTS)
        xl = first_child(xl);
    return xl->child_count > 0;
}

bool written_pages_begin(const struct fuse *fuse, struct handle *handle,
                         const struct opened_file *file)
{
    if (!file->is_leased || file->size > 0 || !fuse->options.keep_cache || !fuse->is_guarded ||
        is_dispersed(fuse->xl) || env_now_ns() < fuse->self_setattr_retry_ns ||
        (handle->fd->pid == fuse->last_writer.pid &&
         env_now_ns() < fuse->last_writer.bypass_until_ns))
        return false;
    handle->inode_state->written.leased_since = file->leased_since;
    handle->inode_state->written.writer = handle;
    return true;
}

/* Linux does not cache a page that is written in parts. It would read such pages one by one, and
 * it splits the writes at them, so this program's next files bypass the page cache. */
void written_pages_note_write(const struct request *req, const struct handle *handle)
{
    const struct fuse_write_in *in = request_in(req);
    struct written_pages *pages = &handle->inode_state->written;

    if (pages->writer != handle || in->offset % (uint64_t)getpagesize() == 0)
        return;
    pages->writer = NULL;
    count_unread(req->fuse, handle, UNREAD_FILES_MAX);
}

void written_pages_keep(struct request *req, const struct handle *handle)
{
    const struct inode_state *state = handle->inode_state;

    if (!state || state->written.writer != handle || state->watch.size < KEPT_BYTES_MIN)
        return;
    count_unread(req->fuse, handle, 1);
    const int ret = self_setattr(req, handle->fd->inode);
    if (ret < 0 && ret != -ECANCELED) {
        log_debug(req->fuse->xl, ret, "cannot keep the pages of written files");
        req->fuse->self_setattr_retry_ns = env_now_ns() + RETRY_NS;
    }
}

/* The kernel holds the inode's lock, so no write is under way. */
bool written_pages_confirm(const struct request *req, const struct iatt *stat)
{
    struct inode *inode = request_inode(req);
    struct inode_state *state = slot_get(&inode->slots, req->fuse->xl);

    if (!state || !state->written.writer || req->cover.attr_until_ns == CACHE_UNLEASED ||
        !lease_has_lasted(&inode->gfid, state->written.leased_since))
        return false;
    state->cached_version = state->written.version = attr_digest(stat);
    return true;
}

bool written_pages_take_break(struct written_pages *pages, const gfid_t *gfid)
{
    return pages->version && !lease_has_lasted(gfid, pages->leased_since) &&
           atomic_exchange(&pages->version, 0);
}
