/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A sink gets the current version with VERSION_HEALING. Clients then send it every change, or leave
 * it behind like any other brick. So if it still has the current version when the copy has reached
 * the end of the file, it is complete. The copy leaves out what the sink is known to have. */
#include "xlators/cluster/disperse/heal_data.h"

#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "cluster/heal/heal_space.h"
#include "fop/cluster_keys.h"
#include "fop/holes.h"
#include "xlators/cluster/disperse/heal_ranges.h"
#include "xlators/cluster/disperse/heal_witnesses.h"
#include "xlators/cluster/disperse/stripes.h"

#define LARGE_FILE_BYTES (UINT64_C(16) << 20)

enum {
    PARALLEL_PIECES = 4,   /* of a large file; small files are healed in parallel */
    SCATTERED_PIECES = 16, /* as many bytes, but of changed ranges, which are often short */
    /* After a long hole: one piece for the data, and one to see whether it goes on. */
    PROBE_PIECES = 2,
    PROBE_PAGES = 4,
};

/* What the sinks lack, by offsets in a fragment. A zeroed one stands for everything. */
struct lack {
    const struct range_map *changed; /* NULL: everything */
    uint64_t blank_from;             /* they have only zeros from here on */
};

/* The query makes the brick notice that its undo log is about another version. */
static int reset_marks(struct heal *heal, struct disperse_burst *burst,
                       const struct brick_marks *old, unsigned sink)
{
    const struct disperse *disperse = burst->disperse;
    const struct undo_request query = { .step = UNDO_QUERY, .data_bricks = disperse->data_count };
    const uint64_t steps[PARTS] = { (burst->version[PART_CONTENTS] | VERSION_HEALING) -
                                    old->version[PART_CONTENTS] };
    const uint64_t config = disperse->config - old->config;
    const uint64_t dirty[PARTS] = { 0 - marks_deep(old) };
    AUTO(dict) deltas = NULL;
    AUTO(dict) size = NULL;
    AUTO(dict) xdata = NULL;

    /* A blank fragment may become partly filled without a sync: it is no source either way. */
    if (words_put(&deltas, FRAGMENT_VERSION_XATTR, steps, sizeof(steps)) < 0 ||
        words_put(&deltas, FRAGMENT_CONFIG_XATTR, &config, sizeof(config)) < 0 ||
        (dirty[0] && words_put(&deltas, FRAGMENT_DIRTY_XATTR, dirty, sizeof(dirty)) < 0) ||
        words_put(&size, FRAGMENT_SIZE_XATTR, &burst->base_size, sizeof(uint64_t)) < 0 ||
        words_put(&xdata, UNDO_KEY, &query, sizeof(query)) < 0 ||
        (!(old->version[PART_CONTENTS] & VERSION_HEALING) &&
         dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return -ENOMEM;
    const int ret = heal_send(heal, BRICK_BIT(sink), FOP_XATTROP, xattrop, .inode = heal->inode,
                              .op = XATTROP_ADD_64, .dict = deltas, .xdata = xdata);
    if (ret < 0)
        return ret;
    burst->dirty[sink][PART_CONTENTS] += dirty[PART_CONTENTS];
    return heal_send(heal, BRICK_BIT(sink), FOP_XATTROP, xattrop, .inode = heal->inode,
                     .op = XATTROP_GET_AND_SET, .dict = size);
}

static int survey_sinks(const struct disperse_burst *burst, brick_set sinks,
                        struct survey *ret_survey)
{
    const int ret = burst_survey(burst, ret_survey);

    return ret == 0 && (sinks & ~ret_survey->known) ? -ENOTCONN : ret;
}

/* Keeps what the sink has of its old version, up to that offset. */
static int sink_cut(struct heal *heal, const struct brick_marks *old, unsigned sink, uint64_t most)
{
    const unsigned data_count = disperse_of(heal->cluster)->data_count;
    const uint64_t kept = most ? MIN(most, fragment_length(old->size, data_count)) : 0;

    if (old->length == 0)
        return 0;
    return heal_send(heal, BRICK_BIT(sink), FOP_FTRUNCATE, ftruncate, .fd = heal->fd,
                     .offset = kept);
}

static int reset(struct heal *heal, struct disperse_burst *burst, const struct survey *survey,
                 brick_set sinks, const struct lack *lack)
{
    const uint64_t length = fragment_length(burst->size, burst->disperse->data_count);
    int ret = 0;

    assert(!(sinks & burst->current) && burst->sent == 0);
    for_each_brick(i, sinks)
        ret = ret < 0 ? ret : reset_marks(heal, burst, &survey->of[i], i);
    for_each_brick(i, sinks)
        ret = ret < 0 ? ret : sink_cut(heal, &survey->of[i], i, MIN(lack->blank_from, length));
    if (ret == 0 && length > 0)
        ret = heal_send(heal, sinks, FOP_FTRUNCATE, ftruncate, .fd = heal->fd, .offset = length);
    if (ret == 0)
        burst->healing |= sinks;
    return ret;
}

int heal_write_stripes(struct heal *heal, brick_set sinks, uint64_t offset, const uint8_t *data,
                       size_t bytes)
{
    const struct disperse *disperse = disperse_of(heal->cluster);
    AUTO_FREE struct writev_args *in = calloc(disperse->cluster.count, sizeof(*in));
    AUTO(fanout) fan = fanout_new(&heal->call, disperse->cluster.count);
    FRAGMENTS fragments = { 0 };

    if (!in || !fan)
        return -ENOMEM;
    fragments_alloc(&fragments, sinks, (uint32_t)(bytes / disperse->data_count));
    fragments_encode(disperse, &fragments, sinks, 0, data, bytes / disperse->stripe_bytes);
    for_each_brick(i, sinks) {
        in[i] = (struct writev_args){ .fd = heal->fd, .offset = offset / disperse->data_count };
        fragments_lend(&fragments, i, &in[i].payload);
        heal_start(heal, fan, i, FOP_WRITEV, &in[i]);
    }
    fanout_wait(fan);
    heal->healer->progress[heal->origin].bytes += (uint64_t)fragments.bytes * bricks_count(sinks);
    for_each_brick(i, sinks) {
        const int ret = fan->leg[i].ret;
        if (ret != (int)fragments.bytes)
            return ret >= 0 ? -ENOSPC : ret == -EIO ? -EREMOTEIO : ret;
    }
    return 0;
}

struct piece {
    struct heal *heal;
    struct disperse_burst *burst;
    brick_set sinks;
    const struct lack *lack;
    uint64_t offset;
    size_t bytes;
    bool has_data;
    int ret;
};

/* Where a sink is blank, it has a hole or the zeros that a client wrote. Pieces run in parallel, so
 * each needs a fan-out of its own. */
static int zeros_store(const struct piece *piece, uint64_t offset, const uint8_t *zeros,
                       size_t bytes)
{
    struct heal *heal = piece->heal;
    const struct disperse *disperse = piece->burst->disperse;
    const struct discard_args in = { .fd = heal->fd,
                                     .offset = offset / disperse->data_count,
                                     .size = bytes / disperse->data_count };

    if (in.offset >= piece->lack->blank_from)
        return 0;
    AUTO(fanout) fan = fanout_new(&heal->call, disperse->cluster.count);
    if (!fan)
        return -ENOMEM;
    for_each_brick(i, piece->sinks)
        heal_start(heal, fan, i, FOP_DISCARD, &in);
    fanout_wait(fan);
    const brick_set left = piece->sinks & ~legs_succeeded(fan);
    return left ? heal_write_stripes(heal, left, offset, zeros, bytes) : 0;
}

static void copy_piece(void *arg)
{
    struct piece *piece = arg;
    const struct disperse *disperse = piece->burst->disperse;
    const size_t page = (size_t)BUF_BYTES_MIN * disperse->data_count, bytes = piece->bytes;
    AUTO(buf) buf = buf_get(bytes);
    const uint8_t *data = buf->data;

    heal_pace_count(piece->heal, bytes / disperse->data_count);
    if (piece->sinks)
        piece->ret = heal_fetch_confirmed(piece->heal, piece->burst, piece->offset, buf->data,
                                          (uint32_t)bytes);
    else /* the check before stale fragments are emptied */
        piece->ret = stripes_fetch_current(piece->burst, piece->offset, buf->data, (uint32_t)bytes);
    for (size_t start = 0, stop = 0; piece->ret == 0 && start < bytes; start = stop) {
        const bool is_hole = is_zeros(data + start, MIN(page, bytes - start));
        while (stop < bytes && is_zeros(data + stop, MIN(page, bytes - stop)) == is_hole)
            stop = MIN(stop + page, bytes);
        piece->has_data |= !is_hole;
        if (is_hole)
            piece->ret = zeros_store(piece, piece->offset + start, data + start, stop - start);
        else if (piece->sinks)
            piece->ret = heal_write_stripes(piece->heal, piece->sinks, piece->offset + start,
                                            data + start, stop - start);
    }
}

/* The first offset in the file from `offset` on that the sinks lack, or else `end`. */
static uint64_t next_lacking(const struct disperse_burst *burst, const struct lack *lack,
                             uint64_t offset, uint64_t end)
{
    const unsigned data_count = burst->disperse->data_count;

    if (!lack->changed || offset >= end)
        return offset;
    const uint64_t found = range_map_next(lack->changed, offset / data_count);
    const uint64_t page = found - found % RANGE_PAGE; /* the sinks were cut there, too */
    return page < end / data_count ? MAX(offset, page * data_count) : end;
}

struct cursor {
    uint64_t offset;
    bool follows_long_hole;
};

static size_t piece_bytes(const struct disperse_burst *burst, const struct lack *lack,
                          const struct cursor *at, uint64_t end)
{
    const uint64_t offset = at->offset;
    const size_t page = (size_t)RANGE_PAGE * burst->disperse->data_count;
    const size_t pages = at->follows_long_hole ? PROBE_PAGES : BUF_BYTES_MAX / page;
    const size_t most = MIN(end - offset, pages * page);
    size_t bytes = page;

    while (bytes < most && next_lacking(burst, lack, offset + bytes, end) == offset + bytes)
        bytes += page;
    return MIN(bytes, most);
}

/* The first offset in the file from `offset` on at which a sink may have something to punch. */
static uint64_t sinks_next_data(struct heal *heal, brick_set sinks, uint64_t offset)
{
    const unsigned data_count = disperse_of(heal->cluster)->data_count;
    const uint64_t last = INT64_MAX / data_count;
    uint64_t next = last;

    (void)heal_send(heal, sinks, FOP_SEEK, seek, .fd = heal->fd, .offset = offset / data_count,
                    .what = SEEK_FOR_DATA); /* each result is looked at below */
    for_each_brick(i, sinks) {
        const int ret = heal->fan->leg[i].ret;
        const uint64_t own = ret >= 0 ? heal_reply(heal, i)->seek.offset : ret == -ENXIO ? last : 0;
        next = MIN(next, own);
    }
    return MAX(offset, (next - next % RANGE_PAGE) * data_count);
}

static int skip_hole(struct heal *heal, struct disperse_burst *burst, brick_set sinks,
                     const struct lack *lack, struct cursor *at)
{
    const uint64_t start = at->offset;
    const uint64_t most = start / burst->disperse->data_count < lack->blank_from
                              ? sinks_next_data(heal, sinks, start)
                              : UINT64_MAX;
    const int ret = most > start ? stripes_seek(burst, false, start, &at->offset) : 0;

    at->offset = MIN(at->offset, most);
    at->follows_long_hole = at->offset - start >= (uint64_t)PARALLEL_PIECES * BUF_BYTES_MAX;
    return ret;
}

/* Advances the cursor. Without sinks it only reads. */
static int copy_pieces(struct heal *heal, struct disperse_burst *burst, brick_set sinks,
                       const struct lack *lack, struct cursor *at)
{
    const struct disperse *disperse = burst->disperse;
    const uint64_t end = fragment_length(burst->size, disperse->data_count) * disperse->data_count;
    const unsigned most = at->follows_long_hole            ? PROBE_PIECES
                          : burst->size < LARGE_FILE_BYTES ? 1
                                                           : PARALLEL_PIECES;
    const bool is_scattered = lack->changed && !at->follows_long_hole;
    struct piece pieces[SCATTERED_PIECES];
    struct fgroup group;
    unsigned count = 0;
    size_t bytes = 0;
    bool is_last;

    assert(at->offset < end && !(sinks & burst->current));
    at->offset = next_lacking(burst, lack, at->offset, end);
    if (at->offset == end)
        return 0;
    fgroup_init(&group, 0);
    do {
        struct piece *piece = &pieces[count++];
        *piece = (struct piece){ heal, burst,      sinks,
                                 lack, at->offset, .bytes = piece_bytes(burst, lack, at, end) };
        at->offset = next_lacking(burst, lack, at->offset + piece->bytes, end);
        bytes += piece->bytes;
        is_last = is_scattered ? count == SCATTERED_PIECES || bytes >= (size_t)most * BUF_BYTES_MAX
                               : count == most;
        if (is_last || fgroup_start(&group, "heal piece", copy_piece, piece) < 0)
            copy_piece(piece);
    } while (!is_last && at->offset < end);
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    at->follows_long_hole = false;
    for (unsigned i = 0; i < count; i++)
        if (pieces[i].ret < 0)
            return pieces[i].ret;
    if (pieces[count - 1].has_data || at->offset == end)
        return 0;
    return skip_hole(heal, burst, sinks, lack, at);
}

/* With the burst's bricks: the source may have connected after the heal began. */
static int times_copy(const struct disperse_burst *burst, brick_set sinks)
{
    const unsigned source = bricks_first(burst->current);
    AUTO(heal) job = NULL;

    int ret = heal_new_in_view(&burst->view, &burst->base.inode->gfid, &job);
    if (ret < 0)
        return ret;
    job->up &= BRICK_BIT(source);
    ret = heal_inspect(job, NULL);
    return ret < 0 ? ret : job->present ? heal_times(job, source, sinks) : -ENOENT;
}

static int finish(struct heal *heal, struct disperse_burst *burst, brick_set sinks)
{
    const uint64_t steps[PARTS] = { 0 - VERSION_HEALING };

    int ret = repair_metadata(burst);
    if (ret >= 0)
        ret = times_copy(burst, sinks);
    if (ret == 0)
        ret = heal_send(heal, sinks, FOP_FSYNC, fsync, .fd = heal->fd);
    if (ret < 0)
        return ret;
    AUTO(fanout)
    fan = marks_add_pair(&burst->view, sinks, heal->inode, FRAGMENT_VERSION_XATTR, steps, true);
    burst->healing &= ~sinks;
    burst->current |= legs_succeeded(fan);
    if (legs_succeeded(fan) == sinks)
        return 0;
    burst->excludes_stale[PART_CONTENTS] = burst->excludes_stale[PART_METADATA] = false;
    return legs_error(fan, sinks);
}

/* The sinks that have missed no change, and have not restarted with unsynced pieces. */
static brick_set still_following(const struct heal *heal, const struct disperse_burst *burst,
                                 brick_set sinks)
{
    for_each_brick(i, sinks)
        if (burst->view.link[i].connection != heal->connection[i])
            sinks &= ~BRICK_BIT(i);
    return sinks & burst->healing;
}

/* After the copy, only reservations can differ. Returns 1 while more may. */
static int reserve_some(struct heal_space *space, const struct disperse_burst *burst,
                        brick_set sinks, uint64_t *offset)
{
    const brick_set sources = burst->current & space->heal->up;

    if (!sources)
        return -EAGAIN;
    space->source = bricks_first(sources);
    const struct iatt *stat = heal_stat(space->heal, space->source);
    space->is_dense = stat->size > 0 && stat->blocks * 512 >= stat->size;
    space->sinks = sinks;
    space->size = fragment_length(burst->size, burst->disperse->data_count);
    const int ret = heal_space_find(space, SPACE_RESERVE, offset);
    return ret <= 0 ? ret : heal_space_repair(space, SPACE_RESERVE, offset) ?: 1;
}

static int copy(struct heal *heal, struct claim *claim, brick_set sinks, const struct lack *lack,
                struct heal_transfer *transfer)
{
    struct disperse *disperse = disperse_of(heal->cluster);
    HEAL_SPACE space = { .heal = heal, .changed = lack->changed };
    uint64_t reserved = 0;

    for (struct cursor at = { 0 };;) {
        struct disperse_burst *burst = claim_burst(claim);
        sinks = still_following(heal, burst, sinks);
        if (!sinks || heal_must_yield(heal))
            return sinks ? -ECANCELED : -EAGAIN;
        int ret = at.offset < burst->size ? copy_pieces(heal, burst, sinks, lack, &at) : 0;
        if (ret == 0 && at.offset >= burst->size) {
            ret = reserve_some(&space, burst, sinks, &reserved);
            if (ret == 0)
                return finish(heal, burst, sinks);
        }
        if (ret < 0)
            return ret;
        transfer->done = MIN(at.offset, transfer->size);
        burst_leave(claim);
        ret = heal_pace_data(heal, sinks) ?: claim_join(disperse, claim, ACCESS_WRITE);
        if (ret < 0)
            return ret;
    }
}

/* Without a spare source, or if sources can have bad blocks, a stale fragment may have a block that
 * is needed. So may one whose partial heal was interrupted. */
static bool needs_check(const struct heal *heal, const struct disperse_burst *burst,
                        const struct survey *survey, brick_set sinks)
{
    const bool has_spare = bricks_count(burst->current) > burst->disperse->data_count;

    for_each_brick(i, sinks) {
        const bool is_old = !(survey->of[i].version[PART_CONTENTS] & VERSION_HEALING);
        if (survey->of[i].length > 0 && (!has_spare || (is_old && heal_repairs_bitrot(heal->xl))))
            return true;
    }
    return false;
}

/* Reads the whole file before such a fragment is emptied. That also makes the bricks list their bad
 * blocks. */
static int check_sources(struct heal *heal, struct claim *claim)
{
    static const struct lack everything;
    struct disperse *disperse = disperse_of(heal->cluster);
    int ret = 0;

    for (struct cursor at = { 0 }; ret == 0 && at.offset < claim_burst(claim)->size;) {
        ret = heal_must_yield(heal) ? -ECANCELED
                                    : copy_pieces(heal, claim_burst(claim), 0, &everything, &at);
        if (ret < 0 || at.offset >= claim_burst(claim)->size)
            return ret == -EIO ? -EREMOTEIO : ret;
        burst_leave(claim);
        ret = heal_pace_data(heal, 0) ?: claim_join(disperse, claim, ACCESS_WRITE);
    }
    return ret;
}

/* The sinks must still be stale members on the job's connections. */
static int sinks_confirm(const struct heal *heal, const struct disperse_burst *burst,
                         brick_set sinks)
{
    for_each_brick(i, sinks)
        if (!(burst->view.members & ~burst->current & BRICK_BIT(i)) ||
            burst->view.link[i].connection != heal->connection[i])
            return -EAGAIN;
    return 0;
}

static int rebuild(struct heal *heal, struct claim *claim, brick_set sinks,
                   struct heal_transfer *transfer)
{
    __attribute__((cleanup(range_map_clear))) struct range_map changed = { 0 };
    struct lack lack = { 0 };
    struct survey survey;

    int ret = heal_recall_dispute(heal, claim_burst(claim))
                  ?: sinks_confirm(heal, claim_burst(claim), sinks)
                  ?: survey_sinks(claim_burst(claim), sinks, &survey);
    if (ret < 0)
        return ret;
    const enum heal_scope scope = fragments_find_ranges(heal, claim_burst(claim), &survey, sinks,
                                                        &changed);
    heal_scope_count(heal, HEAL_OF_DATA, scope);
    if (scope == SCOPE_RECORDED)
        lack = (struct lack){ &changed, changed.has_tail ? changed.tail - changed.tail % RANGE_PAGE
                                                         : RANGE_END };
    else if (needs_check(heal, claim_burst(claim), &survey, sinks))
        ret = check_sources(heal, claim)
                  ?: sinks_confirm(heal, claim_burst(claim), sinks)
                  ?: survey_sinks(claim_burst(claim), sinks, &survey);
    if (ret == 0)
        ret = reset(heal, claim_burst(claim), &survey, sinks, &lack);
    return ret < 0 ? ret : copy(heal, claim, sinks, &lack, transfer);
}

int heal_fragments(struct heal *heal, struct claim *claim, brick_set sinks)
{
    struct heal_transfer transfer = { .heal = heal, .size = claim_burst(claim)->size };

    if (transfer.size < LARGE_FILE_BYTES)
        return rebuild(heal, claim, sinks, &transfer);
    burst_leave(claim); /* clients go on while it waits to copy */
    heal_transfer_begin(&transfer);
    int ret = claim_join(disperse_of(heal->cluster), claim, ACCESS_WRITE);
    if (ret == 0)
        ret = rebuild(heal, claim, sinks, &transfer);
    heal_transfer_end(&transfer);
    return ret;
}
