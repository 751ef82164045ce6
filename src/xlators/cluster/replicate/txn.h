/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A transaction: one change on every brick, inside the bursts of the inodes that it touches.
 *
 *     struct txn txn = { .rep = rep };
 *     txn_claim(&txn, inode, MARK_DATA, offset, offset + bytes);
 *     ret = txn_begin(&txn, call);
 *     if (ret == 0)
 *         ret = txn_run(&txn, FOP_WRITEV, in, out);
 *     txn_end(&txn);
 */
#pragma once

#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/part_lock.h"

enum {
    TXN_CLAIMS_MAX = 3
}; /* a rename's two parents and the directory that it replaces */

struct txn {
    struct replicate *rep;
    struct claim claim[TXN_CLAIMS_MAX]; /* in gfid order, which is the order of locking */
    unsigned count;
    struct part part;         /* of the one claim that may be partial */
    struct inode *victim;     /* a claimed directory that the operation removes, or NULL */
    bool is_stable;           /* the operation leaves nothing to sync */
    bool may_retract;         /* the caller removes a contested link, and tries again */
    struct cluster_view view; /* the caller's identity on the bursts' connections */
    /* Of a CREATE that opens its file's bursts. txn_run leaves them. */
    struct claim created, created_metadata;
    struct early_change early; /* for claim[0]; txn_run uses its replies if there are any */
    const char *reply_key;     /* or NULL; the reply keeps it only if every brick sends it */

    /* Results of txn_run. */
    brick_set with_key;  /* have sent reply_key */
    bool sizes_differ;   /* the size in the reply may be that of a stale copy or of an arbiter */
    int64_t lock_count;  /* the most inodelks on any brick, if the request asked */
    brick_set to_revoke; /* where a refused operation has changed a copy */
    brick_set applied;   /* where the operation succeeded, even if the transaction failed */
    bool needs_spare;    /* it failed, but see txn_run */
    gfid_t needed;       /* the file whose names must be healed before a removal, or null */
    bool is_contested;   /* a LINK has failed because only some bricks still had its file */
};

void txn_claim(struct txn *txn, struct inode *inode, enum mark_kind kind, uint64_t start,
               uint64_t end) nowait;
/* Waits for quorum, joins the bursts and blames the bricks that cannot take part. */
must_check int txn_begin(struct txn *txn, const struct call *call);
/* Continues with these bricks only, and blames the others. */
must_check int txn_settle(struct txn *txn, brick_set survivors);
/* Succeeds if a quorum that includes a source has applied the operation and blamed the rest.
 * -ENOTCONN: quorum was lost. That and an I/O error leave the outcome open.
 * With needs_spare, a source has changed a name and `reply` is its reply. The caller may complete
 * the quorum with the sidelined brick. */
must_check int txn_run(struct txn *txn, enum fop op, const void *args, void *reply);
/* Takes back what a refused operation did on some bricks, by demoting them. txn_run does this
 * itself, except for operations that create a name, which the caller may be able to remove. */
void txn_revoke(struct txn *txn);
/* The transaction may be begun again afterwards. */
void txn_end(struct txn *txn);

typedef int txn_body_fn(struct txn *txn, enum fop op, const void *args, void *reply);
/* Begin, fence, body, end; again after a loss of quorum, if the operation can be repeated. */
must_check int txn_transact(struct txn *txn, const struct call *call, txn_body_fn *body,
                            enum fop op, const void *args, void *reply);

/* write.c: the body of a WRITE at a given offset. */
must_check txn_body_fn txn_write;
/* follow_up.c: txn_run for a request whose xdata may ask for a step after it. */
must_check int follow_up_write(struct txn *txn, const struct writev_args *in,
                               struct writev_reply *out);
/* MKDIR or RMDIR. */
must_check int follow_up_directory(struct txn *txn, enum fop op, const void *args, void *reply);
