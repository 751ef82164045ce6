/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Disks and links that are slow but not dead (docs/spec/mortar-slow-parts.md).
 *
 *   sideline_rules.c   which bricks clients leave out    paths.c       measures between servers
 *   findings.c, metrics.c                                link_watch.c  decides to measure */
#pragma once

#include <stdio.h>

#include "mgmt/glusterd.h"
#include "mgmt/health/findings.h"

/* --- paths.c ---------------------------------------------------------------------------------- */

/* Where to reach that member's glusterd: under the name of its brick in `volume`, which may be
 * NULL, or else in any volume, or else under its own. */
must_check int path_address(struct glusterd *glusterd, const char *volume, const gfid_t *node,
                            struct env_address *ret_address);
/* Has one member measure its path to another. what: "packets", "loss", "speed" or "all". Returns
 * the figures, or an error reply. */
json_t *path_measure(struct glusterd *glusterd, const char *volume, const gfid_t *from,
                     const gfid_t *to, const char *what);
command_fn path_measure_here, pool_check_network;

/* --- link_watch.c ----------------------------------------------------------------------------- */

must_check int link_watch_start(struct glusterd *glusterd);
void link_watch_stop(struct glusterd *glusterd);
/* This server's "link" in the health report. */
json_t *link_watch_report(const struct link_watch *watch) nowait;

/* --- findings.c, metrics.c -------------------------------------------------------------------- */

extern const struct finding_kind slow_findings[];
void slow_metrics_print(FILE *out, const json_t *report);
