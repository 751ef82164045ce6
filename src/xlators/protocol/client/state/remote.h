/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/client: what its floors share. See client.c for promises and order of locks. */
#pragma once

#include <errno.h>
#include <sys/queue.h>

#include "core/dict.h"
#include "core/env.h"
#include "core/sync.h"
#include "graph/fop_call.h"
#include "graph/locks/table.h"
#include "rpc/client.h"
#include "rpc/mgmt.h"
#include "xlators/protocol/client/state/bulk.h"

/* Where to connect to and as whom; replaced as a whole when options change. */
struct remote_target {
    char *host, *path, *subvolume; /* path: of a unix socket */
    uint16_t port;                 /* 0: ask glusterd */
    int family;
    enum rpc_bind bind;
    struct dict *options;          /* SETVOLUME's: every option of the volume, verbatim */
    struct tls_config *tls;        /* of the brick; NULL: it does not speak TLS */
};

enum { BOOTS_KNOWN = 8 };
enum remote_told { TOLD_NOTHING, TOLD_UP, TOLD_DOWN };

/* Under remote.mutex. */
struct remote_pause {
    bool is_running;
    bool must_reconnect; /* once the gate is shut */
    bool is_configured;  /* the volfile says that the brick is moving */
    uint32_t generation; /* the connection that is about to end; or 0 */
    uint64_t unconfirmed_id, until_ns;
};

/* Of the cache's leases. A wide lock ends with it. */
struct cache_term {
    uint32_t generation; /* the connection whose brick grants leases; 0: none does */
    uint64_t resets;     /* how often the whole cache has been dropped, as after a lost lock */
    uint64_t until_ns;
};

/* Each group belongs to one floor; the floors above it may use it too. */
struct remote {
    /* options */
    char *remote_host, *remote_subvolume, *transport_type, *address_family, *connect_path;
    char *username, *password, *subdir_mount, *bequests;
    int64_t remote_port, keepalive_s, keepalive_interval_s, keepalive_count, user_timeout_s;
    int64_t event_threads, first_epoch, restored_epoch, departed_s, renewed_epoch;
    int64_t same_bricks_epoch;
    bool is_moving;
    uint64_t frame_timeout_ns, ping_timeout_ns, transport_timeout_ns;
    _Atomic bool filter_o_direct, send_gids, strict_locks;
    _Atomic bool prefers_rdma;
    bool keepalive, bind_insecure, uses_tls, requires_rdma;

    struct xlator *xl;

    struct { /* connection/ */
        struct rpc_client *rpc;
        _Atomic uint32_t generation;      /* of the connection that serves; 0: none does */
        _Atomic uint32_t era;             /* counts how often a brick began anew with us */
        _Atomic uint32_t boot;            /* counts how often the brick's host began anew */
        _Atomic bool has_session;         /* the brick keeps ours when a connection ends */
        _Atomic bool knows_marks;         /* see fop/mapping_mark.h */
        _Atomic bool uses_locks;
        _Atomic unsigned withdrawals_begun, withdrawals_ended; /* of waits for a lock */
        _Atomic bool is_same_host;        /* connected by a unix socket, with a lease channel */
        _Atomic bool is_rdma;
        _Atomic bool is_watched_closely;
        _Atomic uint64_t awaits_room_until_ns;
        _Atomic uint64_t boot_digest;     /* of boot_id and mount_id */
        uint64_t boot_end_ns[BOOTS_KNOWN]; /* when we last saw the host in boot n % BOOTS_KNOWN */
        char *identity;                   /* process-uuid up to RECON_NO */
        gfid_t session;                   /* by which a brick knows us again, for our whole life */

        /* the connector's */
        uint64_t rdma_retry_ns;           /* after a timeout, none tries it before */
        bool skips_rdma;                  /* the next connection does not try it */
        int rdma_failure;                 /* the latest that was logged */
        bool has_key, is_plain;           /* of the connection (secure.h) */
        uint64_t key_look_ns;
        uint32_t handshakes;
        int last_failure;                 /* already logged */

        /* under the mutex */
        struct remote_target target;
        int64_t epoch, announced_epoch;   /* epoch.h: of the graph, and as the brick has it */
        struct remote_pause pause;
        struct remote_lineage {           /* lineage.h */
            uint64_t share;               /* of the graph's lineage.boots */
            _Atomic bool is_unsupported;  /* by the brick, as of the latest handshake */
        } lineage;
        bool is_stopping;
        bool is_frozen;                   /* for a hand-over */
        uint64_t left_ns;                 /* when the latest connection that served ended */
        uint64_t patience_ns; /* calls wait for a connection until then; 0: they do not */
    };

    struct { /* files/; under the mutex */
        LIST_HEAD(, remote_fd) fds;
        LIST_HEAD(, remote_fd) released;  /* between connections, to be told to the next */
        uint32_t numbers_generation;      /* the brick keeps the files that have numbers of it */
    };

    struct { /* locks/; under the mutex */
        struct lock_brick brick;          /* its grants change only under the mutex */
        LIST_HEAD(, late_lock) left_locks; /* asked for, but nobody waits */
        LIST_HEAD(, late_lock) owed;      /* the same of former connections: to be given back */
        LIST_HEAD(, lock_request) lock_requests;
        LIST_HEAD(, lock_doubt) doubts;   /* whose locks the brick may not have as we know them */
        unsigned doubt_count;
        struct wide_locks {
            LIST_HEAD(, wide_lock) list;
            LIST_HEAD(, lock_user) users; /* requests under way that may change an owner's locks */
            unsigned count;
            struct fcond ended;           /* a wide lock, or a request for one */
            uint64_t granted, local_answers;
        } wide;
    };

    struct { /* calls/ */
        struct remote_bulk bulk;
        struct names *names;              /* what names lately meant */
        _Atomic uint32_t bounded_generation; /* expiry.c */

        /* under the mutex */
        struct brick_clock {              /* expiry.c */
            int64_t ahead_ns;             /* at least so far ahead of ours, when it was read */
            uint64_t read_ns;             /* 0: the brick does not report it */
        } clock;
        TAILQ_HEAD(, append) appends;     /* without an answer, the oldest first */
        uint64_t append_count;
    };

    struct { /* cache/ */
        struct cache *cache;              /* cache.h */
        struct anonymous_slot *_Atomic anonymous_slots; /* leased_io.c; or NULL */
    };

    struct { /* the top floor */
        _Atomic enum vouching vouching;
        _Atomic uint64_t retry_ns;        /* the latest pause between two attempts, for dumps */

        /* the connector's */
        gfid_t resume_token;              /* from its latest handshake */
        int64_t mount_id;                 /* of the brick's disk; 0: unknown */
        gfid_t boot_id;                   /* by which we know that its host began anew */
        uint32_t life;                    /* the handshake with which our session began */
        char *volume_id;                  /* as the brick told it; text */
        bool owes_reclaimed;              /* the brick has not heard that we have all of it */
        enum remote_told told;            /* what the parents know */

        /* under the mutex */
        bool has_moved; /* the target has changed since the current attempt to connect began */
        bool connector_runs;
        bool is_session_changing;         /* a hand-over must wait */
        bool child_is_down;               /* the brick said so (CHILD_DOWN callback) */
        uint64_t silent_ns; /* since when the one that ended was silent; 0: it was not */
    };

    /* Most calls write these, so they are kept apart from what every call reads. */
    pthread_mutex_t mutex;
    struct fcond changed; /* generation, child_is_down, is_stopping, connector_runs */
    _Atomic uint64_t calls, replays;
};

/* For assertions: it is also true while another thread has the mutex. */
static inline bool remote_is_locked(struct remote *remote)
{
    return pthread_mutex_trylock(&remote->mutex) == EBUSY;
}
