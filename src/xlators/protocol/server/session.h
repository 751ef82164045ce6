/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/server: what its parts share: the translator's state and that of a client that has
 * shaken hands. See server.c for promises and order of locks. */
#pragma once

#include "core/gids.h"
#include "graph/fop_call.h"
#include "rpc/refusals.h"
#include "rpc/server.h"
#include "xlators/protocol/server/answers.h"
#include "xlators/protocol/server/brick_identity.h"
#include "xlators/protocol/server/bulk/bulk.h"
#include "xlators/protocol/server/busy_time.h"
#include "xlators/protocol/server/compat/block_cuts.h"
#include "xlators/protocol/server/compat/open_retries.h"
#include "xlators/protocol/server/compat/placement.h"
#include "xlators/protocol/server/epoch.h"
#include "xlators/protocol/server/fdtable.h"
#include "xlators/protocol/server/later.h"
#include "xlators/protocol/server/leases/cache_holders.h"
#include "xlators/protocol/server/migration/tracker.h"
#include "xlators/protocol/server/secure/keyring.h"
#include "xlators/protocol/server/sessions.h"
#include "xlators/protocol/server/stages.h"
#include "xlators/protocol/server/standing.h"
#include "xlators/protocol/server/tidings.h"
#include "xlators/protocol/server/top/meter.h"

struct server {
    /* options */
    char *transport_type, *bind_address, *listen_path, *address_family, *client_volume_filename;
    int64_t listen_port, listen_backlog, outstanding_max;
    _Atomic int64_t anonuid, anongid, gid_timeout_s;
    int64_t inode_lru_limit;
    int64_t keepalive_s, keepalive_interval_s, keepalive_count, event_threads;
    uint64_t user_timeout_ns;
    _Atomic bool allow_insecure, root_squash, all_squash, manage_gids, strict_auth_accept;
    _Atomic bool dynamic_auth, direct_lease, kernel_passthrough, cache_lease;
    bool keepalive, uses_tls, requires_rdma;

    struct mistaken_client mistaken;
    struct refusals refusals;
    struct rpc_server *rpc;
    struct rpc_rdma_service *rdma; /* NULL: the transport-type does not include it */
    struct sessions kept;
    struct keyring keyring;
    struct gids_cache gids;        /* of this host's users, with manage-gids */
    struct xlator nowhere;         /* what an export becomes that the graph has no more */
    _Atomic bool child_is_up;
    _Atomic uint32_t rules;        /* counts changes of options, who may mount among them */
    char boot[UUID_TEXT_SIZE];     /* of this host, for clients */
    struct later_lane later[LANES_MAX]; /* those who wait for locks */
    struct tidings tidings;
    struct trackers trackers;
    _Atomic uint32_t glusterfs_sessions; /* until the last request of each has ended */
    _Atomic int32_t omissions;           /* compat/omission.c */
    struct placement placement;
    struct open_retries open_retries;
    struct epochs epochs;
    struct stamp_clock stamp;
    struct busy_time busy;
    struct top_meter top;
    struct server_bulk bulk;
    struct cache_holders cache;
    _Atomic bool admits_glusterfs;
    struct same_host *same_host;   /* NULL: all clients use the configured transport */
    _Atomic unsigned suspended_rights; /* enum bypass: not granted for a while after a recall */
    _Atomic uint64_t suspended_until_ns;
    _Atomic uint64_t sessions, resumed, requests;
    _Atomic uint64_t compounds[FOP_COUNT]; /* that have run all their steps */
};

/* A client's state from its handshake on. It ends with its connection, after the last request; or,
 * when the client said who it is, some time later (sessions.h). */
struct session {
    _Atomic uint32_t refs;         /* its owner's, and one for each request that runs */
    struct xlator *server, *export_;
    char *brick;                   /* export_'s name, also when it is not exported any more */
    struct client *client;
    struct inode *subdir;          /* what the client takes for the root, or NULL */
    char *subdir_path;             /* as it asked for it, or NULL */
    _Atomic uint32_t rules;        /* server->rules by which it was accepted */
    _Atomic uint32_t unresolved_rules; /* newer ones that gave AUTH_UNRESOLVED, and: */
    _Atomic uint64_t resolve_again_ns;
    struct session_placement *placement; /* of a GlusterFS client, or NULL */
    struct rights rights;          /* of its latest connection */
    struct confinement *confinement; /* with rights.is_confined, or NULL */
    struct routes routes;
    struct block_cuts cuts;
    struct fdtable fds;
    struct session_epoch epoch;
    gfid_t ticket;                 /* of its latest connection (bulk/store.h), or null */
    struct session_login {         /* as presented; checked again when the rules change */
        char *user, *password;
        uint32_t rules;            /* by which client->trusted was decided */
        bool is_revoked;           /* it was valid once */
    } login;
    struct cache_holder *cache;    /* of its connection, or NULL; under server->cache.mutex */
    _Atomic int32_t omission_side; /* what its connection adds to server->omissions */
    _Atomic bool is_local;         /* it has had a lease channel */
    char version[16];              /* of Mortar, as it said at first; or "" */
    int64_t uid;                   /* of its process, as it says; -1: unknown */
    int64_t pid;                   /* likewise, on its own host; 0: unknown */
    uint32_t recoveries;           /* of its mount; reported until the next */
    uint64_t recovery_shown_ns;
    _Atomic bool has_timed_sync;   /* see TIMED_SYNC_KEY */
    _Atomic int32_t local_pid;     /* of the process at its other end */

    struct identity identity;      /* of one that can come back; as all that follows */
    struct answers answers;
    uint64_t life;                 /* the turn in which it began: what the client knows it by */
    _Atomic bool has_locked;
    _Atomic bool has_internal_locks; /* its latest connection has used inodelk or entrylk */
    _Atomic bool is_resting;         /* but not since STANDING_REST */
    /* server->kept.mutex: */
    LIST_ENTRY(session) of_server;
    TAILQ_ENTRY(session) link;
    struct rpc_conn *conn;         /* NULL: it is away */
    bool is_claimed, is_away, is_evicted;
    bool is_settled;               /* its successor has inherited all that it wants */
    enum { HEARD, UNHEARD, SILENT } silence; /* UNHEARD: those below are to be told */
    uint64_t yield_ns;             /* UNHEARD: not before this time */
    uint64_t due_ns;               /* away: when it ends */
    uint64_t heir_due_ns;          /* away: until when its locks keep it for a successor */
    uint64_t left_ns;              /* when its latest connection ended */
};

struct session *session_new(struct xlator *server, struct xlator *export_, struct client *client,
                            struct inode *subdir)
    nowait; /* takes the references; NULL: no memory */
struct session *session_ref(struct session *session) nowait;
void session_unref(struct session *session);
AUTO_DEFINE(session, session_unref)
/* The client is gone: locks and fds go. The reference stays the caller's. */
void session_end(struct session *session);

/* server.c: leaves *ret_config alone if these options have no TLS. */
must_check int server_tls_config(const struct option_set *set, struct tls_config **ret_config);

/* exports.c: the child of that name, or NULL. */
struct xlator *server_export(const struct xlator *xl, const char *name) nowait;
/* The graph was edited: sessions stay with the export of their name. */
void server_resume(struct xlator *xl) nowait;
void server_nowhere_init(struct xlator *xl) nowait;

/* report.c: clients, their open files, calls under way. */
int server_ask(struct xlator *xl, const char *what, const struct json_t *request,
               struct json_t *answer);

extern const struct rpc_program server_fop_program;       /* serve.c */
void serve_refused(struct rpc_request *req) nowait;       /* rpc_server_config.refuse */
stage_fn reply_cache_stage;
void serve_count_waiting(struct xlator *xl);              /* for top_meter_ask */
extern const struct rpc_program server_handshake_program; /* handshake.c */

/* false: its options decide who a caller is, whatever the client's kernel has permitted. */
bool session_honours_vouching(const struct session *session) nowait;
bool session_squashes(const struct session *session) nowait; /* root, or everybody */
/* Fills call from the request's credential. true: it was squashed, as the options say, and is in no
 * groups. */
bool session_call(struct session *session, const struct rpc_request *req, struct call *call) nowait;
