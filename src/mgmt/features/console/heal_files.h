/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A short list of the files of a volume that wait for heal. */
#pragma once

#include "mgmt/glusterd.h"

/* {"volume": NAME, "files": [{gfid, path, state, reason, size, done}, ...]}, with each file once.
 * report is a current health report. NULL: out of memory. */
json_t *heal_files(struct glusterd *glusterd, const struct volume *volume, const json_t *report);
