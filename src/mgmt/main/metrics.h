/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What glusterd does, for Prometheus: the page of core/metrics.h, with the option metrics-port.
 *
 *     tally_add(daemon->tallies, command_serve(...), took_ns);
 *     ret = metrics_new(where, glusterd_page, daemon, &metrics);
 */
#pragma once

#include <stdatomic.h>
#include <stdio.h>

#include "mgmt/command/dispatch.h"

enum {
    TALLIES_MAX = COMMANDS_MAX,
    TALLY_TIMES = 10, /* up to 1 ms, 4 ms, 16 ms, ..., 65.536 s, and longer */
};

struct command_tally { /* of one command */
    _Atomic uint64_t done, refused, total_ns, times[TALLY_TIMES];
};

void tally_add(struct command_tally tallies[TALLIES_MAX], struct command_outcome outcome,
               uint64_t took_ns) nowait;
/* arg: the struct daemon. */
void glusterd_page(FILE *out, void *arg);
