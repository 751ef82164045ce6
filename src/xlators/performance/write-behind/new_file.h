/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A file that this client has just created: its first write and its attributes travel together.
 * Promises: only what its owner is certain to be allowed is held, and only while the descriptor
 *           that created it is open, so that close waits for it and reports a failure. */
#pragma once

#include "xlators/performance/write-behind/queue.h"

/* After a successful CREATE. */
void new_file_begin(struct write_behind *wb, const struct call *call, const struct create_args *in,
                    const struct create_reply *out);
/* For any operation on the file. Returns 1 if it has answered, 0 if the caller must send it, or the
 * error of a drain. */
must_check int new_file_answer(struct write_behind *wb, struct queue *queue, struct call *call,
                               enum fop op, const void *args, void *reply);
