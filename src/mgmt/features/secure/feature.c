/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of secured pools. The core calls its access checks by name. */
#include "mgmt/feature.h"

#include "mgmt/features/secure/secure.h"
#include "rpc/json_fields.h"

static int detach(struct change *change, const gfid_t *node, const char *host)
{
    (void)node, (void)host;
    if (secure_state(change->next) != POOL_OPEN)
        change_note(change, "Its key is withdrawn, so its own mounts now need 'gluster-join'. "
                            "If it is in the wrong hands, also replace the "
                            "pool's authority, whose key it had.");
    return 0;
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
    { "client-suspend", client_suspend_here, COMMAND_READS },
    { "secure-check", secure_check_here, 0 },
    { 0 },
};

const struct feature secure_feature = {
    .commands = commands,
    .steps = steps,
    .check = secure_check,
    .detach = detach,
    .survey = survey_add,
    .findings = { secure_findings },
    .quiesce = quiesce,
};
