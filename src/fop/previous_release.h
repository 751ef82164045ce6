/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* All that clients and bricks do only for a rolling upgrade from release 0.9
 * (docs/spec/mortar-compat.md). The next release deletes this file and each use of it. */
#pragma once

#include "core/dict.h"
#include "fop/keys.h"

/* A client of 0.9 that has no lineage makes one up, for which a brick must keep no locks. */
static inline bool previous_release_is_probe(const struct dict *request)
{
    return dict_get(request, LINEAGE_PROBE_KEY);
}
