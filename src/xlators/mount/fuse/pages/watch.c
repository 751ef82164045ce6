/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/watch.h"

#include <fcntl.h>

#include "graph/gate.h"
#include "xlators/mount/fuse/attr.h"
#include "xlators/mount/fuse/file.h"
#include "xlators/mount/fuse/notify.h"
#include "xlators/mount/fuse/pages/mode.h"
#include "xlators/mount/fuse/pages/version.h"

#define POLL_NS NS_PER_S
#define LEASED_POLL_NS (30 * NS_PER_S) /* a lease can end without a recall */
#define PAUSE_NS (20 * NS_PER_MS)      /* between the checks of a file that keeps changing */
#define STAT_LIMIT_NS (2 * NS_PER_S)
#define GRANT_LIMIT_NS NS_PER_S /* far less than a silent client keeps a lock */

enum {
    POLLED_MAX = 128 /* files in each POLL_NS */
};

struct check {
    struct fuse *fuse;
    struct inode *inode;
    struct watch *watch;
    struct kernel_size *size;
};

static struct check check_of(struct fuse *fuse, struct inode *inode, struct pages *pages)
{
    return (struct check){ fuse, inode, &pages->watch, pages->size };
}

void watch_open(const struct fuse *fuse, struct handle *handle, uint64_t version, uint64_t size)
{
    struct watch *watch = &handle->pages->watch;

    if (handle->inode_state->opens == 1)
        size_note_open(handle->pages->size, size, true);
    if (!mode_is_watched(fuse, handle->fd->flags))
        return;
    if (watch->readers++ == 0) {
        watch->version = version;
        size_note_open(handle->pages->size, size, false);
        watch->has_shrunk = false;
    }
    watch->due_ns = MIN(watch->due_ns ?: UINT64_MAX, env_now_ns() + POLL_NS);
    handle->is_watched = true;
}

void watch_release(struct handle *handle)
{
    if (handle->is_watched && --handle->pages->watch.readers == 0)
        handle->pages->watch.due_ns = 0;
}

/* The stored byte would overwrite what a mapping has put there. So a file that may be mapped gets
 * it only if the kernel does not have that byte yet. A new handle cannot be mapped yet. */
static bool may_raise_size(const struct check *check, const struct handle *opening, uint64_t size)
{
    const bool is_only_open = opening && opening->inode_state->opens == 1;

    return size > check->size->given ||
           (size > 0 && (is_only_open || !may_be_mapped(check->inode)));
}

static int size_raise(const struct check *check, struct call *call, const struct handle *opening,
                      uint64_t size)
{
    const unsigned truncations = check->size->truncations_ended;
    char byte;

    if (!may_raise_size(check, opening, size))
        return 0;
    int ret = file_byte_read(check->fuse, call, check->inode, size - 1, &byte);
    if (ret < 0 || !may_raise_size(check, opening, size))
        return ret;
    if (!size_raise_begin(check->size, truncations))
        return -EAGAIN;
    size_note_entry(check->size, size);
    kernel_raise_size(check->fuse, check->inode, size, byte);
    size_raise_end(check->size);
    kernel_forget_file(check->fuse, check->inode, size - 1); /* a write may have overtaken it */
    return 0;
}

void watch_raise_size(struct fuse *fuse, struct call *call, const struct handle *handle,
                      uint64_t size)
{
    const struct check check = check_of(fuse, handle->fd->inode, handle->pages);

    if (handle->is_watched && !handle->is_direct)
        (void)size_raise(&check, call, handle, size); /* the next attributes have it too */
}

/* The wait is limited, because a lock can be lost while the bricks are out of reach, and the
 * program would then be told that it has a lock which somebody else holds. */
void watch_raise_at_lock(struct fuse *fuse, const struct call *caller, const struct handle *handle)
{
    if (!handle->is_watched || handle->is_direct ||
        !coherence_is_contended(fuse, &handle->fd->inode->gfid))
        return;
    const struct check check = check_of(fuse, handle->fd->inode, handle->pages);
    struct call call = { .owner = caller->owner, .deadline_ns = env_now_ns() + GRANT_LIMIT_NS };
    struct fstat_reply out = { 0 };
    int ret = fop_fstat(fuse_child(fuse), &call, &(struct fstat_args){ .fd = handle->fd }, &out);
    const uint64_t size = out.stat.size;

    fstat_reply_fini(&out);
    if (ret < 0 || size_raise(&check, &call, NULL, size) < 0)
        check.watch->owes_size = true;
}

void watch_raise_if_owed(struct fuse *fuse, const struct handle *handle, uint64_t size)
{
    if (!handle->is_watched || !atomic_exchange(&handle->pages->watch.owes_size, false))
        return;
    const struct check check = check_of(fuse, handle->fd->inode, handle->pages);
    struct call call = { 0 };

    if (size_raise(&check, &call, NULL, size) < 0)
        check.watch->owes_size = true;
}

uint64_t watch_send_size(struct request *req, const struct handle *handle)
{
    struct inode *inode = handle->fd->inode;
    struct fstat_args args = { .fd = handle->fd };
    struct fstat_reply out = { 0 };
    const int ret = fop_fstat(fuse_child(req->fuse), &req->call, &args, &out);
    const uint64_t size = out.stat.size;
    char byte;

    fstat_reply_fini(&out);
    if (ret < 0 || size == 0)
        return 0;
    kernel_forget_file(req->fuse, inode, size - 1); /* a mapping may have changed that byte */
    if (file_byte_read(req->fuse, &req->call, inode, size - 1, &byte) < 0)
        return 0;
    size_note_entry(handle->pages->size, size);
    kernel_raise_size(req->fuse, inode, size, byte);
    return size;
}

static struct pages *pages_with_readers(const struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_of(fuse, inode);

    return pages && pages->watch.readers > 0 ? pages : NULL;
}

unsigned pages_stat_begin(const struct request *req)
{
    const struct pages *pages = pages_with_readers(req->fuse, request_inode(req));

    return pages ? pages->watch.notices : 0;
}

/* A check that is under way may still overtake the reply. But only a reply can tell the kernel of
 * a smaller size, so that one is not given up in advance. */
void watch_catch_up(struct fuse *fuse, struct inode *inode, unsigned notices_before,
                    const struct iatt *stat)
{
    struct pages *pages = pages_with_readers(fuse, inode);
    struct call call = { 0 };

    if (!pages)
        return;
    const struct check check = check_of(fuse, inode, pages);
    struct watch *watch = &pages->watch;
    if (attr_digest(stat) == watch->version ||
        (watch->notices == notices_before &&
         (watch->wanted == 0 || stat->size < pages->size->given)))
        return;
    kernel_forget_file(fuse, inode, 0);
    if (size_raise(&check, &call, NULL, stat->size) < 0)
        watch->owes_size = true;
}

static int stat_watched(const struct check *check, struct call *call, struct stat_reply *out)
{
    struct xlator *child = fuse_child(check->fuse);
    int ret = fop_stat(child, call, &(struct stat_args){ .inode = check->inode }, out);

    if (ret != -ESTALE && ret != -ENOENT)
        return ret;
    AUTO(fd) fd = handle_fd_of(check->fuse, check->inode); /* it has no name any more */
    struct fstat_reply by_fd = { 0 };
    ret = fd ? fop_fstat(child, call, &(struct fstat_args){ .fd = fd }, &by_fd) : ret;
    out->stat = by_fd.stat;
    fstat_reply_fini(&by_fd);
    return ret;
}

/* The kernel ignores the end of a READ that a recall has overtaken, even if nothing has changed.
 * Its last page then supplies zeros, so it must read that page again. */
static void repeat_short_read(const struct check *check, uint64_t size)
{
    if (!check->watch->has_shrunk)
        return;
    check->watch->notices++;
    kernel_forget_file(check->fuse, check->inode, size);
}

/* The pages go before the size grows, or the old last page would supply zeros. A smaller size needs
 * no message: the kernel learns it from a short READ (see watch_note_empty_read). */
static void check_once(const struct check *check)
{
    struct fuse *fuse = check->fuse;
    struct cache_cover cover = { CACHE_UNLEASED, CACHE_UNLEASED };
    struct call call = { .cover = &cover, .deadline_ns = env_now_ns() + STAT_LIMIT_NS };
    struct stat_reply out = { 0 };

    if (atomic_exchange(&check->watch->has_false_pages, false))
        check->watch->version = 0;
    graph_enter(fuse->xl->graph);
    int ret = stat_watched(check, &call, &out);
    graph_leave(fuse->xl->graph);
    const uint64_t version = ret < 0 ? 0 : pages_version(&out), size = out.stat.size;
    stat_reply_fini(&out);
    version_drop_after_reboot(fuse, check->inode);
    bool is_leased = version && cover.attr_until_ns != CACHE_UNLEASED && cover.attr_until_ns != 0;
    check->watch->due_ns = env_now_ns() + (is_leased ? LEASED_POLL_NS : POLL_NS);
    if (ret < 0 || fuse->stopping)
        return;
    if (version && version == check->watch->version) {
        repeat_short_read(check, size);
        return;
    }
    if (size < check->size->given)
        check->watch->has_shrunk = true;
    check->watch->notices++;
    kernel_forget_file(fuse, check->inode, 0);
    call = (struct call){ .deadline_ns = env_now_ns() + STAT_LIMIT_NS };
    graph_enter(fuse->xl->graph);
    ret = size_raise(check, &call, NULL, size);
    graph_leave(fuse->xl->graph);
    if (ret < 0) {
        check->watch->due_ns = env_now_ns() + POLL_NS;
        return;
    }
    check->watch->version = version;
    size_note_check(check->size, size);
}

static void check_run(void *arg)
{
    struct check *check = arg;
    struct fuse *fuse = check->fuse;

    for (unsigned wanted = check->watch->wanted; wanted > 0;) {
        if (check->watch->readers > 0 && !fuse->stopping) {
            check_once(check);
            env_sleep(PAUSE_NS);
        }
        wanted = atomic_fetch_sub(&check->watch->wanted, wanted) - wanted;
    }
    inode_unref(check->inode);
    free(check);
    fuse_fiber_leave(fuse);
}

static void check_start(struct fuse *fuse, struct inode *inode, struct pages *pages)
{
    struct watch *watch = &pages->watch;

    if (watch->wanted++ > 0)
        return;
    struct check *check = malloc(sizeof(*check));
    if (!check || fiber_start("fuse watch", check_run, check) < 0) { /* runs once we wait */
        free(check);
        watch->due_ns = 1;
        watch->wanted = 0;
        return;
    }
    *check = check_of(fuse, inode_ref(inode), pages);
    fuse_fiber_enter(fuse);
}

void pages_recall(struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_with_readers(fuse, inode);

    if (!pages)
        return;
    pages->watch.notices++;
    check_start(fuse, inode, pages);
}

void watch_note_false_pages(struct fuse *fuse, const struct handle *handle)
{
    handle->pages->watch.has_false_pages = true;
    pages_recall(fuse, handle->fd->inode);
}

void watch_note_empty_read(struct fuse *fuse, const struct handle *handle)
{
    if (handle->is_watched && !handle->is_direct)
        watch_note_false_pages(fuse, handle);
}

/* A file that this mount is writing waits, because its own changes would cost it its pages. */
static bool is_due(const struct handle *handle, uint64_t now_ns)
{
    struct watch *watch = handle->is_watched ? &handle->pages->watch : NULL;

    if (!watch || now_ns < watch->due_ns || watch->wanted > 0)
        return false;
    watch->due_ns = now_ns + POLL_NS;
    return !atomic_exchange(&watch->was_written, false);
}

/* Handles that have had their turn go to the end of the list. */
static unsigned due_take(struct fuse *fuse, struct inode *ret_inodes[POLLED_MAX])
{
    const uint64_t now_ns = env_now_ns();
    unsigned count = 0;

    HOLD(&fuse->handles_mutex);
    for (struct handle *handle = TAILQ_FIRST(&fuse->handles), *next; handle && count < POLLED_MAX;
         handle = next) {
        next = TAILQ_NEXT(handle, link);
        if (!is_due(handle, now_ns))
            continue;
        ret_inodes[count++] = inode_ref(handle->fd->inode);
        TAILQ_REMOVE(&fuse->handles, handle, link);
        TAILQ_INSERT_TAIL(&fuse->handles, handle, link);
    }
    return count;
}

uint64_t pages_poll(struct fuse *fuse)
{
    struct inode *inodes[POLLED_MAX];
    unsigned count = due_take(fuse, inodes);

    for (unsigned i = 0; i < count; i++) {
        pages_recall(fuse, inodes[i]);
        inode_unref(inodes[i]);
    }
    return POLL_NS;
}
