/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in glusterd: `volume bitrot`, and what the bricks report. */
#pragma once

#include <stdio.h>

#include "mgmt/command/change.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"

/* bitrot.c */
command_fn volume_bitrot;

/* default.c: hooks of struct feature */
must_check int bitrot_default_check(struct change *change);
bool bitrot_default_review(struct glusterd *glusterd, const json_t *report);

/* health.c */
inquiry_ask_fn bitrot_health_ask;
extern const struct finding_kind bitrot_findings[];
void bitrot_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns);

/* neighbours.c. The first adds to a volume's summary, and the second makes
 * "unchecked-bricks" of that. */
void bitrot_brick_note(json_t *summary, const struct brick *brick, const json_t *state) nowait;
void bitrot_conclude(json_t *report) nowait;
void bitrot_neighbours_scrub(struct glusterd *glusterd, const json_t *report);
