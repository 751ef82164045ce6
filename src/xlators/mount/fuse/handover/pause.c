/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Brings the mount to a point where no request is half done, and lets it go on from there.
 *
 * The readers stop, so new requests wait in the kernel. A running request may need one of those,
 * for example the write-back of a page that it drops. Then the attempt is given up, and the next
 * one waits longer. Only waits for locks remain: the gate takes them back. */
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/gate.h"
#include "graph/halt.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/host/guard.h"
#include "xlators/mount/fuse/host/owner.h"
#include "xlators/mount/fuse/kernel/device.h"
#include "xlators/mount/fuse/ops/ops.h"
#include "xlators/mount/fuse/pages/pages.h"
#include "xlators/mount/fuse/sync/syncfs.h"

#define FIRST_SYNC_NS (60 * NS_PER_S)
#define PAUSED_SYNC_NS (5 * NS_PER_S)
#define ATTEMPTS_NS (15 * NS_PER_S)
#define DRAIN_MIN_NS (30 * NS_PER_MS)
#define DRAIN_MAX_NS (2 * NS_PER_S)
#define BETWEEN_ATTEMPTS_NS (20 * NS_PER_MS)

/* --- readers and requests --------------------------------------------------------------------- */

static bool readers_have_parked(struct fuse *fuse)
{
    HOLD(&fuse->mutex);
    return fuse->handover.parked == fuse->device_count;
}

/* The name of a request that must end first, or NULL. */
static const char *running_request(struct fuse *fuse, struct handover *state, uint32_t *ret_thread)
{
    const char *name = NULL;

    for (int i = 0; i < FUSE_PENDING_BUCKETS; i++) {
        HOLD(&fuse->pending[i].mutex);
        for (const struct request *req = LIST_FIRST(&fuse->pending[i].requests); req;
             req = LIST_NEXT(req, link)) {
            const bool is_command = req->in.unique == fuse->handover.command;
            if (is_command && req->interrupted)
                handover_fail(state, -EINTR, "the command was interrupted");
            if (!is_command && req->in.opcode != FUSE_SETLKW) {
                name = req->operation->name;
                *ret_thread = req->in.pid;
            }
        }
    }
    return name;
}

static int drain(struct fuse *fuse, struct handover *state, uint64_t until_ns)
{
    for (;; env_sleep(NS_PER_MS)) {
        const bool have_parked = readers_have_parked(fuse);
        uint32_t thread = 0;
        const char *name = running_request(fuse, state, &thread);
        if (state->error || (have_parked && !name))
            return state->error;
        if (env_now_ns() >= until_ns && thread)
            return handover_fail(state, -EAGAIN, "it is busy: %s of process %u does not end", name,
                                 thread);
        if (env_now_ns() >= until_ns)
            return handover_fail(state, -EAGAIN, "it is busy: %s does not end", name ?: "a reader");
    }
}

/* --- the old process -------------------------------------------------------------------------- */

static int changes_sync(struct fuse *fuse, struct handover *state, uint64_t limit_ns)
{
    const int ret = syncfs_for_handover(fuse, state, env_now_ns() + limit_ns);

    if (ret == 0)
        return 0;
    return handover_fail(state, -EBUSY, "its changes cannot be synced now (%s)", strerror(-ret));
}

/* Since the command came, the kernel caches nothing under a lease. What it had must expire. */
int fuse_handover_prepare(struct fuse *fuse, struct handover *state)
{
    const uint64_t expired_ns = fuse->handover.begun_ns + CACHE_KERNEL_NS + CACHE_MARGIN_NS;
    const uint64_t now_ns = env_now_ns();

    if (now_ns < expired_ns)
        env_sleep(expired_ns - now_ns);
    return changes_sync(fuse, state, FIRST_SYNC_NS);
}

void fuse_handover_resume(struct fuse *fuse, struct handover *state)
{
    handover_step(state, fuse->xl->graph, HANDOVER_THAW);
    gate_open(fuse->xl->graph->gate);
    readers_release(fuse);
}

static void nothing(void *arg)
{
    (void)arg;
}

static int pause_try(struct fuse *fuse, struct handover *state, uint64_t drain_ns)
{
    struct graph *graph = fuse->xl->graph;

    fuse->handover.paused_ns = env_now_ns();
    fuse->handover.stops_readers = true;
    if (drain(fuse, state, env_now_ns() + drain_ns) < 0 ||
        changes_sync(fuse, state, PAUSED_SYNC_NS) < 0 || gate_shut(graph->gate) < 0) {
        readers_release(fuse);
        return handover_fail(state, -EAGAIN, "it is busy: an operation does not end");
    }
    /* A request on another lane leaves the list just before it sends an error. */
    if (lanes_halted(nothing, NULL) < 0)
        handover_has(state, NULL);
    gate_quiesce(graph);
    handover_step(state, graph, HANDOVER_FREEZE);
    if (state->error || fuse_handover_transfer(fuse, state) < 0)
        fuse_handover_resume(fuse, state);
    return state->error;
}

int fuse_handover_pause(struct fuse *fuse, struct handover *state)
{
    const uint64_t until_ns = env_now_ns() + ATTEMPTS_NS;

    for (uint64_t drain_ns = DRAIN_MIN_NS;; drain_ns = MIN(drain_ns * 5 / 4, DRAIN_MAX_NS)) {
        if (pause_try(fuse, state, drain_ns) != -EAGAIN || env_now_ns() >= until_ns)
            return state->error;
        log_debug(fuse->xl, 0, "the hand-over waits: %s", state->why);
        handover_fini(state);
        env_sleep(BETWEEN_ATTEMPTS_NS);
    }
}

void fuse_handover_leave(struct fuse *fuse, struct handover *state)
{
    if (owner_descriptor() < 0) /* its guard could not tell that the mount has moved */
        guard_dismiss();
    handover_step(state, fuse->xl->graph, HANDOVER_LEAVE);
}

/* --- the new process -------------------------------------------------------------------------- */

static int readers_start(struct fuse *fuse)
{
    const uint32_t count = fuse->device_count;
    const unsigned lanes = count > 1 ? lanes_grow(count) : 1;
    int ret = 0;

    fuse->device_count = 0;
    for (uint32_t i = 0; i < count && ret == 0; i++)
        ret = device_start(fuse, fuse->devices[i].fd, lane_get(i % lanes));
    return ret;
}

/* Their leases have ended, so they may have changed without a recall. */
static void open_files_check(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        pages_take_over(fuse, at->fd->inode);
}

/* The waiters come first, because the kernel may have queued their interrupts. */
int fuse_handover_serve(struct fuse *fuse)
{
    struct fuse_handover *handover = &fuse->handover;

    handover->stops_readers = true;
    int ret = readers_start(fuse);
    for (size_t i = 0; i < handover->waiter_count && ret == 0; i++)
        ret = request_resume(fuse, &handover->waiters[i]);
    if (ret < 0)
        return ret;
    fuse->mounted = fuse->ready = true;
    fuse->up = true;
    open_files_check(fuse);
    fuse_chores_start(fuse);
    if (handover->command)
        handover_reply_success(fuse);
    readers_release(fuse);
    return 0;
}
