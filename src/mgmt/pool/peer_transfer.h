/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests to a peer that are too large for one message travel in parts (docs/spec/mortar-pool.md).
 *
 *     ret = transfer_send(client, request, until_ns, &reply);      // one at a time for a client
 *     ret = transfer_receive(&transfers, key, part, &request);     // request: after the last part
 */
#pragma once

#include <sys/queue.h>

#include "rpc/command.h"
#include "rpc/command_watch.h"

enum {
    TRANSFER_PART_BYTES = 256 << 10,
    TRANSFER_BYTES_MAX = 1 << 30,
};

/* The incomplete requests, at most one for each sender. */
LIST_HEAD(transfers, transfer);

/* The length of all strings in a request, which is less than its size as text. */
size_t transfer_estimate(const json_t *request) nowait;
/* Like command_call. The time that the parts take is added to until_ns. -E2BIG. */
must_check int transfer_send(struct rpc_client *client, const json_t *request, uint64_t until_ns,
                             json_t **ret_reply);
/* Takes hostile input. *ret_request is set, and owned, after the last part. A failure discards the
 * earlier parts: -EBADMSG, -E2BIG, -ENOMEM. */
must_check int transfer_receive(struct transfers *transfers, const char *sender, const json_t *part,
                                json_t **ret_request) nowait;
/* sender NULL: those of all senders. */
void transfer_discard(struct transfers *transfers, const char *sender) nowait;
