/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's background fibers: recounts, and the limits that GlusterFS would read. */
#include <endian.h>
#include <errno.h>

#include "core/env.h"
#include "fop/keys.h"
#include "job/job.h"
#include "xlators/features/quota/ledger.h"

#define TICK_NS (5 * NS_PER_S)
#define ESTIMATES_NS (20 * NS_PER_S)

enum {
    BATCH_BUCKETS = 4096,
};

/* --- xattrs ----------------------------------------------------------------------------------- */

static bool take_unpublished(struct counter *counter)
{
    bool was_published = counter->is_published;

    counter->is_published = true;
    return !was_published;
}

/* Mortar never reads these, but GlusterFS does if it gets the brick back. */
static void limit_publish(struct ledger *ledger, const struct quota_limit *limit)
{
    const struct quota *quota = ledger->xl->state;
    char name[LIMIT_XATTR_SIZE];

    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        const uint64_t value[2] = { htobe64(limit->hard[kind]),
                                    htobe64((uint64_t)limit->soft[kind]) };
        (void)census_set_xattr(ledger->census, &limit->gfid,
                               limit_xattr(kind, quota->version, name),
                               limit->hard[kind] ? value : NULL, sizeof(value));
    }
}

static void limits_publish(struct ledger *ledger)
{
    struct gfids withdrawn;
    {
        HOLD(&ledger->mutex);
        withdrawn = ledger->withdrawn;
        ledger->withdrawn = (struct gfids){ 0 };
    }
    for (size_t i = 0; i < withdrawn.count; i++) {
        limit_publish(ledger, &(struct quota_limit){ .gfid = withdrawn.list[i] });
        (void)census_set_xattr(ledger->census, &withdrawn.list[i], USAGE_XATTR, NULL, 0);
    }
    gfids_fini(&withdrawn);
    for (struct counter at = { 0 }; counter_next(ledger, take_unpublished, &at);)
        limit_publish(ledger, &at.limit);
}

/* --- recounts --------------------------------------------------------------------------------- */

static void name_remember(void *arg, const gfid_t *parent, const char *name)
{
    struct ledger *ledger = arg;
    AUTO(inode) dir = inode_get(ledger->xl->graph->inodes, parent);
    const struct census_name found = census_name_of(parent, name);
    struct iatt stat;

    FLOCK(name_stripe(ledger, parent, name));
    if (census_lookup(ledger->census, dir, name, &stat) < 0)
        return;
    AUTO(item) item = item_get(ledger, &stat.gfid, false);
    item_refresh(ledger, item, &found, NULL);
}

/* If it is due. The names that it finds change what inodes are charged to, so all is in doubt. */
static int names_complete(struct ledger *ledger)
{
    const struct census_walker walker = { .is_cancelled = &ledger->is_stopping,
                                          .unrecorded = name_remember,
                                          .arg = ledger };
    {
        HOLD(&ledger->mutex);
        ledger->is_completing = ledger->must_complete;
        ledger->must_complete = false;
        if (!ledger->is_completing)
            return 0;
    }
    int ret = census_complete(ledger->census, &walker);
    HOLD(&ledger->mutex);
    ledger->must_complete |= ret < 0;
    return ret;
}

static void recount_begin(struct ledger *ledger)
{
    HOLD(&ledger->mutex);
    ledger->recount++;
    ledger->is_recounting = true;
    ledger->cursor = gfid_null;
    ledger->horizon = 0;
    owners_recount_begin_locked(ledger);
    for (size_t i = 0; i < ledger->count; i++) {
        struct counter *counter = ledger->counters[i];
        counter->recounted = (struct usage){ 0 };
        counter->is_in_recount = true;
        counter->is_disturbed = false;
    }
}

static void recount_end(struct ledger *ledger, bool is_complete)
{
    HOLD(&ledger->mutex);
    ledger->is_recounting = ledger->is_completing = false;
    owners_recount_end_locked(ledger, is_complete);
    for (size_t i = 0; i < ledger->count; i++) {
        struct counter *counter = ledger->counters[i];
        if (is_complete && counter->is_in_recount) {
            const struct usage *was = &counter->used, *is = &counter->recounted;
            counter->correction[QUOTA_BYTES] = is->bytes - was->bytes;
            counter->correction[QUOTA_OBJECTS] = is->files + is->dirs - was->files - was->dirs;
            counter->used = *is;
            if (counter->awaited_recount <= ledger->recount)
                counter->awaited_recount = 0;
        }
        if (is_complete && counter->is_in_recount && !counter->is_disturbed)
            counter->is_doubted = false;
        counter->is_in_recount = false;
    }
}

static uint32_t horizon_advance(struct ledger *ledger, uint32_t bucket)
{
    HOLD(&ledger->mutex);
    if (bucket == ledger->horizon)
        ledger->horizon += BATCH_BUCKETS;
    return ledger->horizon;
}

static void cursor_pass(struct ledger *ledger, uint32_t bucket)
{
    HOLD(&ledger->mutex);
    memset(&ledger->cursor, 0xff, sizeof(ledger->cursor));
    ledger->cursor.bytes[0] = (uint8_t)(bucket >> 8);
    ledger->cursor.bytes[1] = (uint8_t)bucket;
}

static int recount_step(struct ledger *ledger, uint32_t *bucket)
{
    const uint32_t horizon = horizon_advance(ledger, *bucket);
    struct census_batch batch;
    int ret = census_scan(ledger->census, bucket, horizon, &batch);

    for (size_t i = 0; ret == 0 && i < batch.count; i++)
        ret = record_recount(ledger, &batch.records[i]);
    census_batch_fini(&batch);
    if (ret == 0)
        cursor_pass(ledger, *bucket - 1);
    if (*bucket == horizon)
        items_release(ledger, LIST_AHEAD);
    return ret;
}

/* A removal that the scan has seen on the disk must reach its item before the recount ends.
 * Otherwise it would be subtracted from a total that never had the inode. */
static int recount_run(struct ledger *ledger)
{
    static const struct job_type recount_job = { .name = "quota-recount" };
    JOB job = { 0 };

    job_begin(&job, &recount_job, &(struct job_target){ 0 });
    int ret = names_complete(ledger);
    ledger->repairs = census_repairs(ledger->census);
    recount_begin(ledger);
    for (uint32_t bucket = 0; ret == 0 && bucket < CENSUS_BUCKETS;) {
        job_progress(&job, bucket, CENSUS_BUCKETS);
        ret = ledger->is_stopping ? -ECANCELED : recount_step(ledger, &bucket);
        limits_publish(ledger);
    }
    if (ret == 0)
        ret = name_changes_await(ledger);
    recount_end(ledger, ret == 0);
    items_release(ledger, LIST_AHEAD);
    return ret;
}

/* --- the fiber -------------------------------------------------------------------------------- */

static bool is_doubted(struct counter *counter)
{
    return counter->is_doubted;
}

/* false: the brick stops. */
static bool work_await(struct ledger *ledger, uint64_t until_ns, bool has_failed)
{
    HOLD(&ledger->mutex);
    while (!ledger->is_stopping && !ledger->census)
        fcond_wait(&ledger->changed, &ledger->mutex, "the edit that enables quota");
    while (!ledger->is_stopping && (has_failed || !ledger->has_work) && env_now_ns() < until_ns)
        (void)fcond_wait_until(&ledger->changed, &ledger->mutex, "quota work", until_ns);
    ledger->has_work = false;
    return !ledger->is_stopping;
}

static void repairs_check(struct ledger *ledger)
{
    const uint64_t repairs = census_repairs(ledger->census);

    if (repairs != ledger->repairs)
        ledger_doubt(ledger, false);
    ledger->repairs = repairs;
}

static void background_end(struct ledger *ledger)
{
    HOLD(&ledger->mutex);
    ledger->fibers--;
    fcond_wake_all(&ledger->changed);
}

static int background_start(struct ledger *ledger, const char *name, fiber_fn *fn)
{
    HOLD(&ledger->mutex);
    const int ret = fiber_start(name, fn, ledger);
    ledger->fibers += ret == 0;
    return ret;
}

static void transfer_fiber(void *ledger)
{
    transfers_run(ledger);
    background_end(ledger);
}

static void estimate_fiber(void *ledger)
{
    estimates_run(ledger);
    background_end(ledger);
}

static void recount_fiber(void *arg)
{
    struct ledger *ledger = arg;
    uint64_t tick_ns = env_now_ns() + TICK_NS;
    uint64_t estimates_ns = 0;

    for (int ret = 0; work_await(ledger, tick_ns, ret < 0);) {
        limits_publish(ledger);
        if (env_now_ns() >= tick_ns) {
            items_refresh(ledger, LIST_HELD);
            items_refresh(ledger, LIST_SETTLING);
            repairs_check(ledger);
            tick_ns = env_now_ns() + TICK_NS;
        }
        if (env_now_ns() >= estimates_ns) {
            items_refresh(ledger, LIST_ESTIMATED);
            estimates_ns = env_now_ns() + ESTIMATES_NS;
        }
        const int previous = ret;
        bool is_due = counter_next(ledger, is_doubted, &(struct counter){ 0 });
        ret = is_due ? recount_run(ledger) : 0;
        if (ret < 0 && ret != -ECANCELED && ret != previous)
            log_warn(ledger->xl, ret, "cannot recount quota usage; trying again every 5 s");
    }
    if (ledger->census)
        limits_publish(ledger);
    background_end(ledger);
}

void recount_resume(struct ledger *ledger)
{
    struct quota *quota = ledger->xl->state;

    HOLD(&ledger->mutex);
    if (!ledger->census)
        ledger->census = census_of(ledger->xl);
    if (ledger->census)
        quota->record_bytes = census_charge_records(ledger->census);
    fcond_wake_all(&ledger->changed);
}

int recount_start(struct ledger *ledger)
{
    if (!census_of(ledger->xl)) {
        log_error(ledger->xl, 0, "option server-quota on: there is no storage/posix below");
        return -EINVAL;
    }
    if (!ledger->xl->is_apart) {
        recount_resume(ledger);
        counters_load(ledger);
    }
    return background_start(ledger, "quota-recount", recount_fiber)
               ?: background_start(ledger, "quota-transfer", transfer_fiber)
               ?: background_start(ledger, "quota-estimate", estimate_fiber);
}

void recount_stop(struct ledger *ledger)
{
    {
        HOLD(&ledger->mutex);
        ledger->is_stopping = true;
        fcond_wake_all(&ledger->changed);
        while (ledger->fibers > 0)
            fcond_wait(&ledger->changed, &ledger->mutex, "the end of a quota recount");
    }
    if (ledger->census && ledger->xl->graph->is_stopping) {
        repairs_check(ledger);
        counters_hand_over(ledger);
    }
    ledger->has_stopped = true;
    for (int list = 0; list < ITEM_LISTS; list++)
        items_release(ledger, list);
}
