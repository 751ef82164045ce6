/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What bricks reply to the question "data-state": one part for each of their recording layers. */
#pragma once

#include <stdio.h>

#include "mgmt/health/inquiry.h"

/* The replies, as from bricks_ask_all. */
inquiry_ask_fn data_state_ask;
/* NULL: that brick has not sent it. */
const json_t *data_state_part(const json_t *replies, size_t brick, const char *part) nowait;

struct part_metric {
    const char *key, *name, *type, *help; /* a NULL key ends a table */
};

/* Prints that part of this server's bricks, in the volumes for which is_on holds. */
void data_state_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns,
                      bool (*is_on)(const struct volume *), const char *part,
                      const struct part_metric *metrics);
