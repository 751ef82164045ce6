/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies the contents of a file from its source to its sinks, one window at a time.
 *
 * A window is compared without a lock. That is safe because a client's write either reaches the
 * sink too or accuses it again, and the bytes that nobody writes do not change. Only a window that
 * differs is locked, and only its differing pages are copied. Where no copy has data, nothing is
 * read. Space is freed before the contents are copied, and reserved afterwards (heal_space.h).
 * While the bricks are idle, several windows are compared at once, so that their reads overlap.
 * If the bricks' records show which pages have changed (heal_ranges.c), only those are compared. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>

#include "cluster/heal/heal_space.h"
#include "cluster/settle.h"
#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/holes.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/heal/heal_witnesses.h"

enum {
    PAGE = 4096,
    COARSE_BLOCK = 128 * 1024,
    WINDOW = 4 << 20,
    YIELDING_WINDOW = 1 << 20, /* an application's sync may have to wait for that of a window */
    SMALL_FILE = 128 * 1024,   /* copied whole, under one lock */
    LARGE_FILE = 1 << 20,      /* above this, only a few files are copied at a time */
    WINDOWS_AT_ONCE = 16,
    PAGES_AT_ONCE = 2 * WINDOW / PAGE, /* no further window joins once so many are compared */
};

struct copy {
    struct heal *heal;
    const struct heal_verdict *verdict;
    unsigned source;
    brick_set sinks;                 /* the sinks that hold data */
    brick_set spares;                /* the other bricks with the source's data */
    brick_set witnesses;             /* must confirm what is read; as of the latest lock */
    brick_set voters;                /* can outvote the source; likewise */
    brick_set peers;                 /* sinks that have every synced change too, and are as long */
    const struct range_map *changed; /* NULL: the copies may differ anywhere */
    struct heal_space *space;
    uint64_t size;
    uint32_t read_bytes;
    bool is_sparse, sinks_were_empty;
    uint64_t window; /* its offset */
    unsigned pages;  /* in the window */
    int compared;    /* the result of its comparison */
    bool differs[WINDOW / PAGE];
};

/* Whether the brick's marks are still those on which the verdict rests. */
static bool is_still_current(const struct copy *copy, unsigned brick)
{
    const struct heal_marks *then = &copy->verdict->marks,
                            *now = &replica_job(copy->heal)->marks[MARK_DATA];

    for_each_brick(i, copy->heal->present)
        if (now->pending[i][brick] != then->pending[i][brick] || now->dirty[i] < then->dirty[i])
            return false;
    return now->dirty[brick] - then->dirty[brick] < DIRTY_DEMOTED;
}

/* Finds the next run of differing pages from *first on. Returns its length, 0 at the end. */
static unsigned run_next(const struct copy *copy, unsigned *first, unsigned count_max)
{
    unsigned count = 0;

    while (*first < copy->pages && !copy->differs[*first])
        ++*first;
    while (count < count_max && *first + count < copy->pages && copy->differs[*first + count])
        count++;
    return count;
}

/* --- comparing -------------------------------------------------------------------------------- */

/* A brick that does not know BLOCK_SUMS_KEY returns one checksum for the whole request. */
static bool sums_match(const struct rchecksum_reply *a, const struct rchecksum_reply *b,
                       size_t block)
{
    const struct dict_value *of_a = dict_get(a->xdata, BLOCK_SUMS_KEY);
    const struct dict_value *of_b = dict_get(b->xdata, BLOCK_SUMS_KEY);
    size_t at = block * sizeof(uint64_t);

    if (!of_a || !of_b)
        return a->strong.bytes > 0 && a->strong.bytes == b->strong.bytes &&
               memcmp(a->strong.data, b->strong.data, a->strong.bytes) == 0;
    return of_a->data && of_b->data && at + sizeof(uint64_t) <= MIN(of_a->bytes, of_b->bytes) &&
           memcmp((const char *)of_a->data + at, (const char *)of_b->data + at, sizeof(uint64_t)) ==
               0;
}

/* Narrows copy->differs down to the blocks whose checksums differ. */
static int window_narrow(struct copy *copy, unsigned block_bytes, struct dict *xdata)
{
    struct heal *heal = copy->heal;
    unsigned block_pages = block_bytes / PAGE, count;
    unsigned count_max = xdata ? copy->pages : block_pages;
    /* A source that has lost a write equals the sink that has missed it. */
    const brick_set others = copy->sinks | (copy->changed ? copy->witnesses : 0);
    const brick_set bricks = others | BRICK_BIT(copy->source);
    AUTO(fanout) fan = fanout_new(&heal->call, heal->settings.count);

    if (!fan || (xdata && (dict_set_uint(xdata, BLOCK_SUMS_KEY, block_bytes) < 0 ||
                           dict_set_int(xdata, BITROT_VERDICTS_KEY, 1) < 0)))
        return -ENOMEM;
    for (unsigned first = 0; (count = run_next(copy, &first, count_max)); first += count) {
        const struct rchecksum_args args = { .fd = heal->fd,
                                             .offset = copy->window + (uint64_t)first * PAGE,
                                             .size = count * PAGE,
                                             .xdata = xdata };
        int ret = heal_call_with(heal, fan, bricks, FOP_RCHECKSUM, &args);
        if (ret == -EIO || ret == -EREMOTEIO) /* a bad block: reading the source tells whose */
            continue;
        if (ret < 0)
            return ret;
        for (unsigned page = 0; page < count; page += block_pages) {
            bool differs = false;
            for_each_brick(sink, others)
                differs |= !sums_match(&fan->leg[copy->source].reply.rchecksum,
                                       &fan->leg[sink].reply.rchecksum, page / block_pages);
            memset(&copy->differs[first + page], differs, MIN(block_pages, count - page));
        }
    }
    return 0;
}

static int window_compare(struct copy *copy)
{
    const struct heal *heal = copy->heal;
    uint32_t seed;

    if (copy->sinks_were_empty)
        return 0;
    if ((copy->sinks | BRICK_BIT(copy->source)) & ~heal->mortar)
        return replica_job(heal)->copies_in_full ? 0 : window_narrow(copy, COARSE_BLOCK, NULL);

    AUTO(dict) xdata = dict_new();
    env_random(&seed, sizeof(seed));
    int ret = xdata ? dict_set_uint(xdata, BLOCK_SEED_KEY, seed) : -ENOMEM;
    if (ret == 0)
        ret = copy->changed ? dict_set_int(xdata, RANGES_KEY, RANGES_KEEP)
                            : window_narrow(copy, COARSE_BLOCK, xdata);
    return ret < 0 ? ret : window_narrow(copy, PAGE, xdata);
}

/* Skips where neither the source nor a sink has data. */
static uint64_t next_data(const struct copy *copy, uint64_t offset)
{
    const uint64_t next = heal_space_next_data(copy->space, offset);

    return MAX(offset, next - next % PAGE);
}

static uint64_t next_change(const struct copy *copy, uint64_t offset)
{
    return copy->changed ? range_map_next(copy->changed, offset) : offset;
}

/* Looking for holes pays only in a long run of changes, such as a truncate leaves. */
static uint64_t next_window(const struct copy *copy, uint64_t offset)
{
    const uint64_t found = next_change(copy, offset);

    if (found >= copy->size)
        return found;
    const uint64_t start = found - found % PAGE;
    return next_change(copy, start + WINDOW) == start + WINDOW ? next_data(copy, start) : start;
}

/* --- copying ---------------------------------------------------------------------------------- */

static int extent_write(const struct copy *copy, uint64_t offset, char *data, uint32_t bytes)
{
    struct heal *heal = copy->heal;
    struct writev_args args = { .fd = heal->fd, .offset = offset };

    payload_add_borrowed(&args.payload, data, bytes);
    const int ret = heal_call(heal, copy->sinks, FOP_WRITEV, &args);
    brick_set failed = 0;
    if (ret < 0 && ret != -ENOSPC)
        return ret;
    for_each_brick(sink, copy->sinks)
        failed |= heal->fan->leg[sink].ret != (int)bytes ? BRICK_BIT(sink) : 0;
    if (failed != copy->sinks)
        replica_job(heal)->full |= failed;
    if (failed)
        return -ENOSPC;
    count_add(&heal->healer->progress[heal->origin].bytes, bytes);
    return 0;
}

static int extent_punch(const struct copy *copy, uint64_t offset, char *zeros, uint32_t bytes)
{
    if (copy->sinks_were_empty)
        return 0;
    assert(!(copy->sinks & BRICK_BIT(copy->source)));
    int ret = heal_send(copy->heal, copy->sinks, FOP_DISCARD, discard, .fd = copy->heal->fd,
                        .offset = offset, .size = bytes);
    return ret == -EOPNOTSUPP ? extent_write(copy, offset, zeros, bytes) : ret;
}

static int segment_store(const struct copy *copy, uint64_t offset, char *data, uint32_t bytes)
{
    int ret = 0;

    /* Zeros keep a dense file's space. In a new copy of a large one, it is reserved instead. */
    if (!copy->is_sparse && (!copy->sinks_were_empty || copy->size <= SMALL_FILE))
        return extent_write(copy, offset, data, bytes);
    for (uint32_t start = 0, end = 0; start < bytes && ret == 0; start = end) {
        bool is_hole = is_zeros(data + start, MIN(PAGE, bytes - start));
        while (end < bytes && is_zeros(data + end, MIN(PAGE, bytes - end)) == is_hole)
            end = MIN(end + PAGE, bytes);
        ret = (is_hole ? extent_punch : extent_write)(copy, offset + start, data + start,
                                                      end - start);
    }
    return ret;
}

/* The verdict's demotions must not make the source's damage win over a good copy. */
static int source_repair(const struct copy *copy, uint64_t offset, uint32_t bytes)
{
    brick_set trusted = BRICK_BIT(copy->source);

    for_each_brick(i, copy->peers)
        trusted |= is_still_current(copy, i) ? BRICK_BIT(i) : 0;
    return heal_damaged_range(copy->heal, offset, offset + bytes, trusted);
}

/* Under the lock. If the source's disk cannot read it, a brick that needs no heal may.
 * *ret_brick has the reply. */
static int range_read(const struct copy *copy, uint64_t offset, uint32_t bytes, unsigned *ret_brick)
{
    struct heal *heal = copy->heal;
    const struct readv_args args = { .fd = heal->fd, .offset = offset, .size = bytes };
    int ret = heal_call(heal, BRICK_BIT(copy->source), FOP_READV, &args);

    if (ret == -EREMOTEIO && offset % PAGE == 0 && source_repair(copy, offset, bytes) == 0)
        ret = heal_call(heal, BRICK_BIT(copy->source), FOP_READV, &args);
    *ret_brick = copy->source;
    for_each_brick(i, ret == -EREMOTEIO ? copy->spares : 0) {
        if (is_still_current(copy, i) && heal_call(heal, BRICK_BIT(i), FOP_READV, &args) == 0 &&
            heal_reply(heal, i)->readv.payload.bytes == bytes) {
            *ret_brick = i;
            return 0;
        }
    }
    return ret;
}

static int range_copy(const struct copy *copy, uint64_t offset, uint64_t end)
{
    struct heal *heal = copy->heal;
    uint32_t step = copy->read_bytes;
    int ret = 0;

    while (offset < end && ret == 0) {
        const uint32_t bytes = (uint32_t)MIN(end - offset, step);
        WITNESSES witnesses = { 0 };
        unsigned brick = copy->source;
        ret = heal_witnesses_ask(heal, copy->witnesses, offset, bytes, &witnesses)
                  ?: range_read(copy, offset, bytes, &brick);
        if (ret == -EREMOTEIO && copy->spares && step > PAGE) { /* each may lack other sectors */
            step = PAGE;
            ret = 0;
            continue;
        }
        const struct payload *data = &heal_reply(heal, brick)->readv.payload;
        if (data->bytes == 0) /* a client has truncated the file */
            break;
        ret = ret ?: heal_witnesses_confirm(heal, &witnesses, data);
        for (uint32_t i = 0; i < data->segs && ret == 0; i++) {
            ret = segment_store(copy, offset, data->iov[i].iov_base,
                                (uint32_t)data->iov[i].iov_len);
            offset += data->iov[i].iov_len;
        }
    }
    return ret;
}

/* A brick whose page most of the equally good copies share, if the source's page is another. */
static int page_majority(const struct copy *copy, unsigned page)
{
    const struct heal *heal = copy->heal;
    const brick_set equals = copy->voters;

    for_each_brick(i, equals) {
        const struct rchecksum_reply *sums = &heal_reply(heal, i)->rchecksum;
        unsigned votes = 0;
        if (sums_match(sums, &heal_reply(heal, copy->source)->rchecksum, page))
            continue;
        for_each_brick(j, equals)
            votes += sums_match(sums, &heal_reply(heal, j)->rchecksum, page);
        if (2 * votes > bricks_count(equals) + 1)
            return (int)i;
    }
    return -1;
}

/* Gives the source a page of the majority. That may be synced data with a stale checksum. */
static int page_take(const struct copy *copy, unsigned voter, uint64_t offset, uint32_t bytes)
{
    struct heal *heal = copy->heal;
    const struct copy back = { .heal = heal, .source = voter, .sinks = BRICK_BIT(copy->source) };
    const struct readv_reply *page = &heal_reply(heal, voter)->readv;
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? dict_set_int(xdata, BITROT_AS_STORED_KEY, 1) : -ENOMEM;

    ret = ret
              ?: heal_send(heal, BRICK_BIT(voter), FOP_READV, readv, .fd = heal->fd,
                           .offset = offset, .size = bytes, .xdata = xdata);
    if (ret < 0 || !stored_read_is_usable(page))
        return ret;
    for (uint32_t i = 0; i < page->payload.segs && ret == 0; i++) {
        const struct iovec *part = &page->payload.iov[i];
        ret = segment_store(&back, offset, part->iov_base, (uint32_t)part->iov_len);
        offset += part->iov_len;
    }
    return ret;
}

/* After an interrupted write, the source first takes the pages on which it is outvoted. */
static int range_outvote(const struct copy *copy, uint64_t offset, uint64_t end)
{
    struct heal *heal = copy->heal;
    const unsigned pages = (unsigned)((end - offset + PAGE - 1) / PAGE);
    signed char winner[WINDOW / PAGE];
    uint32_t seed;

    assert(offset % PAGE == 0 && end - offset <= WINDOW);
    if (bricks_count(copy->voters) < 2 || !(heal->mortar & BRICK_BIT(copy->source)) || pages == 0)
        return 0;
    AUTO(dict) xdata = dict_new();
    env_random(&seed, sizeof(seed));
    if (!xdata || dict_set_uint(xdata, BLOCK_SEED_KEY, seed) < 0 ||
        dict_set_uint(xdata, BLOCK_SUMS_KEY, PAGE) < 0 ||
        dict_set_int(xdata, BITROT_AS_STORED_KEY, 1) < 0)
        return -ENOMEM;
    int ret = heal_send(heal, copy->voters | BRICK_BIT(copy->source), FOP_RCHECKSUM, rchecksum,
                        .fd = heal->fd, .offset = offset, .size = pages * PAGE, .xdata = xdata);
    if (ret == -EIO || ret == -EREMOTEIO) /* a copy that cannot be read leaves no majority */
        return 0;
    for (unsigned page = 0; page < pages && ret == 0; page++)
        winner[page] = (signed char)page_majority(copy, page);
    for (unsigned page = 0; page < pages && ret == 0; page++, offset += PAGE)
        if (winner[page] >= 0)
            ret = page_take(copy, (unsigned)winner[page], offset,
                            (uint32_t)MIN(end - offset, PAGE));
    return ret;
}

/* A client that has demoted or blamed a rival has also read or changed the source. */
static brick_set voters_of(const struct copy *copy)
{
    for_each_brick(i, copy->verdict->rivals)
        if (!is_still_current(copy, i))
            return copy->verdict->equals;
    return copy->verdict->equals | copy->verdict->rivals;
}

/* Under the lock. */
static int range_heal(struct copy *copy, uint64_t offset, uint64_t end)
{
    copy->voters = voters_of(copy);
    copy->witnesses = heal_witnesses_of(copy->heal, copy->source) & copy->spares;
    const int ret = range_outvote(copy, offset, end) ?: range_copy(copy, offset, end);

    if (ret != -ENOTUNIQ || bricks_count(copy->witnesses) < 2)
        return ret;
    copy->voters = copy->witnesses;
    return range_outvote(copy, offset, end)
               ?: heal_send(copy->heal, BRICK_BIT(copy->source), FOP_FSYNC, fsync,
                            .fd = copy->heal->fd)
               ?: range_copy(copy, offset, end);
}

/* -EAGAIN: while the file was unlocked the source missed a write, or marks were taken back. */
static int lock_and_recheck(const struct copy *copy, struct heal_lock *lock)
{
    struct heal *heal = copy->heal;
    int ret = heal_lock(lock);

    if (ret == 0)
        ret = heal_inspect_all(heal);
    if (ret < 0)
        return ret;
    return is_still_current(copy, copy->source) ? 0 : -EAGAIN;
}

/* Notes which pages may differ, and returns their number. */
static unsigned window_begin(struct copy *copy, uint64_t offset, uint64_t bytes)
{
    uint64_t data = 0;
    unsigned count = 0;

    copy->window = offset;
    copy->pages = (unsigned)((MIN(copy->size - offset, bytes) + PAGE - 1) / PAGE);
    for (unsigned page = 0; page < copy->pages; page++, offset += PAGE) {
        if (data <= offset)
            data = heal_space_known_data(copy->space, offset);
        copy->differs[page] = data < offset + PAGE && next_change(copy, offset) < offset + PAGE;
        count += copy->differs[page];
    }
    return count;
}

static void compare_leg(void *arg)
{
    struct copy *copy = arg;

    copy->compared = window_compare(copy);
}

static void windows_compare(struct copy *windows, unsigned count)
{
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < count; i++)
        if (count == 1 || fgroup_start(&group, "compare a window", compare_leg, &windows[i]) < 0)
            compare_leg(&windows[i]);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

static int window_heal(struct copy *copy, uint64_t bytes)
{
    HEAL_LOCK lock = { .heal = copy->heal, .start = copy->window, .length = bytes };
    unsigned first = 0, count;
    int ret = copy->compared;

    if (ret == 0 && run_next(copy, &first, 1))
        ret = lock_and_recheck(copy, &lock);
    for (; ret == 0 && (count = run_next(copy, &first, copy->pages)); first += count) {
        uint64_t offset = copy->window + (uint64_t)first * PAGE;
        ret = range_heal(copy, offset, MIN(offset + (uint64_t)count * PAGE, copy->size));
    }
    return ret;
}

/* Heals the next windows from *offset on, and advances it. */
static int batch_heal(const struct copy *copy, struct copy windows[WINDOWS_AT_ONCE],
                      uint64_t *offset)
{
    struct heal *heal = copy->heal;
    const bool may_hurry = heal_may_hurry(heal);
    const uint64_t bytes = copy->changed || may_hurry ? WINDOW : YIELDING_WINDOW;
    unsigned count = 0, pages = 0;
    int ret = 0;

    do {
        windows[count] = *copy;
        pages += window_begin(&windows[count++], *offset, bytes);
        *offset = next_window(copy, *offset + bytes);
    } while (may_hurry && count < WINDOWS_AT_ONCE && pages < PAGES_AT_ONCE && *offset < copy->size);
    heal_pace_count(heal, (uint64_t)pages * PAGE);
    windows_compare(windows, count);
    for (unsigned i = 0; i < count && ret == 0; i++)
        ret = window_heal(&windows[i], bytes);
    return ret;
}

/* `whole` is NULL if the file is not locked. */
static int space_heal(const struct copy *copy, enum space_work work, const struct heal_lock *whole)
{
    uint64_t offset = 0;
    int ret;

    while ((ret = heal_space_find(copy->space, work, &offset)) > 0) {
        HEAL_LOCK lock = { .heal = copy->heal, .start = offset };
        ret = (whole ? 0 : lock_and_recheck(copy, &lock))
                  ?: heal_space_repair(copy->space, work, &offset);
        if (ret < 0)
            break;
    }
    return ret;
}

/* The source's holes may yet be outvoted. */
static bool frees_first(const struct copy *copy)
{
    return !copy->sinks_were_empty &&
           bricks_count(copy->verdict->equals | copy->verdict->rivals) < 2;
}

static int windows_heal(struct copy *copy)
{
    struct heal *heal = copy->heal;
    struct heal_transfer transfer = { .heal = heal, .size = copy->size };
    AUTO_FREE struct copy *windows = calloc(WINDOWS_AT_ONCE, sizeof(*windows));
    int ret = windows ? 0 : -ENOMEM;

    if (copy->size > LARGE_FILE)
        heal_transfer_begin(&transfer);
    if (ret == 0 && frees_first(copy))
        ret = space_heal(copy, SPACE_FREE, NULL);
    for (uint64_t offset = next_window(copy, 0); offset < copy->size && ret == 0;) {
        transfer.done = offset;
        ret = heal_must_yield(heal) ? -ECANCELED : batch_heal(copy, windows, &offset);
        ret = ret ?: heal_pace_data(heal, copy->sinks);
    }
    heal_space_forget(copy->space);
    if (ret == 0)
        ret = space_heal(copy, SPACE_ALL, NULL);
    if (ret == 0) /* now, so that little is left to sync once clients are locked out */
        ret = heal_send(heal, copy->sinks, FOP_FSYNC, fsync, .fd = heal->fd);
    if (copy->size > LARGE_FILE)
        heal_transfer_end(&transfer);
    return ret;
}

/* A disk must read a page to change a part of it, so a sink's last page cannot be overwritten if it
 * is unreadable. Returns whether such a page was cut off. */
static bool sinks_cut_unreadable_end(const struct copy *copy, struct heal_lock *whole)
{
    struct heal *heal = copy->heal;
    bool has_cut = false;

    heal_unlock(whole);
    if (lock_and_recheck(copy, whole) < 0)
        return false;
    for_each_brick(sink, copy->sinks) {
        const uint64_t end = MIN(heal_stat(heal, sink)->size, heal_stat(heal, copy->source)->size);
        const uint64_t page = end - end % PAGE;
        assert(sink != copy->source);
        if (page < end &&
            heal_send(heal, BRICK_BIT(sink), FOP_READV, readv, .fd = heal->fd, .offset = page,
                      .size = PAGE) == -EREMOTEIO &&
            heal_send(heal, BRICK_BIT(copy->source), FOP_READV, readv, .fd = heal->fd,
                      .offset = page, .size = PAGE) == 0)
            has_cut |= heal_send(heal, BRICK_BIT(sink), FOP_FTRUNCATE, ftruncate, .fd = heal->fd,
                                 .offset = page) == 0;
    }
    return has_cut;
}

static int file_heal(struct copy *copy, brick_set resized, struct heal_lock *whole)
{
    assert(whole->held);
    assert(!(resized & ~copy->sinks) && !(copy->sinks & BRICK_BIT(copy->source)));
    int ret = heal_send(copy->heal, resized, FOP_FTRUNCATE, ftruncate, .fd = copy->heal->fd,
                        .offset = copy->size);

    if (ret == 0 && copy->size <= SMALL_FILE)
        return range_heal(copy, 0, copy->size)
                   ?: copy->is_sparse ? space_heal(copy, SPACE_ALL, whole)
                                      : 0;
    if (ret < 0)
        return ret;
    heal_unlock(whole);
    ret = windows_heal(copy);
    return ret < 0 ? ret : lock_and_recheck(copy, whole);
}

int heal_data(struct heal *heal, const struct heal_verdict *verdict, struct heal_lock *whole)
{
    const struct iatt *stat = heal_stat(heal, verdict->source);
    struct copy copy = {
        .heal = heal,
        .verdict = verdict,
        .source = verdict->source,
        .sinks = verdict->sinks & ~replica_job(heal)->arbiter,
        .spares = heal->cluster->data_bricks & heal->up & ~verdict->sinks & ~verdict->omitted &
                  ~BRICK_BIT(verdict->source),
        .size = stat->size,
        .read_bytes = stat->size > LARGE_FILE ? BUF_BYTES_MAX : SMALL_FILE,
        .is_sparse = stat->blocks * 512 < stat->size,
        .sinks_were_empty = true,
    };
    __attribute__((cleanup(range_map_clear))) struct range_map changed = { 0 };
    HEAL_SPACE space = { .heal = heal,
                         .source = copy.source,
                         .sinks = copy.sinks,
                         .size = copy.size,
                         .is_dense = !copy.is_sparse };
    bool is_small = copy.size <= SMALL_FILE;
    brick_set resized = 0;

    if (!copy.sinks)
        return 0;
    for_each_brick(sink, copy.sinks) {
        uint64_t size = heal_stat(heal, sink)->size;
        copy.sinks_were_empty &= size == 0;
        copy.peers |= size < copy.size ? 0
                                       : (verdict->equals | verdict->outranked | verdict->rivals) &
                                             BRICK_BIT(sink);
        space.oversized |= heal_stat(heal, sink)->blocks > stat->blocks ? BRICK_BIT(sink) : 0;
        /* After a failed write, XFS has a larger size in memory than on its disk. */
        if (!is_small || size > copy.size || (size < copy.size && copy.is_sparse))
            resized |= BRICK_BIT(sink);
    }
    int ret = heal_witnesses_recall(heal, copy.source) ?: heal_find_ranges(heal, verdict, &changed);
    if (ret < 0)
        return ret;
    copy.changed = space.changed = ret > 0 ? &changed : NULL;
    copy.space = &space;
    copy.witnesses = heal_witnesses_of(heal, copy.source) & copy.spares;
    ret = file_heal(&copy, resized, whole);
    /* ENOSPC also stands for a short write. */
    const bool may_be_unreadable = ret == -EIO || ret == -EREMOTEIO || ret == -ENOSPC;
    return may_be_unreadable && sinks_cut_unreadable_end(&copy, whole) ? -EAGAIN : ret;
}
