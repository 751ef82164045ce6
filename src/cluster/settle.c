/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/settle.h"

#include <endian.h>
#include <errno.h>

enum {
    SUBSETS_MAX = 512 /* the first few leave out each single copy */
};

/* What the bricks have of the requested part of one block. */
struct block {
    const struct settlement *span;
    size_t at, bytes; /* in the span */
    brick_set good, doubtful, bad;
    brick_set lost_in_doubt; /* of the bad ones */
    uint32_t sum[CLUSTER_BRICKS_MAX];
    const uint8_t *stored[CLUSTER_BRICKS_MAX];
    uint8_t *right[CLUSTER_BRICKS_MAX];
};

/* Whether the bytes that have just been derived are to be believed. */
typedef bool proof_fn(const struct block *block);

static brick_set agreeing_of(const struct block *block, brick_set set)
{
    brick_set agreeing = 0;

    for_each_brick(i, set & (block->good | block->doubtful))
        if (memcmp(block->stored[i], block->right[i], block->bytes) == 0)
            agreeing |= BRICK_BIT(i);
    return agreeing;
}

/* A disk may have zeroed a table, so that of zeros proves nothing. */
static bool has_sum_of(const struct block *block, brick_set set)
{
    for_each_brick(i, set & block->span->current)
        if (block->sum[i] != SUM_NONE && block->sum[i] != 0 &&
            block->sum[i] == block_sum(block->right[i], block->bytes))
            return true;
    return false;
}

static bool is_taken(const struct block *block)
{
    (void)block;
    return true;
}

static bool has_spare_vote(const struct block *block)
{
    return bricks_count(agreeing_of(block, block->span->current)) > block->span->needed;
}

static bool has_current_sum(const struct block *block)
{
    return has_sum_of(block, block->doubtful | block->bad);
}

/* A doubtful copy's sum may be from before a synced write, which a stale copy lacks too. */
static bool has_certain_sum(const struct block *block)
{
    return has_sum_of(block, block->bad);
}

static bool has_majority(const struct block *block)
{
    const struct settlement *span = block->span;

    return 2 * bricks_count(agreeing_of(block, span->witnesses)) > span->view->cluster->count;
}

static void derive(const struct block *block, brick_set from)
{
    const struct settlement *span = block->span;

    assert(bricks_count(from) == span->needed &&
           bricks_within(from, block->good | block->doubtful));
    if (span->derive)
        span->derive(span->view->cluster, from, block->stored, block->bytes, block->right);
    else
        memcpy(block->right[0], block->stored[bricks_first(from)], block->bytes);
}

/* The next larger number with as many bits. */
static uint64_t subset_next(uint64_t subset)
{
    const uint64_t raised = subset + (subset & -subset);

    return raised | ((subset ^ raised) >> 2) >> __builtin_ctzll(subset);
}

/* Derives the block from subsets of the pool, the best-ranked first, until one has the proof. */
static bool find(const struct block *block, brick_set pool, proof_fn *proof)
{
    const struct settlement *span = block->span;
    const brick_set ranks[] = { span->preferred, span->current & ~span->preferred, span->stale };
    uint64_t subset = (UINT64_C(1) << span->needed) - 1;
    unsigned order[CLUSTER_BRICKS_MAX], count = 0;

    for (size_t rank = 0; rank < ARRAY_SIZE(ranks); rank++)
        for_each_brick(i, pool & ranks[rank])
            order[count++] = i;
    for (unsigned tries = 0; tries < SUBSETS_MAX && subset >> count == 0; tries++) {
        brick_set from = 0;
        for (unsigned i = 0; i < count; i++)
            from |= subset >> i & 1 ? BRICK_BIT(order[i]) : 0;
        derive(block, from);
        if (proof(block))
            return true;
        subset = subset_next(subset);
    }
    return false;
}

/* Programs may have read a good preferred replica, so readers get nothing else. But its disk may
 * have lost a write with its checksum, so a repair leaves the others their vote in the heal.
 * Current fragments are of one state, so a guess is ruled out where they could have confirmed it.
 */
static bool block_settle(const struct block *block, bool *ret_is_unconfirmed)
{
    const struct settlement *span = block->span;
    const brick_set usable = block->good | block->doubtful, current = usable & span->current;
    const bool is_in_doubt = (block->doubtful | block->lost_in_doubt) & span->current;
    const bool may_guess = span->may_guess &&
                           (!span->derive || bricks_count(current) == span->needed);

    if (span->keeps_majority && find(block, current, has_spare_vote))
        return true;
    if (span->keeps_majority && !span->may_guess && block->doubtful & span->current)
        return false; /* the missing brick may confirm it */
    if ((!span->derive && find(block, block->good & span->preferred, is_taken)) ||
        find(block, current, has_spare_vote))
        return true;
    *ret_is_unconfirmed = is_in_doubt;
    if (find(block, block->good & span->current, is_taken) ||
        find(block, current, has_current_sum) || find(block, usable, has_certain_sum) ||
        (is_in_doubt && find(block, usable & span->witnesses, has_majority)))
        return true;
    *ret_is_unconfirmed &= !span->lacks_bricks;
    return may_guess && find(block, current, is_taken);
}

/* A brick without checksums sends no verdicts, and what it can read counts as good. */
static struct block_report report_of(const struct readv_reply *reply, size_t index)
{
    const struct dict_value *value = dict_get(reply->xdata, BITROT_VERDICTS_KEY);
    struct block_report report;

    if (!value)
        return (struct block_report){ BLOCK_GOOD, SUM_NONE };
    if (!value->data || (index + 1) * sizeof(report) > value->bytes)
        return (struct block_report){ BLOCK_BAD, SUM_NONE };
    memcpy(&report, (const char *)value->data + index * sizeof(report), sizeof(report));
    return (struct block_report){ be32toh(report.verdict), be32toh(report.sum) };
}

bool stored_read_is_usable(const struct readv_reply *reply)
{
    for (size_t i = 0; i < blocks_up_to(reply->payload.bytes); i++) {
        const uint32_t verdict = report_of(reply, i).verdict;
        if (verdict != BLOCK_GOOD && verdict != BLOCK_DOUBTFUL)
            return false;
    }
    return true;
}

bool stored_block_is_good(const struct readv_reply *reply, size_t index)
{
    return report_of(reply, index).verdict == BLOCK_GOOD;
}

static void block_survey(struct block *block, const struct fanout *fan, const uint8_t *copies)
{
    const struct settlement *span = block->span;
    const size_t start = span->read.offset % SPAN_BYTES;

    for (unsigned i = 0; i < span->view->cluster->count; i++)
        block->right[i] = span->right[i] + block->at;
    for_each_brick(i, legs_succeeded(fan)) {
        const struct readv_reply *reply = &fan->leg[i].reply.readv;
        /* A stale fragment may have missed a growth, which adds zeros. A sum must confirm them. */
        const size_t least = span->derive && span->stale & BRICK_BIT(i) ? 1 : block->bytes;
        if (reply->payload.bytes < block->at - start + least ||
            reply->payload.bytes > span->read.size)
            continue;
        const struct block_report report = report_of(reply, block->at / SUM_BLOCK_BYTES -
                                                                start / SUM_BLOCK_BYTES);
        block->stored[i] = copies + (size_t)i * span->read.size + (block->at - start);
        block->sum[i] = report.sum;
        block->lost_in_doubt |= report.verdict == BLOCK_LOST_IN_DOUBT ? BRICK_BIT(i) : 0;
        *(report.verdict == BLOCK_GOOD       ? &block->good
          : report.verdict == BLOCK_DOUBTFUL ? &block->doubtful
                                             : &block->bad) |= BRICK_BIT(i);
    }
}

/* Two states of a block share at most k - 1 copies, so no other has as many votes. */
static void losers_find(struct settlement *span, const struct block *block)
{
    const brick_set agreeing = agreeing_of(block, span->current);
    const brick_set losers = block->good & span->current & ~agreeing;

    if (2 * bricks_count(agreeing) < bricks_count(span->current) + span->needed) {
        span->is_disputed |= losers != 0;
        return;
    }
    span->wrong |= losers;
    for_each_brick(i, losers)
        span->outvoted[i] |= UINT32_C(1) << (block->at / SUM_BLOCK_BYTES);
}

static int blocks_settle(struct settlement *span, const struct fanout *fan, const uint8_t *copies)
{
    const size_t start = span->read.offset % SPAN_BYTES, end = start + span->bytes;
    int ret = 0;

    for (size_t at = start, next; at < end; at = next) {
        next = MIN(end, at - at % SUM_BLOCK_BYTES + SUM_BLOCK_BYTES);
        struct block block = { .span = span, .at = at, .bytes = next - at };
        bool is_unconfirmed = false;
        block_survey(&block, fan, copies);
        span->wrong |= span->current & (block.doubtful | block.bad);
        if (!block_settle(&block, &is_unconfirmed)) {
            ret = -EIO;
            continue;
        }
        span->settled |= UINT32_C(1) << (at / SUM_BLOCK_BYTES);
        span->unconfirmed |= (uint32_t)is_unconfirmed << (at / SUM_BLOCK_BYTES);
        if (span->is_clean)
            losers_find(span, &block);
    }
    return ret;
}

int span_settle(struct settlement *span)
{
    const unsigned count = span->view->cluster->count, kinds = span->derive ? count : 1;
    struct readv_args in = span->read;
    AUTO(dict) xdata = in.xdata = dict_copy(span->read.xdata);

    assert(in.size > 0 && in.offset % SPAN_BYTES + in.size <= SPAN_BYTES);
    assert(bricks_within(span->preferred, span->current) && !(span->current & span->stale));
    assert(bricks_within(span->witnesses, span->stale));
    span->memory = calloc(kinds + count, SPAN_BYTES);
    if (!span->memory || !xdata || dict_set_int(xdata, BITROT_AS_STORED_KEY, 1) < 0)
        return -ENOMEM;
    uint8_t *copies = (uint8_t *)span->memory + (size_t)kinds * SPAN_BYTES;
    for (unsigned i = 0; i < count; i++)
        span->right[i] = (uint8_t *)span->memory + (size_t)(i % kinds) * SPAN_BYTES;
    AUTO(fanout) fan = view_fanout(span->view, span->current | span->stale, FOP_READV, &in);
    const brick_set answered = legs_succeeded(fan) & span->current;
    if (bricks_count(answered) < span->needed)
        return span->current & ~answered ? legs_error(fan, span->current & ~answered) : -ENOTCONN;
    for_each_brick(i, legs_succeeded(fan))
        if (fan->leg[i].reply.readv.payload.bytes <= in.size)
            payload_copy_out(&fan->leg[i].reply.readv.payload, copies + (size_t)i * in.size);
    const unsigned first = bricks_first(answered & span->preferred ?: answered);
    span->stat = fan->leg[first].reply.readv.stat;
    span->bytes = span->derive ? in.size : MIN(in.size, fan->leg[first].reply.readv.payload.bytes);
    span->wrong = span->current & legs_failed_with(fan, -EIO);
    return blocks_settle(span, fan, copies);
}

void settlement_fini(struct settlement *span)
{
    free(TAKE(span->memory));
}
