/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The user of this server who is at the other end of a connection. All of these may wait. */
#pragma once

#include "mgmt/glusterd.h"

/* Root, or the user that glusterd runs as. */
bool local_user_is_root(const struct glusterd *glusterd, struct rpc_conn *conn);
/* The same, or a member of LOGIN_GROUP that presents no key. */
bool local_user_has_login(const struct glusterd *glusterd, struct rpc_conn *conn);
/* -ENOENT: the caller is on another host, or has no name that a shell takes as it is. */
must_check int local_user_name(const struct glusterd *glusterd, struct rpc_conn *conn, char *name,
                               size_t size);
