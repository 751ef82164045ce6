/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* protocol/client: what its parts share. See client.c for promises and order of locks. */
#pragma once

#include <sys/queue.h>

#include "core/dict.h"
#include "core/env.h"
#include "core/sync.h"
#include "graph/fop_call.h"
#include "graph/locks/table.h"
#include "graph/upcall.h"
#include "rpc/client.h"
#include "rpc/mgmt.h"
#include "xlators/protocol/client/calls/bulk.h"
#include "xlators/protocol/client/connection/pause.h"
#include "xlators/protocol/client/locks/wide_locks.h"

enum { FOP_PROGRAM = 1298437, FOP_VERSION = 400, FD_ANONYMOUS = -2, FD_NONE = -1 };
enum { OFFERED_MAX = 64 * 1024 * 8 }; /* numbers from here on do not fit into a handshake */
enum { LK_GETLK = 0, LK_SETLK = 1, LK_SETLKW = 2, LK_RESLKW = 4 };

struct lease_demand { /* leased_io.c */
    _Atomic unsigned uses;   /* reads and writes that found no lease */
    _Atomic uint64_t due_ns; /* no lease is requested before then */
};

/* An open file at the brick. Lives in the fd's slot and, while it has a number, in the remote's
 * list, so that it can be opened anew on the next connection. */
struct remote_fd {
    LIST_ENTRY(remote_fd) link;
    unsigned refs;          /* remote's mutex, as all that follows */
    struct fd *fd;          /* whose slot it is; NULL once that is released */
    gfid_t gfid;
    uint32_t flags;         /* of OPEN: without O_CREAT, O_EXCL, O_TRUNC */
    bool is_dir, is_released, is_deferred;
    _Atomic bool is_bad;    /* a lock that may have protected it is lost */
    _Atomic bool was_listed; /* of a directory: it has been read from its start */
    int64_t number;
    uint32_t generation;    /* of the connection on which the number counts; 0: on none */
    uint32_t renewed;       /* on which connection it got another number, once */
    struct unsynced *_Atomic written; /* its inode's, once it was written through this one */
    uint32_t losses_before; /* of those, what was lost before that */
    struct held_lease *lease;       /* a cache pointer of graph/leases/held_lease.h */
    struct lease_demand demand;
    _Atomic uint64_t served_at;     /* the cache's count of resets when the brick last served it */
    uint32_t uid, gid;      /* who opened it */
    uint32_t group_count, groups[];
};
LIST_HEAD(remote_fds, remote_fd);

/* What asks for locks or gives them up, and is under way; on its fiber's stack. */
struct lock_request {
    LIST_ENTRY(lock_request) link;
    const void *args;
    struct lkowner owner;
    gfid_t gfid;
    bool is_undone;         /* a late lock of its owner was given back, and its own with that */
};

/* What an operation needs to know of the connection that it uses. */
struct visit {
    uint32_t generation;    /* of the RPC client's connections */
    uint32_t era;           /* of the brick's memory of us */
    uint32_t boot;          /* of its host's memory; 0: it does not say */
    uint32_t xid;           /* of the latest attempt's request */
};

/* What became of a request. */
enum fate {
    ANSWERED,
    UNSENT,                 /* the brick has not seen it */
    LOST,                   /* it may have been done, or not */
};

/* Between the tries of a request that a connected brick refuses: it has no memory for it, or had
 * none for the answer. */
struct moments {
    uint64_t until_ns, next_ns; /* all zero: none has passed */
};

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

struct remote {
    /* options */
    char *remote_host, *remote_subvolume, *transport_type, *address_family, *connect_path;
    char *username, *password, *subdir_mount, *bequests;
    int64_t remote_port, keepalive_s, keepalive_interval_s, keepalive_count, user_timeout_s;
    int64_t event_threads, first_epoch, restored_epoch, departed_s, renewed_epoch;
    int64_t same_bricks_epoch;
    bool is_moving;
    _Atomic int64_t idle_timeout_s;
    uint64_t frame_timeout_ns, ping_timeout_ns, transport_timeout_ns;
    _Atomic bool filter_o_direct, send_gids, strict_locks;
    _Atomic bool prefers_rdma;
    bool keepalive, bind_insecure, uses_tls, requires_rdma;

    struct xlator *xl;
    struct rpc_client *rpc;
    char *identity;                   /* process-uuid up to RECON_NO */
    gfid_t session;                   /* by which a brick knows us again, for our whole life */
    gfid_t resume_token;              /* from its latest handshake. The connector's */
    _Atomic uint32_t generation;      /* of the connection that serves; 0: none does */
    _Atomic uint32_t era;             /* counts how often a brick began anew with us */
    _Atomic uint32_t boot;            /* counts how often the brick's host began anew */
    int64_t mount_id;                 /* of the brick's disk; 0: unknown. The connector's */
    gfid_t boot_id;                   /* by which we know. The connector's */
    _Atomic uint64_t boot_digest;     /* of boot_id and mount_id */
    uint64_t boot_end_ns[BOOTS_KNOWN]; /* when we last saw the host in boot n % BOOTS_KNOWN */
    _Atomic enum vouching vouching;
    _Atomic bool has_session;         /* the brick keeps ours when a connection ends */
    _Atomic bool uses_locks;
    struct anonymous_slot *_Atomic anonymous_slots; /* leased_io.c; or NULL */
    _Atomic bool is_same_host;        /* connected by a unix socket, with a lease channel */
    _Atomic bool is_rdma;
    uint64_t rdma_retry_ns;           /* after a timeout, none tries it before. The connector's */
    bool skips_rdma;                  /* the next connection does not try it. The connector's */
    int rdma_failure;                 /* the latest that was logged. Likewise */
    bool has_key, is_plain;           /* of the connection (secure.h). The connector's */
    uint64_t key_look_ns;
    _Atomic bool is_watched_closely;
    _Atomic uint32_t bounded_generation; /* expiry.c */
    _Atomic bool is_idle, was_used;   /* idle.h */
    _Atomic int64_t holds;            /* calls, internal locks and leases that keep it open */
    struct cache *cache;              /* cache.h */
    struct remote_bulk bulk;
    struct names *names;              /* what names lately meant */

    pthread_mutex_t mutex;            /* what follows */
    struct remote_target target;
    struct brick_clock {              /* expiry.c */
        int64_t ahead_ns;             /* at least so far ahead of ours, when it was read */
        uint64_t read_ns;             /* 0: the brick does not report it */
    } clock;
    bool has_moved; /* the target has changed since the current attempt to connect began */
    struct remote_fds fds, released;  /* released: between connections, to be told to the next */
    struct lock_brick brick;          /* its grants change only under the mutex */
    LIST_HEAD(, late_lock) left_locks; /* asked for, but nobody waits */
    LIST_HEAD(, late_lock) owed;      /* the same of former connections: to be given back */
    LIST_HEAD(, lock_request) lock_requests;
    LIST_HEAD(, lock_doubt) doubts;   /* whose locks the brick may not have as we know them */
    unsigned doubt_count;
    struct wide_locks wide;
    TAILQ_HEAD(, append) appends;     /* without an answer, the oldest first */
    uint64_t append_count;
    uint32_t numbers_generation;      /* the brick keeps the files that have numbers of it */
    int64_t epoch, announced_epoch;   /* epoch.h: of the graph, and as the brick has it */
    struct remote_pause pause;
    struct remote_lineage {           /* lineage.h */
        uint64_t share;               /* of the graph's lineage.boots */
        _Atomic bool is_unsupported;  /* by the brick, as of the latest handshake */
    } lineage;
    bool is_stopping, connector_runs;
    bool is_frozen, is_session_changing; /* handover.h */
    bool child_is_down;               /* the brick said so (CHILD_DOWN callback) */
    uint32_t handshakes, life;        /* life: the handshake with which our session began */
    _Atomic uint64_t retry_ns;        /* the latest pause between two attempts, for dumps */
    uint64_t left_ns;                 /* when the latest connection that served ended */
    uint64_t silent_ns;               /* since when that one had been silent; 0: it was not */
    uint64_t patience_ns;             /* calls wait for a connection until then; 0: they do not */
    struct fcond changed;             /* generation, child_is_down, is_stopping, connector_runs */
    char *volume_id;                  /* as the brick told it; text. The connector's */
    bool owes_reclaimed;              /* the brick has not heard that we have all of it. Likewise */
    enum remote_told told;            /* what the parents know. The connector's */
    int last_failure;                 /* already logged. The connector's */
    _Atomic uint64_t calls, replays;
};

/* connect.c: the fiber that gets, and keeps getting, a connection. It alone tells the parents. */
void remote_connector(void *remote);
void remote_target_fini(struct remote_target *target);
must_check int remote_target_copy(struct remote_target *to, const struct remote_target *from);
/* Waits until the brick can be called. -ENOTCONN: it is away for too long; -EINTR: the caller
 * leaves. can_interrupt: any signal makes it leave, not only its death. */
must_check int remote_wait_serving(struct remote *remote, const struct call *call,
                                   bool can_interrupt, struct visit *ret_visit);
/* Lets one pass. -ENOTCONN: it went on for too long; -EINTR as above. */
must_check int remote_wait_moment(const struct call *call, bool can_interrupt,
                                  struct moments *moments);
/* SET_LK_VER. -EREMOTEIO: the brick refuses to hear it. */
must_check int remote_set_lock_version(struct remote *remote, uint32_t version, uint64_t until_ns,
                                       uint32_t generation);
/* What serves now, if anything does. */
struct visit remote_visit(const struct remote *remote) nowait;
/* From now on pings at least once a second and drops a connection that is silent for 3.5 s: another
 * replica can take over, or other clients may be waiting for our internal locks. */
void remote_watch_closely(struct remote *remote) nowait;
/* Until the next remote_watch_closely, pings only while a call is outstanding. */
void remote_rest(struct remote *remote) nowait;
/* The translator's link and disconnect hooks. */
struct xlator_link remote_link(struct xlator *xl) nowait;
void remote_disconnect(struct xlator *xl, uint32_t connection) nowait;
void remote_disconnected(struct rpc_client *rpc);
/* Until when calls wait for the brick that was lost, by the options of now. */
void remote_patience_set_locked(struct remote *remote) nowait;
void remote_callback(struct rpc_client *rpc, const struct rpc_header *header, struct reader *body);

/* upcall.c */
enum { /* of RPC_CALLBACK_PROGRAM */
    CALLBACK_INVALIDATION = 5, CALLBACK_CHILD_UP = 6, CALLBACK_CHILD_DOWN = 7, CALLBACK_RECALL = 8
};
/* -EOPNOTSUPP: the callback is another one. */
must_check int upcall_read(struct reader *body, uint32_t procedure, struct upcall *ret_upcall);

/* remote_fd.c */
/* Remembers that fd is `number` at the brick, opened by call's user; -ENOMEM. */
must_check int remote_fd_add(struct remote *remote, const struct call *call, struct fd *fd,
                             bool is_dir, int64_t number, uint32_t generation);
/* Lists fd without opening it. It is opened when that is needed, or by remote_fds_open_deferred. */
must_check int remote_fd_defer(struct remote *remote, const struct call *call, struct fd *fd,
                               bool is_dir) nowait;
/* Whether the brick has never heard of it, and no lock can be involved. */
/* Its open is sent after all. */
void remote_fd_undefer(struct remote *remote, struct fd *fd) nowait;
bool remote_fd_is_deferred(struct remote *remote, struct fd *fd) nowait;
/* The number by which the brick knows fd on that connection; FD_ANONYMOUS where the operation may
 * do without. -EBADFD: the brick has no such open file, and op needs one. May open it. */
must_check int remote_fd_number(struct remote *remote, const struct call *call, enum fop op,
                                struct fd *fd, uint32_t generation, int64_t *ret_number);
void remote_fd_release(struct remote *remote, struct remote_fd *rfd);
/* Before that: the brick is not to hear of it. */
void remote_fd_disown(struct remote *remote, struct remote_fd *rfd) nowait;
/* Opens those that have no number on a fresh connection. -ENOTCONN when it did not last. */
must_check int remote_fds_reopen(struct remote *remote, uint32_t generation);
/* The same for deferred opens only. The others have failed already, or are being sent. */
must_check int remote_fds_open_deferred(struct remote *remote, uint32_t generation, bool with_dirs);
/* The numbers that a brick is to keep for this new connection, as bits (server: fdtable_keep); to
 * free. -E2BIG: too many, it has to begin anew. */
must_check int remote_fds_offer(struct remote *remote, uint32_t generation, uint8_t **ret_bits,
                                uint32_t *ret_bytes) nowait;
/* The brick has none of them; it gives new numbers on this connection. */
void remote_fds_forget(struct remote *remote, uint32_t generation) nowait;
/* Tells the brick what was released while nobody could hear it. */
void remote_fds_release_locked(struct remote *remote, uint32_t generation) nowait;
void remote_fd_unref_locked(struct remote_fd *rfd) nowait;
struct remote_fd *remote_fd_ref(struct remote *remote, struct fd *fd) nowait; /* or NULL */
/* The brick does not serve that number any more, since it gave a lock that may have protected it to
 * others. Where nobody here has such a lock (he never heard of it, or gave it back), another number
 * is as good: true, fd gets one. */
must_check bool remote_fd_renew(struct remote *remote, struct fd *fd, int64_t number,
                                uint32_t generation) nowait;
/* The brick refuses the open file through which a lost lock was taken, and for one of fcntl, which
 * is its process's, all that is open of the file. */
void remote_fd_fail_locked(struct remote *remote, struct remote_fd *rfd, bool is_flock, int why)
    nowait;
/* The number that an unlock can still use; FD_NONE: there is none on that connection. */
int64_t remote_fd_number_to_unlock(struct remote *remote, struct fd *fd, uint32_t generation)
    nowait;
/* Those through which the brick has granted locks, with references. */
struct locked_files {
    struct remote *remote;
    struct locked_file {
        struct remote_fd *rfd;
        struct inode *inode;
    } *list;
    unsigned count;
};
#define LOCKED_FILES __attribute__((cleanup(locked_files_fini))) struct locked_files
must_check int remote_fds_with_locks(struct locked_files *files) nowait;
void locked_files_fini(struct locked_files *files) nowait;
unsigned remote_fds_count(struct remote *remote) nowait;

/* locks.c */
/* Around each request. ret is its result on that connection, and returned. Where that leaves open
 * what the brick did, the owner's locks there are made what we know of them, now or on the next
 * connection. */
void remote_lock_begin(struct remote *remote, struct lock_request *request, const struct call *call,
                       const struct fd *fd, const void *args) nowait;
int remote_lock_end(struct remote *remote, struct lock_request *request, enum fop op,
                    uint32_t generation, int ret) nowait;
/* The same without a request. */
void remote_owner_settle_locked(struct remote *remote, const struct lkowner *owner,
                                const gfid_t *gfid) nowait;
/* An owner's late lock is about to be given back. */
void remote_lock_undo_locked(struct remote *remote, const struct lkowner *owner,
                             const gfid_t *gfid) nowait;
/* On a connection that is about to serve. */
void remote_doubts_settle_locked(struct remote *remote, uint32_t generation) nowait;
void remote_doubts_forget(struct remote *remote) nowait;
/* The brick granted it. -EAGAIN: it has not got it any more, the lock has to be asked for again.
 * -ENOLCK: there is no memory to record it, so it has been given back. */
must_check int remote_lock_granted(struct remote *remote, const struct call *call,
                                   const struct lk_args *in, const struct visit *visit) nowait;
/* Before an unlock or a flush is sent: what the caller gives up is not asked for again. */
must_check int remote_lock_dropped(struct remote *remote, const struct call *call,
                                   const struct lk_args *in) nowait;
bool remote_locks_use_locked(struct remote *remote, const struct remote_fd *rfd) nowait;
bool remote_locks_flushed(struct remote *remote, const struct call *call, const struct fd *fd)
    nowait; /* whether the caller had any */
void remote_locks_released_locked(struct remote *remote, const struct remote_fd *rfd) nowait;
/* Whether there is a lock with whose loss it would fail. */
must_check bool remote_fd_has_locks_locked(struct remote *remote, const struct remote_fd *rfd)
    nowait;
/* Asks for those that the brick has forgotten. is_safe: it knows whether others had them
 * meanwhile. What cannot be had makes its file fail. -ENOTCONN. */
must_check int remote_locks_reclaim(struct remote *remote, const struct visit *visit, bool is_safe);
/* Before the brick leaves the graph: the locks that no staying brick has are lost. */
must_check int remote_locks_leave(struct remote *remote);
/* The brick has, or may have, granted what its caller did not wait for. Brings it back to what the
 * caller has in that range, as he knows. late->fd: one of the file; rfd: through which it was asked
 * for. false: he has nothing there, and an unlock will do. */
must_check bool remote_lock_restore_locked(struct remote *remote, const struct lock_row *late,
                                           const struct remote_fd *rfd, uint32_t generation) nowait;
/* The translator's refuses and renew hooks. */
bool remote_refuses(struct xlator *xl, struct fd *fd) nowait;
void remote_renew(struct xlator *xl, struct fd *fd) nowait;

/* unsynced.c */
/* The brick answered it, at that boot of its host. */
void unsynced_note(struct remote *remote, enum fop op, const void *args, uint32_t boot) nowait;
/* Whether it was written through fd, something went with the host's memory, and no fsync of fd has
 * said so. */
must_check bool unsynced_is_lost(struct remote *remote, struct fd *fd) nowait;
/* Around an fsync. They note what the brick's host has forgotten. */
void unsynced_begin(struct remote *remote, struct fd *fd) nowait;
void unsynced_end(struct remote *remote, struct fd *fd, bool is_synced) nowait;
/* The host has just begun anew: names the files that this matters to. */
/* Whether changes may not have been on the disk when the connection ended. */
bool unsynced_is_pending(struct remote *remote, struct inode *inode) nowait;
void unsynced_report(struct remote *remote) nowait;

/* names.c: which file a name meant when it was seen last, of the latest names only. */
must_check int names_new(struct names **ret_names) nowait;
void names_free(struct names *names) nowait;
void names_note(struct names *names, const gfid_t *parent, const char *name, const gfid_t *gfid)
    nowait;
void names_drop(struct names *names, const gfid_t *parent, const char *name) nowait;
must_check bool names_find(struct names *names, const gfid_t *parent, const char *name,
                           gfid_t *ret_gfid) nowait;

/* judge.c: an operation on names whose answer was lost is done again, or found to be done. */
bool judge_can(enum fop op, const void *args) nowait;
int judge_again(struct remote *remote, struct call *call, enum fop op, const void *args,
                void *reply, struct visit *visit, enum fate *ret_fate);

/* call.c */
int remote_any(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply);
/* One exchange on that connection, no questions about fds: numbers are given (NULL: it has none).
 * Returns what the brick says, or -errno. */
must_check int remote_exchange(struct remote *remote, struct call *call, enum fop op,
                               const void *args, const int64_t numbers[2], uint32_t generation,
                               void *reply, enum fate *ret_fate);
/* Whether ret is of a brick that refuses to serve this one, and is still connected. */
must_check bool remote_was_refused(const struct remote *remote, uint32_t generation,
                                   int ret) nowait;
/* For what a connection has to begin with, and may be done twice: asks until the brick has memory
 * for it. -ENOMEM: it has none for too long. */
must_check int remote_insist(struct remote *remote, struct call *call, enum fop op,
                             const void *args, const int64_t numbers[2], uint32_t generation,
                             void *reply);
/* The same with the numbers of the fds in args, and what has to be remembered of a success. */
must_check int remote_attempt(struct remote *remote, struct call *call, enum fop op,
                              const void *args, void *reply, struct visit *visit,
                              enum fate *ret_fate);
/* Its arguments, for bulk.c, which may need several requests for a READ or WRITE. */
struct attempt {
    struct remote *remote;
    struct call *call;
    enum fop op;
    void *reply;
    struct visit *visit;
    enum fate *fate;
};
/* One request. A WRITE with BULK_PAYLOAD_KEY goes without its payload. */
must_check int attempt_send(const struct attempt *attempt, const void *args);
must_check int attempt_read(struct attempt *attempt, const struct readv_args *in);
must_check int attempt_write(struct attempt *attempt, const struct writev_args *in);
/* What names mean after a success. */
void remote_note_names(struct remote *remote, enum fop op, const void *args, const void *reply);
/* Sends RELEASE or RELEASEDIR; never waits. */
void remote_send_release(struct remote *remote, const gfid_t *gfid, int64_t number, bool is_dir,
                         uint32_t generation) nowait;

/* left_lock.c */
bool lock_may_wait(enum fop op, const void *args) nowait;
/* rpc_call_run for such a request. Its caller can leave: a late grant is given back. */
must_check int left_lock_run(struct remote *remote, struct rpc_call *rpc_call, struct call *call,
                             enum fop op, const void *args, const int64_t numbers[2],
                             const struct rpc_cred *cred);
/* Goes on waiting for the same request, if its caller had left it. false: there is none. */
must_check bool left_lock_rejoin(struct remote *remote, struct call *call, enum fop op,
                                 const void *args, const int64_t numbers[2], uint32_t generation,
                                 void *reply, int *ret_result, enum fate *ret_fate);
/* Something of that owner's is about to be given back: what the brick may have granted him before
 * that is none. */
void left_locks_undo_locked(struct remote *remote, const struct lkowner *owner,
                            const gfid_t *gfid) nowait;
/* Gives back locks whose callers had left when their connection ended; is_kept: the brick still
 * has them. */
void remote_locks_give_back(struct remote *remote, uint32_t generation, bool is_kept) nowait;
