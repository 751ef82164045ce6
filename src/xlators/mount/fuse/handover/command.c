/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The ioctl that asks for a hand-over. The old process replies to a refusal, and the new one to a
 * success. */
#include <linux/capability.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "core/env.h"
#include "core/env_proc.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/callers/capabilities.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/kernel/device.h"
#include "xlators/mount/fuse/sync/bell.h"

struct reply {
    struct fuse_ioctl_out head;
    struct handover_result result;
};

void fuse_handover_enable(struct fuse *fuse, fuse_handover_fn *fn, void *arg)
{
    fuse->handover.arg = arg;
    fuse->handover.run = fn;
}

static bool is_permitted(const struct request *req)
{
    return caller_is_root_with(req, CAP_SYS_ADMIN) ||
           (!req->fuse->is_made_by_root && req->in.uid == geteuid());
}

static int mount_check(const struct fuse *fuse, struct handover *state)
{
    if (fuse->flags & WIRE_INIT_OVER_IO_URING)
        handover_fail(state, -EOPNOTSUPP, "it uses FUSE over io_uring (option fuse-uring)");
    if (fuse->options.dump_fuse)
        handover_fail(state, -EOPNOTSUPP, "it has the option dump-fuse");
    return state->error;
}

static void attempt(struct request *req, struct handover *state)
{
    struct fuse_handover *handover = &req->fuse->handover;

    if (!handover->run || atomic_exchange(&handover->is_running, true)) {
        handover_fail(state, -EBUSY, "it is starting, or is being handed over already");
        return;
    }
    handover->command = req->in.unique;
    handover->command_device = (uint32_t)(req->device - req->fuse->devices);
    handover->begun_ns = env_now_ns();
    bell_change_begin(req->fuse); /* it also serves the new process, until that has its own */
    handover->run(handover->arg, state);
    bell_change_end(req->fuse);
    handover->is_running = false;
}

struct obstacle {
    uint64_t inode_number;
    struct env_lineage opener;
    char path[HANDOVER_WHY_SIZE / 2];
};

static bool is_obstacle(int fd, uint64_t inode_number, void *arg)
{
    const struct obstacle *obstacle = arg;

    (void)fd;
    return inode_number == obstacle->inode_number;
}

/* From /proc, because the bricks may be out of reach. */
static void obstacle_find_hop(void *arg)
{
    struct obstacle *obstacle = arg;
    const int fd = env_thread_lineage(obstacle->opener.process, &obstacle->opener)
                       ?: env_open_files_each(obstacle->opener.process, is_obstacle, obstacle);

    if (fd >= 0)
        env_open_file_path(obstacle->opener.process, fd, obstacle->path, sizeof(obstacle->path));
}

/* 0: it is not open. */
static pid_t opener_of(struct fuse *fuse, const gfid_t *gfid)
{
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (gfid_equal(fd_gfid(at->fd), gfid))
            return MAX(at->fd->pid, 0);
    return 0;
}

static void obstacle_name(struct fuse *fuse, struct handover *state)
{
    struct obstacle obstacle = { attr_ino(fuse, &(struct iatt){ .gfid = state->obstacle }),
                                 .opener.process = opener_of(fuse, &state->obstacle) };
    const size_t used = strlen(state->why);
    char gfid[UUID_TEXT_SIZE];

    snprintf(obstacle.path, sizeof(obstacle.path), "gfid %s", gfid_format(&state->obstacle, gfid));
    if (obstacle.opener.process) {
        hop(pool_default(), obstacle_find_hop, &obstacle);
        snprintf(state->why + used, sizeof(state->why) - used, ": %s, opened by process %d",
                 obstacle.path, obstacle.opener.process);
    } else {
        snprintf(state->why + used, sizeof(state->why) - used, ": %s", obstacle.path);
    }
}

int handover_ioctl_run(struct request *req)
{
    const struct fuse_ioctl_in *in = request_in(req);
    struct handover state = { 0 };
    struct reply reply = { 0 };

    if (req->body_bytes < sizeof(*in) || in->cmd != HANDOVER_IOCTL)
        return -ENOTTY;
    if (!is_permitted(req))
        return -EPERM;
    if (mount_check(req->fuse, &state) == 0)
        attempt(req, &state);
    assert(state.error < 0);
    if (!gfid_is_null(&state.obstacle))
        obstacle_name(req->fuse, &state);
    log_warn(req->fuse->xl, 0, "cannot hand over %s, so this process goes on: %s",
             req->fuse->mountpoint, state.why);
    memcpy(reply.result.why, state.why, sizeof(state.why));
    handover_fini(&state);
    return request_reply(req, &reply, sizeof(reply));
}

void handover_reply_success(struct fuse *fuse)
{
    const struct fuse_handover *handover = &fuse->handover;
    const uint32_t pause_ms = (uint32_t)((env_now_ns() - handover->paused_ns) / NS_PER_MS);
    struct reply reply = { .result = { .pid = env_pid(), .pause_ms = pause_ms } };
    struct fuse_out_header out = { .len = sizeof(out) + sizeof(reply),
                                   .unique = handover->command };
    const struct iovec iov[] = { { &out, sizeof(out) }, { &reply, sizeof(reply) } };

    log_info(fuse->xl, 0, "took over %s after a pause of %u ms", fuse->mountpoint, pause_ms);
    /* It fails only if the connection has ended. */
    (void)device_write(fuse, fuse->devices[handover->command_device].fd, iov, 2);
}
