/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How a client is named for people. All of it is printable ASCII, and padded with zeros. */
#pragma once

#include "graph/client.h"

struct json_t;

struct client_label {
    char host[68];    /* as it names itself, or "" */
    char address[48]; /* without the port; "" if it is a loopback address or a unix socket */
    char kind[24];
};

struct client_label client_label_of(const struct client *client) nowait;
/* [host, address, kind]. NULL: no memory. */
struct json_t *client_label_json(const struct client_label *label) nowait;
