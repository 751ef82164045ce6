/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which records a write will allocate, where the file system stores each one whole. */
#pragma once

#include "xlators/storage/posix/node.h"

/* A write that may allocate records. Those that run beside it are not charged for them again. */
struct running_write {
    LIST_ENTRY(running_write) link;
    struct node *node;        /* NULL: it is not listed */
    uint64_t first, last;     /* its records */
    bool has_looked;          /* at its edges; it may be writing */
    struct write_edges edges; /* under the node's mutex, as is has_looked */
};

void running_write_end(struct running_write *write) nowait;
#define RUNNING_WRITE __attribute__((cleanup(running_write_end))) struct running_write

/* Call it before the write, with a zeroed `write`. It may read the file. */
struct write_edges write_edges_find(struct posix *posix, struct node *node, const struct iatt *pre,
                                    uint64_t offset, uint64_t bytes, struct running_write *write);
