/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of quota. */
#include "mgmt/feature.h"

#include "mgmt/command/support.h"
#include "mgmt/features/quota/monitoring.h"
#include "mgmt/features/quota/quota.h"

static struct quota_watch *watch;

static int start(struct glusterd *glusterd)
{
    return quota_watch_start(glusterd, &watch);
}

static void stop(struct glusterd *glusterd)
{
    (void)glusterd;
    quota_watch_stop(TAKE(watch));
}

static const struct command commands[] = {
    { "volume-quota", volume_quota, COMMAND_NOTED },
    { 0 },
};

static const struct command steps[] = {
    { "quota-supported", supported_here, COMMAND_READS },
    { 0 },
};

const struct feature quota_feature = {
    .commands = commands,
    .steps = steps,
    .ask_volume = quota_health_ask,
    .is_asked = quota_is_on,
    .findings = { quota_findings },
    .metrics = quota_metrics_page,
    .start = start,
    .stop = stop,
};
