/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Every translator type that a volfile may name: real, empty with its reason, or refused with its.
 *
 *     ret = registry_find("performance/stat-prefetch", &type, &reason);
 */
#pragma once

#include "core/auto.h"

struct xlator_type;

/* -ENOENT: no such type was ever known; -EOPNOTSUPP: known, refused, *ret_reason says why. Aliases
 * are followed. */
must_check int registry_find(const char *name, const struct xlator_type **ret_type,
                             const char **ret_reason) nowait;
/* Adds the one type that only this program links. Call it before the first graph is built. */
void registry_add(const struct xlator_type *type) nowait;
/* All that can be loaded, for documentation and tests; NULL at the end. */
const struct xlator_type *registry_at(unsigned index) nowait;
/* Refused ones: their names, NULL at the end. */
const char *registry_refused_at(unsigned index, const char **ret_reason) nowait;

/* graph/empty.c; NULL at the end */
extern const struct xlator_type *const registry_empty[];

/* Takes the connection to GlusterFS's snapshot daemon away from features/snapview-client. It would
 * never be used, and must not make the volume look up or down. */
struct volfile;
void registry_drop_snapd(struct volfile *volfile) nowait;
