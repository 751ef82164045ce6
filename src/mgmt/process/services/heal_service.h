/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The self-heal daemon as glusterd sees it. One runs on every server, and heals the sets that have
 * a brick there. For a volume that has it disabled, it still answers `volume heal VOLUME info`. */
#pragma once

#include <stdio.h>

#include "mgmt/glusterd.h"

bool heal_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
bool heal_service_is_enabled(const struct config *config, const struct volume *volume) nowait;
/* The sets that this server heals, as rpc/heal_host.h numbers them. */
int64_t heal_service_sets(const struct config *config, const struct volume *volume) nowait;
/* Asks this server's daemon about all sets, to which it may first have to connect. Takes `fields`;
 * returns the reply or an error reply. With limit_s 0 it waits while the daemon answers pings. */
json_t *heal_service_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                         json_t *fields, unsigned limit_s);
/* The same about the sets that it heals. */
json_t *heal_service_ask_own(struct glusterd *glusterd, const struct volume *volume,
                             const char *what, json_t *fields, unsigned limit_s);
/* Prometheus figures for this server's bricks. */
void heal_service_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns);

/* The option that turns healing on and off. */
const char *heal_service_switch(const struct volume *volume) nowait;
/* Whether volumes of its type are healed at all. */
bool heal_service_supports(const struct volume *volume) nowait;
