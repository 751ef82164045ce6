/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The holder's hidden directory below .meta, and its files. Their node IDs say all about them, so
 * that a successor can serve them too:
 *
 *     bits 63..62: BELL_NODE | 61..32: random, for each holder | 31..0: the file; 0: the directory
 */
#pragma once

#include "xlators/mount/fuse/host/holder.h"
#include "xlators/mount/fuse/kernel/request.h"

enum {
    NODE_ALARM = 1, /* a file without this bit is a bell */
};

static inline bool bell_node_is_own(const struct bell *bell, uint64_t nodeid)
{
    return nodeid >> 32 == bell->directory >> 32;
}

uint64_t bell_directory_new(void) nowait;
void bell_directory_name(uint64_t nodeid, char ret_name[HOLDER_NAME_SIZE]) nowait;
/* NULL: the request is about none of them. */
const struct operation *bell_operation(const struct request *req) nowait;
