/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The ioctl that asks for a hand-over. The old process replies to a refusal, and the new one to a
 * success. */
#include <linux/capability.h>
#include <string.h>
#include <unistd.h>

#include "core/env.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/callers/capabilities.h"
#include "xlators/mount/fuse/device.h"
#include "xlators/mount/fuse/handover/parts.h"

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
        handover_fail(state, -EOPNOTSUPP, "it uses FUSE over io_uring (fuse.enable_uring)");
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
    handover->run(handover->arg, state);
    handover->is_running = false;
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
