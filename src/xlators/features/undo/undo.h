/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The parts of features/undo. */
#pragma once

#include "core/sync.h"
#include "fop/fragments.h"
#include "graph/fop_call.h"
#include "xlators/features/undo/log.h"

enum {
    BOOTS_MAX = 8,
};

struct undo {
    char *path;
    bool is_frozen;
    int dir;
    /* The first differs after a reboot and after the disk was mounted again. The others, or 0, are
     * those of the bricks of which this one is a snapshot. */
    uint64_t boots[BOOTS_MAX];
    _Atomic uint64_t leaving_until_ns;
    pthread_mutex_t sparing; /* on workers, while the spare space is taken or used */
    _Atomic bool has_spare;
    _Atomic uint64_t shared_prepares;
    _Atomic uint64_t log_bytes;    /* of the loaded fragments */
    _Atomic uint64_t unseen_bytes; /* logged since free_bytes was read */
    _Atomic uint64_t free_bytes;

    /* Of the snapshot that is being taken. Its requests come one at a time. */
    char *target; /* NULL: the file system copies the brick */
    int copy_error;
    _Atomic uint64_t held_until_ns;
};

/* In an inode's slot. It only caches what the log says. */
struct fragment {
    struct xlator *xl;
    struct inode *inode;
    struct frwlock lock; /* changes share it; everything else has it alone */
    bool is_loaded;
    struct undo_record prepared; /* kind 0: none */

    pthread_mutex_t appending; /* on workers; with the shared lock, it protects the rest */
    struct undo_record begin;
    _Atomic uint64_t end;    /* of the log; 0: there is none */
    uint64_t padded;         /* up to here the log's file has been written, perhaps with zeros */
    _Atomic uint64_t extent; /* no change has written beyond it */
    _Atomic uint64_t saved_from; /* a synced record has the committed bytes from here on */
    bool is_sealed;              /* it takes no more changes */
    uint64_t begun, done;        /* changes */
    struct undo_record last;     /* the one with the highest number */

    struct fmutex syncing; /* with the shared lock, it protects the rest */
    uint64_t synced_end;
    int sync_error; /* the log on disk may have a gap, so no later record counts as durable */
};

/* --- fragment.c ------------------------------------------------------------------------------- */

/* Creates it on first use. NULL: no memory. */
struct fragment *fragment_of(struct xlator *xl, struct inode *inode) nowait;
void undo_forget(struct xlator *xl, struct inode *inode, void *state) nowait;
/* The request of this translator's own to its child. The caller finishes the reply. */
must_check int fragment_call(const struct fragment *fragment, enum fop op, const void *args,
                             void *reply);
/* The same without a reply. */
must_check int fragment_run(const struct fragment *fragment, enum fop op, const void *args);
/* xdata may be NULL. */
must_check int fragment_read(const struct fragment *fragment, uint64_t offset, uint64_t bytes,
                             struct dict *xdata, struct readv_reply *out);
/* Reads the version and the size that are stored. */
must_check int fragment_read_marks(const struct fragment *fragment, uint64_t *ret_version,
                                   uint64_t *ret_size);
/* Opens the log; on a worker. */
must_check int fragment_open_log(const struct fragment *fragment, int flags);
/* Reads the log, or removes it if it is about another version. Needs the lock alone. */
must_check int fragment_load(struct fragment *fragment, struct undo_log *ret_log);
/* Appends a record, after a BEGIN from the request if there is no log yet. kept may be NULL. */
must_check int fragment_append(struct fragment *fragment, const struct undo_request *request,
                               struct undo_record record, const struct payload *kept,
                               bool is_durable);
/* Makes all that has been appended durable. */
must_check int fragment_sync_log(struct fragment *fragment);
must_check int fragment_drop_log(struct fragment *fragment);

/* --- checkpoint.c ----------------------------------------------------------------------------- */

/* Needs the lock alone. */
must_check int checkpoint_query(struct fragment *fragment, struct undo_report *ret_report);
/* Locks, and reads the fragment as a rollback of its whole log would leave it. */
must_check int checkpoint_read_base(struct xlator *xl, struct call *call,
                                    const struct readv_args *in, struct readv_reply *out);
/* Locks and runs a QUERY (result: a struct undo_report), a PREPARE (a struct fsync_reply) or a
 * COMMIT. */
must_check int checkpoint_step(struct xlator *xl, struct inode *inode,
                               const struct undo_request *request, const struct dict *xdata,
                               void *result);

/* --- spoiled.c -------------------------------------------------------------------------------- */

/* For a change whose old bytes cannot be read. Logs the blocks that do not match their checksums,
 * and replaces the contents of the reply with the bytes as they are stored. */
must_check int spoiled_save(struct fragment *fragment, const struct undo_request *request,
                            const struct undo_record *change, struct readv_reply *out);
/* Spares the fragment's first change a sync of its own for the checksums. */
void sums_open(const struct fragment *fragment);
/* After the change with that number has been undone. */
must_check int spoiled_restore(const struct fragment *fragment, const struct undo_log *log,
                               uint64_t number);

/* --- snapshot.c ------------------------------------------------------------------------------- */

/* Sees each of glusterd's requests before storage/posix does. */
must_check int snapshot_ask(struct undo *undo, const struct json_t *request, struct json_t *answer);
/* Delays the reply to a request that has written to a log, while changes are held. */
void snapshot_await(const struct xlator *xl, const struct call *call);
/* Fills in the boots after the first; on a worker. */
must_check int snapshot_read_boots(struct undo *undo);
/* Whether a log that began in that boot shows exactly which changes the fragment has. */
bool boot_is_exact(const struct undo *undo, uint64_t boot) nowait;

/* --- spare.c: on a worker --------------------------------------------------------------------- */

bool error_is_no_space(int ret) nowait;
/* Sets the space aside, unless it is. Fails only for lack of space. */
must_check int spare_take(struct undo *undo);
void spare_release_locked(struct undo *undo);
/* The same from a fiber. */
void spare_release(struct undo *undo);
/* Whether the brick's logs together take too much of the space that is left for data. */
bool logs_crowd_disk(const struct fragment *fragment);

/* --- start.c ---------------------------------------------------------------------------------- */

must_check int undo_start(struct xlator *xl);
