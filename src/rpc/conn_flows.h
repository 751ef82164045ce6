/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A connection on a full link: finding that out, and letting flows take turns. A flow is the
 * messages with the same `flow`, which keep their order. */
#pragma once

#include "rpc/conn.h"

/* From now on, the connection's flows get equal shares of its bytes. */
void conn_make_fair(struct conn *conn) nowait;
/* Where a message of that size belongs in the queue of such a connection. */
struct conn_message **conn_fair_position_locked(struct conn *conn, struct conn_message *message,
                                                uint64_t bytes) nowait;
/* After each send on such a connection: adapts turn_bytes, the size of a send, to its rate. */
void conn_fair_note_sent_locked(struct conn *conn, uint64_t bytes) nowait;
/* Whether the rate gives it the longest turns. */
bool conn_is_fast(struct conn *conn) nowait;
/* A message is about to be sent. If it is large, this may start a probe, which sets was_full if
 * bytes keep waiting for the link. The connection must stay while is_probing is set. */
void conn_probe_locked(struct conn *conn, const struct conn_message *message) nowait;

/* Around each transfer: adds up how long large ones take, over all connections of the process. */
uint64_t conn_wait_begin(const struct conn *conn, uint64_t bytes) nowait;
void conn_wait_end(uint64_t began_ns) nowait;
uint64_t conn_waited_ns(void) nowait;
