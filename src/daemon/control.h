/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the management daemon asks of a running process, and orders it to do, over the unix socket
 * of -S: commands in JSON (docs/management.md, "glusterd to a brick"). Only who may open the socket
 * is heard: root, or the user that the process runs as.
 *
 *     ret = control_new(&service, path, &control);     // before anything is served
 *     ...
 *     control_free(control);                           // when all has ended; removes the socket
 */
#pragma once

#include "rpc/command.h"

struct control;
struct service;

/* Replaces a socket that nobody listens to any more. What failed has been logged. */
must_check int control_new(struct service *service, const char *path, struct control **ret_control);
/* The same with other commands. */
must_check int control_new_with(const struct command *table, void *arg, const char *path,
                                struct control **ret_control);
/* Replies to "ask" for one graph. */
json_t *control_ask(struct service *service, const json_t *request);
void control_free(struct control *control); /* NULL is fine */
