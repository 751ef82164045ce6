/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of crash/ and recovery/. */
#pragma once

#include <pthread.h>
#include <sys/queue.h>

#include "fop/lock_index.h"
#include "graph/locks/watch.h"
#include "xlators/mount/fuse/state/ids.h"

#define FUSE_BYSTANDERS_KNOWN 64

struct bystander { /* see crash/former_holders.c */
    int32_t process;
    uint32_t doubts; /* the lock_watch's, for which that was found */
    uint64_t until_ns;
};

struct crash_mount {                                    /* see recovery/recovery.h */
    transient char *(*command)(const char *mountpoint); /* NULL: this process takes no part */
    transient struct ledger *ledger;                    /* NULL: there will be no recovery */
    int owner_fd; /* from the former process, until owner_open */
    int32_t former_pid;
    transient uint32_t short_lives;
    transient uint32_t former_losses;  /* the ledger's count at the latest crash */
    transient _Atomic bool is_pinning; /* files in passthrough may lack their new leases */
    transient struct bystander bystanders[FUSE_BYSTANDERS_KNOWN]; /* under handles_mutex */
    transient _Atomic uint32_t former_holder_count;
    transient _Atomic bool has_failed_handles; /* or has had */
    transient struct lock_watch watch;         /* see lock_doubts.h, as the next three */
    transient _Atomic uint32_t settled_doubts;
    transient uint32_t reviewed_doubts;
    transient _Atomic bool owes_fences;
};

struct crash_inode {
    transient struct ledger_record *record;  /* may be NULL */
    transient _Atomic unsigned fences;       /* handles; see fence.h */
    bool has_lost_locks;                     /* in the crash, and so all its handles fail */
    transient pthread_mutex_t mutex;         /* of the next; only the ledger's is taken under it */
    transient struct lock_index ranges;      /* handed over with their handles */
    transient _Atomic uint32_t change_count; /* see unsynced.h, as the next */
    transient _Atomic uint64_t inherited_stamp;
    /* Of the ranges: those of fcntl, their write locks, and in-use locks (fop/mapping_mark.h). */
    transient _Atomic uint32_t fcntl_range_count, write_range_count, in_use_count;
};

struct crash_handle {
    transient struct ledger_record *record; /* may be NULL */
    transient _Atomic uint32_t unsynced;    /* changes that have ended, and no fsync has taken on */
    _Atomic bool is_lost;                   /* it fails until it is closed */
    transient _Atomic bool is_fenced;       /* see fence.h */
    _Atomic bool must_rewind;               /* its listing was lost */
    _Atomic int32_t locker;   /* the process that was last granted a lock through it; or 0 */
    _Atomic bool bars_locker; /* see former_holders.h, as the next */
    transient _Atomic uint32_t settled_doubts; /* the lock_watch's, when its locks last stood */
    transient LIST_HEAD(, noted_lock) ranges;  /* see lock_ranges.h, as the next two */
    transient _Atomic uint32_t range_count;
    _Atomic bool has_unknown_locks;
    transient struct ledger_record *stored; /* stored.h; under the handle's mutex, as the next */
    transient uint32_t stored_count;
    transient uint32_t count_before_latest; /* later changes have the latest stamp */
    transient uint64_t latest_stamp;
    transient uint32_t unsynced_before; /* see idle_files.h; under handles_mutex, as the next */
    transient bool is_idle;
};
