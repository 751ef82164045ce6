/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Quota in the health report, the metrics and the console. */
#pragma once

#include <stdio.h>

#include "mgmt/glusterd.h"

/* Starts asking the bricks of all volumes with quota, or of `only`. NULL: no memory. */
struct quota_inquiry;
struct quota_inquiry *quota_inquiry_start(struct glusterd *glusterd, const struct config *config,
                                          const struct volume *only, unsigned limit_ms);
/* Waits for them, adds "quota" to each of those volumes in the report, and frees the inquiry.
 * Either may be NULL. The report has counts but no paths, since anybody may read it. */
void quota_inquiry_finish(struct quota_inquiry *inquiry, json_t *report);

void quota_metrics_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
/* {"limits": [{path, kind, hard, soft, used, provisional}]}, the fullest first. */
json_t *quota_console_view(struct glusterd *glusterd, const struct volume *volume);
