/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Confirming one brick's listing from the caches of the other bricks. Attributes on which all agree
 * are current, and have cache leases from all, so that the kernel may keep them. */
#pragma once

#include "cluster/cluster.h"

/* Runs a directory's first READDIRP on `brick`, while the other bricks' caches fetch theirs. */
must_check int agreement_begin(const struct cluster_view *view, unsigned brick,
                               const struct readdirp_args *in, struct readdirp_reply *out);
/* Whether those caches have the same entries. Sends no request. */
bool agreement_confirms(const struct cluster_view *view, unsigned brick,
                        const struct readdirp_args *in, const struct dirents *entries);
