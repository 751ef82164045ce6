/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The change journal, bitrot detection and geo-replication in health reports and metrics. */
#pragma once

#include <stdio.h>

#include "mgmt/glusterd.h"

/* Asks the bricks while the caller gathers the rest of a report. only: NULL for all volumes. */
struct data_inquiry;
struct data_inquiry *data_inquiry_start(struct glusterd *glusterd, const struct config *config,
                                        const struct volume *only, unsigned limit_ms);
/* Adds the replies to the report's volumes, and frees the inquiry. Both may be NULL. */
void data_inquiry_finish(struct data_inquiry *inquiry, json_t *report);

void data_metrics_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
