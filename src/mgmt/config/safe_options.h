/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Options without which some kinds of volume can lose data. A volume stores them when it becomes
 * such a kind. An older one keeps running as it is until its owner has set the option either way.
 *
 *     for (const struct safe_option *row = safe_options; row->key; row++)
 *         if (safe_option_is_missing(row, volume))
 */
#pragma once

#include "mgmt/config/config.h"

#define QUORUM_OPTION "cluster.quorum-type"
#define GLUSTERFS_CLIENTS_OPTION "auth.glusterfs-clients"

struct safe_option {
    const char *key, *value;
    const char *declined; /* the value that accepts the risk */
    bool (*applies)(const struct volume *volume);
    const char *risk, *gain; /* clauses */
};

extern const struct safe_option safe_options[];

bool safe_option_is_missing(const struct safe_option *row, const struct volume *volume) nowait;
bool volume_has_two_replicas(const struct volume *volume) nowait;
bool volume_refuses_glusterfs(const struct volume *volume) nowait;
