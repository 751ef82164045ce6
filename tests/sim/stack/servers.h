/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool of servers. Management commands run glusterd's own code, each step on the server that it
 * concerns. Only what lies below that code is simulated: the replicated log, the connections
 * between peers, and the supervision of processes (see the --wrap list in meson.build). */
#pragma once

#include "program.h"

#define VOLUME "v"

/* The committed configuration. */
extern struct config *pool_config;
/* Called after each commit. */
extern void (*pool_changed)(void);
/* The longest time that a heal daemon has taken for one request of glusterd. */
extern uint64_t longest_answer_ns;

/* With per_server_healers, each brick's server runs a heal daemon beside the one on HEALER. */
void servers_begin(bool per_server_healers);
const struct volume *pool_volume(void);
/* Runs a management command on MANAGER. Takes the request; the reply is the caller's. */
json_t *pool_command(json_t *request);

/* "HOST:/path", as a JSON string. */
json_t *server_brick_name(unsigned host);
unsigned server_of_brick(const struct brick *brick);
bool server_has_volume_brick(unsigned host);
/* Whether the process exists, and whether it has started successfully. */
bool server_runs_brick(unsigned host);
bool server_serves(unsigned host);
/* Whether it is up and has applied the committed configuration. */
bool server_is_current(unsigned host);
/* Starts a server, HEALER or REBALANCER after a crash. */
void server_boot(unsigned host);
/* Stops a server's brick cleanly, and then the server. */
void server_shut_down(unsigned host);
struct program *server_brick(unsigned host);
/* The heal daemon on HEALER. */
struct program *servers_healer(void);
/* Lets the servers that MANAGER can reach apply the committed configuration. */
void servers_catch_up(void);
