/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Derives from a handshake what kind of client sent it. */
#pragma once

#include "graph/client.h"

/* Sets client->glusterfs_process. client->session must be settled. */
void client_describe(struct client *client) nowait;

/* For GlusterFS's clients: a number other than 0 that all connections of one graph share. */
uint64_t client_graph_id(const struct client *client) nowait;
bool client_is_first_connection(const struct client *client) nowait;
