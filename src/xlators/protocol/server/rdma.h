/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's RDMA listener, beside its TCP listener. With a transport-type that names only RDMA the
 * brick does not start without it; with `tcp,rdma` it logs the cause and serves TCP. */
#pragma once

#include "graph/dump.h"
#include "xlators/protocol/server/session.h"

/* Before the TCP listener. A failure is logged. */
must_check int server_rdma_init(struct xlator *xl);
/* After it. */
must_check int server_rdma_start(struct xlator *xl);
void server_rdma_dump(struct xlator *xl, struct dump *dump);
