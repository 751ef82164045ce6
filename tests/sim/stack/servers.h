/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The pool of servers. Management commands run glusterd's own code, each step on the server that it
 * concerns. Only what lies below that code is simulated: the replicated log, the connections
 * between peers, and the supervision of processes (see the --wrap list in meson.build). */
#pragma once

#include "program.h"

struct glusterd;

#define VOLUME "v"
#define NEIGHBOUR "w" /* a second volume, which applications do not use */

/* Declares what the linker puts in the place of a function of glusterd's lower layers. */
#define REPLACE(name) typeof(name) __wrap_##name

/* The committed configuration. */
extern struct config *pool_config;
/* false: a new volume is like one from before release 0.9, and has none until `bitrot enable`. */
extern bool volumes_get_checksums;
/* Called after each commit. */
extern void (*pool_changed)(void);
/* Called before each commit, on the server that makes it. */
extern void (*pool_changing)(const struct config *next);
/* Called before a server sends a step to another. May wait. */
extern void (*pool_stepping)(const json_t *request);
/* The longest time that a heal daemon has taken for one request of glusterd. */
extern uint64_t longest_answer_ns;

/* With per_server_healers, each brick's server runs a heal daemon beside the one on HEALER. */
void servers_begin(bool per_server_healers);
const struct volume *pool_volume(void);
/* Runs a management command on MANAGER, by default for VOLUME. Takes the request; the reply is the
 * caller's. */
json_t *pool_command(json_t *request);
/* The same on any server, and for no volume by default. NULL: the server has crashed. */
json_t *server_command(unsigned host, json_t *request);

/* Of its first brick of VOLUME, or of the one that it would get next. */
const char *server_brick_path(unsigned host);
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
struct glusterd *server_glusterd(unsigned host);
/* Where it keeps the configuration that it has applied. */
struct config *const *server_config(unsigned host);
/* Its glusterd returns with a new UUID and is probed, while its processes keep running. */
void server_lose_config(unsigned host);
/* It must be down, and then boots with that earlier configuration of the pool. */
void server_roll_back(unsigned host, const struct config *earlier);
const gfid_t *server_node(unsigned host);
/* Whether it is up and connected to MANAGER, and so to the majority. */
bool server_is_reachable(unsigned host);
/* The heal daemon on HEALER. */
struct program *servers_healer(void);
/* Lets the servers that MANAGER can reach apply the committed configuration. */
void servers_catch_up(void);
