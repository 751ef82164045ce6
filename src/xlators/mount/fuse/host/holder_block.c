/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* On the newest kernels sync(2) does not wait for FUSE's inodes, but it sends SYNCFS to a fuseblk
 * file system. So the holder serves an empty one, which is in no mount table. Every sync on the
 * host waits for that, even if the holder is frozen, so it exists only while there are bells.
 *
 * The file system lasts as long as its context is open, and that close waits for replies unless the
 * device is closed. So each is in the descriptor table of one thread, and these end independently
 * when the process does. */
#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "core/env_loop.h"
#include "xlators/mount/fuse/host/fuse_wire.h"
#include "xlators/mount/fuse/host/holder.h"

/* Of fsconfig(2) and close_range(2), which glibc declares only since 2.36. */
enum {
    CONFIG_SET_STRING = 1,
    CONFIG_CREATE = 6,
    RANGE_UNSHARE = 2,
};

enum {
    DEVICE_FD = 64, /* above the context: an exit releases the highest descriptor first */
};

static struct {
    struct holder *holder;
    int context, ret;
    sem_t is_kept, has_started, must_end, has_ended;
} block;

/* The calls are direct because sanitizers know only one descriptor table. */
static int descriptors_keep_only(int fd)
{
    if (syscall(SYS_close_range, fd + 1, ~0U, RANGE_UNSHARE) < 0)
        return -errno;
    return syscall(SYS_close_range, 0, fd - 1, 0) < 0 ? -errno : 0;
}

static void *context_keep(void *unused)
{
    const int context = block.context;
    const int ret = block.ret = descriptors_keep_only(context);

    (void)unused;
    sem_post(&block.is_kept);
    if (ret < 0)
        return NULL;
    while (sem_wait(&block.must_end) < 0)
        continue;
    syscall(SYS_close, context); /* the device then fails */
    return NULL;
}

static int file_system_create(void)
{
    char path[ENV_LOOP_PATH_SIZE], number[16];
    const char *const options[][2] = {
        { "source", path }, { "fd", number },    { "rootmode", "40000" },
        { "user_id", "0" }, { "group_id", "0" },
    };
    AUTO_FD loop = env_loop_open(path);

    if (loop < 0)
        return loop;
    AUTO_FD device = open("/dev/fuse", O_RDWR);
    if (device < 0 || dup2(device, DEVICE_FD) < 0)
        return -errno;
    snprintf(number, sizeof(number), "%d", DEVICE_FD);
    block.context = (int)syscall(SYS_fsopen, "fuseblk", 0);
    long ret = block.context;
    for (size_t i = 0; i < ARRAY_SIZE(options) && ret >= 0; i++)
        ret = syscall(SYS_fsconfig, block.context, CONFIG_SET_STRING, options[i][0], options[i][1],
                      0);
    if (ret >= 0)
        ret = syscall(SYS_fsconfig, block.context, CONFIG_CREATE, NULL, NULL, 0);
    return ret < 0 ? -errno : 0;
}

static void request_answer(const struct fuse_in_header *in)
{
    struct holder *holder = block.holder;
    struct wire_init_out init = { .major = 7, .minor = WIRE_MINOR_FUSEBLK_SYNCFS };
    struct fuse_out_header out = { .unique = in->unique };
    const struct iovec iov[] = { { &out, sizeof(out) },
                                 { &init, in->opcode == FUSE_INIT ? sizeof(init) : 0 } };

    if (in->opcode == FUSE_SYNCFS && holder->bell_count > 0) {
        holder->is_syncing = true;
        holder_ask(holder, ASK_SYNC);
        holder->is_syncing = false;
    }
    if (in->opcode != FUSE_SYNCFS && in->opcode != FUSE_INIT)
        out.error = -ENOSYS;
    out.len = (uint32_t)(iov[0].iov_len + iov[1].iov_len);
    (void)!writev(DEVICE_FD, iov, 2); /* nobody waits any more */
}

static void *serve(void *unused)
{
    static union {
        struct fuse_in_header in;
        char bytes[2 * FUSE_MIN_READ_BUFFER];
    } request;
    int ret = descriptors_keep_only(block.holder->directory) ?: file_system_create();

    (void)unused;
    ret = ret ?: holder_thread_start(context_keep, NULL);
    if (ret == 0) {
        sem_wait(&block.is_kept);
        ret = block.ret;
    }
    if (ret == 0)
        syscall(SYS_close, block.context);
    block.ret = ret;
    const bool has_started = ret == 0;
    sem_post(&block.has_started);
    while (ret == 0) {
        if (read(DEVICE_FD, &request, sizeof(request)) > 0)
            request_answer(&request.in);
        else if (errno != EINTR && errno != ENOENT)
            ret = -errno;
    }
    syscall(SYS_close, DEVICE_FD);
    if (has_started)
        sem_post(&block.has_ended);
    return NULL;
}

int holder_block_start(struct holder *holder)
{
    if (holder->has_block)
        return 0;
    if (!block.holder) {
        sem_init(&block.is_kept, 0, 0);
        sem_init(&block.has_started, 0, 0);
        sem_init(&block.must_end, 0, 0);
        sem_init(&block.has_ended, 0, 0);
        block.holder = holder;
    }
    const int ret = holder_thread_start(serve, NULL);
    if (ret < 0)
        return ret;
    sem_wait(&block.has_started);
    holder->has_block = block.ret == 0;
    return block.ret;
}

void holder_block_stop(struct holder *holder)
{
    assert(holder->has_block && holder->bell_count == 0);
    sem_post(&block.must_end);
    while (sem_wait(&block.has_ended) < 0)
        continue;
    holder->has_block = false;
}
