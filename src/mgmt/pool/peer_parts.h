/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the files that implement peers.h share. glusterd has one lane, so this state needs no lock
 * between waits; the mutex serves the condition. */
#pragma once

#include "mgmt/pool/peer_transfer.h"
#include "mgmt/pool/peers.h"

enum {
    PEER_CALL_LIMIT_S = 10,
    PEER_DIFFERENCE_SIZE = 640,
    PEER_MESSAGE_BYTES_MAX = 8 << 20 /* less than a connection takes as a reply */
};

struct peers {
    struct glusterd *glusterd;
    struct tls_config *tls;
    struct rpc_server *server;
    const struct peers_callbacks *callbacks;
    LIST_HEAD(, peer_link) links;
    struct transfers transfers; /* from other servers */
    struct fgroup fibers;
    pthread_mutex_t mutex;
    struct fcond changed;
    bool is_ending;
    char difference[PEER_DIFFERENCE_SIZE]; /* that keeps the pool from forming, or "" */
};

/* peers.c: that server has greeted us, so a connection to it is worth trying now. */
void peers_heard_from(struct peers *peers, const gfid_t *node) nowait;

/* peer_hello.c. Connects client to host. -EPROTONOSUPPORT: it runs GlusterFS. */
must_check int peer_connect(struct peers *peers, struct rpc_client *client, const char *host);
must_check int peer_greet(struct peers *peers, struct rpc_client *client, bool is_probe,
                          struct peer_hello *ret_hello);
json_t *peer_hello_to_json(const struct peer_hello *hello) nowait;
must_check int peer_hello_of_json(const json_t *json, struct peer_hello *ret_hello) nowait;
/* Whether the host passes management TLS, where /var/lib/glusterd/secure-access demands it. */
bool peer_is_certified(struct peers *peers, const struct env_address *address);

/* peer_server.c */
must_check int peer_server_new(struct peers *peers);

/* peer_epoch.c. Sends our epoch to a peer that is behind (then: true), or leaves the pool if
 * the peer knows that this server was detached. */
bool peer_epoch_reconcile(struct peers *peers, const struct peer_hello *hello);
/* The receiving side. is_member: the sender is one; otherwise this server must be unused. */
must_check int peer_epoch_install(struct peers *peers, const json_t *exported, bool is_member);

/* peer_form.c. Compares the peers' configurations with ours; one of them forms the pool. */
void peer_form_try(struct peers *peers, const struct config *now);
