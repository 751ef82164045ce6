/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Descriptor leases as the administrator sees them: the recall command and the statedump. */
#pragma once

#include "graph/xlator.h"

/* The control command "recall" (docs/spec/mortar-leases.md). */
int lease_admin_recall(struct xlator *xl, const struct json_t *request, struct json_t *answer);
/* Adds the files on which no lock is granted (graph/leases/lease_table.h) to "disk-state". */
void lease_admin_report_bars(struct json_t *answer) nowait;
void lease_admin_dump(struct dump *dump) nowait;
