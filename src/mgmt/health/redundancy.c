/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/redundancy.h"

#include <stdlib.h>
#include <strings.h>

#include "rpc/json_fields.h"

struct votes {
    unsigned voters;  /* up and filled */
    unsigned copies;  /* those that hold data */
    unsigned filling; /* no quorum needs them */
    bool has_first, has_thin_arbiter;
};

static struct votes votes_count(const json_t *set, enum assumption assumption,
                                const json_t *stopped)
{
    const bool is_ideal = assumption == ASSUME_HEALTHY;
    const json_t *reached = json_object_get(json_object_get(set, "thin-arbiter"), "connected");
    struct votes votes = {
        .has_thin_arbiter = is_ideal || json_is_true(reached) ||
                            (assumption == ASSUME_UNKNOWN_UP && json_is_null(reached)),
    };

    for_each_in(brick, set, "bricks") {
        const bool is_up = is_ideal || field_is(brick, "state", "up") ||
                           (assumption == ASSUME_UNKNOWN_UP && field_is(brick, "state", "unknown"));
        if (!is_ideal && !command_truth(brick, "filled")) {
            votes.filling += field_is(json_object_get(brick, "fill"), "state", "filling");
        } else if (is_up && !json_object_get(stopped, field_text(brick, "server"))) {
            votes.voters++;
            votes.copies += field_is(brick, "role", "data");
            votes.has_first |= brick_index == 0;
        }
    }
    return votes;
}

unsigned set_bricks_needed(const struct volume *volume)
{
    const unsigned long count = strtoul(volume_option(volume, "disperse.quorum-count") ?: "0", NULL,
                                        0);

    return MAX(volume->disperse - volume->redundancy, (unsigned)MIN(count, volume->disperse));
}

static bool is_quorum(const struct volume *volume, const struct votes *votes)
{
    const unsigned size = volume_set_size(volume);
    const char *type = volume->arbiter ? "auto" : volume_option(volume, "cluster.quorum-type");
    const char *count = volume_option(volume, "cluster.quorum-count");

    if (votes->copies == 0)
        return false;
    if (volume->type == VOLUME_DISPERSE)
        return votes->voters >= set_bricks_needed(volume);
    if (votes->voters + votes->filling == size)
        return true;
    if (volume->thin_arbiter)
        return votes->has_thin_arbiter;
    if (type && strcasecmp(type, "fixed") == 0)
        return votes->voters >= (count ? strtoul(count, NULL, 0) : 1);
    if (type ? strcasecmp(type, "auto") != 0 : size <= 2)
        return true;
    return 2 * votes->voters > size || (2 * votes->voters == size && votes->has_first);
}

bool brick_is_quorum_alone(const struct volume *volume, unsigned brick)
{
    const struct votes votes = { .voters = 1,
                                 .copies = 1,
                                 .has_first = brick % volume_set_size(volume) == 0,
                                 .has_thin_arbiter = true };

    return is_quorum(volume, &votes);
}

bool brick_has_heal_figures(const json_t *brick)
{
    return field_is_known(brick, "pending") && field_is_known(brick, "split-brain");
}

long long set_pending(const json_t *set)
{
    long long pending = 0;

    for_each_in(brick, set, "bricks")
        pending = MAX(pending, field_number(brick, "pending"));
    return pending;
}

bool set_lacks_source(const json_t *set)
{
    bool is_reported = false, is_whole = true;

    for_each_in(brick, set, "bricks") {
        is_reported |= command_truth(brick, "lacks-source");
        is_whole &= field_is(brick, "state", "up");
    }
    return is_reported && !is_whole && command_truth(set, "available");
}

int set_redundancy(const struct volume *volume, const json_t *set, enum assumption assumption,
                   const json_t *stopped)
{
    struct votes votes = votes_count(set, assumption, stopped);
    /* With entries to heal, one of the copies does not count. A file may have no spare fragment. */
    const bool is_healing = assumption != ASSUME_HEALTHY && set_pending(set) > 0;
    const int most = !is_healing        ? (int)votes.copies
                     : volume->disperse ? 0
                                        : MAX((int)votes.copies - 2, 0);
    int redundancy = -1;

    for (; is_quorum(volume, &votes); redundancy++) { /* the worst case: the first bricks fail */
        votes.voters--;
        votes.copies--;
        votes.has_first = false;
    }
    return MIN(redundancy, most);
}

bool brick_is_established(const json_t *brick)
{
    return field_number(brick, "uptime-ms") > RECONNECT_LIMIT_MS;
}

bool clients_may_idle(const struct volume *volume)
{
    const char *timeout = volume_option(volume, "network.idle-timeout");

    return timeout && strcmp(timeout, "0") != 0 && volume->brick_count > volume_set_size(volume);
}

json_t *report_bricks(const json_t *volume)
{
    const json_t *sets = json_object_get(volume, "sets");
    json_t *bricks = json_array();

    for (size_t i = 0; i < json_array_size(sets); i++)
        json_array_extend(bricks, json_object_get(json_array_get(sets, i), "bricks"));
    return bricks;
}
