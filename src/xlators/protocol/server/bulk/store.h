/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The payloads that a brick holds apart from their requests: pushed ones until their WRITE, and
 * the data of a READ until its PULL. Each client's connection has an inbox, named by its ticket.
 *
 * The store never waits. It refuses what does not fit, and drops what nobody has collected. */
#pragma once

#include <sys/queue.h>

#include "core/map.h"
#include "rpc/bulk/wire.h"
#include "rpc/server.h"

enum {
    BULK_STORE_BYTES_MAX = 64 << 20,
    BULK_INBOX_BYTES_MAX = 32 << 20,
};
#define BULK_EXPIRY_NS (5 * NS_PER_S)

struct bulk_store {
    pthread_mutex_t mutex; /* protects all of it; taken before a connection's */
    struct map inboxes;    /* by ticket */
    TAILQ_HEAD(, held_payload) by_age;
    uint64_t bytes; /* of memory, including payloads that are being written */
};

void bulk_store_init(struct bulk_store *store) nowait;
void bulk_store_fini(struct bulk_store *store);
uint64_t bulk_store_bytes(struct bulk_store *store) nowait;

/* The inbox must be closed before its connection is freed. -ENOMEM. */
must_check int bulk_inbox_open(struct bulk_store *store, const gfid_t *ticket,
                               const struct rpc_conn *conn) nowait;
/* Drops its payloads and ends its bulk connection. Accepts an unknown ticket. */
void bulk_inbox_close(struct bulk_store *store, const gfid_t *ticket) nowait;
/* Makes conn the inbox's bulk connection, and ends an earlier one. -EACCES: the ticket is unknown,
 * or was given to another host. */
must_check int bulk_inbox_join(struct bulk_store *store, const gfid_t *ticket,
                               struct rpc_conn *conn) nowait;
bool bulk_inbox_is_joined_by(struct bulk_store *store, const gfid_t *ticket,
                             const struct rpc_conn *conn) nowait;
/* Adds the bytes that have passed through the inbox. */
void bulk_inbox_count(struct bulk_store *store, const gfid_t *ticket, uint64_t *received,
                      uint64_t *sent) nowait;

/* These two reference the data. -ESTALE: the ticket is unknown. -ENOBUFS: it does not fit.
 * -EEXIST: the number is in use otherwise. -ENOMEM. */
must_check int bulk_store_put_slice(struct bulk_store *store, const struct bulk_push *push,
                                    const struct payload *data) nowait;
must_check int bulk_store_put(struct bulk_store *store, const gfid_t *ticket, uint64_t number,
                              const struct payload *data) nowait;
/* Removes a payload. Returns its charge, which counts against the store's limit until
 * bulk_store_release. -ENOMSG: it is unknown or incomplete. */
must_check int bulk_store_take(struct bulk_store *store, const gfid_t *ticket, uint64_t number,
                               struct payload *ret_data) nowait;
void bulk_store_release(struct bulk_store *store, int charge) nowait;
