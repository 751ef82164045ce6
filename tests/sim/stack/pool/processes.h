/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The processes of a server that runs the features: any number of bricks, also those of snapshots,
 * behind glusterd's port mapper, and one heal daemon for all volumes. */
#pragma once

#include "mgmt/process/bricks.h"
#include "servers.h"

/* processes.c */
/* While it is set, a brick that should stop goes on running. */
extern bool processes_linger;
/* Starts and ends what the server's configuration asks for. Does not wait. */
void processes_follow(unsigned host);
/* Neither returns NULL: the program may be one that does not exist. */
struct program *process_of_brick(const struct volume *volume, unsigned index);
struct program *process_of_volume(unsigned host, const char *volume);
/* Ends that process, which then starts again. */
void process_restart(unsigned host, const char *volume);

/* The rest runs on the server. */
void port_mapper_start(struct glusterd *glusterd);
bool processes_are_settled(const struct volume *volume);
void process_state(const struct volume *volume, unsigned index, struct brick_state *ret_state);

/* heal_daemon.c */
/* Returns when the daemon has the volumes of the server's configuration. */
void heal_daemon_follow(void);
must_check int heal_daemon_ask(const struct volume *volume, const json_t *request,
                               json_t **ret_reply);
