/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots in the health report. */
#pragma once

#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"
#include "mgmt/health/survey.h"

extern const struct finding_kind snapshot_findings[];

void snapshots_survey(struct survey *survey, json_t *reply);
/* Adds "snapshots" to each volume. */
void snapshots_report(const struct inquiry *inquiry, json_t *surveys, json_t *report) nowait;
