/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's quota limits in the configuration: one line of its `info` file for each directory,
 * user and group. */
#pragma once

#include "fop/quota_owner.h"
#include "mgmt/config/config.h"

struct quota_limits {
    struct quota_limit *list; /* oldest first */
    size_t count;
};
void quota_limits_fini(struct quota_limits *limits) nowait;
#define QUOTA_LIMITS __attribute__((cleanup(quota_limits_fini))) struct quota_limits

bool quota_is_on(const struct volume *volume) nowait;
bool quota_counts_objects(const struct volume *volume) nowait;
/* Quota is on, but the limits are still where GlusterFS has left them. */
bool quota_awaits_import(const struct volume *volume) nowait;
/* None while quota is off. */
must_check int quota_limits_get(const struct volume *volume, struct quota_limits *ret_limits)
    nowait;
/* The same for users and groups, with their defaults. */
must_check int quota_owner_limits_get(const struct volume *volume, struct quota_limits *ret_limits)
    nowait;
size_t quota_owner_limit_count(const struct volume *volume) nowait;
/* One without a hard limit if the directory or owner has none. */
struct quota_limit quota_limit_get(const struct volume *volume, const gfid_t *gfid) nowait;
/* One without a hard limit is removed. -E2BIG: the volume has QUOTA_LIMITS_MAX. */
must_check int quota_limit_put(struct volume *volume, const struct quota_limit *limit) nowait;
/* Removes all limits. */
void quota_limits_clear(struct volume *volume) nowait;
unsigned long quota_version(const struct volume *volume) nowait;
/* Raises quota-version, which hides GlusterFS's sums on the bricks. Limits from before a
 * `volume set features.quota off` come back. */
must_check int quota_limits_begin(struct volume *volume) nowait;
/* The soft limit in percent, with the volume's default filled in. */
double quota_soft_percent(const struct volume *volume, const struct quota_limit *limit,
                          enum quota_kind kind) nowait;
