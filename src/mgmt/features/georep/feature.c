/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of geo-replication. Recovery points have their own. */
#include "mgmt/feature.h"

#include "mgmt/features/georep/georep.h"
#include "mgmt/features/georep/georep_broker.h"
#include "mgmt/health/job_rows.h"
#include "mgmt/process/services/services.h"
#include "rpc/georep.h"

static const struct service_kind service = {
    .name = GEO_SERVICE,
    .is_per_volume = true,
    .verb = GSYNCD_VERB,
    .volfile_id = "gsyncd/%v",
    .pid_file = "gsyncd/%v.pid",
    .log_file = "%v-gsyncd.log",
    .arguments = { "--volume", "%v", "--glusterd-sock", "%s" },
    .is_wanted = geo_service_is_wanted,
};

static int start(struct glusterd *glusterd)
{
    return geo_broker_start(glusterd, glusterd->accounts);
}

static void stop(struct glusterd *glusterd)
{
    (void)glusterd;
    geo_broker_stop();
}

static const struct command commands[] = {
    { "geo-replication", geo_replication, COMMAND_NOTED },
    { "geo-settings", geo_settings, 0 },
    { "geo-enroll", geo_enroll, 0 },
    { 0 },
};

static const struct command steps[] = {
    { "geo-forget", geo_forget_here, 0 },
    { "geo-key", geo_key_here, 0 },
    { "geo-probe", geo_probe_here, 0 },
    { "geo-revoke", geo_revoke_here, 0 },
    { "geo-vouch", geo_vouch_here, 0 },
    { "geo-status", geo_status_here, COMMAND_READS },
    { 0 },
};

static const struct job_control job_controls[] = {
    { "geo-replication", "gluster volume geo-replication %v %s pause",
      "gluster volume geo-replication %v %s stop" },
    { "geo-crawl", "gluster volume geo-replication %v <SECONDARY> pause",
      "gluster volume geo-replication %v <SECONDARY> stop" },
    { 0 },
};

const struct feature georep_feature = {
    .commands = commands,
    .steps = steps,
    .hint = geo_hint,
    .check = geo_check,
    .needs_option = geo_needs_option,
    .service = &service,
    .ask_volume = geo_health_ask,
    .is_asked = geo_is_asked,
    .findings = { geo_findings },
    .metrics = geo_metrics_print,
    .jobs = geo_jobs_add,
    .job_controls = job_controls,
    .start = start,
    .stop = stop,
};
