/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of the second connection (calls/bulk.h). */
#pragma once

#include "core/flow_window.h"
#include "fop/bulk_payload.h"
#include "rpc/bulk/channel.h"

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
