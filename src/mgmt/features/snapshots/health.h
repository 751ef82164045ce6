/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Snapshots in the health report. */
#pragma once

#include "mgmt/health/findings.h"

extern const struct finding_kind snapshot_findings[];

/* The volume's field "snapshots". */
json_t *snapshots_summary(const struct config *config, const struct volume *volume, json_t *surveys)
    nowait;
