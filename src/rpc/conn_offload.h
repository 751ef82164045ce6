/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which thread moves a connection's bytes through its socket, and through TLS. The reader and the
 * sender stay on their lane with all that they know, and wait for each transfer. */
#pragma once

#include "rpc/conn.h"

/* Runs the sender's job of sending so many bytes, in so many pieces. */
void conn_run_send(struct conn *conn, uint64_t bytes, int pieces, hop_fn *fn, void *arg);
/* Runs the reader's job of receiving so many bytes; 0: whatever comes next. */
void conn_run_receive(struct conn *conn, uint64_t bytes, hop_fn *fn, void *arg);
/* Runs a job that asks the kernel about the socket. */
void conn_run_query(const struct conn *conn, hop_fn *fn, void *arg);
