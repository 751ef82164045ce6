/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/watch.h"

#include <fcntl.h>

#include "graph/gate.h"
#include "xlators/mount/fuse/attr.h"
#include "xlators/mount/fuse/file.h"
#include "xlators/mount/fuse/inode_state.h"
#include "xlators/mount/fuse/notify.h"
#include "xlators/mount/fuse/page_cache.h"
#include "xlators/mount/fuse/short_read.h"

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
};

/* Without automatic invalidation, or with the write-back cache, the mount is the only writer. */
void watch_open(const struct fuse *fuse, struct handle *handle, uint64_t version, uint64_t size)
{
    struct watch *watch = &handle->inode_state->watch;

    if (handle->inode_state->opens == 1)
        watch->seen_size = watch->size = size;
    if (!(fuse->flags & FUSE_AUTO_INVAL_DATA) || (fuse->flags & FUSE_WRITEBACK_CACHE) ||
        (handle->fd->flags & O_ACCMODE) == O_WRONLY || (handle->fd->flags & O_DIRECT))
        return;
    if (watch->readers++ == 0) {
        watch->version = version;
        watch->size = size;
        watch->has_shrunk = false;
    }
    watch->due_ns = MIN(watch->due_ns ?: UINT64_MAX, env_now_ns() + POLL_NS);
    handle->is_watched = true;
}

void watch_release(struct handle *handle)
{
    if (handle->is_watched && --handle->inode_state->watch.readers == 0)
        handle->inode_state->watch.due_ns = 0;
}

void watch_note_write(struct handle *handle, uint64_t size)
{
    struct watch *watch = handle->inode_state ? &handle->inode_state->watch : NULL;

    if (!watch)
        return;
    watch->was_written = true;
    if (size > watch->size)
        watch->size = size;
    if (size > watch->seen_size)
        watch->seen_size = size;
}

void watch_note_size(const struct fuse *fuse, struct inode *inode, uint64_t size)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    if (state)
        state->watch.seen_size = state->watch.size = size;
}

/* The stored byte would overwrite what a mapping has put there. So a file that may be mapped gets
 * it only if the kernel does not have that byte yet. A new handle cannot be mapped yet. */
static bool may_raise_size(const struct check *check, const struct handle *opening, uint64_t size)
{
    const bool is_only_open = opening && opening->inode_state->opens == 1;

    return size > check->watch->size ||
           (size > 0 && (is_only_open || !may_be_mapped(check->inode)));
}

static int size_raise(const struct check *check, struct call *call, const struct handle *opening,
                      uint64_t size)
{
    struct inode_state *state = slot_get(&check->inode->slots, check->fuse->xl);
    const unsigned truncations = state->truncations_ended;
    char byte;

    if (!may_raise_size(check, opening, size))
        return 0;
    int ret = file_byte_read(check->fuse, call, check->inode, size - 1, &byte);
    if (ret < 0 || !may_raise_size(check, opening, size))
        return ret;
    if (!short_read_store_begin(state, truncations))
        return -EAGAIN;
    kernel_raise_size(check->fuse, check->inode, size, byte);
    short_read_store_end(state);
    kernel_forget_file(check->fuse, check->inode, size - 1); /* a write may have overtaken it */
    return 0;
}

void watch_raise_size(struct fuse *fuse, struct call *call, const struct handle *handle,
                      uint64_t size)
{
    const struct check check = { fuse, handle->fd->inode, &handle->inode_state->watch };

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
    const struct check check = { fuse, handle->fd->inode, &handle->inode_state->watch };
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
    if (!handle->is_watched || !atomic_exchange(&handle->inode_state->watch.owes_size, false))
        return;
    const struct check check = { fuse, handle->fd->inode, &handle->inode_state->watch };
    struct call call = { 0 };

    if (size_raise(&check, &call, NULL, size) < 0)
        check.watch->owes_size = true;
}

static struct watch *watch_with_readers(const struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = slot_get(&inode->slots, fuse->xl);

    return state && state->watch.readers > 0 ? &state->watch : NULL;
}

unsigned watch_notices(const struct fuse *fuse, struct inode *inode)
{
    const struct watch *watch = watch_with_readers(fuse, inode);

    return watch ? watch->notices : 0;
}

/* A check that is under way may still overtake the reply. But only a reply can tell the kernel of
 * a smaller size, so that one is not given up in advance. */
void watch_catch_up(struct fuse *fuse, struct inode *inode, unsigned notices_before,
                    const struct iatt *stat)
{
    struct watch *watch = watch_with_readers(fuse, inode);
    const struct check check = { fuse, inode, watch };
    struct call call = { 0 };

    if (!watch || attr_digest(stat) == watch->version ||
        (watch->notices == notices_before && (watch->wanted == 0 || stat->size < watch->size)))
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
    const uint64_t version = ret < 0 ? 0 : page_cache_version(&out), size = out.stat.size;
    stat_reply_fini(&out);
    page_cache_drop_after_reboot(fuse, check->inode);
    bool is_leased = version && cover.attr_until_ns != CACHE_UNLEASED && cover.attr_until_ns != 0;
    check->watch->due_ns = env_now_ns() + (is_leased ? LEASED_POLL_NS : POLL_NS);
    if (ret < 0 || fuse->stopping)
        return;
    if (version && version == check->watch->version) {
        repeat_short_read(check, size);
        return;
    }
    if (size < check->watch->size)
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
    check->watch->size = size;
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

static void check_start(struct fuse *fuse, struct inode *inode, struct watch *watch)
{
    if (watch->wanted++ > 0)
        return;
    struct check *check = malloc(sizeof(*check));
    if (!check || fiber_start("fuse watch", check_run, check) < 0) { /* runs once we wait */
        free(check);
        watch->due_ns = 1;
        watch->wanted = 0;
        return;
    }
    *check = (struct check){ fuse, inode_ref(inode), watch };
    fuse_fiber_enter(fuse);
}

void watch_recall(struct fuse *fuse, struct inode *inode)
{
    struct watch *watch = watch_with_readers(fuse, inode);

    if (!watch)
        return;
    watch->notices++;
    check_start(fuse, inode, watch);
}

void watch_note_false_pages(struct fuse *fuse, const struct handle *handle)
{
    handle->inode_state->watch.has_false_pages = true;
    watch_recall(fuse, handle->fd->inode);
}

void watch_note_empty_read(struct fuse *fuse, const struct handle *handle)
{
    if (handle->is_watched && !handle->is_direct)
        watch_note_false_pages(fuse, handle);
}

/* A file that this mount is writing waits, because its own changes would cost it its pages. */
static bool is_due(const struct handle *handle, uint64_t now_ns)
{
    struct watch *watch = handle->is_watched ? &handle->inode_state->watch : NULL;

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

uint64_t watch_poll(struct fuse *fuse)
{
    struct inode *inodes[POLLED_MAX];
    unsigned count = due_take(fuse, inodes);

    for (unsigned i = 0; i < count; i++) {
        watch_recall(fuse, inodes[i]);
        inode_unref(inodes[i]);
    }
    return POLL_NS;
}
