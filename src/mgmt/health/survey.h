/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Collects the surveys of a pool's servers. A survey is what one server knows of itself:
 *
 *     version, commit, outdated, daemons [..], certificates [..], restart, copies {NAME: {..}},
 *     volumes {NAME: {bricks {PATH: {online, pid, port, error, uptime-ms, outdated, disk, clients,
 *                                    pending, quarantine}},
 *                     clients {KEY: {..}}, standings, progress, task}}
 *
 * standings and progress are the heal daemon's replies. What did not arrive in time is missing. */
#pragma once

#include "mgmt/glusterd.h"

/* An object with a survey for each server by its UUID, or only for this one and those with a brick
 * of `only`. Each also has "name", "state" and, if it is known, "clock-offset-ms". */
json_t *surveys_collect(struct glusterd *glusterd, const struct config *config,
                        const struct volume *only, unsigned limit_ms);
const json_t *survey_of(const json_t *surveys, const gfid_t *node) nowait;
long long survey_clock_ms(void) nowait; /* since the epoch */
/* Adds a client's connections to a table of clients; the key tells programs apart. */
void survey_add_client(json_t *table, const char *key, const json_t *client) nowait;
