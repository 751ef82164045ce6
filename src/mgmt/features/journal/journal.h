/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* changelog.changelog: turning the bricks' change journal on and off, and keeping its records. */
#pragma once

#include <stdio.h>

#include "mgmt/command/change.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"

/* A new array with the positions of the volume's readers. NULL: a server does not tell. */
json_t *journal_positions(struct glusterd *glusterd, const struct volume *volume);
command_fn journal_positions_here;
/* In the prepare function that drops those bricks, which are whole sets and have no files. */
must_check int journals_bequeath(struct change *change, const bool *is_leaving);

/* health.c */
bool journal_is_on(const struct volume *volume) nowait;
inquiry_ask_fn journal_health_ask;
extern const struct finding_kind journal_findings[];
void journal_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
