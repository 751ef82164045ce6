/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* While the link to a brick is full, large payloads take a second connection, so that they delay
 * no request (docs/spec/mortar-bulk.md). Every request stays on the main connection. */
#pragma once

#include "core/flow_window.h"
#include "fop/bulk_payload.h"
#include "graph/fop_call.h"
#include "rpc/bulk/channel.h"

struct remote;

struct bulk_direction {
    struct flow_window window;
    _Atomic int64_t full_bytes;  /* so many more may pass before the link counts as free again */
    _Atomic uint64_t main_bytes; /* of large payloads that are on the main connection now */
    _Atomic unsigned transfers;  /* that use the bulk connection or wait for it */
    _Atomic uint64_t total_bytes;
};

struct remote_bulk {
    char *mode_name; /* the option's first value */
    _Atomic enum bulk_mode mode;
    struct bulk_channel channel;
    struct bulk_direction writes, reads;
    _Atomic uint32_t generation; /* the connection that has a ticket; 0: none */
    gfid_t ticket;               /* under the remote's mutex */
};

must_check int remote_bulk_init(struct remote *remote);
void remote_bulk_configure(struct remote *remote, const struct option_set *set) nowait;
/* With the reply to each handshake. */
void remote_bulk_connected(struct remote *remote, const struct dict *answer, uint32_t generation)
    nowait;
void remote_bulk_dump(struct remote *remote, struct dump *dump);
/* The translator's push_ticket and push hooks. */
bool remote_push_ticket(struct xlator *xl, gfid_t *ret_ticket) nowait;
void remote_push(struct xlator *xl, struct push *push, unsigned first, unsigned count);
