/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses the brick that stands for each set. */
#include <errno.h>

#include "fop/du.h"
#include "mgmt/command/ask.h"
#include "mgmt/config/records/served.h"
#include "mgmt/features/du/du.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

struct states {
    const struct volume *volume;
    const json_t *standings, *backlogs; /* the bricks' replies */
};

static bool is_up(const struct states *states, unsigned brick)
{
    return command_number(json_array_get(states->standings, brick), "ret", -1) == 0;
}

/* -1: unknown. */
static int64_t backlog_of(const struct states *states, unsigned brick)
{
    return command_number(json_array_get(states->backlogs, brick), "count", -1);
}

static int64_t root_version_of(const struct states *states, unsigned brick)
{
    return field_number(json_array_get(states->standings, brick), "root-version");
}

static bool is_usable(const struct states *states, unsigned brick)
{
    const unsigned size = volume_set_size(states->volume), first = brick - brick % size;
    const bool is_arbiter = states->volume->arbiter && brick == first + size - 1;
    bool is_new = false;

    for (unsigned i = first; states->volume->disperse && i < first + size; i++)
        is_new |= root_version_of(states, brick) == 0 && root_version_of(states, i) > 0;
    return !is_arbiter && !is_new &&
           command_truth(json_array_get(states->standings, brick), "filled");
}

/* A backlog lists what other bricks have missed, so the longest is the likeliest to be current. */
static int source_of(const struct states *states, unsigned first)
{
    const struct volume *volume = states->volume;
    unsigned up = 0;
    int best = -ENOTCONN;

    for (unsigned i = first; i < first + volume_set_size(volume); i++) {
        up += is_up(states, i);
        if (is_usable(states, i) &&
            (best < 0 || backlog_of(states, i) > backlog_of(states, (unsigned)best)))
            best = (int)i;
    }
    return up < volume->disperse - volume->redundancy ? -ENOTCONN : best;
}

static uint32_t positions_as_good(const struct states *states, unsigned first, unsigned source)
{
    uint32_t positions = 0;

    for (unsigned i = 0; i < MIN(volume_set_size(states->volume), 32U); i++)
        if (is_usable(states, first + i) &&
            backlog_of(states, first + i) == backlog_of(states, source))
            positions |= 1U << i;
    return positions;
}

static void set_warn(const struct states *states, unsigned first, unsigned source, json_t *warnings)
{
    const struct brick *bricks = states->volume->bricks;
    const unsigned size = volume_set_size(states->volume);
    /* Every fragment of a snapshot lists the files that were being written. */
    const int64_t usual = volume_is_snapshot(states->volume) && states->volume->disperse
                              ? MAX(backlog_of(states, source), 0)
                              : 0;
    const char *reason = NULL;

    for (unsigned i = first; size > 1 && i < first + size; i++)
        if (!is_up(states, i))
            reason = "has another brick that is down";
        else if (!reason && backlog_of(states, i) != usual)
            reason = "awaits heal";
    if (reason)
        json_array_append_new(warnings,
                              message_to_json("The set of brick %s:%s %s, so its figures may be "
                                              "out of date.",
                                              bricks[source].host, bricks[source].path, reason));
}

json_t *du_sources_choose(struct glusterd *glusterd, const struct volume *volume, unsigned *sources,
                          json_t *warnings)
{
    const unsigned size = volume_set_size(volume);
    json_auto_t *standings = bricks_ask_all(glusterd, volume, ALL_BRICKS,
                                            json_pack("{s:s, s:s, s:s}", "command", "ask", "what",
                                                      DU_REQUEST, "verb", "state"),
                                            env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_auto_t *backlogs = size > 1 ? data_bricks_ask(glusterd, volume, "pending-count",
                                                       env_now_ns() + ASK_LIMIT_S * NS_PER_S)
                                     : NULL;
    const struct states states = { volume, standings, backlogs };
    uint32_t fit = UINT32_MAX;

    if (!standings)
        return NULL;
    for (unsigned first = 0; first < volume->brick_count; first += size) {
        const int source = source_of(&states, first);
        if (source < 0)
            return command_error(
                -1, ENOTCONN,
                "The set of brick %s:%s is down, so the figures would be too small. "
                "See 'gluster health'",
                volume->bricks[first].host, volume->bricks[first].path);
        sources[first / size] = (unsigned)source;
        fit &= positions_as_good(&states, first, (unsigned)source);
        set_warn(&states, first, (unsigned)source, warnings);
    }
    return json_pack("{s:i, s:I}", "ret", 0, "fit", (json_int_t)fit);
}
