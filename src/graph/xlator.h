/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A translator: one node of a graph (DESIGN section 4). A type is a const table; see STYLE for a
 * whole one. Operations that a type leaves out are resolved, when the graph is built, to the
 * nearest descendant that has them, so they never enter it.
 *
 *     int ret = fop_writev(first_child(xl), call, in, out);     // graph/fop_call.h, generated
 */
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "core/auto.h"
#include "core/fiber.h"
#include "core/log.h"
#include "core/option.h"
#include "fop/call.h"
#include "fop/fop_types.h" /* generated: enum fop, X_args, X_reply, struct fops */
#include "graph/client.h"
#include "graph/inode.h"
#include "graph/lineage.h"
#include "graph/topology.h"

struct graph;
struct json_t;
struct latency;
struct lease_ops;
struct push;
struct xlator;

enum xlator_event {
    EVENT_CHILD_UP = 1,   /* upwards: this child can serve */
    EVENT_CHILD_DOWN,     /* upwards: it cannot */
    EVENT_CHILD_MODIFIED,
    EVENT_AUTH_FAILED,    /* upwards: the brick refused us, text says why; NULL: no TLS with it */
    EVENT_UPCALL,         /* upwards: data is a struct upcall (cache invalidation, ...) */
    EVENT_CACHE_RECALL,   /* upwards: data is a struct cache_notice (fop/cache_lease.h) */
};

/* A statedump, or .meta's private: sections of key=value lines. */
struct dump;
void dump_section(struct dump *dump, const char *format, ...) printf_like(2, 3);
void dump_value(struct dump *dump, const char *key, const char *format, ...) printf_like(3, 4);

/* What a brick does with call->vouched, as of its latest handshake. */
enum vouching {
    VOUCHING_UNKNOWN, /* it was never reached */
    VOUCHING_UNSUPPORTED, /* it is GlusterFS's */
    VOUCHING_IGNORED, /* because of options that can change */
    VOUCHING_HONOURED,
};

/* The state of the connection to one brick. */
struct xlator_link {
    uint32_t connection;  /* differs for every connection; 0: disconnected */
    uint32_t boot;        /* changes when the brick's host reboots; 0: unknown */
    uint64_t boot_digest; /* likewise, but the same in every client */
    bool is_mortar;       /* the brick supports Mortar's protocol extensions */
    bool runs_compounds;  /* it does, and is reached through protocol/server, which runs them */
    bool is_local;        /* the brick runs on this host */
    bool is_in_grace;     /* it has restarted, and cannot recall the cache leases from before */
    bool limits_reads;    /* the link from the brick has been full lately */
    bool awaits_room;     /* a request of ours has just been waiting for space on its disk */
    enum vouching vouching;
};

/* What the children of a translator with several have of each file. */
enum children_hold {
    CHILDREN_HOLD_OTHER,     /* different files, or nothing that the translator keeps consistent */
    CHILDREN_HOLD_COPIES,    /* the same bytes */
    CHILDREN_HOLD_FRAGMENTS, /* different bytes, which depend on the child's position */
};

struct xlator_type {
    const char *name;                  /* "storage/posix" */
    const char *aliases[4];            /* other type names that mean this one */
    size_t state_size;                 /* xl->state: zeroed, options applied before init */
    const struct option *options;
    const char *empty_because;         /* registered as empty: why, one line; no fops then */
    unsigned children_min, children_max; /* 0, 0: a leaf; max UINT32_MAX: any */
    enum children_hold children_hold;
    bool spreads_files;                /* each file is on one child, so the others may be idle */
    bool splits_files;                 /* into blocks in /.shard (fop/shard_names.h) */

    /* Life, each on a fiber, may wait. init: children's are not yet up, use no child; errors are
     * logged by init itself with the cure. start: begin working (children first): connect, listen.
     * stop: stop accepting work and finish what runs (parents first), also after a start that
     * failed half-way. fini: free the state. */
    int (*init)(struct xlator *xl);
    int (*start)(struct xlator *xl);
    void (*stop)(struct xlator *xl);
    void (*fini)(struct xlator *xl);
    /* An edit is about to give it these other options. No translator has changed yet; may wait. */
    void (*before_options)(struct xlator *xl, const struct option_set *set);
    /* New option set, already validated and (live rows) applied. */
    int (*reconfigure)(struct xlator *xl, const struct option_set *set);
    /* An edit of the running graph takes this translator out; no operation is under way. Writes
     * down what it had put off, for its successor. -EBUSY: it holds what would be lost (locks), and
     * the edit has to be tried later. It serves on then. */
    int (*detach)(struct xlator *xl);
    /* The graph's shape is about to change and no operation is under way. Finishes background work
     * that uses children, such as delayed unlocks. Called parents first; may wait. Not called
     * before stop. */
    void (*quiesce)(struct xlator *xl);
    /* Of a translator that owns a connection: see xlator_link and xlator_disconnect. */
    struct xlator_link (*link)(struct xlator *xl);
    uint32_t (*connection)(const struct xlator *xl);
    void (*disconnect)(struct xlator *xl, uint32_t connection);
    bool (*refuses)(struct xlator *xl, struct fd *fd);
    void (*renew)(struct xlator *xl, struct fd *fd);
    bool (*push_ticket)(struct xlator *xl, gfid_t *ret_ticket);
    void (*push)(struct xlator *xl, struct push *push, unsigned first, unsigned count);
    /* Whether it works without a connected child, whose files are therefore stale. Never waits. */
    bool (*omits_child)(const struct xlator *xl);
    /* Whether all operations go straight to the only child. Asked whenever the shape changes. */
    bool (*passes_through)(const struct xlator *xl);
    /* An edit gave it other children. Never waits; no operation is under way. */
    void (*resume)(struct xlator *xl);
    /* From a child. NULL: passed on to the parents. */
    void (*event)(struct xlator *xl, struct xlator *child, enum xlator_event event, void *data);

    /* Ends of what slots hold: forget, client_free never wait; release may. */
    void (*forget)(struct xlator *xl, struct inode *inode, void *state);
    void (*release)(struct xlator *xl, struct fd *fd, void *state);
    void (*client_free)(struct xlator *xl, struct client *client, void *state);
    /* The client's connection ended: drop its locks, answer its waiters with -ENOTCONN. */
    void (*client_gone)(struct xlator *xl, struct client *client);
    /* Its connection has ended and drained, but its session may resume: drop inodelk, entrylk. */
    void (*client_disconnected)(struct xlator *xl, struct client *client);
    /* Not heard of for long: its locks stay, but yield to whoever wants a conflicting one. */
    void (*client_silent)(struct xlator *xl, struct client *client);
    /* Heard of again: its locks are its own as before, but for those that were taken meanwhile. */
    void (*client_back)(struct xlator *xl, struct client *client);
    /* It has asked again for all the locks that it had before this brick was started. */
    void (*client_reclaimed)(struct xlator *xl, struct client *client);
    void (*dump)(struct xlator *xl, struct dump *dump);
    /* The management daemon asks, or orders (docs/management.md, "glusterd to a brick"): adds its
     * fields to answer. On a fiber, may wait. -EOPNOTSUPP: `what` is nothing that it knows. */
    int (*ask)(struct xlator *xl, const char *what, const struct json_t *request,
               struct json_t *answer);

    /* Which I/O on this file need not pass through this translator: enum bypass, or 0 if it must
     * see all data (graph/bypass.h has the default). With several children it also sets *child to
     * the one that holds the data. Called for every leased read and write; never waits. */
    unsigned (*bypass)(struct xlator *xl, struct inode *inode, struct xlator **child);
    const struct lease_ops *lease_ops; /* of a leaf that grants or holds descriptor leases */

    struct fops fops;
    /* Takes every operation that fops leaves out (trace, statistics, errors, ...). args and reply
     * are those of `op`; pass on with fop_call(first_child(xl), call, op, args, reply). */
    int (*any)(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply);
};

struct fop_target { /* where an operation on this translator really enters */
    struct xlator *xl;
    void (*fn)(void); /* cast by the generated callers */
};

struct xlator {
    struct log_source log;             /* first: log_error(xl, ...) */
    const char *name;
    const struct xlator_type *type;
    void *state;
    struct graph *graph;
    struct option_set options;
    struct xlator **children, **parents;
    uint32_t child_count, parent_count;
    struct fop_target target[FOP_COUNT];
    bool inited, started;
    bool is_apart;                     /* not yet in the graph that runs: heard by its like only */
    bool is_used;                      /* when it was drawn by an edit: lies below the top */
    struct xlator *twin;               /* during an edit: the same one in the other graph */
    _Atomic int told;                  /* its latest EVENT_CHILD_UP or _DOWN, 0 before either */
    char far_from_target[64];          /* another cache line, for what all lanes change */
    _Atomic int64_t slots;             /* that name this translator */
    struct latency *_Atomic latency;   /* by operation; NULL: never measured */
};

static inline struct xlator *first_child(const struct xlator *xl)
{
    return xl->children[0];
}

/* Fills in xl->target; children's must be resolved already. An operation nobody below implements
 * answers -EOPNOTSUPP. */
void xlator_resolve(struct xlator *xl) nowait;
/* Sends an event to all parents (their event hook, or further up). At the top: the graph's
 * on_event. */
void xlator_notify(struct xlator *xl, enum xlator_event event, void *data);
/* Whether the type handles every operation and event itself, as a cluster translator must. */
bool xlator_type_is_complete(const struct xlator_type *type) nowait;
/* The connection at or below xl, following only children. Where there is none, as with a brick in
 * this process, the connection is always 1. */
struct xlator_link xlator_link(struct xlator *xl) nowait;
/* Only its `connection`, which is much cheaper. */
uint32_t xlator_connection(struct xlator *xl) nowait;
/* Ends that connection if it is still the current one, so that calls pinned to it fail. */
void xlator_disconnect(struct xlator *xl, uint32_t connection) nowait;
/* Whether that brick is known to have lost a lock that may have protected fd. */
bool xlator_refuses(struct xlator *xl, struct fd *fd) nowait;
/* Other bricks have kept the locks: forgets those that this one granted through fd, and has it
 * opened there again. */
void xlator_renew(struct xlator *xl, struct fd *fd) nowait;
/* Whether large payloads are pushed to that brick at present, and then the ticket for that. */
bool xlator_push_ticket(struct xlator *xl, gfid_t *ret_ticket) nowait;
/* Sends the payload to xl's brick, which is push->targets[first]. That relays it to the following
 * targets, up to `count` in all. Sets has_payload where it has arrived. */
void xlator_push(struct xlator *xl, struct push *push, unsigned first, unsigned count);
/* Tells xl what its child told before they met. */
void xlator_catch_up(struct xlator *xl, struct xlator *child);
/* client_gone on every translator of the graph below and including xl, top down. */
void xlator_client_gone(struct xlator *xl, struct client *client);
/* Likewise. */
void xlator_client_disconnected(struct xlator *xl, struct client *client);
void xlator_client_silent(struct xlator *xl, struct client *client);
void xlator_client_back(struct xlator *xl, struct client *client);
void xlator_client_reclaimed(struct xlator *xl, struct client *client);

/* The directory of a subdirectory mount (graph/subdir.h). */
struct subdir_binding {
    _Atomic bool is_decided;
    gfid_t gfid;    /* the one with the most votes */
    unsigned votes; /* for it */
    gfid_t other;   /* the latest other one, and: */
    unsigned other_votes;
};

struct graph {
    struct xlator **xlators;           /* in volfile order: children before parents */
    uint32_t count;
    struct xlator *top;
    struct inode_table *inodes;
    int id;
    char *uuid;                        /* <hostname>-<pid>-<time> */
    char *volfile;                     /* text in use */
    void (*on_event)(struct graph *graph, enum xlator_event event, void *data);
    void *on_event_arg;
    _Atomic bool is_stopping;          /* graph_stop: what is closed now, its owner did not close */
    struct gate *gate;                 /* graph/gate.h; NULL: always open */
    uint32_t layers;                   /* of xlators, at their end: stacked by graph_push */
    _Atomic bool is_ending;            /* soon: no edit waits, no lock is granted */
    _Atomic uint64_t brick_sessions;   /* begun so far: with each, unsynced data may be lost */
    _Atomic uint32_t brick_reboots;    /* seen so far: with each, data that was read may be lost */
    _Atomic uint32_t cache_epoch;      /* advanced by what invalidates all client caches */
    struct topology topology;
    struct lineage lineage;
    struct subdir_binding subdir;      /* under `shown` until it is decided */
    const char *command_line;          /* of the process, to be shown; or NULL */
    const char *client_kind;           /* what bricks are told that we are; NULL: a mount */
    bool copies_volume;                /* it must fail rather than use a possibly stale replica */
    pthread_mutex_t shown;             /* options and volfile, while they are read or replaced */
};
