/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* MORTAR_SIM_WITHOUT=NAME takes one of the bridge's guards away, to show that it is needed. */
#include <stdlib.h>

#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/filling.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/truncation.h"

static bool is_without(const char *name)
{
    return strcmp(getenv("MORTAR_SIM_WITHOUT") ?: "", name) == 0;
}

#define GUARD(name, parameters, arguments)                                                         \
    typeof(name) __real_##name, __wrap_##name;                                                     \
    void __wrap_##name parameters                                                                  \
    {                                                                                              \
        if (!is_without(#name))                                                                    \
            __real_##name arguments;                                                               \
    }

/* clang-format off */
GUARD(caller_await_progress, (uint32_t pid, uint64_t until_ns), (pid, until_ns))
GUARD(pages_raise_at_lock,
      (struct fuse *fuse, const struct call *call, const struct handle *handle),
      (fuse, call, handle))
GUARD(refilled_pages_await_reads, (struct fills *fills, uint64_t offset, uint64_t limit_ns),
      (fills, offset, limit_ns))
GUARD(refilled_pages_write_end, (struct fuse *fuse, const struct guarded_write *write),
      (fuse, write))
GUARD(shortened_add_reader, (struct pages *pages, uint32_t pid), (pages, pid))
GUARD(shortened_await_lower_reads, (struct pages *pages, uint64_t offset), (pages, offset))
GUARD(truncations_await, (struct pages *pages), (pages))
GUARD(watch_catch_up,
      (const struct request *req, const struct handle *handle, struct pages_stat begun,
       const struct kept_look *look, const struct iatt *stat),
      (req, handle, begun, look, stat))
GUARD(filling_note_read, (const struct request *req, const struct payload *data), (req, data))
GUARD(shared_memory_lock_begin, (const struct request *req, struct handle *handle, uint32_t type),
      (req, handle, type))
GUARD(kept_doubt, (struct pages *pages, uint64_t offset), (pages, offset))
GUARD(kept_note_truncated, (struct pages *pages, uint64_t size), (pages, size))
GUARD(watch_note_empty_read, (struct fuse *fuse, const struct handle *handle), (fuse, handle))
GUARD(watch_raise_size,
      (struct fuse *fuse, struct call *call, const struct handle *handle, uint64_t size),
      (fuse, call, handle, size))
/* clang-format on */

typeof(size_outdates_read) __real_size_outdates_read, __wrap_size_outdates_read;
typeof(watch_may_hide_change) __real_watch_may_hide_change, __wrap_watch_may_hide_change;
typeof(pages_lock_end) __real_pages_lock_end, __wrap_pages_lock_end;

bool __wrap_size_outdates_read(const struct kernel_size *size, uint64_t end, uint64_t given_before)
{
    return !is_without("size_outdates_read") && __real_size_outdates_read(size, end, given_before);
}

bool __wrap_watch_may_hide_change(const struct request *req, const struct watch *watch)
{
    return !is_without("watch_may_hide_change") && __real_watch_may_hide_change(req, watch);
}

/* As in release 0.7, a lock drops the pages without waiting for the readers of a shortened file. */
void __wrap_pages_lock_end(const struct request *req, const struct handle *handle)
{
    const struct notice unguarded = { req->fuse, handle->fd->inode, handle->pages.file };

    if (!is_without("notice_at_lock")) {
        __real_pages_lock_end(req, handle);
        return;
    }
    shortened_remove_reader(handle->pages.file, req->in.pid);
    notice_forget_range(&unguarded, 0, 0, NULL);
}
