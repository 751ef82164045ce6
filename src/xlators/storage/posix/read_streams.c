/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/read_streams.h"

#include <stdlib.h>

#include "core/env_extents.h"
#include "xlators/storage/posix/node.h"

enum {
    READ_BYTES_MIN = 32 << 10,
    STREAM_BYTES_MIN = 512 << 10, /* a program that reads less may want only a header */
    WINDOW_BYTES_MAX = 16 << 20,
    WINDOW_FACTOR = 8,
    REORDERED_READS = 4, /* a client's requests overtake each other by at most so many */
    PREFETCHES_MAX = 32, /* of a brick */
};

/* A client that spreads its reads over the replicas wants at most half of the span from each. */
static bool is_dense(const struct read_stream *stream)
{
    return 4 * stream->bytes >= 3 * (stream->span.end - stream->span.start);
}

struct extent read_stream_advance(struct read_stream *stream, struct extent read)
{
    const uint64_t bytes = read.end - read.start, slack = REORDERED_READS * bytes;

    if (!stream->bytes || read.start + slack < stream->span.end ||
        read.start > stream->span.end + slack)
        *stream = (struct read_stream){ .span = read };
    stream->span.end = MAX(stream->span.end, read.end);
    stream->bytes += bytes;
    const uint64_t window = MIN(WINDOW_FACTOR * stream->bytes, (uint64_t)WINDOW_BYTES_MAX);
    const uint64_t from = MAX(stream->ahead, stream->span.end);
    if (stream->bytes == bytes || stream->bytes < STREAM_BYTES_MIN || !is_dense(stream) ||
        from > stream->span.end + window / 2)
        return (struct extent){ 0 };
    stream->ahead = from + window;
    return (struct extent){ from, stream->ahead };
}

struct prefetch {
    struct posix *posix;
    int fd;
    struct extent range;
};

static void prefetch_hop(void *arg)
{
    const struct prefetch *step = arg;

    env_prefetch(step->fd, step->range.start, step->range.end - step->range.start);
    env_close(step->fd);
}

static void prefetch_run(void *arg)
{
    AUTO_FREE struct prefetch *step = arg;

    hop(pool_closing(), prefetch_hop, step);
    step->posix->running_prefetches--;
    posix_fiber_ends(step->posix);
}

static struct extent node_advance(struct node *node, struct extent read)
{
    HOLD(&node->mutex);
    return read_stream_advance(&node->read_stream, read);
}

void read_stream_follow(struct posix *posix, struct node *node, int fd, struct extent read,
                        uint64_t file_bytes)
{
    if (read.end - read.start < READ_BYTES_MIN)
        return;
    struct extent range = node_advance(node, read);
    range.end = MIN(range.end, file_bytes);
    const bool is_due = range.start < range.end && posix->running_prefetches < PREFETCHES_MAX;
    struct prefetch *step = is_due ? malloc(sizeof(*step)) : NULL;
    if (!step)
        return;
    *step = (struct prefetch){ posix, env_dup(fd), range };
    posix->running_prefetches++;
    if (step->fd >= 0 && posix_fiber_start(posix, "posix-prefetch", prefetch_run, step) == 0)
        return count_add(&posix->prefetched_bytes, range.end - range.start);
    posix->running_prefetches--;
    close_auto(&step->fd);
    free(step);
}
