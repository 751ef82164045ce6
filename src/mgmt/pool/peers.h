/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* This server's connections to the other members of its pool: JSON commands over mutual TLS, on the
 * port after glusterd's own (docs/spec/mortar-pool.md).
 *
 *     peers_follow(peers, now);                                  // after every change
 *     ret = peers_call(peers, &node, request, until_ns, &reply);
 */
#pragma once

#include "mgmt/base/address.h"
#include "mgmt/glusterd.h"
#include "mgmt/pool/pool.h"

enum peer_state {
    PEER_DOWN,
    PEER_GLUSTERFS, /* its glusterd is GlusterFS's */
    PEER_TOO_OLD,   /* its glusterd is of a release that cannot share a pool with this one */
    PEER_REJECTED,  /* one side does not know the other's key */
    PEER_DIVERGED,  /* after `pool survive`, both sides have made changes */
    PEER_JOINING,   /* trusted, but not in our epoch yet */
    PEER_UP,
};

/* Follows a server's name. */
#define PEER_TOO_OLD_TEXT "runs Mortar 0.8 or earlier, which cannot share a pool with this release"
#define PEER_UPGRADE_ADVICE                                                                        \
    "Upgrade with a stop: install this release on all servers, stop every glusterd, run "          \
    "'gluster-daemons stop' on each, and start glusterd again"

enum {
    RELEASE_SIZE = 16
};

/* What a server says of itself to whoever greets it. */
struct peer_hello {
    gfid_t node;
    char key[MEMBER_KEY_SIZE];
    struct epoch epoch;
    uint64_t index; /* of its configuration */
    struct log_status log;
    bool lists_us, accepts_us;                 /* it has a member with our UUID, with our key */
    bool is_unused;                            /* it has no peers and no volumes */
    bool is_joinable;                          /* and would join us */
    char release[RELEASE_SIZE];                /* "" before 0.9 */
    char our_name[MEMBER_NAME_SIZE];           /* by which it can reach us; only for a probe */
    char unaccepted_address[INET6_ADDRSTRLEN]; /* ours, if it does not accept our probe */
};

bool peer_hello_is_too_old(const struct peer_hello *hello) nowait;

static inline uint16_t peer_port(const struct paths *paths)
{
    return (uint16_t)(paths->listen_port + 1);
}

/* What the floors above do for the pool. */
struct peers_callbacks {
    /* About once a second while the server has peers. Without peers it runs once more, and then for
     * as long as it returns true. */
    bool (*upkeep)(struct glusterd *glusterd);
    /* After each attempt to greet a peer. */
    void (*greeted)(struct glusterd *glusterd, const struct config *config);
    /* Replies to a member's request for a step. */
    json_t *(*serve_step)(struct glusterd *glusterd, const json_t *envelope);
};

/* The callbacks must outlive the peers. */
must_check int peers_new(struct glusterd *glusterd, const struct peers_callbacks *callbacks,
                         struct peers **ret_peers);
must_check int peers_listen(struct peers *peers, const struct env_address *address);
void peers_follow(struct peers *peers, const struct config *now) nowait;
/* Closes all connections and waits for their fibers. Later calls fail. NULL is fine for both. */
void peers_end(struct peers *peers);
void peers_free(struct peers *peers);

/* ret_hello (or NULL) is valid from PEER_TOO_OLD on. */
enum peer_state peers_state(struct peers *peers, const gfid_t *node, struct peer_hello *ret_hello)
    nowait;
static inline bool peer_is_usable(enum peer_state state)
{
    return state >= PEER_JOINING;
}
/* By how many changes that server, which may be this one, has lagged behind a connected member for
 * several seconds. Usually 0. */
uint64_t peers_lag(struct peers *peers, const gfid_t *node) nowait;
/* Greets the peers again and waits for the results, for a few seconds at most. */
void peers_refresh(struct peers *peers);
/* For a few minutes, that peer is looked for at `host` first. */
void peers_redirect(struct peers *peers, const gfid_t *node, const char *host) nowait;
/* -ENOTCONN: the peer is not usable. */
must_check int peers_call(struct peers *peers, const gfid_t *node, const json_t *request,
                          uint64_t until_ns, json_t **ret_reply);
/* A message of the log. It is dropped if the peer is not usable, or if it is large and another
 * large one is on its way. */
void peers_send(struct peers *peers, const gfid_t *node, json_t *message) nowait;
/* Greets any server, member or not. -EPROTONOSUPPORT: it runs GlusterFS. */
must_check int peers_visit(struct peers *peers, const char *host, struct peer_hello *ret_hello);

/* --- peer_quorum.c ---------------------------------------------------------------------------- */
bool peers_have_majority(struct peers *peers, const struct config *config) nowait;
/* Whether this server leads a majority, or is alone. */
bool peers_is_leader(struct glusterd *glusterd, const struct config *config) nowait;
/* 0, or -ENOLINK: the pool takes no changes now. */
must_check int peers_may_commit(struct peers *peers) nowait;
/* Why it does not, and what to do: a JSON string. */
json_t *peers_explain(struct peers *peers) nowait;
/* What to do when that server lists this one under another key: a JSON string. */
json_t *peer_explain_rejection(const char *host) nowait;
/* Before a change: refreshes, and applies what the connected peers have applied. */
void peers_catch_up(struct peers *peers);

/* --- peer_epoch.c, peer_form.c ---------------------------------------------------------------- */
/* Gives a vote to the suspended members that are up to date. */
must_check int peers_restore_votes(struct peers *peers);
/* Turns the peers from GlusterFS's files into a pool with the configuration `wanted`. All but its
 * suspended members must run Mortar (-ENOLINK) and, if must_agree, have the same (-ENOTUNIQ). */
must_check int peers_form(struct peers *peers, const struct config *wanted, bool must_agree);
