/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/pages.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/filling.h"
#include "xlators/mount/fuse/pages/mode.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/passthrough.h"
#include "xlators/mount/fuse/pages/read_back.h"
#include "xlators/mount/fuse/pages/truncation.h"
#include "xlators/mount/fuse/pages/version.h"

enum {
    READ_TRIES_MAX = 4
};

/* --- opens ------------------------------------------------------------------------------------ */

void pages_free(struct pages *pages)
{
    if (!pages)
        return;
    assert(LIST_EMPTY(&pages->fills.running) && pages->shortened.notifiers == 0);
    copies_fini(&pages->copies);
    fmutex_fini(&pages->write_backs.mutex);
    fmutex_fini(&pages->lost.verifying);
    pthread_mutex_destroy(&pages->fills.mutex);
    pthread_mutex_destroy(&pages->kept.mutex);
    shortened_fini(&pages->shortened);
    free(pages);
}

struct pages *pages_get(struct pages_inode *own)
{
    struct pages *pages = own->file, *fresh = pages ? NULL : calloc(1, sizeof(*fresh));

    if (!fresh)
        return pages;
    fresh->size = &own->size;
    pthread_mutex_init(&fresh->fills.mutex, NULL);
    pthread_mutex_init(&fresh->kept.mutex, NULL);
    shortened_init(&fresh->shortened);
    fmutex_init(&fresh->lost.verifying);
    fmutex_init(&fresh->write_backs.mutex);
    if (atomic_compare_exchange_strong(&own->file, &pages, fresh))
        return fresh;
    pages_free(fresh);
    return pages;
}

/* With the write-back cache, the mount is the only writer. */
void pages_keep_copies(const struct fuse *fuse, struct pages *pages)
{
    if (!(fuse->flags & FUSE_WRITEBACK_CACHE))
        copies_attach(&pages->copies, fuse->pages.copies);
}

void pages_look_begin(const struct fuse *fuse, struct inode *inode, struct call *call,
                      struct kept_look *look)
{
    struct pages *pages = inode ? pages_of(fuse, inode) : NULL;

    kept_look_begin(pages, call, look);
    /* Keeping takes notifications, which endanger the readers of a file that may shrink again. */
    if (!mode_keeps_pages(fuse) || (pages && env_now_ns() < pages->watch.wary_ns))
        call->cover->stamps = NULL;
}

int pages_open_begin(struct request *req, struct handle *handle, const struct opened_file *found,
                     struct fuse_open_out *ret_out)
{
    struct opened_file copy = *found, *file = &copy;
    struct fuse *fuse = req->fuse;
    struct inode_state *state = inode_state_get(fuse, handle->fd->inode);

    handle->pages.file = state ? pages_get(&state->pages) : NULL;
    if (!handle->pages.file)
        return -ENOMEM;
    handle->inode_state = state;
    pages_keep_copies(fuse, handle->pages.file);
    const bool has_shrunk = file->size < handle->pages.file->size->shown;
    if (!passthrough_open(fuse, handle, file, ret_out))
        ret_out->open_flags = state->crash.fences || /* see crash/fence.h */
                                      mode_is_direct(fuse, handle->fd->flags,
                                                     state->pages.opens == 1)
                                  ? FOPEN_DIRECT_IO | FOPEN_PARALLEL_DIRECT_WRITES
                                  : version_open(fuse, handle, file);
    handle->pages.is_direct = ret_out->open_flags & FOPEN_DIRECT_IO;
    if (!(ret_out->open_flags & (FOPEN_DIRECT_IO | FOPEN_KEEP_CACHE | WIRE_OPEN_PASSTHROUGH)))
        handle->pages.dropped_ns = env_now_ns();
    if (handle->pages.is_direct || !(ret_out->open_flags & WIRE_OPEN_PASSTHROUGH))
        watch_open(fuse, handle, file);
    if (ret_out->open_flags & FOPEN_KEEP_CACHE)
        watch_note_pages(fuse, handle);
    else
        kept_note_open(handle, file->look);
    read_back_note_open(fuse, handle, file->size);
    /* Pages are kept if the file is as an earlier open found it, and that has set the size. */
    if (file->is_contended && !(ret_out->open_flags & FOPEN_KEEP_CACHE))
        watch_raise_size(fuse, &req->call, handle, file->size);
    if (has_shrunk && handle->pages.is_watched && !(handle->fd->flags & O_TRUNC))
        shortened_add_opener(handle->pages.file, req->in.pid);
    return 0;
}

void pages_open_end(struct fuse *fuse, struct handle *handle)
{
    if (!handle->pages.file)
        return;
    shared_memory_release(handle);
    kept_note_release(handle);
    watch_release(handle);
    passthrough_release(fuse, handle);
}

/* --- reads ------------------------------------------------------------------------------------ */

static bool fills_pages(const struct fuse_read_in *in)
{
    return !(in->read_flags & FUSE_READ_LOCKOWNER);
}

static bool is_short(const struct fuse_read_in *in, uint64_t bytes)
{
    return fills_pages(in) && bytes < MIN(in->size, (uint32_t)FUSE_REQUEST_BYTES_MAX);
}

void pages_read_begin(const struct request *req, struct pages_read *read)
{
    const struct fuse_read_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);

    version_note_read(handle);
    if (!fills_pages(in))
        return;
    *read = (struct pages_read){
        .fill = { .range = { in->offset, in->offset + in->size }, .pid = req->in.pid },
        .given_before = handle->pages.file->size->given,
    };
    refilled_pages_read_begin(&handle->pages.file->fills, &read->fill);
}

bool pages_read_is_outdated(const struct request *req, struct pages_read *read, uint64_t bytes)
{
    const struct fuse_read_in *in = request_in(req);
    struct pages *pages = handle_of(in->fh)->pages.file;

    if (!is_short(in, bytes))
        return false;
    if (bytes == 0)
        shortened_await_lower_reads(pages, in->offset);
    truncations_await(pages);
    const bool is_outdated = size_outdates_read(pages->size, in->offset + bytes,
                                                read->given_before);
    read->given_before = pages->size->given;
    return is_outdated && ++read->tries < READ_TRIES_MAX;
}

int pages_read_end(const struct request *req, struct pages_read *read, int ret)
{
    const struct fuse_read_in *in = request_in(req);
    const struct handle *handle = handle_of(in->fh);

    const bool is_protected = fills_pages(in) &&
                              shortened_note_read(handle->pages.file, req->in.pid);
    if (fills_pages(in))
        refilled_pages_read_end(&handle->pages.file->fills, &read->fill);
    const int error = ret < 0 ? ret : lost_pages_check(req->fuse, handle);
    if (error < 0)
        return error;
    if (is_short(in, (uint64_t)ret))
        (is_protected ? size_note_taken : size_note_end)(handle->pages.file->size,
                                                         in->offset + (uint64_t)ret);
    if (ret > 0 && fills_pages(in)) {
        kept_note_fill(handle, (uint64_t)ret);
        watch_note_pages(req->fuse, handle);
    }
    if (ret == 0) /* the check waits for the pages of this READ */
        watch_note_empty_read(req->fuse, handle);
    return 0;
}

/* --- writes ----------------------------------------------------------------------------------- */

static bool is_write_back(const struct fuse_write_in *in)
{
    return in->write_flags & FUSE_WRITE_CACHE;
}

bool pages_write_is_direct(const struct request *req)
{
    const struct fuse_write_in *in = request_in(req);

    return !is_write_back(in) && handle_of(in->fh)->pages.is_direct;
}

bool pages_write_takes_turn(const struct request *req)
{
    const struct fuse_write_in *in = request_in(req);

    return is_write_back(in) && !(req->fuse->flags & FUSE_WRITEBACK_CACHE) && in->size > 0 &&
           in->offset % COPY_BYTES == 0 && !shared_memory_is_exclusive(handle_of(in->fh));
}

/* Write-backs keep their pages, and O_DIRECT promises nothing to concurrent cached readers. */
static bool may_leave_old_pages(const struct fuse_write_in *in)
{
    return in->size > 0 && !is_write_back(in) && !(in->flags & O_DIRECT);
}

void pages_write_begin(const struct request *req, struct guarded_write *write)
{
    const struct fuse_write_in *in = request_in(req);
    struct handle *handle = handle_of(in->fh);

    *write = (struct guarded_write){ .handle = handle,
                                     .range = { in->offset, in->offset + in->size },
                                     .pid = req->in.pid };
    truncations_note_write(handle->pages.file);
    kept_note_change(handle->pages.file);
    if (is_write_back(in))
        lost_pages_write_begin(req->fuse, handle);
    else
        handle->pages.file->write_backs.writes_begun++;
    if (may_leave_old_pages(in))
        refilled_pages_write_begin(write);
}

/* When a direct write has failed at the end of the file, Linux truncates the file to the size it
 * knows, although others may have written beyond. See pages_truncation_origin. */
static void write_failed(struct request *req, struct handle *handle)
{
    const struct fuse_write_in *in = request_in(req);

    if (!pages_write_is_direct(req) && (is_write_back(in) || !(in->flags & O_DIRECT))) {
        version_note_failed_write(req->fuse, handle);
        return;
    }
    if (in->flags & O_DIRECT)
        handle->pages.has_failed = true;
    watch_send_size(req, handle);
}

/* An append may land elsewhere than in the pages that the kernel has changed. */
static void write_note_kept(const struct request *req, const struct handle *handle, int ret)
{
    const struct fuse_write_in *in = request_in(req);

    kept_note_change(handle->pages.file);
    if (is_write_back(in))
        return;
    if (handle->pages.is_direct || (in->flags & (O_DIRECT | O_APPEND)))
        kept_doubt(handle->pages.file, in->offset);
    else if (ret > 0)
        kept_note_fill(handle, (uint64_t)ret);
    read_back_note_write(req->fuse, handle, in->size);
}

void pages_write_end(struct request *req, const struct guarded_write *write, int ret)
{
    const struct fuse_write_in *in = request_in(req);
    struct handle *handle = write->handle;
    const uint64_t end = ret > 0 ? in->offset + (uint64_t)ret : 0;

    if (ret < 0 && is_write_back(in))
        lost_pages_write_failed(req->fuse, handle);
    if (is_write_back(in) || !(handle->pages.is_direct || (in->flags & O_DIRECT)))
        filling_note_write(req, ret);
    if (!is_write_back(in))
        handle->pages.file->write_backs.writes_ended++;
    if (is_write_back(in) && !(req->fuse->flags & FUSE_WRITEBACK_CACHE))
        shared_memory_note_write_back(handle);
    handle->pages.file->watch.was_written = true;
    write_note_kept(req, handle, ret);
    size_note_change(handle->pages.file->size, end, end);
    if (in->flags & O_DIRECT)
        handle->pages.file->bypassed_ns = env_now_ns();
    if (ret < (int)in->size)
        write_failed(req, handle);
    if (ret > 0 && may_leave_old_pages(in))
        refilled_pages_write_end(req->fuse, write);
    if (ret > 0 && !pages_write_is_direct(req))
        watch_note_pages(req->fuse, handle);
    if (!is_write_back(in)) /* only now, when the new part has no old pages */
        size_note_extender(handle->pages.file->size, end, req->in.pid);
}

void pages_note_change(const struct request *req, const struct handle *handle, uint64_t file_bytes,
                       uint64_t kernel_bytes)
{
    handle->pages.file->watch.was_written = true;
    kept_doubt(handle->pages.file, 0);
    size_note_change(handle->pages.file->size, file_bytes, kernel_bytes);
    size_note_extender(handle->pages.file->size, kernel_bytes, req->in.pid);
}

void pages_note_failed_change(struct fuse *fuse, const struct handle *handle)
{
    version_note_failed_write(fuse, handle);
}

void pages_sync_end(struct fuse *fuse, const struct handle *handle, int ret)
{
    if (ret < 0)
        version_note_failed_write(fuse, handle);
    else
        version_drop_after_reboot(fuse, handle->fd->inode);
}

/* --- attributes and locks --------------------------------------------------------------------- */

void pages_stat_end(struct request *req, const struct handle *handle, struct pages_stat begun,
                    const struct kept_look *look, const struct iatt *stat)
{
    /* After a notification the kernel would judge by the old mode. The open sees to the pages. */
    if (!handle && req->in.uid &&
        held_permissions_are_new(pages_of(req->fuse, request_inode(req)), stat) &&
        caller_only_walks(req))
        return;
    version_drop_unstored(req->fuse, request_inode(req));
    if (handle)
        watch_raise_if_owed(req->fuse, handle, stat->size);
    const bool is_kept = watch_keep(req->fuse, request_inode(req), look);
    watch_catch_up(req, handle, begun, is_kept ? NULL : look, stat);
    if (is_kept)
        held_mtime_decide(req, pages_of(req->fuse, request_inode(req)), stat);
}

static bool is_unchanged_since_drop(const struct request *req, const struct pages *pages)
{
    const uint64_t since_ns = req->cover.unchanged_since_ns;

    return pages && since_ns && since_ns < pages->dropped_ns &&
           pages->bypassed_ns < pages->dropped_ns && !pages->has_unstored_pages;
}

/* The previous holder may have written, unless the mount has had the file's lease all along. */
void pages_lock_end(const struct request *req, const struct handle *handle)
{
    struct pages *pages = handle->pages.file;
    const uint64_t now_ns = env_now_ns(), notices = pages ? pages->watch.notices : 0;

    if (pages)
        shortened_remove_reader(pages, req->in.pid);
    if (is_unchanged_since_drop(req, pages))
        return;
    kernel_forget_range(req->fuse, handle->fd->inode, 0, 0);
    if (!pages)
        return;
    pages->dropped_ns = now_ns;
    pages->shared_memory.current_notices = notices;
}
