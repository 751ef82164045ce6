/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/writeback.h"

#include "core/env_fs.h"

#define STREAM_STEP_BYTES ((uint64_t)4 << 20)

enum {
    STREAM_WRITE_BYTES_MIN = 64 << 10, /* unless it appends */
    STREAM_STEPS_COVERED = 8,
    STREAM_STEPS_MAX = 2,  /* that run at once */
    TAIL_BYTES_MAX = 4096, /* FUSE cuts it off a write from unaligned memory; it is not pushed */
};

static void drop_hop(void *fd)
{
    env_drop_pages(*(const int *)fd, 0, 0);
}

void writeback_note_failure(struct node *node, int fd)
{
    assert(fd >= 0);
    node->has_lost_pages = true;
    hop(pool_data(), drop_hop, &fd);
}

int writeback_sync_data(struct node *node, int fd, bool only_data)
{
    const int ret = env_fsync(fd, only_data);

    if (ret < 0)
        writeback_note_failure(node, fd);
    const int earlier = atomic_exchange(&node->sync_error, 0);
    return ret < 0 ? ret : earlier;
}

int writeback_sync_metadata(struct node *node, int fd)
{
    const int ret = env_fsync(fd, false);

    if (ret < 0) {
        node->sync_error = ret;
        writeback_note_failure(node, fd);
    }
    return ret;
}

void writeback_drop_doubted(const struct node *node, int fd, uint64_t offset, uint64_t bytes)
{
    if (node->has_lost_pages)
        env_drop_pages(fd, offset, bytes);
}

struct stream_step {
    struct posix *posix;
    int fd;
    uint64_t end;
};

/* Earlier steps too: writes arrive out of order, and steps are left out while the disk is busy. */
static void step_hop(void *arg)
{
    const struct stream_step *step = arg;
    const uint64_t bytes = MIN(step->end, STREAM_STEPS_COVERED * STREAM_STEP_BYTES);

    env_start_writeback(step->fd, step->end - bytes, bytes);
    env_close(step->fd);
}

static void step_run(void *arg)
{
    AUTO_FREE struct stream_step *step = arg;

    hop(pool_closing(), step_hop, step);
    step->posix->stream_steps--;
    posix_fiber_ends(step->posix);
}

void writeback_follow_stream(struct posix *posix, int fd, uint64_t offset, uint64_t bytes,
                             uint64_t size)
{
    const bool is_stream = bytes >= STREAM_WRITE_BYTES_MIN || offset == size;
    const uint64_t start = offset + TAIL_BYTES_MAX;
    const uint64_t end = (start + bytes) / STREAM_STEP_BYTES * STREAM_STEP_BYTES;
    const bool is_due = is_stream && end > start && posix->stream_steps < STREAM_STEPS_MAX;
    struct stream_step *step = is_due ? malloc(sizeof(*step)) : NULL;

    if (!step)
        return;
    *step = (struct stream_step){ posix, env_dup(fd), end };
    posix->stream_steps++;
    if (step->fd >= 0 && posix_fiber_start(posix, "posix-writeback", step_run, step) == 0)
        return;
    posix->stream_steps--;
    close_auto(&step->fd);
    free(step);
}
