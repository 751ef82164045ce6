/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A plugin: every payload takes a bulk connection and is relayed. In half of the seeds, those
 * connections have faults of their own. */
#pragma once

#include "clients.h"

void bulk_links_begin(void);
/* Fails the seed unless they were used. */
void bulk_links_check(struct app *app);
/* For a filter: corrupts the packet, stalls its connection or resets it. */
enum sim_verdict packet_damage(char *data, size_t bytes);
