/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Searches the clients of this process. */
#pragma once

#include "graph/client.h"

/* Whether `matches` holds for any client. It runs under a mutex and must take no other. */
bool client_exists(bool (*matches)(const struct client *client, const void *arg), const void *arg)
    nowait;
