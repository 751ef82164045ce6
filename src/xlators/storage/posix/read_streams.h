/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A hard disk that serves several readers mostly seeks, unless it reads far ahead for each. */
#pragma once

#include <stdint.h>

#include "fop/extents.h"

struct posix;
struct node;

struct read_stream { /* of one file */
    struct extent span;
    uint64_t bytes; /* read within the span */
    uint64_t ahead; /* the end of what has been prefetched */
};

/* Notes a read, and returns what to prefetch: mostly nothing. */
struct extent read_stream_advance(struct read_stream *stream, struct extent read);
/* After a read through the page cache. The prefetch runs in the background. */
void read_stream_follow(struct posix *posix, struct node *node, int fd, struct extent read,
                        uint64_t file_bytes);
