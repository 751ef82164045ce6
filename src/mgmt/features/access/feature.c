/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of access by address. */
#include "mgmt/features/access/access.h"
#include "mgmt/health/survey.h"

static void survey_add(struct survey *survey, json_t *reply)
{
    refusals_report(&survey->glusterd->refusals, reply);
}

static void refusals_drop_outdated(struct glusterd *glusterd, const struct config *before,
                                   const struct config *now)
{
    if (!before || before->options_version != now->options_version)
        return refusals_forget(&glusterd->refusals, NULL);
    for (unsigned i = 0; i < before->volume_count; i++)
        if (config_volume(now, before->volumes[i]->name) != before->volumes[i])
            refusals_forget(&glusterd->refusals, before->volumes[i]->name);
}

static const struct command commands[] = {
    { "volume-access", volume_access, COMMAND_HINTED },
    { "volume-allow", volume_allow, COMMAND_NOTED },
    { "volume-disallow", volume_disallow, COMMAND_NOTED },
    { "volume-close", volume_close, COMMAND_NOTED },
    { "volume-read-only", volume_read_only, COMMAND_NOTED },
    { "volume-read-only-users", volume_read_only_users, COMMAND_HINTED },
    { 0 },
};

static const struct command steps[] = {
    { "nfs-mounts", nfs_mounts_here, COMMAND_READS },
    { "volfile-clients", volfile_clients_here, COMMAND_READS },
    { 0 },
};

const struct feature access_feature = {
    .commands = commands,
    .steps = steps,
    .screen = access_screen,
    .admit = access_admit,
    .check = access_check,
    .survey = survey_add,
    .report = refusals_join,
    .findings = { access_findings },
    .changed = refusals_drop_outdated,
};
