/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Chooses the server for an address. A wrong choice costs only time: votes.c keeps it exclusive. */
#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/features/floating/state.h"
#include "mgmt/pool/peers.h"
#include "rpc/json_fields.h"

enum {
    SILENCE_MS = 2000,
    UNSERVED_MS = 5000,
    IMPAIRMENT_RANK = 4 * FLOATING_ADDRESSES_MAX, /* outweighs all of rank_of */
    PROBE_MS = 500,
    PROBING_SURVEY_MS = 10000,
    COMMIT_TRIES = 2 * FLOATING_ADDRESSES_MAX, /* all of them may move at once */
};

json_t *address_check_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    struct env_interface interface;
    struct floating_record record;
    json_auto_t *nfs = NULL;

    int ret = floating_record_parse(field_text(request, "address"), &record);
    if (ret < 0)
        return command_error(-1, EINVAL, "invalid address");
    ret = holder_check(glusterd, &record, command_truth(request, "probes") ? PROBE_MS : 0,
                       &interface, &nfs);
    if (ret == 0 && !config_is_alone(config) && !peers_have_majority(glusterd->peers, config))
        ret = -ENOLINK;
    const struct floating_address *address = floating_find(record.name);
    return json_pack("{s:i, s:i, s:b, s:b, s:I}", "ret", 0, "obstacle", -ret, "leaving",
                     floating_is_leaving(), "holds", address && floating_is_held(address),
                     "impairment", field_number(nfs, "impairment"));
}

json_t *assign_survey(struct glusterd *glusterd, const struct floating_record *record, bool probes)
{
    json_t *request = json_pack("{s:s, s:o, s:b}", "command", "address-check", "address",
                                floating_record_format(record), "probes", probes);

    return servers_call(glusterd, NULL, request,
                        env_now_ns() + (probes ? PROBING_SURVEY_MS : VOTE_MS) * NS_PER_MS);
}

/* Whether `pool drain` has named all of the server's disks. */
static bool is_drained(const struct config *config, const gfid_t *node)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    bool has_any = false;

    for (unsigned i = 0; disks && i < disks->count; i++) {
        if (!gfid_equal(&disks->all[i].node, node))
            continue;
        if (!disks->all[i].is_draining)
            return false;
        has_any = true;
    }
    return has_any;
}

/* The lowest wins: the present server, then those with few addresses, then drained ones. */
static unsigned rank_of(const struct config *config, const struct floating_record *record,
                        const gfid_t *node)
{
    const struct floating_list list = floating_list_load(config);
    unsigned rank = is_drained(config, node) ? 2 * FLOATING_ADDRESSES_MAX : 0;

    if (gfid_equal(node, &record->node))
        return rank;
    for_each_floating(other, list)
        rank += gfid_equal(&other->node, node);
    return rank + 1;
}

bool assign_choose(const struct config *config, const json_t *survey,
                   struct floating_record *record)
{
    unsigned best_rank = UINT_MAX;
    gfid_t best = record->node;

    for (size_t i = 0; i < json_array_size(survey); i++) {
        const json_t *reply = json_array_get(survey, i);
        const gfid_t node = uuid_field(reply, "node");
        if (command_number(reply, "obstacle", EIO) != 0 || command_truth(reply, "leaving"))
            continue;
        const unsigned rank = rank_of(config, record, &node) +
                              IMPAIRMENT_RANK * (uint16_t)field_number(reply, "impairment");
        if (rank < best_rank) {
            best_rank = rank;
            best = node;
        }
    }
    record->node = best;
    return best_rank != UINT_MAX;
}

bool assign_is_due(struct floating_address *address, const struct config *config)
{
    if (config_is_alone(config))
        return !gfid_equal(&address->record.node, &config->node);
    /* Another server may reach the bricks, or have rpcbind. */
    if (floating_is_held(address) && env_now_ns() > address->served_ns + UNSERVED_MS * NS_PER_MS) {
        address->served_ns = env_now_ns();
        return true;
    }
    if (!peers_is_leader(address->glusterd, config))
        return false;
    return env_now_ns() > address->heard_ns + SILENCE_MS * NS_PER_MS ||
           is_drained(config, &address->record.node);
}

static int assign_commit(struct glusterd *glusterd, const struct floating_record *before,
                         const json_t *survey)
{
    AUTO(config) now = pool_get(glusterd->pool);
    struct floating_record record;

    if (!floating_record_get(now, before->name, &record) ||
        !gfid_equal(&record.node, &before->node) || !assign_choose(now, survey, &record) ||
        gfid_equal(&record.node, &before->node))
        return 0;
    AUTO(config) next = config_copy(now);
    if (!next)
        return -ENOMEM;
    return floating_record_put(next, &record) ?: pool_commit(glusterd->pool, next);
}

void assign_run(struct glusterd *glusterd, const struct floating_record *record)
{
    const struct floating_record before = *record;
    json_auto_t *survey = assign_survey(glusterd, &before, false);
    int ret = -ESTALE;

    for (unsigned i = 0; i < COMMIT_TRIES && ret == -ESTALE; i++)
        ret = assign_commit(glusterd, &before, survey);
    if (ret < 0)
        log_warn("floating", ret, "cannot move %s to another server yet", before.name);
}
