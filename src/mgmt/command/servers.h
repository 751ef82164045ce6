/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs one step of a command on a given server of the pool, or on all of them.
 *
 *     { "heal-count", heal_count_here, 0 },                        // in a feature's steps
 *
 *     json_t *request = json_pack("{s:s, s:s}", "command", "heal-count", "volume", volume->name);
 *     json_t *replies = servers_call(glusterd, volume, request, until_ns);
 *
 * A step is a command_fn whose argument is the struct glusterd of the server that runs it. That
 * server has applied at least the configuration that the caller had. A step must not take
 * glusterd->changing or call change_run: its caller may be in the middle of a change. One with
 * COMMAND_READS also runs on a server that cannot catch up with the caller. */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"

/* Takes the request and returns the step's reply (owned), with "node" (UUID) and "host" added;
 * "host" is "localhost" for this server. For a server that is disconnected or does not reply in
 * time the reply is an error that names it, with "unreachable": true. NULL: no memory. */
json_t *server_call(struct glusterd *glusterd, const gfid_t *node, json_t *request,
                    uint64_t until_ns);
/* The same in parallel on each server that has a brick of volume (NULL: on every server of the
 * pool). Returns an array with one reply per server, this server's first. */
json_t *servers_call(struct glusterd *glusterd, const struct volume *volume, json_t *request,
                     uint64_t until_ns);

/* The receiving side of server_call. */
json_t *server_serve(struct glusterd *glusterd, const json_t *envelope);

bool server_has_brick(const gfid_t *node, const struct volume *volume) nowait;
/* Whether it is this server, or a peer that follows changes at present. */
bool server_is_connected(struct glusterd *glusterd, const gfid_t *node) nowait;
/* Whether a name or address stands for a floating address. Waits for the name service. */
bool host_is_floating(struct glusterd *glusterd, const char *host);
#define FLOATING_HOST_REFUSAL "%s is a floating address. Use the server's own name or address"
/* The server of the pool that has this name or address. -ENOENT. Waits for the name service. */
must_check int server_of_host(struct glusterd *glusterd, const char *host, gfid_t *ret_node);
/* The same, but also asks the connected peers for addresses that the pool has not recorded. */
must_check int server_identify(struct glusterd *glusterd, const char *host, gfid_t *ret_node);
command_fn host_is_here;
/* bricks_wait on every connected server that has a brick of volume. */
must_check int servers_wait_bricks(struct glusterd *glusterd, const struct volume *volume,
                                   uint64_t until_ns, char error[BRICKS_ERROR_SIZE]);
