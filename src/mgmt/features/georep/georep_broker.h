/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Unprivileged accounts on a secondary. `option mountbroker-geo-replication.USER VOLUME,...` in
 * glusterd.vol lets an account use those volumes as geo-replication does, through a second socket
 * on which nothing else is possible. */
#pragma once

#include "core/option.h"
#include "mgmt/glusterd.h"
#include "rpc/server.h"

/* Listens if there are any accounts: options with that prefix, which must outlive the broker. */
must_check int geo_broker_start(struct glusterd *glusterd, const struct option_set *accounts);
void geo_broker_stop(void);
/* Whether the connection is the broker's, from an account that may use the volume. */
bool geo_broker_allows(struct rpc_conn *conn, const char *volume);
