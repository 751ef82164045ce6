/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counters across a restart. A clean stop hands over the exact ones. After any other end, an
 * estimate on each limited directory stands in until a recount ends. */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "xlators/features/quota/saved_format.h"

#define SAVE_NS (5 * NS_PER_S)
#define SAVE_PAUSE_NS (100 * NS_PER_MS)

/* --- estimates -------------------------------------------------------------------------------- */

static bool take_unsaved(struct counter *counter)
{
    const struct usage was = counter->saved, *is = &counter->used;

    counter->saved = *is;
    return was.bytes != is->bytes || was.files != is->files || was.dirs != is->dirs;
}

static void estimates_save(struct ledger *ledger)
{
    for (struct counter at = { 0 }; counter_next(ledger, take_unsaved, &at);) {
        const uint64_t value[3] = { htobe64((uint64_t)MAX(at.used.bytes, 0)),
                                    htobe64((uint64_t)MAX(at.used.files, 0)),
                                    htobe64((uint64_t)MAX(at.used.dirs, 0)) };
        /* A failure only makes the next estimate worse. */
        (void)!census_set_xattr(ledger->census, &at.limit.gfid, USAGE_XATTR, value, sizeof(value));
    }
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
        (void)!fcond_wait_until(&ledger->changed, &ledger->mutex, "usage to save", until_ns);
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

/* The files come first, because the counters are exact only together with all of them. Returns the
 * number of counters. */
static size_t records_write(struct ledger *ledger, struct writer *w)
{
    size_t count = 0;

    HOLD(&ledger->mutex);
    files_write_locked(ledger, LIST_SETTLING, w);
    files_write_locked(ledger, LIST_ESTIMATED, w);
    for (size_t i = 0; i < ledger->count; i++) {
        const struct counter *counter = ledger->counters[i];
        const struct saved_record record = { SAVED_COUNTER, counter->limit.gfid, counter->used };
        if (!counter_is_exact(counter))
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
    struct counter *counter = counter_find_locked(ledger, &record->gfid);
    if (counter) {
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
        if (ledger->counters[i]->is_doubted)
            estimate_load(ledger, ledger->counters[i]);
    }
}
