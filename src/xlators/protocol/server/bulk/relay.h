/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Passes pushed payloads on to the other bricks of the replica set. Only the brick's own volfile
 * says where those are: a client names them by their index. */
#pragma once

#include "graph/xlator.h"
#include "rpc/bulk/transfer.h"

struct relay {
    _Atomic int64_t port; /* an option */
    struct relay_peer {
        struct bulk_channel channel;
        struct xlator *xl;
        unsigned index;
        _Atomic uint64_t queued_bytes;
        _Atomic unsigned unknown_tickets; /* pushes in a row that it has refused for that */
    } peers[BULK_SET_MAX];
};

/* Call relay_fini whatever this returns. */
must_check int relay_init(struct relay *relay, struct xlator *xl);
void relay_stop(struct relay *relay);
void relay_fini(struct relay *relay);
/* The options have changed, so the next push connects again. */
void relay_reset(struct relay *relay) nowait;
/* Sends a slice along its route. Returns how many further bricks have it. */
unsigned relay_forward(struct relay *relay, const struct bulk_push *push,
                       const struct payload *data);
