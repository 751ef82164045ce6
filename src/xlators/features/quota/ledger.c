/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of counters, which follows the translator's options. */
#include "xlators/features/quota/ledger.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env.h"
#include "fop/trash.h"

enum {
    UNSAVED_PARTS = 100 /* a counter is saved early when it has moved by this part of its limit */
};

bool gfids_contain(const struct gfids *gfids, const gfid_t *gfid)
{
    for (size_t i = 0; i < gfids->count; i++)
        if (gfid_equal(&gfids->list[i], gfid))
            return true;
    return false;
}

int gfids_add(struct gfids *gfids, const gfid_t *gfid)
{
    if (gfids_contain(gfids, gfid))
        return 0;
    gfid_t *list = reallocarray(gfids->list, gfids->count + 1, sizeof(*list));
    if (!list)
        return -ENOMEM;
    list[gfids->count++] = *gfid;
    gfids->list = list;
    return 0;
}

void gfids_fini(struct gfids *gfids)
{
    free(gfids->list);
    *gfids = (struct gfids){ 0 };
}

/* --- counters --------------------------------------------------------------------------------- */

static int counter_compare(const void *a, const void *b)
{
    const struct counter *const *one = a, *const *other = b;

    return memcmp(&(*one)->limit.gfid, &(*other)->limit.gfid, sizeof(gfid_t));
}

static struct counter **counter_search(struct counter **counters, size_t count, const gfid_t *gfid)
{
    size_t low = 0, high = count;

    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = memcmp(gfid, &counters[middle]->limit.gfid, sizeof(*gfid));
        if (order == 0)
            return &counters[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

struct counter *counter_find_locked(const struct ledger *ledger, const gfid_t *gfid)
{
    if (quota_owner_of(gfid, NULL))
        return owner_find_locked(ledger, gfid);
    struct counter **found = counter_search(ledger->counters, ledger->count, gfid);
    return found ? *found : NULL;
}

const struct counter *counter_witness_locked(const struct ledger *ledger,
                                             const struct counter *counter)
{
    return quota_owner_of(&counter->limit.gfid, NULL) ? ledger->owners.whole : counter;
}

bool counter_next(struct ledger *ledger, bool (*is_wanted)(struct counter *counter),
                  struct counter *at)
{
    HOLD(&ledger->mutex);
    for (size_t i = 0; i < ledger->count; i++) {
        struct counter *counter = ledger->counters[i];
        if (memcmp(&counter->limit.gfid, &at->limit.gfid, sizeof(gfid_t)) > 0 &&
            is_wanted(counter)) {
            *at = *counter;
            return true;
        }
    }
    return false;
}

static struct usage charge_of(const struct census_record *record)
{
    struct usage charge = { 0 };

    if (!record->type || record->is_linkto || record->is_unlinked)
        return charge;
    charge.dirs = S_ISDIR(record->type);
    charge.files = !charge.dirs;
    charge.bytes = (int64_t)record->bytes;
    for (unsigned bit = 0; record->blames >> bit; bit++)
        charge.blames[bit] = record->blames >> bit & 1;
    return charge;
}

static void usage_add(struct usage *sum, struct usage usage, int sign)
{
    sum->bytes += sign * usage.bytes;
    sum->files += sign * usage.files;
    sum->dirs += sign * usage.dirs;
    for (unsigned bit = 0; bit < QUOTA_BLAME_BITS; bit++)
        sum->blames[bit] += sign * usage.blames[bit];
}

static bool is_far(int64_t change, uint64_t hard)
{
    return hard && (uint64_t)llabs(change) > hard / UNSAVED_PARTS;
}

static void counter_add_locked(struct ledger *ledger, struct counter *counter, struct usage charge,
                               int sign, int recount_sign)
{
    const struct usage *used = &counter->used, *saved = &counter->saved;
    const uint64_t *hard = counter->limit.hard;

    usage_add(&counter->used, charge, sign);
    usage_add(&counter->recounted, charge, recount_sign);
    if (sign > 0 && !ledger->must_save &&
        (is_far(used->bytes - saved->bytes, hard[QUOTA_BYTES]) ||
         is_far(used->files + used->dirs - saved->files - saved->dirs, hard[QUOTA_OBJECTS]))) {
        ledger->must_save = true;
        fcond_wake_all(&ledger->changed);
    }
}

bool record_is_trashed(const struct census_record *record)
{
    if (S_ISDIR(record->type))
        return trash_owns(&record->gfid);
    for (uint32_t i = 0; i < record->name_count; i++)
        if (!trash_is_inner(&record->names[i].parent))
            return false;
    return record->name_count > 0 && !record->lacks_names;
}

void counter_charge_locked(struct ledger *ledger, struct counter *counter,
                           const struct census_record *record, int sign, int recount_sign)
{
    const uint32_t ids[QUOTA_OWNER_TYPES] = { record->uid, record->gid };
    const struct usage charge = charge_of(record);

    counter_add_locked(ledger, counter, charge, sign, recount_sign);
    if (counter != ledger->owners.whole || usage_is_zero(&charge) || record_is_trashed(record))
        return;
    for (int type = 0; type < QUOTA_OWNER_TYPES; type++) {
        const gfid_t gfid = quota_owner_gfid(type, ids[type]);
        struct counter *owner = owner_count_locked(ledger, &gfid);
        if (owner)
            counter_add_locked(ledger, owner, charge, sign, recount_sign);
    }
}

bool counter_is_settling(const struct counter *counter)
{
    return !counter_is_exact(counter) &&
           env_now_ns() < counter->provisional_ns + QUOTA_SETTLING_S * NS_PER_S;
}

void counter_doubt_locked(struct ledger *ledger, struct counter *counter)
{
    if (counter_is_exact(counter))
        counter->provisional_ns = env_now_ns();
    counter->is_doubted = counter->is_disturbed = true;
    ledger->has_work = true;
    fcond_wake_all(&ledger->changed);
}

void counter_invalidate_locked(struct ledger *ledger, struct counter *counter)
{
    counter->awaited_recount = ledger->recount + 1;
    counter_doubt_locked(ledger, counter);
}

void ledger_doubt(struct ledger *ledger, bool must_complete)
{
    HOLD(&ledger->mutex);
    ledger->must_complete |= must_complete;
    for (size_t i = 0; i < ledger->count; i++)
        counter_doubt_locked(ledger, ledger->counters[i]);
}

void counter_unreserve(struct counter *counter, const struct client *client)
{
    struct reservation *next = LIST_FIRST(&counter->reservations);

    for (struct reservation *reservation; (reservation = next) != NULL;) {
        next = LIST_NEXT(reservation, link);
        if (client && reservation->client != client)
            continue;
        LIST_REMOVE(reservation, link);
        free(reservation);
    }
}

void counter_promised_locked(struct counter *counter, const struct client *replaced,
                             uint64_t ret_sum[QUOTA_KINDS])
{
    struct reservation *next = LIST_FIRST(&counter->reservations);

    memcpy(ret_sum, counter->admitted, sizeof(counter->admitted));
    for (struct reservation *reservation; (reservation = next) != NULL;) {
        next = LIST_NEXT(reservation, link);
        if (reservation->client == replaced || env_now_ns() >= reservation->until_ns) {
            LIST_REMOVE(reservation, link);
            free(reservation);
            continue;
        }
        for (int kind = 0; kind < QUOTA_KINDS; kind++)
            ret_sum[kind] = quota_add(ret_sum[kind], reservation->amount[kind]);
    }
}

void reservations_drop(struct ledger *ledger, const struct client *client)
{
    HOLD(&ledger->mutex);
    for (size_t i = 0; i < ledger->count; i++)
        counter_unreserve(ledger->counters[i], client);
    owners_unreserve_locked(ledger, client);
}

static void counters_free(struct counter **counters, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        counter_unreserve(counters[i], NULL);
        free(counters[i]);
    }
    free(counters);
}

/* --- options ---------------------------------------------------------------------------------- */

static int counters_parse(const char *text, struct counter **counters, size_t *count)
{
    char gfid[UUID_TEXT_SIZE] = "";
    struct quota_limit limit;

    while (*text) {
        if (strcspn(text, "=") != UUID_TEXT_SIZE - 1 || !text[UUID_TEXT_SIZE - 1])
            return -EINVAL;
        memcpy(gfid, text, UUID_TEXT_SIZE - 1);
        int used = quota_limit_parse(text + UUID_TEXT_SIZE, &limit);
        if (used < 0 || gfid_parse(gfid, &limit.gfid) < 0 || *count == QUOTA_LIMITS_MAX)
            return -EINVAL;
        struct counter *counter = calloc(1, sizeof(*counter));
        if (!counter)
            return -ENOMEM;
        *counter = (struct counter){ .limit = limit };
        counters[(*count)++] = counter;
        text += UUID_TEXT_SIZE + used;
        text += *text == ',';
    }
    return 0;
}

static void counter_begin_locked(struct ledger *ledger, struct counter *counter)
{
    const struct gfids none = { 0 }, own = { &counter->limit.gfid, 1 };

    counter->generation = ledger->generation;
    if (ledger->census)
        transfer_begin_locked(ledger, &counter->limit.gfid, &none, &own, true);
    else
        counter_invalidate_locked(ledger, counter);
}

/* The counters that stay move into the new table, and their fresh twins into the old one. */
static void counters_exchange(struct ledger *ledger, struct counter ***counters, size_t *count)
{
    struct counter **fresh = *counters, **old = ledger->counters;
    const size_t fresh_count = *count, old_count = ledger->count;

    HOLD(&ledger->mutex);
    for (size_t i = 0; i < old_count; i++) {
        struct counter *kept = old[i];
        struct counter **twin = counter_search(fresh, fresh_count, &kept->limit.gfid);
        if (!twin) {
            (void)gfids_add(&ledger->withdrawn, &kept->limit.gfid); /* else its xattrs stay */
            continue;
        }
        if (memcmp(&kept->limit, &(*twin)->limit, sizeof(kept->limit)) != 0) {
            kept->limit = (*twin)->limit;
            kept->is_published = false;
        }
        old[i] = *twin;
        *twin = kept;
    }
    ledger->counters = fresh;
    ledger->count = fresh_count;
    ledger->owners.whole = counter_find_locked(ledger, &quota_whole_gfid);
    ledger->generation++;
    for (size_t i = 0; i < fresh_count; i++)
        if (!fresh[i]->generation)
            counter_begin_locked(ledger, fresh[i]);
    ledger->has_work = true;
    fcond_wake_all(&ledger->changed);
    *counters = old;
    *count = old_count;
}

/* The limits in the options whose names have this prefix. */
static int counters_read(const struct option_set *set, const char *prefix,
                         struct counter **counters, size_t *count)
{
    int ret = counters ? 0 : -ENOMEM;

    for (unsigned i = 0; ret == 0 && i < set->count; i++)
        if (strncmp(set->pairs[i].key, prefix, strlen(prefix)) == 0)
            ret = counters_parse(set->pairs[i].value, counters, count);
    return ret;
}

static int whole_add(struct counter **counters, size_t *count)
{
    for (size_t i = 0; i < *count; i++)
        if (quota_owner_of(&counters[i]->limit.gfid, NULL) ||
            gfid_equal(&counters[i]->limit.gfid, &quota_whole_gfid))
            return -EINVAL;
    struct counter *whole = calloc(1, sizeof(*whole));
    if (!whole)
        return -ENOMEM;
    whole->limit.gfid = quota_whole_gfid;
    whole->is_published = true;
    counters[(*count)++] = whole;
    return 0;
}

int ledger_configure(struct ledger *ledger, const struct option_set *set)
{
    struct counter **counters = calloc(QUOTA_LIMITS_MAX + 1, sizeof(struct counter *));
    struct counter **owners = calloc(QUOTA_LIMITS_MAX, sizeof(struct counter *));
    size_t count = 0, owner_count = 0;
    const int ret = counters_read(set, "limits-", counters, &count)
                        ?: whole_add(counters, &count)
                        ?: counters_read(set, "owner-limits-", owners, &owner_count)
                        ?: owners_configure(ledger, owners, owner_count);

    if (ret == 0) {
        qsort(counters, count, sizeof(struct counter *), counter_compare);
        counters_exchange(ledger, &counters, &count);
    } else {
        log_error(ledger->xl, ret, "cannot read the quota limits from the volume file");
    }
    counters_free(counters, count);
    counters_free(owners, owner_count);
    return ret;
}

int ledger_new(struct xlator *xl, struct ledger **ret_ledger)
{
    struct ledger *ledger = calloc(1, sizeof(*ledger));

    if (!ledger)
        return -ENOMEM;
    ledger->xl = xl;
    ledger->must_complete = true;
    pthread_mutex_init(&ledger->mutex, NULL);
    fcond_init(&ledger->changed);
    for (size_t i = 0; i < NAME_STRIPES; i++)
        fmutex_init(&ledger->names[i]);
    for (size_t i = 0; i < ITEM_LISTS; i++)
        TAILQ_INIT(&ledger->lists[i]);
    TAILQ_INIT(&ledger->transfers);
    owners_init(ledger);
    int ret = ledger_configure(ledger, &xl->options);
    if (ret < 0)
        ledger_free(ledger);
    else
        *ret_ledger = ledger;
    return ret;
}

void ledger_free(struct ledger *ledger)
{
    if (!ledger)
        return;
    transfers_free(ledger);
    owners_free(ledger);
    counters_free(ledger->counters, ledger->count);
    gfids_fini(&ledger->withdrawn);
    for (size_t i = 0; i < NAME_STRIPES; i++)
        fmutex_fini(&ledger->names[i]);
    pthread_mutex_destroy(&ledger->mutex);
    free(ledger);
}
