/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares the names, attributes and data of both sites. */
#pragma once

#include "georep/primary/sync.h"

/* Between rounds. Each difference becomes a failure, which the next round repairs. What has changed
 * on a live primary since the position does not count. Puts the counts "names" and "differences"
 * into the result, and the first ones as "lines". The log has them all. */
must_check int verify_run(struct sync *sync, json_t *result);
