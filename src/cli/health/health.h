/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The commands about the state of a whole pool. Each sends its own requests and returns its exit
 * status. */
#pragma once

#include "cli/order.h"

enum { /* as monitoring plug-ins use them */
    STATUS_WARNING = 1,
    STATUS_CRITICAL,
    STATUS_UNKNOWN
};

int health_run(struct order *order);
/* maintenance.c */
int pool_can_stop_run(struct order *order);
int pool_restart_run(struct order *order);
/* network.c */
int pool_check_network_run(struct order *order);

/* --- for them --------------------------------------------------------------------------------- */

/* screen.c. is_detailed: with every brick and client. */
void health_screen_print(const json_t *report, bool is_detailed);
/* Sends order->request. Returns the reply (owned); without one, an error reply that says why. */
json_t *reply_fetch(const struct order *order, unsigned limit_s);
/* Prints a reply for --json, with keys in camelCase. Returns 0 or a status. */
int reply_print_json(const json_t *reply);
bool reply_has_failed(const json_t *reply);
/* Prints the failure of `pool COMMAND`, and with --json also its success. Returns a status. */
int pool_outcome_show(const struct order *order, const json_t *reply, const char *command);
void pause_for(unsigned seconds);
