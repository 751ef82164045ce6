/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Safety does not depend on these rules: clients use a sidelined brick whenever they need it, and
 * omit it only while it has no GlusterFS clients. */
#include <errno.h>

#include "core/log.h"
#include "core/timeout.h"
#include "fop/space_limits.h"
#include "mgmt/command/change.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/config/records/sideline.h"
#include "mgmt/features/slow/sideline.h"
#include "mgmt/health/redundancy.h"
#include "mgmt/pool/peers.h"
#include "rpc/json_fields.h"

enum {
    SLOW_FACTOR = 10,
    SLOW_S = 30,
    GOOD_S = 60,
    DOUBLINGS_MAX = 10,
    AT_ONCE_S = 10, /* a disk that is fast so soon without its load was only overloaded */
    AT_ONCE_GOOD_S = 3,
    FORGET_S = 7 * 86400,
};

bool syncs_are_slow(const json_t *bricks, const json_t *brick, long long for_ms,
                    long long *ret_peers_us)
{
    *ret_peers_us = -1;
    if (field_number(brick, "sync-slow-ms") <= for_ms)
        return false;
    for (size_t i = 0; i < json_array_size(bricks); i++) {
        const json_t *peer = json_array_get(bricks, i);
        if (peer != brick && field_is(peer, "role", "data"))
            *ret_peers_us = MAX(*ret_peers_us, command_number(peer, "sync-us", -1));
    }
    return *ret_peers_us >= 0 && field_number(brick, "sync-us") / SLOW_FACTOR >= *ret_peers_us;
}

bool sideline_has_glusterfs_clients(const json_t *volume)
{
    for_each_in(client, volume, "clients")
        if (field_is(client, "version", "glusterfs"))
            return true;
    return false;
}

static bool is_slow_for(const struct sideline_case *at, int seconds)
{
    long long peers_us;

    return syncs_are_slow(json_object_get(at->set, "bricks"), at->brick, seconds * 1000LL,
                          &peers_us);
}

static bool is_nearly_full(const json_t *brick)
{
    return field_number(brick, "free") <
           field_number(brick, "size") / 100 * (100 - SPACE_NEW_BRICK_PERCENT);
}

/* The slow brick itself may be too slow to report. Blame on another brick is on a quorum. */
static bool is_whole(const struct sideline_case *at)
{
    for_each_in(brick, at->set, "bricks")
        if (!field_is(brick, "state", "up") || !command_truth(brick, "filled") ||
            !field_is_known(brick, "sync-us") ||
            (brick != at->brick && (!brick_has_heal_figures(brick) || is_nearly_full(brick))))
            return false;
    return set_pending(at->set) == 0;
}

/* A late reply says nothing about a brick. The set's availability is then unknown. */
static bool is_needed(const struct sideline_case *at)
{
    for_each_in(brick, at->set, "bricks") {
        if (!command_truth(brick, "filled"))
            return true;
        if (brick == at->brick || !field_is_known(at->set, "available"))
            continue;
        if (!field_is(brick, "state", "up") || is_nearly_full(brick) ||
            (field_number(brick, "sync-slow-ms") > timeout_seconds(SLOW_S) * 1000LL &&
             field_number(brick, "sync-us") >= field_number(at->brick, "sync-us")))
            return true;
    }
    return false;
}

static enum sideline_state state_after_out(const struct sideline_case *at,
                                           struct sideline_record record)
{
    const long long good_s = field_number(at->brick, "sync-fast-ms") / 1000;
    const unsigned doublings = MIN(record.count - 1, (unsigned)DOUBLINGS_MAX);

    if (good_s >= AT_ONCE_GOOD_S &&
        at->now_s - good_s < record.since_s + timeout_seconds(AT_ONCE_S))
        return SIDELINE_TOLERATED;
    return is_needed(at) || good_s >= timeout_seconds(GOOD_S) << doublings ? SIDELINE_IN
                                                                           : SIDELINE_OUT;
}

struct sideline_record sideline_decide(const struct sideline_case *at,
                                       struct sideline_record record)
{
    const bool is_allowed = at->is_allowed && !at->has_glusterfs_clients;

    if (record.state == SIDELINE_OUT) {
        const enum sideline_state next = is_allowed ? state_after_out(at, record) : SIDELINE_IN;
        return next == SIDELINE_OUT ? record
                                    : (struct sideline_record){ next, record.count, at->now_s };
    }
    if (at->now_s > record.since_s + FORGET_S)
        record = (struct sideline_record){ 0 };
    if (record.state == SIDELINE_IN && is_allowed && !at->is_busy && is_whole(at) &&
        is_slow_for(at, timeout_seconds(SLOW_S)))
        return (struct sideline_record){ SIDELINE_OUT, record.count + 1, at->now_s };
    return record;
}

/* --- the leader ------------------------------------------------------------------------------- */

struct decision {
    struct change change;
    uint64_t version; /* of the volume that was judged */
    unsigned brick;
    struct sideline_record record;
};

static int decision_prepare(struct change *change)
{
    const struct decision *decision = container_of(change, struct decision, change);

    if (!change->volume || change->volume->version != decision->version ||
        change->volume->status != VOLUME_STARTED)
        return -ESTALE;
    assert(decision->record.state != SIDELINE_OUT ||
           sideline_choice(change->volume, decision->brick) < 0);
    assert(decision->record.state != SIDELINE_OUT || sideline_is_allowed(change->volume));
    return sideline_record_put(change->volume, decision->brick, decision->record);
}

/* After a failure, the next round decides again. */
static void decision_commit(struct glusterd *glusterd, const struct volume *volume, unsigned brick,
                            struct sideline_record record)
{
    static const char *const texts[] = {
        [SIDELINE_IN] = "is in use",
        [SIDELINE_OUT] = "is sidelined, because its disk is slow",
        [SIDELINE_TOLERATED] = "was only overloaded, and stays in use",
    };
    json_auto_t *request = json_pack("{s:s}", "volume", volume->name);
    struct decision decision = { change_of(glusterd, request, NULL), volume->version, brick,
                                 record };

    if (change_run(&decision.change, decision_prepare) == 0)
        log_info("health", 0, "brick %s:%s %s", volume->bricks[brick].host,
                 volume->bricks[brick].path, texts[record.state]);
    change_fini(&decision.change);
}

static bool brick_judge(struct glusterd *glusterd, const struct volume *volume,
                        struct sideline_case at)
{
    const int brick = volume_find_brick(volume, field_text(at.brick, "name"));

    if (brick < 0)
        return false;
    const int choice = sideline_choice(volume, (unsigned)brick);
    at.is_allowed = sideline_is_allowed(volume) && (choice < 0 || choice == brick) &&
                    !sideline_is_forced(volume, (unsigned)brick);
    const struct sideline_record now = sideline_record_get(volume, (unsigned)brick);
    const struct sideline_record next = sideline_decide(&at, now);
    if (next.since_s != now.since_s || next.state != now.state)
        decision_commit(glusterd, volume, (unsigned)brick, next);
    return at.is_allowed && !at.has_glusterfs_clients && now.state == SIDELINE_IN &&
           is_slow_for(&at, 0);
}

/* A lazy scrub yields, and may last for days. */
static bool is_loaded_by_scrub(const struct volume *volume, const json_t *row)
{
    return command_truth(json_object_get(row, "bitrot"), "scrubbing") &&
           scrub_choice(volume, THROTTLE_OPTION, scrub_throttles) != &scrub_throttles[0];
}

bool sidelines_round(struct glusterd *glusterd, const json_t *report)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const bool is_maintained = field_is_known(report, "restart") || repair_hold_get(config) > 0;
    bool is_urgent = false;

    if (!peers_is_leader(glusterd, config))
        return false;
    for_each_in(row, report, "volumes") {
        const struct volume *volume = config_volume(config, field_text(row, "name"));
        const bool is_busy = is_maintained || (volume && is_loaded_by_scrub(volume, row)) ||
                             field_is(json_object_get(row, "rebalance"), "state", "running");
        const bool has_glusterfs = sideline_has_glusterfs_clients(row);
        for_each_in(set, volume ? row : NULL, "sets")
            for_each_in(brick, set, "bricks")
                is_urgent |= brick_judge(glusterd, volume,
                                         (struct sideline_case){
                                             set, brick, .is_busy = is_busy,
                                             .now_s = env_wallclock().tv_sec,
                                             .has_glusterfs_clients = has_glusterfs });
    }
    return is_urgent;
}
