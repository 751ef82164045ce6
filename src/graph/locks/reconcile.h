/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Brings one brick up to date: finds the locks and unlocks that turn what it has into what it
 * should have, and sends them.
 *
 *     struct lock_plan plan = { .inode = inode, .brick = child, .filter.fd = fd };
 *     ret = lock_reconcile(&plan, step_send, arg);
 */
#pragma once

#include "graph/locks/table.h"

enum lock_goal {
    GOAL_ROWS,   /* what the programs hold; it is safe only for rows that stand */
    GOAL_GRANTS, /* what it has granted, as far as this client knows */
    GOAL_NOTHING
};

struct lock_plan {
    struct inode *inode;
    const struct xlator *brick; /* or a translator above only that brick */
    struct lock_filter filter;
    enum lock_goal goal;
    /* The brick may have anything in filter.like, or without that nothing, whatever its grants
     * say. Unlocks then go through the descriptor of filter.like. */
    bool is_unknown;
    const struct lock_change *undoes; /* the request whose attempt it takes back; or NULL */
    bool spares_requests;             /* leave what a request in flight may have been granted */
    bool is_incomplete;               /* set if that, or a failure, has left a difference */

    enum {
        PLAN_NEW,
        PLAN_LOCKING,
        PLAN_UNLOCKING,
        PLAN_DONE
    } stage; /* the rest is private */
    struct lock_walk walk;
    struct lock_row excess;
    bool has_excess;
};

/* For protocol/client, which sends them without waiting. Its mutex keeps the step's descriptor. */
must_check bool lock_plan_next(struct lock_plan *plan, struct lock_row *ret_step) nowait;

/* Sends the request under that owner, in a call with is_lock_noted. -ECANCELED ends the plan. */
typedef int lock_step_fn(void *arg, const struct lk_args *in);
/* Returns the number of steps that have succeeded. */
unsigned lock_reconcile(struct lock_plan *plan, lock_step_fn *fn, void *arg);
