/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of names/. */
#pragma once

#include <pthread.h>
#include <sys/queue.h>

#include "core/map.h"
#include "core/sync.h"
#include "fop/iatt.h"
#include "xlators/mount/fuse/state/ids.h"

enum {
    COHERENCE_NAMES = 1 << 16,
    COHERENCE_DIRS = 1 << 10,
    FUSE_REPLACED_MAX = 64,
    RETRYING_THREADS = 256,
    RETRY_INODES_MAX = 16,
};

struct suspension {
    _Atomic uint64_t until_ns;
    gfid_t gfid; /* once the kernel has dropped its attributes; under the mount's mutex */
};

struct coherence { /* the tables are indexed by hash, and hold env's clock in 2^24 ns units */
    _Atomic uint64_t recalls;
    _Atomic uint64_t stalls, stall_end_ns; /* waits for a name to expire */
    _Atomic uint64_t wary_until_ns, name_recalled_ns;
    _Atomic uint32_t name_expiry[2][COHERENCE_NAMES]; /* [1]: of missing names */
    _Atomic uint32_t dir_expiry[COHERENCE_DIRS];      /* the latest of their names */
    _Atomic uint32_t missing_expiry[COHERENCE_DIRS];  /* the same of their missing names */
    _Atomic uint32_t contended_until[COHERENCE_DIRS];
    _Atomic uint32_t recalled_until[COHERENCE_DIRS]; /* of files */
    struct suspension suspensions[COHERENCE_DIRS];
};

struct retry { /* of a thread whose request has failed with ESTALE; under fuse->mutex */
    _Atomic uint32_t thread;
    uint32_t count;
    uint64_t until_ns;
    uint64_t keys[RETRY_INODES_MAX]; /* of the inodes that it has met since */
};

struct last_attributes { /* in an inode_state, under the inode's slots.mutex */
    uint32_t mode, uid, gid, nsec[3];
    int64_t sec[3];
    uint64_t rdev, size;
};

/* An open(2) that lost a race: see replaced.h. */
struct replaced {
    int32_t pid;
    uint32_t flags;
    uint64_t until_ns; /* 0: free */
    struct fd *fd;     /* of its second try */
    gfid_t refused;    /* the file of its first try, until it looks a name up */
};

struct bound_file { /* see bound.h, as the next */
    struct fd *fd;
    struct bound_file *next;
};

struct bound_files {
    struct fmutex reading; /* over the next two */
    struct map names;
    uint64_t valid_until_ns;
    struct bound_file *files; /* under handles_mutex */
};

struct names_mount {
    transient struct bound_files bound;
    _Atomic uint32_t parents_epoch; /* see names_inode */
    transient pthread_mutex_t aliases_mutex;
    void *aliases; /* see alias.h; under it, as the next */
    uint64_t alias_ways;
    transient LIST_HEAD(, alias) caching_aliases; /* see alias_note_entry; under it too */
    gfid_t *forgotten; /* a ring of file_handle_limit entries (export.c); under fuse->mutex */
    uint64_t forgotten_count;
    transient struct replaced replaced[FUSE_REPLACED_MAX]; /* under fuse->mutex */
    transient _Atomic unsigned replaced_count;
    transient struct retry retries[RETRYING_THREADS]; /* by thread */
    transient uint64_t inodes_used, inodes_asked;     /* see limit.c */
    transient _Atomic uint64_t inodes_forgotten;
};

struct names_inode {
    struct last_attributes last; /* see removed.h */
    _Atomic uint64_t name_key;   /* see mount_points.h */
    _Atomic uint64_t
        parent_key; /* see moved.h; valid while the next is the mount's parents_epoch */
    _Atomic uint32_t parent_epoch;
};
