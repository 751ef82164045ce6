/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's side of bulk connections (docs/spec/mortar-bulk.md).
 *
 *   program.c   JOIN, PUSH and PULL              store.c  payloads between the two connections
 *   requests.c  READ and WRITE without payloads  relay.c  connections to the other bricks */
#pragma once

#include "graph/fop_call.h"
#include "xlators/protocol/server/bulk/relay.h"
#include "xlators/protocol/server/bulk/store.h"

struct session;

struct server_bulk {
    struct bulk_store store;
    struct relay relay;
    _Atomic uint64_t pushed_bytes, relayed_bytes, pulled_bytes; /* relayed: sent on from here */
    _Atomic uint64_t missing_payloads, whole_payloads; /* whole: in one PUSH instead of slices */
};

extern const struct rpc_program server_bulk_program;

void server_bulk_dump(struct server_bulk *bulk, struct dump *dump);
/* Serves a READ or WRITE that came on conn, and whose payload may travel apart from it. */
must_check int server_bulk_read(struct session *session, struct rpc_conn *conn, struct call *call,
                                struct readv_args *in, struct readv_reply *out);
must_check int server_bulk_write(struct session *session, struct call *call, struct writev_args *in,
                                 struct writev_reply *out);
