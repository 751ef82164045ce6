/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of quota. */
#include "mgmt/feature.h"

#include "mgmt/config/volume.h"
#include "mgmt/features/quota/monitoring.h"
#include "mgmt/features/quota/quota.h"

/* As on GlusterFS: all limits would end with it. */
static bool needs_option(const struct volume *volume, const char *key, char *why, size_t size)
{
    if ((strcmp(key, "features.quota") != 0 && strcmp(key, "features.inode-quota") != 0) ||
        !volume_has(volume, key))
        return false;
    snprintf(why, size, "%s is not reset: use 'gluster volume set %s %s off'", key, volume->name,
             key);
    return true;
}

static int start(struct glusterd *glusterd)
{
    return quota_watch_start(glusterd, &glusterd->quota_watch);
}

static void stop(struct glusterd *glusterd)
{
    quota_watch_stop(TAKE(glusterd->quota_watch));
}

static const struct command commands[] = {
    { "volume-quota", volume_quota, COMMAND_NOTED },
    { "quota-owners-over", quota_owners_over, 0 },
    { 0 },
};

static const struct command steps[] = {
    { 0 },
};

const struct feature quota_feature = {
    .commands = commands,
    .steps = steps,
    .needs_option = needs_option,
    .ask_volume = quota_health_ask,
    .is_asked = quota_is_on,
    .findings = { quota_findings },
    .metrics = quota_metrics_page,
    .start = start,
    .stop = stop,
};
