/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What clients are told without having asked: that others changed what they know (graph/upcall.h).
 * In order, on a fiber of its own, so that nobody who writes waits for those who read. */
#pragma once

#include <pthread.h>
#include <sys/queue.h>

#include "core/sync.h"

struct dict;
struct rpc_conn;
struct upcall;
struct writer;
struct xlator;

struct tidings {
    pthread_mutex_t mutex; /* what follows */
    TAILQ_HEAD(tiding_list, tiding) list;
    unsigned count;
    bool runs;
    struct fcond ended;
};

/* A callback. A client that cannot have it loses its connection, and asks anew on the next; unless
 * it was an invalidation, without which its caches are old for a while. */
void client_tell(struct rpc_conn *conn, uint32_t procedure, const void *body,
                 uint32_t bytes) nowait;

void tidings_init(struct tidings *tidings) nowait;
/* On a fiber. Copies upcall. */
void tidings_add(struct xlator *server, const struct upcall *upcall);
/* The body of CACHE_INVALIDATION (spec/wire.md 7). */
void tidings_write_change(struct writer *body, const struct upcall *upcall) nowait;
/* The same, with the xattrs that have changed. */
void tidings_write_xattrs(struct writer *body, const struct upcall *upcall,
                          const struct dict *xattrs) nowait;
/* Waits for the one that is on its way, and drops the others. */
void tidings_stop(struct tidings *tidings);
