/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The start and the end of a run. */
#pragma once

#include "admin.h"
#include "clients.h"

/* Starts the servers, creates the volume and mounts it on client_count clients. */
void run_begin(struct shape shape, bool per_server_healers);
/* When all faults are over: waits until rebalance and heal have finished. */
void run_settle(void);
/* Waits until the blocks of open images are no longer kept marked. */
void run_await_cold(void);
/* Checks that this mount can list and read everything, and sees what it must. */
void run_verify_tree(struct client_host *client);
/* Settles, and checks that the replicas are equal and that a new mount sees what it must. */
void run_verify(void);
