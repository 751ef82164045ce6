/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counters across a restart. A clean stop hands over the exact ones. After any other end, an
 * estimate stands in until a recount ends: on each limited directory, and in a log for owners. */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "xlators/features/quota/saved_format.h"

#define SAVE_NS (5 * NS_PER_S)
#define SAVE_PAUSE_NS (100 * NS_PER_MS)

enum {
    LOG_SLACK = 4096, /* outdated records beyond one for each owner */
};

/* --- estimates -------------------------------------------------------------------------------- */

static bool take_unsaved(struct counter *counter)
{
    const struct usage was = counter->saved, *is = &counter->used;

    counter->saved = *is;
    return !usage_equal(&was, is) && !gfid_equal(&counter->limit.gfid, &quota_whole_gfid);
}

struct owner_log {
    struct writer w;
    size_t count;
};

static void owner_write(const struct counter *counter, void *arg)
{
    const struct usage *used = &counter->used;
    const struct saved_record record = {
        SAVED_COUNTER,
        counter->limit.gfid,
        { .bytes = MAX(used->bytes, 0), .files = MAX(used->files, 0), .dirs = MAX(used->dirs, 0) },
    };
    struct owner_log *log = arg;

    saved_record_write(&log->w, &record);
    log->count++;
}

static void owner_skip(const struct counter *counter, void *arg)
{
    (void)counter, (void)arg;
}

static void owners_write_locked(const struct ledger *ledger, struct owner_log *log)
{
    for (const struct counter *at = NULL; (at = owner_next_locked(ledger, at)) != NULL;)
        if (!usage_is_zero(&at->used))
            owner_write(at, log);
}

/* Returns whether the records are to be appended. Without limits nobody needs an estimate. */
static bool log_fill(struct ledger *ledger, struct owner_log *log)
{
    struct owners *owners = &ledger->owners;

    HOLD(&ledger->mutex);
    const bool is_wanted = owners->has_limits && ledger->census;
    const bool appends = is_wanted && owners->logged > 0 &&
                         owners->logged < 2 * owners->map.count + LOG_SLACK;
    owners_sweep_locked(ledger, appends ? owner_write : owner_skip, log);
    if (is_wanted && !appends)
        owners_write_locked(ledger, log);
    owners->logged = (appends ? owners->logged : 0) + log->count;
    return appends;
}

static void log_save(struct ledger *ledger)
{
    struct owner_log log = { 0 };
    const bool appends = log_fill(ledger, &log);

    if (log.count > 0 && (!writer_ok(&log.w) || census_estimates_put(ledger->census, log.w.data,
                                                                     log.w.used, appends) < 0)) {
        HOLD(&ledger->mutex);
        ledger->owners.logged = 0;
    }
    writer_fini(&log.w);
}

static void estimates_save(struct ledger *ledger)
{
    for (struct counter at = { 0 }; counter_next(ledger, take_unsaved, &at);) {
        const uint64_t value[3] = { htobe64((uint64_t)MAX(at.used.bytes, 0)),
                                    htobe64((uint64_t)MAX(at.used.files, 0)),
                                    htobe64((uint64_t)MAX(at.used.dirs, 0)) };
        /* A failure only makes the next estimate worse. */
        (void)census_set_xattr(ledger->census, &at.limit.gfid, USAGE_XATTR, value, sizeof(value));
    }
    log_save(ledger);
}

/* false: the ledger stops. */
static bool save_await(struct ledger *ledger)
{
    const uint64_t began_ns = env_now_ns();

    HOLD(&ledger->mutex);
    while (!ledger->is_stopping) {
        const uint64_t until_ns = began_ns + (ledger->must_save ? SAVE_PAUSE_NS : SAVE_NS);
        if (env_now_ns() >= until_ns)
            break;
        (void)fcond_wait_until(&ledger->changed, &ledger->mutex, "usage to save", until_ns);
    }
    ledger->must_save = false;
    return !ledger->is_stopping;
}

/* No counter changes before the ledger has its census. */
void estimates_run(struct ledger *ledger)
{
    while (save_await(ledger))
        estimates_save(ledger);
    estimates_save(ledger);
}

static int64_t saved_word(uint64_t word)
{
    return (int64_t)MIN(be64toh(word), (uint64_t)SAVED_FIGURE_MAX);
}

static void estimate_load(struct ledger *ledger, struct counter *counter)
{
    uint64_t value[3];

    if (census_get_xattr(ledger->census, &counter->limit.gfid, USAGE_XATTR, value, sizeof(value)) <
        0)
        return;
    counter->used = counter->saved = (struct usage){ .bytes = saved_word(value[0]),
                                                     .files = saved_word(value[1]),
                                                     .dirs = saved_word(value[2]) };
}

/* An owner's last record counts. */
static void log_load(struct ledger *ledger)
{
    size_t bytes = 0;
    AUTO_FREE uint8_t *data = census_estimates_get(ledger->census, &bytes);
    struct reader r = reader_of(data, bytes);

    HOLD(&ledger->mutex);
    for (struct saved_record record; data && saved_record_read(&r, &record) == 0;) {
        struct counter *counter = owner_get_locked(ledger, &record.gfid);
        if (counter)
            counter->used = counter->saved = record.usage;
    }
}

/* --- a clean stop ----------------------------------------------------------------------------- */

static void files_write_locked(const struct ledger *ledger, enum item_list list, struct writer *w)
{
    for (const struct item *item = TAILQ_FIRST(&ledger->lists[list]); item;
         item = TAILQ_NEXT(item, links[list])) {
        const struct saved_record record = { .kind = SAVED_FILE,
                                             .gfid = item->inode->gfid,
                                             .usage.bytes = (int64_t)item->record.bytes };
        saved_record_write(w, &record);
    }
}

/* The files come first, because the counters are exact only together with all of them. For the same
 * reason the owners precede `whole`. Returns the number of counters. */
static size_t records_write(struct ledger *ledger, struct writer *w)
{
    size_t count = 0;

    HOLD(&ledger->mutex);
    files_write_locked(ledger, LIST_SETTLING, w);
    files_write_locked(ledger, LIST_ESTIMATED, w);
    if (counter_is_exact(ledger->owners.whole) && !ledger->owners.is_overflown) {
        struct owner_log log = { .w = *w };
        owners_write_locked(ledger, &log);
        *w = log.w;
    }
    for (size_t i = 0; i < ledger->count; i++) {
        const struct counter *counter = ledger->counters[i];
        const bool is_whole = counter == ledger->owners.whole;
        const struct saved_record record = { is_whole ? SAVED_WHOLE : SAVED_COUNTER,
                                             counter->limit.gfid, counter->used };
        if (!counter_is_exact(counter) || (is_whole && ledger->owners.is_overflown))
            continue;
        saved_record_write(w, &record);
        count++;
    }
    return count;
}

void counters_hand_over(struct ledger *ledger)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };

    assert(ledger->xl->graph->is_stopping);
    if (records_write(ledger, &w) == 0)
        return;
    const int ret = writer_ok(&w) ? census_totals_put(ledger->census, w.data, w.used) : -ENOMEM;
    if (ret < 0)
        log_warn(ledger->xl, ret, "cannot save the quota usage: the next start will recount it");
}

static int record_load(struct ledger *ledger, const struct saved_record *record)
{
    if (record->kind == SAVED_FILE)
        return item_keep(ledger, &record->gfid, (uint64_t)record->usage.bytes);
    HOLD(&ledger->mutex);
    struct counter *counter = quota_owner_of(&record->gfid, NULL)
                                  ? owner_count_locked(ledger, &record->gfid)
                                  : counter_find_locked(ledger, &record->gfid);
    if (counter && (counter == ledger->owners.whole) == (record->kind == SAVED_WHOLE)) {
        counter->used = counter->saved = record->usage;
        counter->is_doubted = false;
        counter->awaited_recount = 0;
    }
    return 0;
}

static int records_load(struct ledger *ledger, struct reader r)
{
    struct saved_record record;
    int ret = 0;

    while (ret == 0 && reader_left(&r) > 0)
        ret = saved_record_read(&r, &record) ?: record_load(ledger, &record);
    return ret;
}

void counters_load(struct ledger *ledger)
{
    size_t bytes = 0;
    AUTO_FREE uint8_t *data = census_totals_take(ledger->census, &bytes);

    const int ret = data ? records_load(ledger, reader_of(data, bytes)) : 0;
    if (ret < 0)
        log_warn(ledger->xl, ret, "cannot load the saved quota usage: recounting it");
    for (size_t i = 0; i < ledger->count; i++) {
        ledger->counters[i]->provisional_ns = env_now_ns();
        if (ledger->counters[i]->is_doubted && ledger->counters[i] != ledger->owners.whole)
            estimate_load(ledger, ledger->counters[i]);
    }
    if (ledger->owners.whole->is_doubted && ledger->owners.has_limits)
        log_load(ledger);
}
