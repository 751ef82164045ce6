/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The writes that were acknowledged and have not reached the bricks: a queue of chunks for each
 * file. A chunk is one WRITE request, sent by a fiber of its own. */
#pragma once

#include "core/sync.h"
#include "graph/fop_call.h"
#include "xlators/performance/write-behind/riders.h"

struct chunk;
TAILQ_HEAD(chunks, chunk);

struct write_behind {
    _Atomic uint64_t window_bytes, aggregate_bytes;
    _Atomic bool is_window_set; /* by the administrator */
    _Atomic bool pass_through, flush_behind, trickling, strict_ordering, resync_after_fsync;

    struct xlator *xl;
    pthread_mutex_t mutex; /* protects all of the translator's state */
    struct chunks chunks;
    struct fcond chunk_ended;
    _Atomic uint64_t held_bytes; /* memory of all chunks */
    _Atomic uint64_t clock;      /* advances when a chunk is queued and when one ends */
    _Atomic unsigned unreported; /* descriptors whose for_write is set */
    _Atomic uint64_t writes_held, requests_sent, failures;
    _Atomic uint64_t attributes_held, riders_delivered;
};

/* In the inode's slot. */
struct queue {
    struct chunks chunks; /* oldest first */
    struct fcond changed;
    _Atomic unsigned count;
    uint64_t bytes;
    _Atomic uint64_t ended; /* the clock when the latest chunk ended */
    struct iatt *stat;      /* of the latest reply, with the size that the queue will leave; NULL
                             * between streams, because every written inode keeps its queue */
    uint64_t replied_ns;    /* when that came; 0: the next write is not held */
    uint64_t next_offset;   /* where the latest write ended */

    /* Of a file that this client has created, until its first stream ends. */
    uint64_t created_ns; /* 0: it is no such file */
    int32_t creator;     /* a pid */
    bool is_unwritten;
};

/* In the fd's slot: failures of acknowledged writes. */
struct deferred_errors {
    int for_write; /* reported once, by the next write */
    int for_sync;  /* reported by every close until an fsync has reported it */
    bool has_created;
};

/* What a drain does with chunks that the bricks have no space for. */
enum drain_mode {
    DRAIN_KEEP, /* they stay queued, and the drain fails */
    DRAIN_DROP, /* they fail for good */
};

/* Before a translator of this process queues anything. */
void queues_init_process(void) nowait;
/* Creates it on first use. NULL: no memory. */
struct queue *queue_of(struct write_behind *wb, struct inode *inode) nowait;
/* Returns the byte count, an earlier write's error, or 0 if the write must be sent directly. */
must_check int queue_write(struct write_behind *wb, struct queue *queue, const struct call *call,
                           const struct writev_args *in, struct writev_reply *out);
/* A direct write succeeded: those that follow it closely may be held. */
void queue_note_write(struct write_behind *wb, struct queue *queue, const struct writev_args *in,
                      const struct iatt *stat) nowait;
/* An FSYNC succeeded: likewise. */
void queue_note_sync(struct write_behind *wb, struct queue *queue, const struct iatt *stat) nowait;
/* The caller has created the file, and the bricks have ample space. */
void queue_note_creation(struct write_behind *wb, struct queue *queue, const struct call *call,
                         const struct create_args *in, const struct iatt *stat) nowait;
/* Whether the file is new and the caller made it; then its attributes, with the held ones. */
bool queue_is_new_for(struct write_behind *wb, struct queue *queue, const struct call *call,
                      struct iatt *ret_stat) nowait;
/* Queues attributes that are certain to be permitted. fd has created the file. Returns whether it
 * has done so. */
must_check bool queue_attributes(struct write_behind *wb, struct queue *queue,
                                 const struct call *call, struct fd *fd,
                                 const struct attributes *set);
/* Adds a change of attributes, or a sync, to the last chunk if that has not been sent. After a
 * drain the result tells whether it is done. NULL: the caller must send it. */
struct riders *queue_add_rider(struct write_behind *wb, struct queue *queue,
                               const struct call *call, const struct attributes *set,
                               enum sync_mode sync) nowait;
/* The file of the oldest chunk, or NULL. Owned. */
struct inode *queues_oldest_file(struct write_behind *wb) nowait;
/* The next write is sent directly. */
void queue_end_stream(struct write_behind *wb, struct queue *queue) nowait;
/* Waits for the writes that are queued now. -EINTR: call, if not NULL, is being killed.
 * -FOP_OUTDATED: they stay queued until the graph has been edited. */
must_check int queue_drain(struct write_behind *wb, struct queue *queue, const struct call *call,
                           enum drain_mode mode);
/* Returns once no chunk is using the child. No operation may be under way. */
void queues_drain_all(struct write_behind *wb, enum drain_mode mode);
/* The error that a WRITE, FSYNC or FLUSH on this fd must report, or 0. */
must_check int deferred_error_take(struct write_behind *wb, struct fd *fd, enum fop op) nowait;
/* The failure of a held write to the file that no write or fsync has reported yet, or 0. */
must_check int deferred_error_of_file(struct write_behind *wb, struct inode *inode) nowait;
void deferred_errors_free(struct write_behind *wb, struct deferred_errors *errors) nowait;
/* Those of another process, after a hand-over. -ENOMEM. */
must_check int deferred_errors_restore(struct write_behind *wb, struct fd *fd,
                                       const struct deferred_errors *former) nowait;
