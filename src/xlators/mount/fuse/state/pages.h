/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of pages/. That of a file which has been opened is in pages/state.h. */
#pragma once

#include "core/sync.h"
#include "xlators/mount/fuse/state/ids.h"

struct kernel_size {
    _Atomic uint64_t not_least, most; /* the range; the complement makes a zeroed one empty */
    _Atomic uint64_t given;           /* the latest size that the kernel was sent */
    _Atomic uint64_t shown;           /* the same without the checks, which run at any time */
    _Atomic uint64_t certain;         /* the kernel has at least this size */
    _Atomic uint64_t ceiling;         /* and at most this one; unlike `most`, replies lower it */
    _Atomic uint64_t extended;        /* and will have this one once the next thread has run */
    _Atomic uint32_t extender;
    transient _Atomic unsigned truncations_begun, truncations_ended, raises, planned_raises;
};

struct lock_files {               /* see pages/lock_files.h */
    struct fmutex mutex;          /* orders declarations and their ends */
    _Atomic bool are_needed;      /* the mount has had a writer in passthrough */
    _Atomic uint64_t declared_in; /* the session whose brick knows all of them; or 0 */
};

struct pages_mount {
    _Atomic bool is_passthrough_refused;
    transient bool is_sole_writer; /* fopen-keep-cache is given and auto-invalidation is off */
    transient _Atomic uint64_t reviewed_sessions; /* see pages_review_bars, as the next */
    transient _Atomic bool owes_lifts;
    transient _Atomic int64_t fill_credit; /* in bytes; see read_back.h */
    transient struct lock_files lock_files;
    transient struct copy_store *copies; /* see pages/copies.h; may be NULL */
    transient _Atomic uint64_t turns;    /* counts those of pages/write_back.h */
    transient _Atomic uint64_t merges;   /* and the write-backs that were not written whole */
};

struct pages_inode {
    struct kernel_size size;                  /* of a regular file */
    struct pages *_Atomic file;               /* NULL until the first open */
    transient _Atomic uint64_t declared_in;   /* see lock_files.h */
    transient _Atomic uint64_t mtime_ns;      /* the kernel's, probably; see held_mtime.h */
    transient _Atomic bool is_lease_withheld; /* see watch.h */
    transient struct fmutex mutex;            /* what follows; see passthrough.h */
    transient _Atomic unsigned opens;
    int32_t backing_id;        /* 0: the file is not in passthrough */
    bool backing_keeps_set_id; /* the kernel writes to it with CAP_FSETID */
};

struct pages_handle {
    struct pages *file;       /* of a regular file, once its open is counted */
    struct held_lease *lease; /* see passthrough.h; or NULL */
    int inherited_lease;      /* the descriptor of an earlier process's `lease`; or -1 */
    _Atomic uint64_t version; /* see version.h */
    /* When its open told the kernel to drop the pages; or 0. */
    transient uint64_t dropped_ns;
    _Atomic bool is_watched;     /* see watch.h */
    bool is_direct;              /* opened with FOPEN_DIRECT_IO */
    _Atomic bool has_failed;     /* a direct write did, since its latest truncation */
    _Atomic bool has_lost_pages; /* see lost.h */
    _Atomic bool writes_unseen;  /* a writer of a file in passthrough */
    /* See shared_memory.h. */
    transient _Atomic bool is_marked;
    /* See long_read.h. */
    transient LIST_HEAD(, long_read) long_reads;
    transient unsigned skips, skips_left;
};
