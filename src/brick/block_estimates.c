/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/block_estimates.h"

#include <stdlib.h>

#include "core/env.h"
#include "core/map.h"
#include "core/sync.h"

enum {
    COMMIT_DURATION_S = 25, /* allowed for a busy pool */
    PAGE_BYTES = 4096,
    PAGE_SECTORS = PAGE_BYTES / S_BLKSIZE,
    REPORTED_MAX = 1 << 19, /* 32 TiB in shards of the default size */
};

/* Time is divided into periods. A change is committed by the end of the period after its own. */
struct estimate {
    uint64_t period;     /* of the latest change */
    uint64_t written[2]; /* sectors, in that period and in the one before */
    uint64_t ceiling;    /* sectors; keeps committed writes from counting twice */
    uint64_t size, write_end;
    bool has_end_record;       /* the record in which the latest write ended is still stored */
    uint64_t freeing_until_ns; /* the disk's count may include freed blocks */
};

struct block_estimates {
    uint64_t (*now_ns)(void);
    uint64_t period_ns;
    _Atomic uint32_t record_bytes;
    pthread_mutex_t mutex;
    struct map changed;  /* gfid to struct estimate, in the order of their periods */
    struct map reported; /* gfid to sectors, oldest first */
};

struct block_estimates *block_estimates_new(unsigned commit_s, uint64_t (*now_ns)(void))
{
    struct block_estimates *estimates = malloc(sizeof(*estimates));

    if (estimates)
        *estimates = (struct block_estimates){
            .now_ns = now_ns,
            .period_ns = ((uint64_t)commit_s + COMMIT_DURATION_S) * NS_PER_S,
            .mutex = PTHREAD_MUTEX_INITIALIZER,
            .changed = map_of(sizeof(struct estimate)),
            .reported = map_of(sizeof(uint64_t)),
        };
    return estimates;
}

void block_estimates_free(struct block_estimates *estimates)
{
    if (!estimates)
        return;
    map_clear(&estimates->changed, NULL);
    map_clear(&estimates->reported, NULL);
    free(estimates);
}

void block_estimates_use_records(struct block_estimates *estimates, uint32_t bytes)
{
    if (estimates)
        estimates->record_bytes = bytes;
}

/* A file's only record grows with it. */
uint32_t block_estimates_record(const struct block_estimates *estimates, const struct iatt *stat)
{
    const uint32_t usual = estimates ? estimates->record_bytes : 0;

    if (!usual)
        return 0;
    return stat->size > stat->blksize ? MAX(stat->blksize, (uint32_t)PAGE_BYTES)
                                      : MAX(stat->blksize, usual);
}

static uint64_t sectors_of(uint64_t bytes)
{
    return (bytes + S_BLKSIZE - 1) / S_BLKSIZE;
}

static void gfid_remove(struct map *map, const gfid_t *gfid)
{
    void *value = map_get(map, gfid, sizeof(*gfid));

    if (value)
        map_remove(map, value);
}

/* Returns the present period. */
static uint64_t expire_locked(struct block_estimates *estimates)
{
    const uint64_t period = estimates->now_ns() / estimates->period_ns;

    for (struct estimate *oldest;
         (oldest = map_next(&estimates->changed, NULL)) != NULL && oldest->period + 1 < period;)
        map_remove(&estimates->changed, oldest);
    return period;
}

/* NULL: no memory. The change then counts from its commit. */
static struct estimate *change_begin_locked(struct block_estimates *estimates,
                                            const struct iatt *pre)
{
    const uint64_t period = expire_locked(estimates);
    struct estimate *estimate = map_get(&estimates->changed, &pre->gfid, sizeof(pre->gfid));
    struct estimate next = { .ceiling = pre->blocks, .write_end = pre->size };

    if (estimate && estimate->period == period)
        return estimate;
    if (estimate) {
        next = *estimate;
        map_remove(&estimates->changed, estimate);
    }
    next.period = period;
    next.written[1] = next.written[0];
    next.written[0] = 0;
    estimate = map_put(&estimates->changed, &pre->gfid, sizeof(pre->gfid));
    if (estimate)
        *estimate = next;
    return estimate;
}

/* A scattered write takes one more page, for the compressed zeros in the rest of its record. */
static uint64_t write_cost(const struct estimate *estimate, uint64_t offset, uint64_t bytes)
{
    if (offset == estimate->write_end)
        return sectors_of(offset + bytes) - offset / S_BLKSIZE;
    return ((offset % PAGE_BYTES + bytes + PAGE_BYTES - 1) / PAGE_BYTES + 1) * PAGE_SECTORS;
}

static uint64_t records_cost(const struct estimate *estimate, uint64_t record, uint64_t offset,
                             uint64_t bytes, struct write_edges edges)
{
    const uint64_t first = offset / record, last = (offset + bytes - 1) / record;
    const bool continues = estimate->has_end_record && first == (estimate->write_end - 1) / record;

    return sectors_of(record) * (last - first + 1 - (edges.is_first_stored || continues) -
                                 (edges.is_last_stored && last > first));
}

/* No file counts more than its size, so growth can uncover the rest of its last record. */
static uint64_t growth_cost(const struct iatt *pre, uint64_t record, uint64_t size)
{
    if (size <= pre->size || pre->size % record == 0 || pre->blocks < sectors_of(pre->size))
        return 0;
    return sectors_of(MIN(size, (pre->size / record + 1) * record)) - sectors_of(pre->size);
}

static void charge(struct estimate *estimate, uint64_t size, uint64_t cost)
{
    estimate->size = MAX(estimate->size, size);
    estimate->written[0] += cost;
    estimate->ceiling = MIN(estimate->ceiling + cost, sectors_of(estimate->size));
}

void block_estimates_write(struct block_estimates *estimates, const struct iatt *pre,
                           uint64_t offset, uint64_t bytes, struct write_edges edges)
{
    const uint64_t record = block_estimates_record(estimates, pre), end = offset + bytes;

    if (!estimates || bytes == 0)
        return;
    HOLD(&estimates->mutex);
    struct estimate *estimate = change_begin_locked(estimates, pre);
    if (!estimate)
        return;
    charge(estimate, MAX(pre->size, end),
           record ? records_cost(estimate, record, offset, bytes, edges) +
                        growth_cost(pre, record, end)
                  : write_cost(estimate, offset, bytes));
    if (edges.is_shared) /* else the payer would seem to continue this write */
        return;
    estimate->write_end = end;
    estimate->has_end_record = true;
}

static void extend(struct block_estimates *estimates, const struct iatt *pre, uint64_t size)
{
    const uint64_t record = block_estimates_record(estimates, pre);

    if (!record)
        return;
    HOLD(&estimates->mutex);
    struct estimate *estimate = change_begin_locked(estimates, pre);
    if (estimate)
        charge(estimate, size, growth_cost(pre, record, size));
}

static void shrink(struct block_estimates *estimates, const struct iatt *pre, uint64_t size,
                   uint64_t bytes_left)
{
    if (!estimates || bytes_left >= pre->size)
        return;
    HOLD(&estimates->mutex);
    struct estimate *estimate = change_begin_locked(estimates, pre);
    if (!estimate)
        return;
    estimate->size = size;
    estimate->has_end_record = false;
    if (estimate->ceiling > sectors_of(bytes_left)) {
        estimate->ceiling = sectors_of(bytes_left);
        estimate->freeing_until_ns = estimates->now_ns() + estimates->period_ns;
    }
}

void block_estimates_punch(struct block_estimates *estimates, const struct iatt *pre,
                           uint64_t offset, uint64_t bytes)
{
    if (offset < pre->size)
        shrink(estimates, pre, pre->size, pre->size - MIN(bytes, pre->size - offset));
}

void block_estimates_truncate(struct block_estimates *estimates, const struct iatt *pre,
                              uint64_t size)
{
    if (size > pre->size)
        extend(estimates, pre, size);
    else
        shrink(estimates, pre, size, size);
}

void block_estimates_forget(struct block_estimates *estimates, const gfid_t *gfid)
{
    if (!estimates)
        return;
    HOLD(&estimates->mutex);
    gfid_remove(&estimates->changed, gfid);
    gfid_remove(&estimates->reported, gfid);
}

/* The ctime tells of changes by the brick's previous process. */
bool block_estimates_apply(struct block_estimates *estimates, struct iatt *stat)
{
    if (!estimates || !S_ISREG(stat->mode))
        return false;
    stat->attributes |= STATX_ATTR_COMPRESSED;
    HOLD(&estimates->mutex);
    const uint64_t period = expire_locked(estimates);
    struct estimate *estimate = map_get(&estimates->changed, &stat->gfid, sizeof(stat->gfid));
    if (!estimate)
        return (uint64_t)llabs(env_wallclock().tv_sec - stat->ctime.sec) <
               estimates->period_ns / NS_PER_S;
    const uint64_t pending = estimate->written[0] +
                             (estimate->period == period ? estimate->written[1] : 0);
    estimate->ceiling = MIN(estimate->ceiling, stat->blocks + pending);
    if (estimates->now_ns() >= estimate->freeing_until_ns)
        estimate->ceiling = MAX(estimate->ceiling, stat->blocks);
    stat->blocks = MIN(estimate->ceiling, sectors_of(stat->size));
    return true;
}

uint64_t block_estimates_report(struct block_estimates *estimates, enum block_sum sum,
                                uint64_t before, const struct iatt *post)
{
    if (!estimates)
        return before;
    HOLD(&estimates->mutex);
    struct map *reported = &estimates->reported;
    if (sum == BLOCK_SUM_END)
        gfid_remove(reported, &post->gfid);
    uint64_t *sectors = map_get(reported, &post->gfid, sizeof(post->gfid));
    if (sectors)
        before = *sectors;
    else if (sum == BLOCK_SUM_BEGIN)
        sectors = map_put(reported, &post->gfid, sizeof(post->gfid));
    if (sectors)
        *sectors = post->blocks;
    if (reported->count > REPORTED_MAX)
        map_remove(reported, map_next(reported, NULL));
    return before;
}
