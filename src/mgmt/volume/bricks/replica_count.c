/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* add-brick and remove-brick with a new replica count (docs/spec/cli.md 8.1, 8.2). Every replica
 * set gains or loses the same number of bricks, and self-heal fills the new ones. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/command/ask.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/recall.h"
#include "mgmt/config/volume.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/volume/bricks/brick_room.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/volume/bricks/replica_member.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/lifecycle/brick_list.h"

bool replica_count_changes(const json_t *request, void *arg)
{
    const struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, command_text(request, "volume", ""));
    int64_t replica = command_number(request, "replica", 0);

    return volume && replica != 0 && replica != volume->replica;
}

static int volume_check(struct change *change)
{
    const struct volume *volume = change->volume;

    if (!volume)
        return refuse_unknown_volume(change);
    if (volume->type == VOLUME_DISPERSE || volume->thin_arbiter ||
        command_number(change->request, "thin-arbiter", 0))
        return refuse(change, "The replica count of dispersed and thin-arbiter volumes is fixed");
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_decommissioned)
            return refuse(change,
                          "An earlier remove-brick task exists for volume %s. Either commit it or "
                          "stop it before starting a new task.",
                          change->name);
    if (task_status(change->glusterd, volume) == REBALANCE_RUNNING)
        return refuse(change, "Rebalance is in progress. Please retry after completion");
    return 0;
}

/* --- more replicas ---------------------------------------------------------------------------- */

static int bricks_check_online(struct change *change)
{
    const struct volume *volume = change->volume;

    if (volume->status != VOLUME_STARTED || command_truth(change->request, "force"))
        return 0;
    json_auto_t *replies = bricks_ask_all(change->glusterd, volume, ALL_BRICKS,
                                          json_pack("{s:s}", "command", "ping"),
                                          env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (command_number(json_array_get(replies, i), "ret", -1) != 0)
            return refuse(change,
                          "Brick %s is down, changing replica count needs all the bricks to be up "
                          "to avoid data loss",
                          volume->bricks[i].path);
    return 0;
}

static int raise_check(struct change *change, long long replica, int64_t arbiter, size_t count)
{
    const struct volume *volume = change->volume;

    if (replica <= volume->replica)
        return refuse(change, "Incorrect replica count (%lld) supplied. Volume already has (%u)",
                      replica, volume->replica);
    if (replica > REPLICA_COUNT_MAX)
        return refuse(change, "The replica count must be between 1 and %d", REPLICA_COUNT_MAX);
    if (volume->arbiter)
        return refuse(change, "Increasing replica count for arbiter volumes is not supported.");
    if (arbiter != 0 && (arbiter != 1 || replica != 3))
        return refuse(change, "An arbiter volume has two data bricks and one arbiter in each set");
    if (count != (size_t)(replica - volume->replica) * (volume->brick_count / volume->replica))
        return refuse(change, "Incorrect number of bricks (%zu) supplied for replica count (%lld).",
                      count, replica);
    int ret = bricks_check_online(change);
    if (ret == 0 && replica > 2 && 2 * volume->replica < replica)
        ret = standings_check_clients(change);
    return ret;
}

/* Moves the new bricks from the end of the list to the ends of their sets. */
static void bricks_interleave(struct volume *volume, unsigned first_new, unsigned added)
{
    for (unsigned i = 0; first_new + i < volume->brick_count; i++) {
        unsigned from = first_new + i, to = (i / added + 1) * volume->replica + i;
        struct brick moved = volume->bricks[from];
        memmove(&volume->bricks[to + 1], &volume->bricks[to], (from - to) * sizeof(moved));
        volume->bricks[to] = moved;
    }
    volume->replica += added;
}

static int bricks_append(struct change *change, const json_t *names)
{
    struct volume *volume = change->volume;
    unsigned first_new = volume->brick_count;
    int ret = 0;

    for (size_t i = 0; i < json_array_size(names) && ret == 0; i++)
        ret = brick_list_append(change, volume, json_string_value(json_array_get(names, i)));
    if (ret == 0)
        ret = brick_list_prepare(change, volume, first_new);
    for (unsigned i = first_new; i < volume->brick_count && ret == 0; i++)
        ret = member_check_empty(change, &volume->bricks[i]);
    return ret;
}

static int raise_prepare(struct change *change)
{
    const json_t *names = json_object_get(change->request, "bricks");
    int64_t replica = command_number(change->request, "replica", 0);
    int64_t arbiter = command_number(change->request, "arbiter", 0);
    struct volume *volume = change->volume;
    int ret = volume_check(change);

    if (ret == 0)
        ret = raise_check(change, replica, arbiter, json_array_size(names));
    if (ret == 0)
        ret = bricks_append(change, names);
    if (ret < 0)
        return ret;
    unsigned before = volume->replica, added = (unsigned)replica - before;
    bricks_interleave(volume, volume->brick_count - (unsigned)json_array_size(names), added);
    volume->type = VOLUME_REPLICATE;
    volume->arbiter = (unsigned)arbiter;
    ret = brick_list_check_spread(change, volume, 0) ?: brick_room_check_added(change, before);
    for (unsigned i = 0; i < volume->brick_count && ret == 0; i++)
        if (i % volume->replica >= before)
            ret = standing_enlist_brick(change, &volume->bricks[i]);
    if (ret == 0)
        ret = leases_recall(change, RECALL_ALL);
    for (unsigned i = before; i < volume->brick_count && ret == 0; i += volume->replica)
        ret = member_accuse(change, i, added);
    return ret;
}

json_t *replica_count_raise(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, "add-brick");
    int ret = change_run(&change, raise_prepare);

    return change_answer(&change, ret < 0 ? ret : members_await(&change, ALL_BRICKS));
}

/* --- fewer replicas --------------------------------------------------------------------------- */

static int lower_check(struct change *change, long long replica)
{
    const struct volume *volume = change->volume;
    const char *fixed = volume_option(volume, "cluster.quorum-count");

    if (volume->type != VOLUME_REPLICATE)
        return refuse(change, "replica count (%lld) option given for non replicate volume %s",
                      replica, change->name);
    if (replica < 1 || replica >= volume->replica)
        return refuse(
            change, "given replica count (%lld) option is more than volume %s's replica count (%u)",
            replica, change->name, volume->replica);
    if (strcmp(command_text(change->request, "verb", ""), "force") != 0)
        return refuse(change,
                      "Migration of data is not needed when reducing replica count. Use the "
                      "'force' option");
    if (fixed && replica > 1 && strtoll(fixed, NULL, 10) > replica)
        return refuse(change, "Lower cluster.quorum-count (%s) first", fixed);
    return 0;
}

static int leaving_find(struct change *change, bool *is_leaving, json_t *ids)
{
    const json_t *names = json_object_get(change->request, "bricks");

    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i));
        int index = name ? brick_name_find(change->glusterd, change->volume, name) : -ENOENT;
        if (index < 0)
            return refuse(change, "Incorrect brick %s for volume %s", name ? name : "",
                          change->name);
        is_leaving[index] = true;
        if (json_array_append_new(ids, heal_brick_id(change->volume, (unsigned)index)) < 0)
            return -ENOMEM;
    }
    return 0;
}

static int leaving_check(struct change *change, const bool *is_leaving, unsigned replica)
{
    const struct volume *volume = change->volume;

    for (unsigned start = 0; start < volume->brick_count; start += volume->replica) {
        unsigned staying = 0;
        for (unsigned i = 0; i < volume->replica; i++)
            staying += !is_leaving[start + i];
        if (staying != replica)
            return refuse(change,
                          "need %u(xN) bricks for reducing replica count of the volume from %u to "
                          "%u, the same number from each replica set",
                          volume->brick_count / volume->replica, volume->replica, replica);
        if (volume->arbiter && !is_leaving[start + volume->replica - 1])
            return refuse(change, "The arbiter bricks hold no data, so they must be removed too");
    }
    return 0;
}

static int lower_prepare(struct change *change)
{
    int64_t replica = command_number(change->request, "replica", 0);
    struct volume *volume = change->volume;
    json_auto_t *ids = json_array();
    bool is_leaving[BRICKS_MAX] = { false };
    int ret = volume_check(change);

    if (ret == 0)
        ret = lower_check(change, replica);
    if (ret == 0)
        ret = leaving_find(change, is_leaving, ids);
    if (ret == 0)
        ret = leaving_check(change, is_leaving, (unsigned)replica);
    if (ret == 0)
        ret = member_check_dispensable(change, ids, DEPARTURE_REMOVE);
    if (ret < 0)
        return ret;
    for (unsigned i = volume->brick_count; i-- > 0;)
        if (is_leaving[i])
            volume_drop_brick(volume, i);
    volume->replica = (unsigned)replica;
    volume->arbiter = 0;
    volume->type = replica == 1 ? VOLUME_DISTRIBUTE : VOLUME_REPLICATE;
    return 0;
}

json_t *replica_count_lower(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, "remove-brick");
    int ret = change_run(&change, lower_prepare);

    if (ret < 0 && ret != -EINPROGRESS)
        members_stay(&change);
    if (ret == 0 && change.volume->status == VOLUME_STARTED)
        env_sleep(REPLICA_LINGER_S * NS_PER_S); /* until the removed bricks stop */
    return change_answer(&change, ret);
}
