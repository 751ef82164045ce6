/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The way to glusterd: its unix socket, or TCP to another host's, which answers questions only.
 *
 *     if (server_reach(cli, 0) < 0) ...
 *     ret = server_ask(cli, request, limit_s, &reply); */
#pragma once

#include <jansson.h>

#include "cli/cli.h"

/* Whether somebody listens; tries again for wait_s seconds. -ECONNREFUSED, -ENOENT, ... */
must_check int server_reach(const struct cli *cli, unsigned wait_s);
/* As command_call. *ret_reply is the caller's. -ETIMEDOUT: no answer after limit_s seconds. */
must_check int server_ask(const struct cli *cli, const json_t *request, unsigned limit_s,
                          json_t **ret_reply);
/* The same, but the limit is on the time in which the command makes no progress. */
must_check int server_await(const struct cli *cli, const json_t *request, unsigned limit_s,
                            json_t **ret_reply);
