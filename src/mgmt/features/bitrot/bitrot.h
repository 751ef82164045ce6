/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in glusterd: `volume bitrot`, and what the bricks report. */
#pragma once

#include <stdio.h>

#include "mgmt/config/records/bitrot.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"

/* bitrot.c */
command_fn volume_bitrot;

/* health.c */
bool bitrot_is_on(const struct volume *volume) nowait;
inquiry_ask_fn bitrot_health_ask;
extern const struct finding_kind bitrot_findings[];
void bitrot_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
