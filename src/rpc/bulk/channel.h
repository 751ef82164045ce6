/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The calling end of a bulk connection: from a client to a brick, or from one brick to the next.
 * It connects on demand, and closes when it is idle or stalls. After a failure it refuses for a
 * while. Nothing depends on it: whatever fails here is repeated on the main connection.
 *
 *     ret = bulk_channel_init(&channel, &xl->log, connect_and_join);
 *     holders = bulk_push(&channel, &push, &payload);                  // rpc/bulk/transfer.h
 */
#pragma once

#include "core/sync.h"
#include "rpc/client.h"

struct bulk_channel;
/* Connects channel->rpc and calls bulk_join. */
typedef int bulk_connect_fn(struct bulk_channel *channel, uint64_t until_ns);

struct bulk_channel {
    struct rpc_client *rpc;
    const struct log_source *log;
    bulk_connect_fn *connect;
    _Atomic uint64_t done_bytes; /* of the calls that have been answered */
    _Atomic uint64_t failures;
    _Atomic unsigned pushes; /* in progress */

    pthread_mutex_t mutex; /* protects the rest; taken before the RPC client's */
    struct fcond changed;
    enum {
        CHANNEL_CLOSED,
        CHANNEL_CONNECTING,
        CHANNEL_OPEN,
        CHANNEL_CLOSING,
    } state;
    bool is_reset, is_stopped;
    unsigned transfers, hops; /* hops: the longest route since it was last idle */
    uint64_t opened_ns, progress_ns, retry_ns, pause_ns;
};

must_check int bulk_channel_init(struct bulk_channel *channel, const struct log_source *log,
                                 bulk_connect_fn *connect);
/* Both accept a channel that is all zeros. After the first, transfers fail. */
void bulk_channel_stop(struct bulk_channel *channel);
void bulk_channel_fini(struct bulk_channel *channel);
/* The other end has changed: closes the connection, and forgets earlier failures. */
void bulk_channel_reset(struct bulk_channel *channel) nowait;
/* false during the pause after a failure. */
bool bulk_channel_is_usable(struct bulk_channel *channel) nowait;
/* Connects if necessary, and waits a short time for that. -ENOTCONN. */
must_check int bulk_channel_open(struct bulk_channel *channel);
/* The same, before a transfer over so many further hops. The connection is closed if it makes no
 * progress before bulk_channel_end, or if that gets a result that a sound connection never has. */
must_check int bulk_channel_begin(struct bulk_channel *channel, unsigned hops);
void bulk_channel_end(struct bulk_channel *channel, int result) nowait;
