/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Gives a brick that has been away or replaced the fcntl and flock locks that a quorum still has.
 * Without them it refuses the descriptor, and the next outage would cost the holder its quorum. */
#pragma once

#include "cluster/cluster.h"

/* A fiber; arg is the struct cluster. Runs until the translator stops. */
void relock_run(void *arg);
/* A connected brick lacks a lock that has just been granted. */
void relock_request(struct cluster *cluster) nowait;
/* Sends one brick a step of graph/locks/reconcile.h. */
must_check int view_send_lock(struct cluster_view view, unsigned child, const struct lk_args *in);
