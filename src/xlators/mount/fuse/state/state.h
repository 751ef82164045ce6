/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a mount keeps: its options, the kernel connection, open handles, requests in flight.
 *
 *     fuse -> device[] -> reader fiber -> request -> a fiber of its own
 *          -> handles (open files)    -> pending[] (by unique, for INTERRUPT)
 *
 * Locks: fuse.mutex covers the life cycle and is never held over a wait; then handles_mutex, then
 * handle.mutex. pending[].mutex is a leaf; so is aliases_mutex. */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/queue.h>

#include "core/buf.h"
#include "core/sync.h"
#include "graph/xlator.h"
#include "xlators/mount/fuse/host/fuse_wire.h"
#include "xlators/mount/fuse/host/groups.h"
#include "xlators/mount/fuse/host/mount.h"
#include "xlators/mount/fuse/host/thread_ids.h"
#include "xlators/mount/fuse/state/bell.h"
#include "xlators/mount/fuse/state/crash.h"
#include "xlators/mount/fuse/state/ids.h"
#include "xlators/mount/fuse/state/names.h"
#include "xlators/mount/fuse/state/pages.h"

struct request;

enum {
    FUSE_REQUEST_BYTES_MAX = 1 << 20, /* data of one READ or WRITE */
    FUSE_DEVICES_MAX = 64,
    FUSE_PENDING_BUCKETS = 64,
    FUSE_TOLD_MAX = 4096,
    FUSE_CALLERS_KNOWN = 256,    /* of more we cannot tell whose they were, once they are gone */
    RECHECKS_KEPT = 256,
    FUSE_COPY_BELOW = 32 * 1024, /* smaller WRITEs are copied out of the landing buffer */
};

enum direct_mode { DIRECT_AUTO, DIRECT_ALWAYS, DIRECT_NEVER };

struct fuse_options {
    char *direct_io_mode; /* NULL: auto */
    char *idmap;          /* a boolean; NULL: where it is cheap */
    char *mountpoint, *dump_fuse, *mountopts;
    double attribute_timeout, entry_timeout, negative_timeout;
    int64_t client_pid, uid_map_root, gid_timeout;
    int64_t background_qlen, congestion_threshold, reader_threads, times_granularity;
    int64_t lru_limit, invalidate_limit;
    int64_t file_handle_limit, poll_usec;
    bool read_only, keep_cache, acl, selinux, ino32, use_readdirp, no_root_squash, capability;
    bool writeback_cache, auto_invalidation, gfid_access, passthrough, fuseblk, uses_uring;
};

/* One descriptor of the connection, with the fiber that reads it. */
struct device {
    transient struct fuse *fuse;
    int fd;
    transient struct lane *lane;
    transient struct buf *landing;              /* where the data of the next WRITE lands */
    transient uint8_t head[WIRE_WRITE_HEADERS]; /* and what stands before it */
};

/* An owner that took a lock through a handle and did not yet give all up (FLUSH). */
struct handle_owner {
    bool is_flock;
    uint64_t owner;
    struct handle_owner *next;
};

struct locks_handle { /* see ops/lock.h */
    struct handle_owner *owners; /* under the handle's mutex */
    transient LIST_ENTRY(handle) unlocking; /* see fuse.unlocking */
    transient bool is_unlocking;
};

struct dir_handle {
    _Atomic uint64_t listed;     /* the entries so far */
    _Atomic uint64_t end_offset; /* where the list ended; 0: not known */
    unsigned cookie_depth;       /* see graph/cookie_depth.h */
};

struct handle { /* an open file or directory: fh of the protocol */
    struct fd *fd;
    uint64_t id;                     /* see ids.h */
    transient _Atomic uint32_t refs; /* the kernel's until RELEASE, and of each request */
    transient pthread_mutex_t mutex;
    transient TAILQ_ENTRY(handle) link;
    struct thread_ids opener;
    _Atomic uint64_t changes, flushed; /* writes, and how many a successful FLUSH has followed */
    transient struct inode_state *inode_state; /* of a regular file, once its open is counted */
    struct locks_handle locks;
    struct dir_handle dir;
    struct pages_handle pages;
    struct crash_handle crash;
};

struct ring_queue {
    _Atomic unsigned waits; /* at present */
    _Atomic unsigned added; /* entries, for the most of them that there were */
};

struct pending {
    pthread_mutex_t mutex;
    LIST_HEAD(, request) requests;
};

struct caller { /* see requests_of_killed_end */
    int32_t thread, process;
    uint64_t until_ns; /* the thread's number may be another's then */
};

struct recheck { /* when a thread was last told to repeat its permission check: vouch.c */
    uint32_t thread;
    uint64_t asked_ns;
};

struct tree { /* .meta: see tree.h */
    transient pthread_mutex_t mutex;
    LIST_HEAD(, tree_node) nodes; /* that the kernel knows */
    transient LIST_HEAD(, tree_file) files; /* that are open */
};

struct lock_waiter { /* a SETLKW that the old process has read, and the new one runs */
    uint32_t device;
    struct fuse_in_header header;
    struct fuse_lk_in in;
};

struct fuse_handover { /* see handover/handover.h */
    transient void (*_Atomic run)(void *arg, struct handover *state);
    transient void *arg;
    transient _Atomic bool is_running, stops_readers;
    transient uint32_t parked;  /* readers; under fuse.mutex */
    uint64_t command; /* the unique of the request that has asked for it */
    uint32_t command_device;
    transient uint64_t begun_ns;
    uint64_t paused_ns;
    struct lock_waiter *waiters;
    size_t waiter_count;
};

struct changes { /* see sync/changes.h */
    _Atomic bool exist;
    _Atomic bool have_unlisted; /* of evicted inodes, or of those that cannot be opened */
    _Atomic uint64_t sessions;  /* the graph's brick_sessions at the first of them */
    _Atomic uint32_t reboots;   /* likewise */

    struct fmutex syncing;   /* one syncfs at a time */
    _Atomic bool are_taken; /* by that one, and not yet durable */
};

/* The only way up from kernel/: see dispatch.h. */
struct dispatcher {
    /* Runs it: on this fiber when it is OP_INLINE, else on one of its own. */
    void (*start)(struct request *req);
    /* Runs it on this fiber, to its end. false: its entry was taken over meanwhile. */
    bool (*serve)(struct request *req);
    void (*before_reply)(struct request *req, int error);
};

struct fuse {
    transient struct fuse_options options;
    transient struct xlator *xl;
    transient const struct dispatcher *dispatcher;
    transient struct inode *root;
    char *mountpoint;
    uint64_t mount_dev; /* st_dev of the mount, to know it again */
    transient void (*ended)(void *arg);
    transient void *ended_arg;

    uint32_t minor; /* as agreed at INIT */
    uint64_t flags;
    transient enum direct_mode direct;
    bool is_made_by_root;
    bool may_vouch;      /* see vouch.h */
    uint32_t token;             /* see lease_token_offset; the same in all processes of the mount */

    transient pthread_mutex_t mutex;
    transient struct fcond changed; /* one of these: */
    transient _Atomic bool up;      /* the child has served once */
    transient bool child_up, mounted, ready, refused, end_seen, was_unmounted, stopping;
    transient uint32_t readers;          /* fibers */
    transient _Atomic uint32_t
        running; /* fibers; rises without the mutex, so under any other lock */
    transient struct fcond ending;       /* wakes those of chores, under mutex as well */
    transient uint32_t chores;

    struct device devices[FUSE_DEVICES_MAX];
    uint32_t device_count;
    transient struct pending pending[FUSE_PENDING_BUCKETS];
    transient pthread_mutex_t handles_mutex;
    TAILQ_HEAD(, handle) handles;
    transient _Atomic bool is_copied; /* all that is said, into the file copy (traffic.h) */
    transient int copy;
    transient bool ring_is_used;
    transient struct ring_queue *ring_queues; /* one a processor; NULL: not used */
    transient struct group_cache groups;
    transient struct thread_cache threads;
    transient struct recheck rechecks[RECHECKS_KEPT]; /* direct-mapped by thread; under mutex */
    struct tree tree;
    struct fuse_handover handover;
    struct pages_mount pages;
    struct names_mount names;
    struct crash_mount crash;
    transient struct changes changes;
    _Atomic uint32_t meta_heard; /* the cursor of .meta into the losses of the mount */
    transient struct bell bell;
    transient struct coherence coherence;
    /* Released, but not yet without locks: who asks for one of these files waits. Under mutex. */
    transient LIST_HEAD(, handle) unlocking;
    transient struct caller callers[FUSE_CALLERS_KNOWN]; /* of one chore */
    transient _Atomic uint64_t told[FUSE_TOLD_MAX];      /* see attr_is_told */
    transient _Atomic uint64_t requests, interrupts, bytes_read, bytes_written, pieces_read_ahead;
};

/* Fibers that the end of the mount waits for. */
void fuse_fiber_enter(struct fuse *fuse) nowait;
void fuse_fiber_leave(struct fuse *fuse) nowait;
/* Whether the caller is the only one of them. */
bool fuse_fiber_is_alone(struct fuse *fuse) nowait;
/* A chore is called again and again until the mount ends, on a fiber of its own; it returns for
 * how long to pause, in ns, or 0: that was the last time. */
typedef uint64_t fuse_chore_fn(struct fuse *fuse);

static inline struct own_mount fuse_own_mount(const struct fuse *fuse)
{
    return (struct own_mount){ .path = fuse->mountpoint,
                               .dev = fuse->mount_dev,
                               .connection = fuse->device_count ? fuse->devices[0].fd : -1 };
}

/* The child: all operations go there. */
static inline struct xlator *fuse_child(const struct fuse *fuse)
{
    return first_child(fuse->xl);
}

/* A new handle takes over the caller's reference of fd. NULL: no memory (fd is still the
 * caller's). */
struct handle *handle_new(struct fuse *fuse, struct fd *fd) nowait;
/* Some open file of that inode, referenced; NULL: it is not open. */
struct fd *handle_fd_of(struct fuse *fuse, const struct inode *inode) nowait;
bool handle_may_hold_lock(const struct handle *handle) nowait;
/* By the descriptor, or by the inode if fd is NULL. */
must_check int child_stat(const struct fuse *fuse, struct call *call, struct inode *inode,
                          struct fd *fd, struct iatt *ret_stat);

static inline struct handle *handle_of(uint64_t fh)
{
    return id_object(fh);
}

/* Counts of the kernel's references to an inode (nlookup). */
void inode_lookups_add(struct inode *inode) nowait;
void inode_lookups_drop(struct inode *inode, uint64_t count) nowait;
/* The kernel's number for an inode, and back. */
uint64_t inode_nodeid(const struct inode *inode) nowait;
uint32_t gfid_generation(const gfid_t *gfid) nowait; /* tells file handles of one number apart */
struct inode *nodeid_inode(const struct fuse *fuse, uint64_t nodeid) nowait;

/* Whether the node ID stands for something. After a recovery not all of the kernel's do. */
bool nodeid_is_known(const struct fuse *fuse, uint64_t nodeid) nowait;
uint64_t attr_ino(const struct fuse *fuse, const struct iatt *stat) nowait;

#define TREE_NAME ".meta"
#define TREE_NODE (1ull << 63) /* no address has it */

static inline bool nodeid_is_tree(uint64_t nodeid)
{
    return nodeid & TREE_NODE;
}

/* Whether that is the tree's own name, which no brick may ever have. */
static inline bool name_is_tree(uint64_t parent, const char *name)
{
    return parent == FUSE_ROOT_ID && name[0] == '.' && strcmp(name, TREE_NAME) == 0;
}

#define ALIAS_NODE (1ull << 62) /* no address has it; alone it is .gfid */

static inline bool nodeid_is_alias(uint64_t nodeid)
{
    return nodeid & ALIAS_NODE;
}

#define BELL_NODE (TREE_NODE | ALIAS_NODE) /* see sync/bell_files.h */

static inline bool nodeid_is_bell(uint64_t nodeid)
{
    return (nodeid & BELL_NODE) == BELL_NODE;
}

/* Whether that is the name .gfid has, which no brick may have where it is shown. */
static inline bool name_is_gfid_dir(const struct fuse *fuse, uint64_t parent, const char *name)
{
    return fuse->options.gfid_access && parent == FUSE_ROOT_ID && strcmp(name, ".gfid") == 0;
}
