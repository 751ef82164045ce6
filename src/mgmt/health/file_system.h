/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The settings of a brick's file system that put its data at risk or limit it. */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/health/findings.h"

/* For a ZFS dataset, an object whose keys are the words that its script's `check` prints. `disk` is
 * from fs_detail. */
json_t *file_system_check(const struct paths *paths, const json_t *disk, uint64_t until_ns);
/* The report's "file-system" of a running brick, from its survey. */
json_t *file_system_row(const json_t *surveyed) nowait;
/* Whether the settings of a brick of the report have never been read. */
bool file_system_is_unchecked(const json_t *brick) nowait;
/* Refuses a new brick on ZFS whose fsync leaves xattrs out. */
struct change;
must_check int file_system_check_brick(struct change *change, const struct brick *brick,
                                       const char *real);

extern const struct finding_kind file_system_findings[];
