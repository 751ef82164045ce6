/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The management daemon that our volume file comes from: asks it, listens for its word that the
 * file changed, tells it where a brick listens. A connection that breaks is made again, with any of
 * the servers that the command line names or that a server has named.
 *
 *     ret = manager_new(&config, &manager);
 *     manager_add_server(manager, "server1", 24007);
 *     ret = manager_fetch(manager, &text, &bytes, error);
 *     ret = manager_serving(manager);              // a brick: registers its port
 */
#pragma once

#include <stdint.h>

#include "core/uuid.h"
#include "rpc/tls.h"

struct manager;

enum { MANAGER_ERROR_SIZE = 1280 }; /* for all of a refusal, which ends with a command */

struct manager_config {       /* its texts outlive the manager */
    const char *name;         /* of the process, in the log */
    const char *volfile_id;
    bool is_client;           /* a mount, or a program with the library */
    unsigned patience_s;      /* the first time, while no server can be reached */
    bool is_urgent;           /* programs wait: at first, a server that is slow is passed over */
    const char *brick_name;   /* a brick's path, and where it listens */
    uint16_t brick_port;
    enum tls_management secure_mgmt;
    void (*changed)(void *arg); /* the file may be another one; on a fiber, must not wait */
    void *arg;
};

must_check int manager_new(const struct manager_config *config, struct manager **ret_manager);
/* host: NAME, ADDRESS, [IPV6], each but a bare IPv6 address with an optional :PORT; or the path of
 * a unix socket, which may be relative if port is 0. A duplicate or empty one is ignored. */
void manager_add_server(struct manager *manager, const char *host, uint16_t port) nowait;
/* All that it knows, beginning with the one that has answered last. */
void manager_servers_each(const struct manager *manager,
                          void (*note)(const char *host, uint16_t port, void *arg), void *arg)
    nowait;
/* The first time from the first of the servers that gives it: waits until one can be reached,
 * patience_s at most; what one that is there says counts at once. Later from the one that we are
 * connected to; -ENOTCONN: to none now, and `changed` is called when we are again. On failure error
 * holds one line. */
must_check int manager_fetch(struct manager *manager, char **ret_text, size_t *ret_bytes,
                             char *error, size_t error_size);
/* The one that we are connected to, or were last: as it was added. */
const char *manager_server(const struct manager *manager) nowait;
/* Whether any server has answered a question, if only with a refusal. */
bool manager_was_answered(const struct manager *manager) nowait;
must_check int manager_volume_id(struct manager *manager, const char *name, gfid_t *ret_id);
must_check int manager_serving(struct manager *manager);
/* Whether the connection is lost. It is then made again without the usual pauses. NULL is fine. */
bool manager_hurry(struct manager *manager) nowait;
/* Bricks say that our volume file is outdated. If the server does not answer, or that goes on for
 * some seconds, it may be dead or cut off from the pool, and the next is tried. NULL is fine. */
void manager_doubt(struct manager *manager) nowait;
/* Whoever is asking gets -ENOTCONN; nothing is asked any more. */
void manager_end(struct manager *manager) nowait;
void manager_free(struct manager *manager); /* nobody may be asking */
