/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Quota in the health report, the metrics and the console. */
#pragma once

#include <stdio.h>

#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"

/* The field "quota". It has counts but no paths, since anybody may read the report. */
inquiry_ask_fn quota_health_ask;
extern const struct finding_kind quota_findings[];
/* For root only, so `gluster health` asks for it apart: {full, soft}, each [{type, id}]. */
command_fn quota_owners_over;

void quota_metrics_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
/* {"limits": [{path, kind, hard, soft, used, provisional}]}, the fullest first. */
json_t *quota_console_view(struct glusterd *glusterd, const struct volume *volume);
