/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file systems' figures, as the administrator's commands and health show them. */
#pragma once

#include "mgmt/config/records/snapshot.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"
#include "mgmt/health/survey.h"

/* "pool-space": for `pool disks`, the file systems that are no disks of the pool, and the
 * reservations. */
command_fn pool_space;
/* For `volume du`: parts that add up to the size that df shows. NULL: a set has no figures. */
json_t *space_of_volume(struct glusterd *glusterd, const struct config *config,
                        const struct volume *volume, long long trash_bytes);
/* Adds "frees" and "estimated" to a snapshot's view and to its "bricks". */
void space_of_snapshot(const json_t *survey, const struct snapshot *record, json_t *view) nowait;

/* Health: each brick on a file system that is filling or has reservations gets "space". */
void space_survey(struct survey *survey, json_t *reply);
void space_report(const struct inquiry *inquiry, json_t *surveys, json_t *report) nowait;
extern const struct finding_kind space_findings[];
