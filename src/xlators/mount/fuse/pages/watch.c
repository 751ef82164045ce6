/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/watch.h"

#include <fcntl.h>

#include "graph/gate.h"
#include "xlators/mount/fuse/callers/caller_syscall.h"
#include "xlators/mount/fuse/pages/mode.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/truncation.h"
#include "xlators/mount/fuse/pages/version.h"

#define POLL_NS NS_PER_S
#define LEASED_POLL_NS (30 * NS_PER_S) /* a lease can end without a recall */
#define PAUSE_NS (20 * NS_PER_MS)      /* between the checks of a file that keeps changing */
#define READERS_WAIT_NS (NS_PER_S / 2) /* not long, because mappings depend on the checks */
#define REQUEST_AGE_NS NS_PER_S        /* the kernel has not begun a request earlier than this */
#define SHRINKING_NS (5 * NS_PER_S)
#define STAT_LIMIT_NS (2 * NS_PER_S)
#define GRANT_LIMIT_NS NS_PER_S /* far less than a silent client keeps a lock */

enum {
    POLLED_MAX = 128,            /* files in each POLL_NS */
    BYTES_PER_CHECK = 16 * 1024, /* that are worth it, while nobody is seen to use them */
};

struct check {
    struct fuse *fuse;
    struct inode *inode;
    struct pages *pages;
    struct watch *watch;
    struct kernel_size *size;
    bool starts_with_pause;
};

static struct check check_of(struct fuse *fuse, struct inode *inode, struct pages *pages)
{
    return (struct check){ fuse, inode, pages, &pages->watch, pages->size, false };
}

static struct notice check_notice(const struct check *check)
{
    return notice_begin(check->fuse, check->inode, READERS_WAIT_NS);
}

static void forget_from(const struct check *check, uint64_t offset)
{
    const struct notice notice = check_notice(check);

    notice_forget_range(&notice, offset, 0, NULL);
    notice_end(&notice);
}

void watch_open(const struct fuse *fuse, struct handle *handle, const struct opened_file *file)
{
    struct watch *watch = &handle->pages.file->watch;

    if (handle->inode_state->pages.opens == 1) /* a file can grow without a recall */
        size_note_open(handle->pages.file->size, file->size,
                       !file->is_contended && file->size <= handle->pages.file->size->most);
    if (!mode_is_watched(fuse, handle->fd->flags))
        return;
    if (watch->readers++ == 0) {
        watch->version = file->version;
        size_note_check(handle->pages.file->size, file->size);
        watch->has_shrunk = false;
    }
    watch->due_ns = MIN(watch->due_ns ?: UINT64_MAX, env_now_ns() + POLL_NS);
    handle->pages.is_watched = true;
}

void watch_release(struct handle *handle)
{
    struct watch *watch = &handle->pages.file->watch;

    if (handle->pages.is_watched && --watch->readers == 0)
        watch->due_ns = 0;
    if (watch->readers > 0 && (handle->fd->flags & O_ACCMODE) != O_RDONLY)
        watch->writer_ns = env_now_ns() + REQUEST_AGE_NS;
}

/* -ENODATA if the file has been truncated meanwhile. */
static int last_byte_exists(const struct check *check, struct call *call, uint64_t size)
{
    AUTO(fd) fd = fd_anonymous(check->inode);
    struct readv_args args = { .fd = fd, .offset = size - 1, .size = 1 };
    struct readv_reply out = { 0 };
    int ret = fd ? fop_readv(fuse_child(check->fuse), call, &args, &out) : -ENOMEM;

    if (ret >= 0)
        ret = out.payload.bytes > 0 ? 0 : -ENODATA;
    readv_reply_fini(&out);
    return ret;
}

static bool size_send(const struct notice *notice, uint64_t size, unsigned truncations_ended)
{
    if (!size_raise_begin(notice->pages->size, size, truncations_ended))
        return false;
    notice_raise_size(notice, size);
    size_raise_end(notice->pages->size, size);
    return true;
}

/* The former last page may have been read again since the caller dropped it, and the file may have
 * shrunk meanwhile. Without a call, the size is not verified. */
static int size_extend(const struct check *check, struct call *call, uint64_t size,
                       uint64_t certain, unsigned truncations_ended)
{
    size_plan_begin(check->size, size);
    const struct notice notice = check_notice(check);
    int ret = call ? last_byte_exists(check, call, size) : 0;
    const uint64_t former_end = MIN(certain, size_known(check->size));
    if (ret == 0 && !size_send(&notice, size, truncations_ended))
        ret = -EAGAIN;
    if (ret == 0)
        notice_forget_range(&notice, MIN(former_end, size - 1), 0, NULL);
    notice_end(&notice);
    size_plan_end(check->size);
    return ret;
}

/* A database takes many locks on a file that it has open for reading and writing, so there the
 * READ is saved unless the file has grown. */
static int size_raise(const struct check *check, struct call *call, uint64_t size)
{
    const unsigned truncations = check->size->truncations_ended;
    const uint64_t certain = check->size->certain;

    if (size == 0 || (size <= certain && may_be_mapped(check->inode)))
        return 0;
    return size_extend(check, call, size, certain, truncations);
}

static bool keep(const struct check *check, struct call *call, const struct kept_look *look)
{
    assert(look->bytes > 0);
    if (look->bytes != KEPT_ALL) {
        check->watch->notices++;
        forget_from(check, look->bytes);
    }
    kept_note_dropped(check->pages, look);
    if (look->now.size <= size_known(check->size))
        return true;
    truncations_await(check->pages);
    check->watch->notices++;
    return size_extend(check, call, look->now.size, size_known(check->size),
                       look->truncations_ended) == 0;
}

bool watch_keep(struct fuse *fuse, struct inode *inode, const struct kept_look *look)
{
    if (look->bytes == 0)
        return false;
    const struct check check = check_of(fuse, inode, pages_of(fuse, inode));
    return keep(&check, &(struct call){ 0 }, look);
}

void watch_raise_size(struct fuse *fuse, struct call *call, const struct handle *handle,
                      uint64_t size)
{
    const struct check check = check_of(fuse, handle->fd->inode, handle->pages.file);

    if (handle->pages.is_watched && !handle->pages.is_direct)
        (void)size_raise(&check, call, size); /* the next attributes have it too */
}

/* The wait is limited, because a lock can be lost while the bricks are out of reach, and the
 * program would then be told that it has a lock which somebody else holds. */
void pages_raise_at_lock(struct fuse *fuse, const struct call *caller, const struct handle *handle)
{
    if (!handle->pages.is_watched || handle->pages.is_direct)
        return;
    const struct check check = check_of(fuse, handle->fd->inode, handle->pages.file);
    struct call call = { .owner = caller->owner, .deadline_ns = env_now_ns() + GRANT_LIMIT_NS };
    struct iatt stat;
    if (child_stat(fuse, &call, NULL, handle->fd, &stat) < 0 ||
        size_raise(&check, &call, stat.size) < 0)
        check.watch->owes_size = true;
}

void watch_raise_if_owed(struct fuse *fuse, const struct handle *handle, uint64_t size)
{
    if (!handle->pages.is_watched || !atomic_exchange(&handle->pages.file->watch.owes_size, false))
        return;
    const struct check check = check_of(fuse, handle->fd->inode, handle->pages.file);
    struct call call = { 0 };

    if (size_raise(&check, &call, size) < 0)
        check.watch->owes_size = true;
}

uint64_t watch_send_size(struct request *req, const struct handle *handle)
{
    struct iatt stat;

    if (child_stat(req->fuse, &req->call, NULL, handle->fd, &stat) < 0 || stat.size == 0)
        return 0;
    const struct notice notice = notice_begin(req->fuse, handle->fd->inode, NOTICE_WAIT_NS);
    notice_forget_range(&notice, stat.size - 1, 0, NULL);
    size_note_entry(handle->pages.file->size,
                    stat.size); /* the caller's write excludes truncations */
    notice_raise_size(&notice, stat.size);
    notice_end(&notice);
    return stat.size;
}

static struct pages *pages_with_readers(const struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_of(fuse, inode);

    return pages && pages->watch.readers > 0 ? pages : NULL;
}

struct pages_stat pages_stat_begin(const struct request *req)
{
    struct pages *pages = pages_with_readers(req->fuse, request_inode(req));

    if (!pages)
        return (struct pages_stat){ 0 };
    pages->watch.stats++;
    pages->watch.idle_checks = 0;
    shortened_stat_begin(pages, req->in.pid);
    return (struct pages_stat){ pages->watch.notices, pages->size->truncations_ended };
}

void pages_stat_reply(const struct request *req)
{
    struct pages *pages = pages_of(req->fuse, request_inode(req));

    if (pages)
        shortened_stat_end(pages, req->in.pid);
}

/* Of a file that has been opened. */
static struct inode_state *state_of(const struct fuse *fuse, struct inode *inode)
{
    return slot_get(&inode->slots, fuse->xl);
}

/* Whether the thread goes on to a READ, from which the kernel learns a smaller size. */
static bool is_reading(const struct request *req)
{
    const enum caller_syscall syscall = caller_syscall(req);

    return syscall != CALLER_HIDDEN && syscall != CALLER_SEEKS && syscall != CALLER_WRITES;
}

/* No recall announces a change while the file has no lease. A read then depends on the reply to its
 * own GETATTR, which any write of this mount may overtake, even one that has not begun yet. Where
 * replies get no timeout, so may an older reply to another reader. */
static bool may_miss_change(const struct request *req, const struct check *check,
                            const struct iatt *stat)
{
    const uint64_t digest = attr_digest(stat);

    if ((digest == check->watch->version || digest == check->watch->dropped_for) &&
        stat->size <= size_known(check->size))
        return false;
    return (req->cover.attr_until_ns == 0 || env_now_ns() < check->watch->writer_ns ||
            pages_have_writer(check->inode)) &&
           (stat->size >= check->size->given || is_reading(req));
}

/* While a check is under way, it or a recall may overtake the reply, and may have done so before
 * the request was read. So may the next check after changes that were not recalled. But a reply
 * with a smaller size is given up in advance only once, and only if a READ will follow. */
static bool is_overtaken(const struct request *req, const struct check *check, bool is_cached,
                         unsigned notices_before, const struct iatt *stat)
{
    const uint64_t digest = attr_digest(stat);

    if (digest == check->watch->version ||
        (digest == check->watch->dropped_for && stat->size < check->size->ceiling))
        return false;
    if (check->watch->notices != notices_before)
        return true;
    if (check->watch->wanted == 0)
        return is_cached && state_of(check->fuse, check->inode)->pages.is_lease_withheld &&
               stat->size > MAX(check->size->certain, check->size->extended);
    return stat->size >= check->size->given || (is_cached && is_reading(req));
}

/* If the file has shrunk since the stat, it may still be larger than the kernel knows. */
static int raise_for_reply(const struct check *check, uint64_t size)
{
    struct call call = { 0 };
    struct iatt stat;
    const int ret = size_raise(check, &call, size);
    const unsigned truncations = check->size->truncations_ended;

    if (ret != -ENODATA || child_stat(check->fuse, &call, check->inode, NULL, &stat) < 0)
        return ret;
    if (stat.size > check->size->certain) /* a reader's READ corrects it */
        (void)size_extend(check, NULL, stat.size, check->size->certain, truncations);
    return ret;
}

/* The new mtime would drop the pages, but a reply with the old one may overtake it. */
static bool may_lose_to_held(const struct check *check, const struct kept_look *look)
{
    return look->before.stamps.count > 0 && check->pages->kept.filled_bytes > 0 &&
           look->now.mtime_ns != state_of(check->fuse, check->inode)->pages.mtime_ns &&
           look->now.size >= check->size->given;
}

/* A file that has just shrunk may do so again before the READ. The kernel takes the reply itself if
 * the last notification is older than the request. */
static void protect_smaller_size(const struct check *check, uint32_t pid, uint64_t size)
{
    if (size < check->size->shown)
        check->watch->wary_ns = env_now_ns() + SHRINKING_NS;
    if (size >= check->size->ceiling && env_now_ns() >= check->watch->wary_ns)
        return;
    shortened_add_reader(check->pages, pid);
    const uint64_t notified_ns = check->inode->kernel_view.invalidated_ns, now_ns = env_now_ns();
    if (notified_ns < now_ns && now_ns - notified_ns > REQUEST_AGE_NS)
        size_note_taken(check->size, size);
}

/* stat(2) shows a reply's size even if the kernel has ignored it, and a mapping then raises SIGBUS
 * below that size. Requests with a handle come from reads, which use the kernel's own size. */
void watch_catch_up(const struct request *req, const struct handle *handle, struct pages_stat begun,
                    const struct kept_look *look, const struct iatt *stat)
{
    struct inode *inode = request_inode(req);
    struct pages *pages = pages_with_readers(req->fuse, inode);

    if (!pages)
        return;
    const struct check check = check_of(req->fuse, inode, pages);
    const bool is_cached = handle && handle->pages.is_watched && !handle->pages.is_direct;
    const enum size_step step = handle ? SIZE_KEEP
                                       : size_step_for_stat(pages->size, stat->size, req->in.pid);
    if (step != SIZE_KEEP)
        truncations_await(pages);
    if (step == SIZE_REFRESH ||
        (look && ((is_cached && may_lose_to_held(&check, look)) ||
                  (is_cached && may_miss_change(req, &check, stat)) ||
                  is_overtaken(req, &check, is_cached, begun.notices, stat)))) {
        forget_from(&check, 0);
        if (look)
            kept_note_dropped(pages, look);
        const int ret = raise_for_reply(&check, stat->size);
        if (ret == -EAGAIN) /* the reply is ignored too, so the truncation must give the size */
            truncations_await(pages);
        if (ret < 0)
            pages->watch.owes_size = true;
        else
            pages->watch.dropped_for = attr_digest(stat);
    } else if (step == SIZE_RAISE) {
        const struct notice notice = check_notice(&check);
        size_send(&notice, stat->size, begun.truncations); /* or a truncation has set the size */
        notice_end(&notice);
    }
    if (handle)
        protect_smaller_size(&check, req->in.pid, stat->size);
}

static int stat_watched(const struct check *check, struct call *call, struct stat_reply *out)
{
    int ret = fop_stat(fuse_child(check->fuse), call, &(struct stat_args){ .inode = check->inode },
                       out);

    if (ret != -ESTALE && ret != -ENOENT)
        return ret;
    AUTO(fd) fd = handle_fd_of(check->fuse, check->inode); /* it has no name any more */
    return fd ? child_stat(check->fuse, call, NULL, fd, &out->stat) : ret;
}

/* The kernel ignores the end of a READ that a recall has overtaken, even if nothing has changed.
 * Its last page then supplies zeros, so it must read that page again. */
static void repeat_short_read(const struct check *check, uint64_t size)
{
    if (!check->watch->has_shrunk)
        return;
    check->watch->notices++;
    forget_from(check, size);
}

/* Whether pages could become stale without a recall. */
static bool needs_polling(const struct fuse *fuse, struct inode *inode, const struct watch *watch)
{
    return watch->readers > 0 && watch->has_pages && !fuse->stopping &&
           state_of(fuse, inode)->pages.is_lease_withheld;
}

/* Pages that nobody is seen to use are given up in the end, and the checks with them. */
static bool check_keeps(const struct check *check, const struct kept_look *look)
{
    struct call call = { .deadline_ns = env_now_ns() + STAT_LIMIT_NS };
    struct watch *watch = check->watch;

    watch->idle_checks += look->bytes != KEPT_ALL;
    if (look->bytes == 0 || watch->idle_checks > check->pages->kept.filled_bytes / BYTES_PER_CHECK)
        return false;
    watch->version = 0; /* see version_open */
    graph_enter(check->fuse->xl->graph);
    const bool is_kept = keep(check, &call, look);
    graph_leave(check->fuse->xl->graph);
    if (is_kept) {
        repeat_short_read(check, look->now.size);
        size_note_check(check->size, look->now.size);
    }
    return is_kept;
}

/* The pages go before the size grows, or the old last page would supply zeros. A smaller size needs
 * no message: the kernel learns it from a short READ (see watch_note_empty_read). */
static void check_once(const struct check *check)
{
    struct fuse *fuse = check->fuse;
    struct cache_cover cover = CACHE_COVER_INIT;
    struct call call = { .cover = &cover, .deadline_ns = env_now_ns() + STAT_LIMIT_NS };
    struct stat_reply out = { 0 };
    struct kept_look look;
    const unsigned truncations = check->size->truncations_ended, stats = check->watch->stats;

    if (atomic_exchange(&check->watch->has_false_pages, false)) {
        check->watch->version = 0;
        kept_doubt(check->pages, 0);
    }
    state_of(fuse, check->inode)->pages.is_lease_withheld = false; /* until the reply says so */
    graph_enter(fuse->xl->graph);
    pages_look_begin(fuse, check->inode, &call, &look);
    int ret = stat_watched(check, &call, &out);
    kept_look_end(&call, &look, ret < 0 ? NULL : &out.stat);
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
    if (check_keeps(check, &look))
        return;
    if (size < check->size->given) { /* a running READ may be about to tell the kernel */
        check->watch->has_shrunk = true;
        refilled_pages_await_reads(&check->pages->fills, UINT64_MAX, READERS_WAIT_NS);
    }
    check->watch->notices++;
    size_plan_begin(check->size, size);
    const bool is_idle = !atomic_exchange(&check->watch->has_pages, false) &&
                         state_of(fuse, check->inode)->pages.is_lease_withheld &&
                         check->watch->stats == stats;
    forget_from(check, 0);
    kept_note_dropped(check->pages, &look);
    call = (struct call){ .deadline_ns = env_now_ns() + STAT_LIMIT_NS };
    graph_enter(fuse->xl->graph);
    /* An idle opener's READ would delay the writer. Its first reader corrects a wrong size. */
    ret = is_idle && size > 0 ? size_extend(check, NULL, size, 0, truncations)
                              : size_raise(check, &call, size);
    graph_leave(fuse->xl->graph);
    size_plan_end(check->size);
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

    if (check->starts_with_pause) /* most opens are over by then */
        env_sleep(PAUSE_NS);
    for (unsigned wanted = check->watch->wanted; wanted > 0;) {
        if (check->watch->readers > 0 && !fuse->stopping) {
            check_once(check);
            env_sleep(PAUSE_NS);
        }
        if (!needs_polling(fuse, check->inode, check->watch))
            wanted = atomic_fetch_sub(&check->watch->wanted, wanted) - wanted;
    }
    inode_unref(check->inode);
    free(check);
    fuse_fiber_leave(fuse);
}

static void check_start(struct fuse *fuse, struct inode *inode, struct pages *pages,
                        bool starts_with_pause)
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
    check->starts_with_pause = starts_with_pause;
    fuse_fiber_enter(fuse);
}

static void poll_if_needed(struct fuse *fuse, struct inode *inode, struct pages *pages)
{
    if (pages && pages->watch.wanted == 0 && needs_polling(fuse, inode, &pages->watch))
        check_start(fuse, inode, pages, true);
}

void pages_note_withheld(struct fuse *fuse, struct inode *inode)
{
    struct inode_state *state = inode_state_get(fuse, inode);

    if (!state)
        return;
    state->pages.is_lease_withheld = true;
    poll_if_needed(fuse, inode, state->pages.file);
}

void watch_note_pages(struct fuse *fuse, const struct handle *handle)
{
    handle->pages.file->watch.has_pages = true;
    handle->pages.file->watch.idle_checks = 0;
    poll_if_needed(fuse, handle->fd->inode, handle->pages.file);
}

void pages_recall(struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_with_readers(fuse, inode);

    if (!pages)
        return;
    pages->watch.notices++;
    check_start(fuse, inode, pages, false);
}

/* A READ that has waited in the kernel may be about to tell it a smaller size. */
void pages_take_over(struct fuse *fuse, struct inode *inode)
{
    struct pages *pages = pages_with_readers(fuse, inode);

    if (pages)
        shortened_add_unknown_readers(pages);
    pages_recall(fuse, inode);
}

/* Until a check has ended, only a GETATTR makes the pages current. After a SETATTR not even the
 * kernel finds them old, because it has taken the new mtime. */
bool watch_may_hide_change(const struct request *req, const struct watch *watch)
{
    return watch->wanted > 0 && req->in.opcode != FUSE_GETATTR && req->in.opcode != WIRE_STATX;
}

bool pages_have_readers(const struct fuse *fuse, struct inode *inode)
{
    return pages_with_readers(fuse, inode) != NULL;
}

void watch_note_false_pages(struct fuse *fuse, const struct handle *handle)
{
    handle->pages.file->watch.has_false_pages = true;
    pages_recall(fuse, handle->fd->inode);
}

void watch_note_empty_read(struct fuse *fuse, const struct handle *handle)
{
    if (handle->pages.is_watched && !handle->pages.is_direct)
        watch_note_false_pages(fuse, handle);
}

/* A file that this mount is writing waits, because its own changes would cost it its pages.
 * While the lease is withheld, the changes of others do that anyway. */
static bool is_due(const struct handle *handle, uint64_t now_ns)
{
    struct watch *watch = handle->pages.is_watched ? &handle->pages.file->watch : NULL;

    if (!watch || now_ns < watch->due_ns || watch->wanted > 0)
        return false;
    watch->due_ns = now_ns + POLL_NS;
    return !atomic_exchange(&watch->was_written, false) ||
           handle->inode_state->pages.is_lease_withheld;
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
