/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Questions to bricks: all at once, and who is silent does not hold up the others.
 *
 *     json_t *replies = bricks_ask_all(glusterd, volume, ALL_BRICKS, request, until_ns);
 *     reply = json_array_get(replies, i);       // of brick i; null: it is down, or silent */
#pragma once

#include "mgmt/glusterd.h"
#include "mgmt/process/bricks.h"

enum {
    ALL_BRICKS = -1,
    ASK_LIMIT_S = 10
};

/* An array as long as the volume has bricks; replies are objects of docs/management.md. only: the
 * index of one brick. The request is taken over. NULL: no memory. */
json_t *bricks_ask_all(struct glusterd *glusterd, const struct volume *volume, int only,
                       json_t *request, uint64_t until_ns);
/* The bricks' replies to "ask" with `what`, likewise. */
json_t *data_bricks_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                        uint64_t until_ns);
/* Takes the request. Returns the replies of all running bricks, each with its "volume".
 * only: a volume with its snapshots, or NULL. */
json_t *bricks_survey(struct glusterd *glusterd, const struct volume *only, json_t *request);
/* The first message of a brick that refused, or fallback; NULL when none did. */
const char *replies_refusal(const json_t *replies, const char *fallback) nowait;
/* How many bricks answered. */
unsigned replies_count(const json_t *replies) nowait;
/* Sets *ret_host to the address of a connected client that runs GlusterFS, if there is one. */
must_check int glusterfs_client_find(struct glusterd *glusterd, const struct volume *volume,
                                     json_t **ret_host);
