/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* pool-can-stop: may these servers be switched off now? */
#include "mgmt/command/change.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/restart/maintenance.h"
#include "mgmt/health/health.h"
#include "rpc/json_fields.h"

static void server_mark(const json_t *report, const gfid_t *node, json_t *stopped)
{
    char uuid[UUID_TEXT_SIZE];

    for_each_in(server, report, "servers")
        if (field_is(server, "uuid", gfid_format(node, uuid)))
            field_put(stopped, field_text(server, "name"), json_true());
}

/* Unlike a restart of the bricks, a stop also takes glusterd's vote away. */
static void votes_judge(const struct config *config, const json_t *report, const json_t *stopped,
                        json_t *verdict)
{
    unsigned voters = 0, staying = 0, up = 0;

    for_each_in(server, report, "servers") {
        const gfid_t node = uuid_field(server, "uuid");
        const struct member *member = members_find(&config->members, &node);
        if (member && member->is_suspended)
            continue;
        const bool stays = !json_object_get(stopped, field_text(server, "name"));
        voters++;
        staying += stays;
        up += stays && field_is(server, "state", "up");
    }
    if (staying == 0)
        return;
    if (2 * up <= voters)
        field_append(verdict, "notes",
                     json_string("The pool will take no configuration changes meanwhile."));
    for_each_in(address, report, "addresses")
        if (2 * up <= voters && field_is(address, "state", "up"))
            field_append(verdict, 2 * staying > voters ? "obstacles" : "outages",
                         json_sprintf("The floating address %s would lose its majority.",
                                      field_text(address, "address")));
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (volume->status == VOLUME_STARTED && server_quorum_applies(volume) &&
            !server_quorum_is_met(config, up, voters))
            field_append(verdict,
                         server_quorum_is_met(config, staying, voters) ? "obstacles" : "outages",
                         json_sprintf("Volume %s would lose its server quorum.", volume->name));
    }
}

static void nfs_note(const json_t *report, const json_t *stopped, json_t *verdict)
{
    for_each_in(server, report, "servers")
        for_each_in(daemon, server, "daemons")
            if (field_is(daemon, "kind", "nfs") &&
                json_object_get(stopped, field_text(server, "name")))
                field_append(verdict, "notes",
                             json_sprintf("NFS clients of %s will wait until it is back%s.",
                                          field_text(server, "name"),
                                          field_is_known(report, "addresses")
                                              ? ", unless they use a floating address"
                                              : ""));
}

json_t *pool_can_stop(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *report = health_gather(glusterd, config, NULL, MAINTENANCE_SURVEY_MS);
    json_auto_t *stopped = json_object();

    if (field_count(request, "hosts") == 0)
        server_mark(report, &config->node, stopped);
    for_each_in(host, request, "hosts") {
        const char *name = json_is_string(host) ? json_string_value(host) : "";
        gfid_t node;
        if (server_identify(glusterd, name, &node) < 0)
            return command_error(-1, ERROR_MANAGEMENT, "%s is not a server of this pool", name);
        server_mark(report, &node, stopped);
    }
    json_t *verdict = json_object_size(stopped) > 0 ? obstacles_find(config, report, stopped)
                                                    : NULL;
    json_object_update_new(verdict, json_pack("{s:i, s:[], s:[]}", "ret", 0, "servers", "notes"));
    for (void *at = json_object_iter(stopped); at; at = json_object_iter_next(stopped, at))
        field_append(verdict, "servers", json_string(json_object_iter_key(at)));
    if (json_is_object(json_object_get(report, "restart")))
        field_append(verdict, "obstacles",
                     json_string("A rolling restart is under way. Finish or cancel it first."));
    votes_judge(config, report, stopped, verdict);
    nfs_note(report, stopped, verdict);
    return verdict;
}
