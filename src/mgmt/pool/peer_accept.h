/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The hosts whose probe may make this server join their pool. They are those of glusterd.vol, and
 * those of `gluster peer accept`, which last until it has joined one. */
#pragma once

#include "mgmt/glusterd.h"

/* The list of the command, owned; "none" if it is empty. NULL: no memory. */
char *accepted_hosts_read(const struct glusterd *glusterd);
/* An empty list removes the file. */
must_check int accepted_hosts_write(const struct glusterd *glusterd, const char *list);
/* Whether the caller is root on such a host, or on this one. */
bool peer_is_accepted(const struct glusterd *glusterd, struct rpc_conn *conn);
