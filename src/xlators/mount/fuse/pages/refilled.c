/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/refilled.h"

#include <stdlib.h>
#include <unistd.h>

#include "core/env.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/state.h"

/* The drop may wait for a READ, that for a change of the graph, and that for the WRITE. */
#define LIMIT_NS (2 * NS_PER_S)
#define POLL_NS NS_PER_MS

enum {
    UNLOCKING_MINOR = 34, /* earlier kernels may keep all of the pages locked */
    BLOCKED_POLLS = 2,
    QUEUED_POLLS = 100, /* all threads may be waiting for the writer's page */
};

/* --- what has been read ----------------------------------------------------------------------- */

static bool overlap(struct byte_range a, struct byte_range b)
{
    return MAX(a.start, b.start) < MIN(a.end, b.end);
}

static uint64_t gap_between(struct byte_range a, struct byte_range b)
{
    return overlap(a, b) ? 0 : MAX(a.start, b.start) - MIN(a.end, b.end);
}

void refilled_pages_read_begin(struct fills *fills, struct fill *fill)
{
    /* Linux may ask only up to the end of the file, but it fills the whole page. */
    fill->range.end += -fill->range.end % (uint64_t)getpagesize();
    HOLD(&fills->mutex);
    LIST_INSERT_HEAD(&fills->running, fill, link);
}

void refilled_pages_read_end(struct fills *fills, struct fill *fill)
{
    const struct byte_range range = fill->range;

    HOLD(&fills->mutex);
    LIST_REMOVE(fill, link);
    fills->only_reader = fills->ended_count == 0 || fills->only_reader == fill->pid ? fill->pid : 0;
    if (fills->ended_count < FILLED_RANGES_MAX) {
        fills->ended[fills->ended_count++] = range;
        return;
    }
    struct byte_range *nearest = &fills->ended[0];
    for (unsigned i = 1; i < FILLED_RANGES_MAX; i++)
        if (gap_between(fills->ended[i], range) < gap_between(*nearest, range))
            nearest = &fills->ended[i];
    *nearest = (struct byte_range){ MIN(nearest->start, range.start),
                                    MAX(nearest->end, range.end) };
}

bool refilled_pages_has_reader(struct fills *fills, uint32_t pid, uint64_t offset)
{
    HOLD(&fills->mutex);
    for (const struct fill *at = LIST_FIRST(&fills->running); at; at = LIST_NEXT(at, link))
        if ((at->pid == pid || pid == ANY_READER) && at->range.start >= offset)
            return true;
    return false;
}

static bool is_reading_below(struct fills *fills, uint64_t offset)
{
    HOLD(&fills->mutex);
    for (const struct fill *at = LIST_FIRST(&fills->running); at; at = LIST_NEXT(at, link))
        if (at->range.start < offset)
            return true;
    return false;
}

void refilled_pages_await_reads(struct fills *fills, uint64_t offset, uint64_t limit_ns)
{
    const uint64_t until_ns = env_now_ns() + limit_ns;

    while (is_reading_below(fills, offset) && env_now_ns() < until_ns)
        env_sleep(POLL_NS);
}

static bool was_read_locked(const struct fills *fills, struct byte_range range)
{
    for (unsigned i = 0; i < fills->ended_count; i++)
        if (overlap(fills->ended[i], range))
            return true;
    for (const struct fill *at = LIST_FIRST(&fills->running); at; at = LIST_NEXT(at, link))
        if (overlap(at->range, range))
            return true;
    return false;
}

/* --- dropping --------------------------------------------------------------------------------- */

struct drop {
    struct notice notice; /* with a reference to the inode; it ends if the drop is abandoned */
    struct byte_range range;
    _Atomic uint32_t thread; /* that tells the kernel */
    struct fcond done;
    bool is_done, is_abandoned; /* under fuse.mutex; whoever comes second frees it */
};

static void drop_run(void *arg)
{
    struct drop *drop = arg;
    struct fuse *fuse = drop->notice.fuse;

    notice_forget_range(&drop->notice, drop->range.start, drop->range.end - drop->range.start,
                        &drop->thread);
    inode_unref(drop->notice.inode);
    {
        HOLD(&fuse->mutex);
        drop->is_done = true;
        fcond_wake_all(&drop->done);
        if (drop->is_abandoned)
            free(drop);
    }
    fuse_fiber_leave(fuse);
}

static bool drop_ends_soon(struct drop *drop)
{
    HOLD(&drop->notice.fuse->mutex);
    if (!drop->is_done)
        (void)fcond_wait_until(&drop->done, &drop->notice.fuse->mutex, "pages",
                               env_now_ns() + POLL_NS);
    return drop->is_done;
}

static void drop_await(struct drop *drop, bool may_be_locked)
{
    const uint64_t until_ns = env_now_ns() + LIMIT_NS;
    unsigned blocked = 0, queued = 0;

    while (blocked < BLOCKED_POLLS && queued < QUEUED_POLLS && !drop_ends_soon(drop) &&
           env_now_ns() < until_ns) {
        if (may_be_locked && drop->thread)
            blocked = thread_is_runnable(drop->thread) ? 0 : blocked + 1;
        else if (may_be_locked)
            queued++;
    }
}

/* A page that the writer keeps locked has the new data, and its drop waits for our reply. So if
 * the page may be locked, a drop that blocks goes on in the background. */
static void drop_pages(struct fuse *fuse, struct inode *inode, struct byte_range range,
                       bool may_be_locked)
{
    /* Not within drop_await's limits. */
    const struct notice notice = notice_begin(fuse, inode, NOTICE_WAIT_NS);
    struct drop *drop = malloc(sizeof(*drop));

    if (!drop || fiber_start("fuse drop", drop_run, drop) < 0) { /* runs once we wait */
        free(drop);
        notice_end(&notice);
        return;
    }
    *drop = (struct drop){ .notice = notice, .range = range };
    inode_ref(inode);
    fcond_init(&drop->done);
    fuse_fiber_enter(fuse);
    drop_await(drop, may_be_locked);
    notice_end(&notice);
    HOLD(&fuse->mutex);
    drop->is_abandoned = true;
    if (drop->is_done)
        free(drop);
}

/* --- writes ----------------------------------------------------------------------------------- */

/* The writer keeps a partly written last page locked if it was not cached. No request says so. */
static struct byte_range last_page(const struct guarded_write *write)
{
    const uint64_t page = (uint64_t)getpagesize(), end = write->range.end;
    const uint64_t start = MAX((end - 1) / page * page, write->range.start);

    return (struct byte_range){ write->handle->pages.is_direct || end - start == page ? end : start,
                                end };
}

static struct byte_range unlocked_pages(const struct guarded_write *write)
{
    return (struct byte_range){ write->range.start, last_page(write).start };
}

void refilled_pages_write_begin(struct guarded_write *write)
{
    struct fills *fills = &write->handle->pages.file->fills;

    HOLD(&fills->mutex);
    if (!write->pid || write->pid != fills->only_reader) { /* its own reads came before its write */
        write->were_pages_read = was_read_locked(fills, unlocked_pages(write));
        write->was_last_page_read = was_read_locked(fills, last_page(write));
    }
    fills->ended_count = 0;
}

void refilled_pages_write_end(struct fuse *fuse, const struct guarded_write *write)
{
    struct fills *fills = &write->handle->pages.file->fills;
    struct inode *inode = write->handle->fd->inode;
    bool are_pages_read, is_last_page_read, is_exact;

    {
        HOLD(&fills->mutex);
        are_pages_read = was_read_locked(fills, unlocked_pages(write));
        is_last_page_read = was_read_locked(fills, last_page(write));
        is_exact = fills->ended_count < FILLED_RANGES_MAX;
        fills->ended_count = 0;
    }
    if (fuse->minor < UNLOCKING_MINOR && !write->handle->pages.is_direct)
        return;
    if (are_pages_read || write->were_pages_read)
        drop_pages(fuse, inode, unlocked_pages(write), false);
    /* A READ of the page during the WRITE shows that the writer does not hold its lock. */
    if (is_last_page_read || write->was_last_page_read)
        drop_pages(fuse, inode, last_page(write), !is_last_page_read || !is_exact);
}
