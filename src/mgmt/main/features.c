/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The only list of features. Its order is that of findings of equal severity, of fields in the
 * health report, and of daemons. The entries without "_feature" are the core's own tables. */
#include "mgmt/feature.h"

/* clang-format off */
#define FEATURES(X) \
    X(server_health) \
    X(resolver_health) \
    X(slow_feature) \
    X(volume_commands) \
    X(volume_health) \
    X(quota_feature) \
    X(georep_feature) \
    X(bitrot_feature) \
    X(journal_feature) \
    X(snapshots_feature) \
    X(file_system_health) \
    X(placement_feature) \
    X(trash_feature) \
    X(space_feature) \
    X(floating_feature) \
    X(points_feature) \
    X(secure_feature) \
    X(access_feature) \
    X(recovery_feature) \
    X(restart_feature) \
    X(du_feature) \
    X(jobs_feature) \
    X(top_feature) \
    X(console_feature) \
    X(events_feature)
/* clang-format on */

#define DECLARE(name) extern const struct feature name;
#define ADDRESS(name) &name,

FEATURES(DECLARE)

const struct feature *const features[] = { FEATURES(ADDRESS) NULL };
