/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/pages/write_back.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fop/lock_commands.h"
#include "fop/uncached.h"
#include "graph/gate.h"
#include "xlators/mount/fuse/pages/filling.h"
#include "xlators/mount/fuse/pages/state.h"

#define TURN_NS (200 * NS_PER_MS) /* after that, further write-backs wait for the next turn */
#define KEEPER_PAUSE_NS (5 * NS_PER_MS)

enum {
    RUNS_MAX = 8 /* of changed bytes that are written singly; more become one write */
};

/* --- turns ------------------------------------------------------------------------------------ */

static int turn_send(struct fuse *fuse, struct fd *fd, uint32_t cmd, uint32_t type,
                     struct cache_cover *cover)
{
    struct call call = { .cover = cover };
    struct finodelk_reply out = { 0 };

    call_owner(&call, 1);
    const struct finodelk_args in = { .fd = fd,
                                      .cmd = cmd,
                                      .type = type,
                                      .lock = { .type = type, .owner = call.owner },
                                      .domain = WRITE_BACK_DOMAIN };
    const int ret = fop_finodelk(fuse_child(fuse), &call, &in, &out);
    finodelk_reply_fini(&out);
    return ret;
}

/* A try goes to all bricks at once, and a wait to one after the other. */
static int turn_lock(struct fuse *fuse, struct fd *fd, struct cache_cover *cover)
{
    const int ret = turn_send(fuse, fd, LOCK_CMD_TRY, RANGE_WRITE, cover);

    return ret == -EAGAIN ? turn_send(fuse, fd, LOCK_CMD_WAIT, RANGE_WRITE, cover) : ret;
}

/* A mount's own changes can interrupt its lease. The bricks' stamps still tell who has written. */
static bool stamps_are_unchanged(struct fuse *fuse, struct pages *pages, struct fd *fd)
{
    struct call call = { 0 };
    struct kept_look look;
    struct iatt stat;

    kept_look_begin(pages, &call, &look);
    const bool has_basis = look.before.stamps.count > 0 && !look.before.stamps.has_gap;
    const bool has_stat = has_basis && child_stat(fuse, &call, fd->inode, NULL, &stat) == 0;
    kept_look_end(&call, &look, has_stat ? &stat : NULL);
    return look.bytes == KEPT_ALL;
}

/* A recall or a new session of a brick voids what the grant has told. */
static bool turn_is_open_locked(const struct fuse *fuse, const struct pages *pages)
{
    const struct write_backs *turn = &pages->write_backs;

    return env_now_ns() < turn->begun_ns + TURN_NS && turn->notices == pages->watch.notices &&
           turn->sessions == fuse->xl->graph->brick_sessions;
}

static void turn_leave(struct fuse *fuse, struct write_backs *turn)
{
    FLOCK(&turn->mutex);
    assert(turn->users > 0);
    if (--turn->users > 0 || !turn->locked)
        return;
    AUTO(fd) fd = TAKE(turn->locked);
    (void)turn_send(fuse, fd, LOCK_CMD_TRY, RANGE_UNLOCK, NULL); /* fails if the lock has ended */
}

struct keeper {
    struct fuse *fuse;
    struct inode *inode; /* which owns the pages */
    struct pages *pages;
};

static bool keeper_stays(const struct keeper *keeper)
{
    const struct fuse *fuse = keeper->fuse;

    FLOCK(&keeper->pages->write_backs.mutex);
    return turn_is_open_locked(fuse, keeper->pages) && !fuse->stopping &&
           !gate_is_shut(fuse->xl->graph);
}

static void keeper_run(void *arg)
{
    AUTO_FREE struct keeper *keeper = arg;
    struct fuse *fuse = keeper->fuse;

    graph_enter(fuse->xl->graph);
    while (keeper_stays(keeper))
        env_sleep(KEEPER_PAUSE_NS);
    turn_leave(fuse, &keeper->pages->write_backs);
    inode_unref(keeper->inode);
    graph_leave(fuse->xl->graph);
    fuse_fiber_leave(fuse);
}

/* One more user, who stays while the turn is open. Later write-backs then cost no lock. */
static void keeper_start_locked(struct fuse *fuse, struct pages *pages, struct inode *inode)
{
    struct keeper *keeper = malloc(sizeof(*keeper));

    if (!keeper || fiber_start("fuse turn", keeper_run, keeper) < 0) /* runs once we wait */
        return free(keeper);
    *keeper = (struct keeper){ fuse, inode_ref(inode), pages };
    pages->write_backs.users++;
    fuse_fiber_enter(fuse);
}

/* Without the lock the write-back goes on: its own requests wait for the bricks, or fail. */
static void turn_begin_locked(struct fuse *fuse, struct pages *pages, struct fd *fd)
{
    struct write_backs *turn = &pages->write_backs;
    struct cache_cover cover = CACHE_COVER_INIT;
    const uint64_t dropped_ns = pages->dropped_ns;
    const bool is_quiet = turn->notices == pages->watch.notices; /* since the previous turn */

    turn->notices = pages->watch.notices;
    turn->sessions = fuse->xl->graph->brick_sessions;
    turn->locked = turn_lock(fuse, fd, &cover) < 0 ? NULL : fd_ref(fd);
    const bool was_leased = cover.unchanged_since_ns && cover.unchanged_since_ns < dropped_ns;
    turn->is_unchanged = turn->locked &&
                         (was_leased || (is_quiet && stamps_are_unchanged(fuse, pages, fd)));
    if (turn->is_unchanged)
        pages->shared_memory.current_notices = turn->notices;
    turn->begun_ns = env_now_ns();
    count_add(&fuse->pages.turns, 1);
    if (turn->locked && (turn->is_unchanged || is_quiet) && !gate_is_shut(fuse->xl->graph))
        keeper_start_locked(fuse, pages, fd->inode); /* probably no other mount waits */
}

static bool turn_join(struct fuse *fuse, struct pages *pages, struct fd *fd, bool *ret_is_unchanged)
{
    struct write_backs *turn = &pages->write_backs;

    FLOCK(&turn->mutex);
    if (turn->users == 0)
        turn_begin_locked(fuse, pages, fd);
    else if (!turn_is_open_locked(fuse, pages))
        return false;
    turn->users++;
    *ret_is_unchanged = turn->is_unchanged;
    return true;
}

bool write_back_begin(struct fuse *fuse, const struct handle *handle)
{
    bool is_unchanged;

    while (!turn_join(fuse, handle->pages.file, handle->fd, &is_unchanged))
        env_sleep(NS_PER_MS);
    return !is_unchanged;
}

void write_back_end(struct fuse *fuse, const struct handle *handle)
{
    turn_leave(fuse, &handle->pages.file->write_backs);
}

/* --- merging ---------------------------------------------------------------------------------- */

struct merge {
    struct request *req;
    struct fd *fd;
    uint32_t flags;
    uint64_t offset;
    uint32_t bytes, page_count;
    const uint8_t *after; /* the kernel's pages */
    uint8_t *before;      /* the same without the mapping's stores */
    uint8_t *stored;      /* what the file has; valid once it is_read */
    bool is_read;
    struct merged_page {
        enum page_knowledge knowledge;
        uint64_t fingerprint;
    } * pages;
    struct iatt *stat;
};

/* What lies past the end of the file stays zeros. */
static int stored_read(struct merge *merge)
{
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? uncached_request(xdata) : -ENOMEM;

    for (uint32_t done = 0; ret >= 0 && !merge->is_read;) {
        const struct readv_args in = { .fd = merge->fd,
                                       .offset = merge->offset + done,
                                       .size = merge->bytes - done,
                                       .xdata = xdata };
        struct readv_reply out = { 0 };
        ret = fop_readv(fuse_child(merge->req->fuse), &merge->req->call, &in, &out);
        if (ret >= 0) {
            payload_truncate(&out.payload, MIN(out.payload.bytes, in.size));
            payload_copy_out(&out.payload, merge->stored + done);
            done += out.payload.bytes;
            merge->is_read = out.payload.bytes == 0 || done == merge->bytes;
        }
        readv_reply_fini(&out);
    }
    return MIN(ret, 0);
}

/* A page without a copy takes the file's bytes as its former ones. Returns whether those of one
 * are known to be wrong; nothing of that page is written. */
static bool before_complete(struct merge *merge, bool is_fingerprint_current)
{
    bool has_conflict = false;

    for (uint32_t i = 0; i < merge->page_count; i++) {
        const struct merged_page *page = &merge->pages[i];
        const uint32_t at = i * COPY_BYTES, bytes = MIN(merge->bytes - at, (uint32_t)COPY_BYTES);
        if (page->knowledge == PAGE_COPIED)
            continue;
        const bool is_lost = page->knowledge == PAGE_FINGERPRINTED && is_fingerprint_current &&
                             page->fingerprint != page_fingerprint(merge->stored + at) &&
                             memcmp(merge->after + at, merge->stored + at, bytes) != 0;
        memcpy(merge->before + at, (is_lost ? merge->after : merge->stored) + at, bytes);
        has_conflict |= is_lost;
    }
    return has_conflict;
}

/* The first run of changed bytes from there on. It is empty if there is none. */
static struct byte_range run_next(const struct merge *merge, uint64_t from)
{
    struct byte_range run = { from, from };

    while (run.start < merge->bytes && merge->after[run.start] == merge->before[run.start])
        run.start++;
    run.end = run.start;
    while (run.end < merge->bytes && merge->after[run.end] != merge->before[run.end])
        run.end++;
    return run;
}

#define for_each_run(run, merge)                                                                   \
    for (struct byte_range run = run_next(merge, 0); (run).start < (run).end;                      \
         (run) = run_next(merge, (run).end))

static int range_write(const struct merge *merge, const uint8_t *data, struct byte_range range)
{
    struct call call = merge->req->call; /* several may be under way */

    while (range.start < range.end) {
        struct writev_args in = { .fd = merge->fd,
                                  .offset = merge->offset + range.start,
                                  .flags = merge->flags };
        struct writev_reply out = { 0 };
        payload_add_borrowed(&in.payload, (void *)(uintptr_t)(data + range.start),
                             (uint32_t)(range.end - range.start));
        const int ret = fop_writev(fuse_child(merge->req->fuse), &call, &in, &out);
        *merge->stat = out.poststat;
        payload_fini(&in.payload);
        writev_reply_fini(&out);
        if (ret <= 0)
            return ret ?: -EIO;
        range.start += (uint64_t)ret;
    }
    return 0;
}

/* An array of numbers has a run for each, so the gaps are filled with what the file has. */
static int span_write(struct merge *merge)
{
    struct byte_range span = { run_next(merge, 0).start, 0 };
    const int ret = stored_read(merge);

    if (ret < 0)
        return ret;
    for_each_run(run, merge)
    {
        memcpy(merge->stored + run.start, merge->after + run.start, run.end - run.start);
        span.end = run.end;
    }
    return range_write(merge, merge->stored, span);
}

struct run_write {
    const struct merge *merge;
    struct byte_range run;
    int ret;
};

static void run_write(void *arg)
{
    struct run_write *write = arg;

    write->ret = range_write(write->merge, write->merge->after, write->run);
}

static int changes_write(struct merge *merge)
{
    struct run_write writes[RUNS_MAX];
    struct fgroup group;
    unsigned count = 0;
    int ret = 0;

    for_each_run(run, merge)
    {
        if (count == RUNS_MAX)
            return span_write(merge);
        writes[count++] = (struct run_write){ merge, run, 0 };
    }
    fgroup_init(&group, 0);
    for (unsigned i = 0; i < count; i++)
        if (fgroup_start(&group, "fuse write-back", run_write, &writes[i]) < 0)
            run_write(&writes[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    for (unsigned i = 0; i < count; i++)
        ret = ret ?: writes[i].ret;
    return ret;
}

/* The copies are taken before the file is read, so it has every write that they have. */
static int merge_run(struct merge *merge, struct pages *pages)
{
    const unsigned writes_ended = pages->write_backs.writes_ended;
    char gfid[UUID_TEXT_SIZE];
    bool has_all = true;

    for (size_t i = 0; i < merge->page_count; i++) {
        struct merged_page *page = &merge->pages[i];
        page->knowledge = copies_get(&pages->copies, merge->offset / COPY_BYTES + i,
                                     merge->before + i * COPY_BYTES, &page->fingerprint);
        has_all &= page->knowledge == PAGE_COPIED;
    }
    int ret = has_all ? 0 : stored_read(merge);
    if (ret < 0)
        return ret;
    const bool has_conflict = before_complete(merge,
                                              pages->write_backs.writes_begun == writes_ended);
    ret = changes_write(merge);
    if (ret < 0 || !has_conflict)
        return ret;
    log_error(merge->req->fuse->xl, -EIO,
              "changes to a mapping of gfid %s are refused: another client has changed the same "
              "page, and this mount has no copy of it. Use one mount, or pwrite",
              gfid_format(fd_gfid(merge->fd), gfid));
    return -EIO;
}

int write_back_merge(struct request *req, struct fd *fd, uint32_t flags, struct iatt *ret_stat)
{
    const struct fuse_write_in *in = request_in(req);
    const uint32_t count = (in->size + COPY_BYTES - 1) / COPY_BYTES;
    AUTO_FREE uint8_t *before = calloc(count, COPY_BYTES);
    AUTO_FREE uint8_t *stored = calloc(count, COPY_BYTES);
    AUTO_FREE struct merged_page *pages = calloc(count, sizeof(*pages));
    struct merge merge = { .req = req,
                           .fd = fd,
                           .flags = flags,
                           .offset = in->offset,
                           .bytes = in->size,
                           .page_count = count,
                           .after = filling_data(req),
                           .before = before,
                           .stored = stored,
                           .pages = pages,
                           .stat = ret_stat };

    if (!before || !stored || !pages)
        return -ENOMEM;
    count_add(&req->fuse->pages.merges, 1);
    return merge_run(&merge, handle_of(in->fh)->pages.file) ?: (int)in->size;
}
