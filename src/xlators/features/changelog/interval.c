/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Records are collected in memory and appended to the store once a second. Until then, intents in a
 * scratch file stand in for them: the next process turns those into records if this one dies. */
#include "brick/own_files.h"
#include "core/env.h"
#include "xlators/features/changelog/changelog.h"

enum {
    INTERVAL_MS = 1000,
    INTERVAL_BYTES = 2 << 20, /* of intents: it closes early then */
    BATCH_FILL_BYTES = JOURNAL_BATCH_BYTES_MAX / 2,
};
static_assert(EXTENTS_MAX * sizeof(struct extent) < BATCH_FILL_BYTES - 1024, "a record fits");

static void inode_fini(void *value)
{
    extents_clear(&((struct changed_inode *)value)->extents);
}

static void interval_reset(struct interval *interval)
{
    assert(interval->running == 0);
    map_clear(&interval->inodes, inode_fini);
    map_clear(&interval->regions, NULL);
    writer_fini(&interval->names);
    *interval = (struct interval){ .slot = interval->slot,
                                   .inodes = map_of(sizeof(struct changed_inode)),
                                   .regions = map_of(0) };
}

void intervals_init(struct changelog *log)
{
    for (unsigned i = 0; i < ARRAY_SIZE(log->intervals); i++) {
        log->intervals[i].slot = i;
        interval_reset(&log->intervals[i]);
    }
    log->current = &log->intervals[0];
    log->current->number = 1;
}

void intervals_fini(struct changelog *log)
{
    for (unsigned i = 0; i < ARRAY_SIZE(log->intervals); i++)
        interval_reset(&log->intervals[i]);
}

static void record_add(struct interval *interval, const struct journal_record *record)
{
    struct writer *w = &interval->names;

    if (w->used - interval->batch >= BATCH_FILL_BYTES)
        journal_batch_end(w, interval->batch);
    if (w->used == 0 || w->used - interval->batch >= BATCH_FILL_BYTES)
        interval->batch = journal_batch_begin(w, 0);
    journal_record_encode(w, record);
}

/* --- closing ---------------------------------------------------------------------------------- */

/* An inode gets as many records as its extents need. */
static void data_records_add(struct interval *interval, struct journal_record record)
{
    const struct extents all = record.extents;
    uint32_t done = 0;

    do {
        record.extents.list = done ? all.list + done : all.list;
        record.extents.count = MIN(all.count - done, (uint32_t)EXTENTS_MAX);
        record_add(interval, &record);
        done += record.extents.count;
    } while (done < all.count);
}

static void records_finish(struct interval *interval)
{
    struct changed_inode *inode;

    map_each(&interval->inodes, inode) {
        struct journal_record record = { .gfid = *(const gfid_t *)map_key(&interval->inodes,
                                                                          inode) };
        extents_sort(&inode->extents);
        record.extents = inode->extents;
        record.flags = inode->is_news ? 0 : JOURNAL_IS_REPLAY;
        record.kind = JOURNAL_ATTRIBUTES;
        if (inode->changed & 1u << record.kind)
            record_add(interval, &record);
        record.kind = JOURNAL_DATA;
        if (inode->changed & 1u << record.kind)
            data_records_add(interval, record);
    }
    if (interval->names.used > 0)
        journal_batch_end(&interval->names, interval->batch);
    interval->names.failed |= interval->has_lost_records;
    journal_batches_stamp(&interval->names, wallclock_ns());
}

struct job {
    struct changelog *log;
    struct interval *interval;
    int error;
};

static void append_hop(void *arg)
{
    const struct job *job = arg;

    records_finish(job->interval);
    job->log->store.limit_bytes = job->log->max_bytes;
    journal_store_append(&job->log->store, &job->interval->names, job->interval->slot);
    interval_reset(job->interval);
}

static struct interval *interval_swap(struct changelog *log)
{
    HOLD(&log->mutex);
    struct interval *closed = log->current;

    log->current = &log->intervals[!closed->slot];
    assert(!log->current->is_used);
    log->current->number = closed->number + 1;
    while (closed->running > 0)
        fcond_wait(&log->changed, &log->mutex, "operations of an interval");
    return closed;
}

void interval_close(struct changelog *log)
{
    FLOCK(&log->closing);
    struct job job = { .log = log, .interval = interval_swap(log) };
    FLOCK(&log->storing);

    if (job.interval->is_used || !log->store.is_sound)
        hop(pool_default(), append_hop, &job);
}

/* false: the brick stops. */
static bool interval_await(struct changelog *log)
{
    HOLD(&log->mutex);

    while (!log->is_stopping && !log->current->is_used)
        fcond_wait(&log->changed, &log->mutex, "a change to record");
    const uint64_t until_ns = env_now_ns() + INTERVAL_MS * NS_PER_MS;
    while (!log->is_stopping && log->current->intent_bytes < INTERVAL_BYTES &&
           fcond_wait_until(&log->changed, &log->mutex, "the end of an interval", until_ns) == 0)
        ;
    return !log->is_stopping;
}

void intervals_run(void *arg)
{
    while (interval_await(arg))
        interval_close(arg);
}

/* --- operations ------------------------------------------------------------------------------- */

static void break_hop(void *arg)
{
    const struct job *job = arg;

    journal_store_break(&job->log->store, job->error);
}

static void intents_write(struct changelog *log, const struct interval *interval,
                          const struct writer *w, uint64_t offset)
{
    const struct iovec iov = { w->data, w->used };
    const int fd = log->store.intents[interval->slot];
    const ssize_t ret = fd < 0         ? -EBADF
                        : writer_ok(w) ? env_pwritev(fd, &iov, 1, offset, 0)
                                       : -ENOMEM;

    if (ret == (ssize_t)w->used && !log->store.may_resume)
        return;
    FLOCK(&log->storing);
    if (log->store.may_resume || (log->store.is_sound && ret != (ssize_t)w->used))
        hop(pool_default(), break_hop,
            &(struct job){ .log = log, .error = ret < 0 ? (int)ret : -ENOSPC });
}

struct region_key {
    gfid_t gfid;
    struct extent extent;
};

/* Whether it names only some data. One without an extent stands for the size. */
static bool is_partial(const struct journal_record *intent)
{
    return intent->kind == JOURNAL_DATA && !intent->extents.is_all;
}

static struct region_key region_key_of(const struct journal_record *intent)
{
    assert(intent->extents.count <= 1);
    return (struct region_key){ intent->gfid, intent->extents.count ? intent->extents.list[0]
                                                                    : (struct extent){ 0 } };
}

static bool is_announced(const struct interval *interval, const struct journal_record *intent)
{
    if (intent->name)
        return false;
    const struct changed_inode *inode = map_get(&interval->inodes, &intent->gfid, sizeof(gfid_t));
    if (inode && (inode->announced & 1u << intent->kind))
        return true;
    if (!is_partial(intent))
        return false;
    const struct region_key key = region_key_of(intent);
    return map_get(&interval->regions, &key, sizeof(key));
}

static void announced_note(struct changelog *log, struct interval *interval,
                           const struct journal_record *intents, unsigned count)
{
    HOLD(&log->mutex);

    for (unsigned i = 0; i < count; i++) {
        if (is_partial(&intents[i])) {
            const struct region_key key = region_key_of(&intents[i]);
            (void)map_put(&interval->regions, &key, sizeof(key)); /* or it is written again */
            continue;
        }
        struct changed_inode *inode = intents[i].name ? NULL
                                                      : map_put(&interval->inodes, &intents[i].gfid,
                                                                sizeof(gfid_t));
        if (inode)
            inode->announced |= 1u << intents[i].kind;
    }
}

struct interval *interval_enter(struct changelog *log, const struct journal_record *intents,
                                unsigned count)
{
    uint8_t room[2048];
    struct writer w = writer_into(room, sizeof(room));
    const uint64_t now_ns = wallclock_ns();
    struct interval *interval;
    uint64_t offset;

    {
        HOLD(&log->mutex);
        interval = log->current;
        interval->running++;
        /* An intent stands for later changes too, so its time must not be before theirs. */
        if (!interval->is_used)
            interval->due_ns = now_ns + INTERVAL_MS * NS_PER_MS;
        if (count == 1 && !intents->flags && !log->store.may_resume && now_ns <= interval->due_ns &&
            is_announced(interval, intents))
            return interval;
        journal_batch_begin(&w, MAX(now_ns, interval->due_ns));
        for (unsigned i = 0; i < count; i++)
            journal_record_encode(&w, &intents[i]);
        offset = interval->intent_bytes;
        interval->intent_bytes += w.used;
        if (!interval->is_used || interval->intent_bytes >= INTERVAL_BYTES)
            fcond_wake_all(&log->changed);
        interval->is_used = true;
    }
    journal_batch_end(&w, 0);
    intents_write(log, interval, &w, offset);
    writer_fini(&w);
    announced_note(log, interval, intents, count);
    return interval;
}

void interval_add(struct changelog *log, struct interval *interval,
                  const struct journal_record *record)
{
    HOLD(&log->mutex);

    record_add(interval, record);
}

void interval_leave(struct changelog *log, struct interval *interval,
                    const struct journal_record *records, unsigned count)
{
    HOLD(&log->mutex);

    for (unsigned i = 0; i < count; i++) {
        const struct journal_record *record = &records[i];
        if (record->name || (record->flags & ~(unsigned)JOURNAL_IS_REPLAY)) {
            record_add(interval, record);
            continue;
        }
        struct changed_inode *inode = map_put(&interval->inodes, &record->gfid, sizeof(gfid_t));
        interval->has_lost_records |= !inode;
        if (inode) {
            inode->changed |= 1u << record->kind;
            inode->is_news |= !(record->flags & JOURNAL_IS_REPLAY);
            inode->extents.is_large = true;
            extents_merge(&inode->extents, &record->extents);
        }
    }
    if (--interval->running == 0 && interval != log->current)
        fcond_wake_all(&log->changed);
}
