/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/top/records.h"

#include <stdlib.h>
#include <string.h>

#include "core/env.h"

enum level {
    LEVEL_CLIENT,
    LEVEL_USER,
    LEVEL_PROCESS,
    LEVELS
};

static void span_add(struct top_span *to, const struct top_span *more)
{
    to->first_ms = MIN(to->first_ms, more->first_ms);
    to->last_ms = MAX(to->last_ms, more->last_ms);
}

void top_record_add(struct top_record *to, const struct top_record *more)
{
    for (unsigned i = 0; i < TOP_COUNTERS; i++)
        to->counters[i] += more->counters[i];
    span_add(&to->span, &more->span);
    if (gfid_equal(&to->key.place, &more->key.place)) {
        span_add(&to->at_place, &more->at_place);
        to->is_directory |= more->is_directory;
    }
    to->weight += more->weight;
}

/* The sum of a record's shares of each counter, so that whoever leads in any of them is kept. */
static void weigh(struct top_record *records, size_t count)
{
    double totals[TOP_COUNTERS] = { 0 };

    for (size_t i = 0; i < count; i++)
        for (unsigned j = 0; j < TOP_COUNTERS; j++)
            totals[j] += (double)records[i].counters[j];
    for (size_t i = 0; i < count; i++) {
        records[i].weight = 1e-12; /* none is weightless */
        for (unsigned j = 0; j < TOP_COUNTERS; j++)
            records[i].weight += (double)records[i].counters[j] / MAX(totals[j], 1);
    }
}

/* --- order ------------------------------------------------------------------------------------ */

static int compare_at(const struct top_key *a, const struct top_key *b, enum level level)
{
    if (a->client != b->client || level == LEVEL_CLIENT)
        return (a->client > b->client) - (a->client < b->client);
    if (a->uid != b->uid || level == LEVEL_USER)
        return (a->uid > b->uid) - (a->uid < b->uid);
    return (a->pid > b->pid) - (a->pid < b->pid);
}

static int by_key(const void *a, const void *b)
{
    const struct top_key *x = &((const struct top_record *)a)->key;
    const struct top_key *y = &((const struct top_record *)b)->key;

    return compare_at(x, y, LEVEL_PROCESS) ?: memcmp(&x->place, &y->place, sizeof(x->place));
}

static int by_weight(const void *a, const void *b)
{
    const struct top_record *x = a, *y = b;

    return (x->weight < y->weight) - (x->weight > y->weight) ?: by_key(a, b);
}

/* Sorts by key, and merges equal keys. */
static size_t normalize(struct top_record *records, size_t count)
{
    size_t kept = 0;

    qsort(records, count, sizeof(*records), by_key);
    for (size_t i = 0; i < count; i++) {
        if (kept > 0 && by_key(&records[kept - 1], &records[i]) == 0)
            top_record_add(&records[kept - 1], &records[i]);
        else
            records[kept++] = records[i];
    }
    return kept;
}

/* --- groups: the sorted records of one client, user or process -------------------------------- */

struct group {
    size_t end;
    double weight;
};

static struct group group_at(const struct top_record *records, size_t count, size_t first,
                             enum level level)
{
    struct group group = { first, 0 };

    while (group.end < count &&
           compare_at(&records[first].key, &records[group.end].key, level) == 0)
        group.weight += records[group.end++].weight;
    return group;
}

static size_t groups_count(const struct top_record *records, size_t count, enum level level,
                           double least_weight)
{
    size_t groups = 0;

    for (size_t first = 0; first < count;) {
        const struct group group = group_at(records, count, first, level);
        groups += group.weight >= least_weight;
        first = group.end;
    }
    return groups;
}

static void anonymize(struct top_key *key, enum level level)
{
    key->pid = TOP_SEVERAL;
    if (level <= LEVEL_USER)
        key->uid = TOP_SEVERAL;
    if (level == LEVEL_CLIENT)
        key->client = TOP_SEVERAL;
}

/* Leaves their names to at most `limit` groups. Any of them weighs more than half of any other. */
static size_t keep_heaviest(struct top_record *records, size_t count, enum level level,
                            size_t limit)
{
    double enough = 2 * TOP_COUNTERS;
    size_t heavy = 0, next;

    if (groups_count(records, count, level, 0) <= limit)
        return count;
    while ((next = groups_count(records, count, level, enough / 2)) <= limit) {
        heavy = next;
        enough /= 2;
    }
    size_t spare = limit - heavy;
    for (size_t first = 0; first < count;) {
        const struct group group = group_at(records, count, first, level);
        const bool takes_spare = group.weight < enough && group.weight >= enough / 2 && spare > 0;
        spare -= takes_spare;
        for (; first < group.end; first++)
            if (group.weight < enough && !takes_spare)
                anonymize(&records[first].key, level);
    }
    return normalize(records, count);
}

/* --- places ----------------------------------------------------------------------------------- */

/* A number in [0, 1). */
static double draw(uint64_t *state)
{
    *state = *state * UINT64_C(6364136223846793005) + 1;
    return (double)(*state >> 11) / (double)(UINT64_C(1) << 53);
}

static void absorb(struct top_record *to, const struct top_record *more, uint64_t *random)
{
    top_record_add(to, more);
    if (draw(random) * to->weight >= more->weight)
        return;
    to->key.place = more->key.place;
    to->is_directory = more->is_directory;
    to->at_place = more->at_place;
}

/* Afterwards each process has at most one record that weighs less than `enough`. */
static size_t merge_places(struct top_record *records, size_t count, double enough)
{
    struct top_record *light = NULL;
    size_t kept = 0;
    uint64_t random;

    env_random(&random, sizeof(random));
    for (size_t i = 0; i < count; i++) {
        const bool is_light = records[i].weight < enough;
        if (light && (light->weight >= enough ||
                      compare_at(&light->key, &records[i].key, LEVEL_PROCESS) != 0))
            light = NULL;
        if (light && is_light) {
            absorb(light, &records[i], &random);
            continue;
        }
        records[kept++] = records[i];
        if (is_light)
            light = &records[kept - 1];
    }
    return kept;
}

size_t top_records_fold(struct top_record *records, size_t count, size_t limit)
{
    assert(limit >= TOP_ROWS_MIN);
    weigh(records, count);
    if (count > limit)
        count = normalize(records, count);
    for (enum level level = 0; level < LEVELS && count > limit; level++)
        count = keep_heaviest(records, count, level, limit / (LEVELS + 1));
    if (count > limit) {
        const size_t processes = groups_count(records, count, LEVEL_PROCESS, 0);
        double total = 0;
        for (size_t i = 0; i < count; i++)
            total += records[i].weight;
        assert(processes + 1 < limit);
        count = merge_places(records, count, total / (double)(limit - processes - 1));
    }
    assert(count <= limit);
    qsort(records, count, sizeof(*records), by_weight);
    return count;
}
