/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/safe_options.h"

#include <strings.h>

#include "mgmt/config/records/trash.h"
#include "mgmt/config/volume.h"

/* A thin arbiter has its own rule. */
bool volume_has_two_replicas(const struct volume *volume)
{
    return volume->type == VOLUME_REPLICATE && volume->replica == 2 && !volume->thin_arbiter;
}

/* That client damages sharded files, tears stripes in a crash, and deletes past the trash. */
static bool is_harmed_by_glusterfs(const struct volume *volume)
{
    return volume->type == VOLUME_DISPERSE || volume_has(volume, "features.shard") ||
           trash_is_on(volume);
}

const struct safe_option safe_options[] = {
    { QUORUM_OPTION, "auto", "none", volume_has_two_replicas,
      "both replicas take changes when they are cut off from each other",
      "two replicas cannot differ, but nothing works without the first brick of a set" },
    { GLUSTERFS_CLIENTS_OPTION, "auto", "on", is_harmed_by_glusterfs,
      "it admits GlusterFS's client, which is unsafe with shards, dispersal or the trash",
      "GlusterFS's client is refused, and so cannot damage files" },
    { 0 },
};

bool safe_option_is_missing(const struct safe_option *row, const struct volume *volume)
{
    return row->applies(volume) && !volume_option(volume, row->key);
}

bool volume_refuses_glusterfs(const struct volume *volume)
{
    return is_harmed_by_glusterfs(volume) &&
           strcasecmp(volume_option(volume, GLUSTERFS_CLIENTS_OPTION) ?: "on", "auto") == 0;
}
