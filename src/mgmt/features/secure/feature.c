/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of secured pools. The core calls its access checks by name. */
#include "mgmt/feature.h"

#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/secure/records.h"
#include "rpc/json_fields.h"

static void report_add(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    json_auto_t *names = clients_by_key(inquiry->config);

    (void)surveys;
    field_put(report, "keys", json_string(pool_state_name(secure_state(inquiry->config))));
    for_each_in(volume, report, "volumes")
        for_each_in(client, volume, "clients") {
            const char *key = field_text(client, "key");
            json_t *name = json_object_get(names, key);
            if (secure_key_is_servers(inquiry->glusterd, inquiry->config, key))
                field_put(client, "member", json_true());
            if (name)
                field_put(client, "name", json_copy(name));
        }
}

static void survey_add(struct survey *survey, json_t *reply)
{
    (void)survey;
    if (secure_identity_error())
        field_put(reply, "identity-error", json_string(strerror(-secure_identity_error())));
}

static void quiesce(struct glusterd *glusterd)
{
    (void)glusterd;
    secure_stop();
}

static const struct command commands[] = {
    { "pool-secure", pool_secure, COMMAND_NOTED },
    { "client-add", client_add, COMMAND_NOTED },
    { "client-token", client_token, COMMAND_NOTED },
    { "client-remove", client_remove, COMMAND_NOTED },
    { "client-list", client_list, 0 },
    { 0 },
};

static const struct command steps[] = {
    { "client-grants", client_grants_here, COMMAND_READS },
    { "client-key", client_key_here, COMMAND_READS },
    { "client-suspend", client_suspend_here, COMMAND_READS },
    { "directory-find", directory_find_here, COMMAND_READS },
    { "secure-check", secure_check_here, 0 },
    { 0 },
};

const struct feature secure_feature = {
    .commands = commands,
    .steps = steps,
    .screen = secure_screen,
    .admit = secure_admit,
    .check = secure_check,
    .detach = secure_detach,
    .survey = survey_add,
    .report = report_add,
    .ask_volume = snapshot_programs_ask,
    .is_asked = snapshots_exist,
    .findings = { secure_findings },
    .events = join_events_add,
    .wake = suspensions_follow,
    .quiesce = quiesce,
};
