/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The whole state in its order, and the records of the kernel's connection. */
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/handover/recoveries.h"
#include "graph/handover/translators.h"
#include "xlators/mount/fuse/handover/parts.h"
#include "xlators/mount/fuse/host/owner.h"
#include "xlators/mount/fuse/names/alias.h"
#include "xlators/mount/fuse/names/export.h"
#include "xlators/mount/fuse/ops/tree.h"
#include "xlators/mount/fuse/pages/pages.h"

static void connection_transfer(struct handover *state, struct fuse *fuse)
{
    struct fuse_handover *handover = &fuse->handover;
    struct names_mount *names = &fuse->names;
    const uint64_t count = handover_number(state, fuse->device_count);

    for (uint32_t i = 0; i < count && handover_require(state, i < FUSE_DEVICES_MAX); i++) {
        const struct device *device = &fuse->devices[i];
        const int fd = handover_descriptor(state, device->fd);
        if (handover_require(state, fd >= 0) && state->is_loading)
            fuse->devices[fuse->device_count++].fd = fd;
    }
    handover_text(state, &fuse->mountpoint);
    HANDOVER(state, fuse->mount_dev);
    HANDOVER(state, fuse->minor);
    HANDOVER(state, fuse->flags);
    HANDOVER(state, fuse->is_made_by_root);
    HANDOVER(state, fuse->may_vouch);
    pages_mount_transfer(state, &fuse->pages);
    HANDOVER(state, names->parents_epoch);
    HANDOVER(state, handover->command);
    HANDOVER(state, handover->command_device);
    HANDOVER(state, handover->paused_ns);
    handover_require(state, fuse->mountpoint && handover->command_device < count);
}

static void losses_transfer(struct handover *state, struct fuse *fuse)
{
    struct losses *losses = inode_table_losses(fuse->xl->graph->inodes);

    handover_losses(state, losses);
    const bool is_behind = handover_number(state, fuse->meta_heard != losses->count);
    if (state->is_loading)
        fuse->meta_heard = losses->count - is_behind;
}

static void recoveries_transfer(struct handover *state, struct fuse *fuse)
{
    struct crash_mount *own = &fuse->crash;
    struct graph *graph = fuse->xl->graph;
    const int32_t pid = (int32_t)handover_number(state, (uint64_t)env_pid());
    const int owner_fd = handover_descriptor(state, owner_descriptor());

    if (state->is_loading) {
        own->former_pid = pid;
        own->owner_fd = owner_fd;
    }
    handover_losses(state, inode_table_losses(graph->inodes));
    HANDOVER(state, recoveries.count);
    HANDOVER(state, recoveries.latest_ns);
    HANDOVER(state, graph->subdir.is_decided);
    handover_gfid(state, &graph->subdir.gfid);
    HANDOVER(state, fuse->token);
    handover_gfid(state, &graph->lineage.secret);
    if (state->is_loading)
        graph->lineage.generation = recoveries.count;
}

void mount_transfer(struct handover *state, struct fuse *fuse)
{
    handover_begin(state);
    ids_transfer_generation(state);
    connection_transfer(state, fuse);
    recoveries_transfer(state, fuse);
}

static struct lock_waiter *waiter_add(struct handover *state, struct fuse_handover *handover)
{
    struct lock_waiter *all = reallocarray(handover->waiters, handover->waiter_count + 1,
                                           sizeof(*all));

    handover->waiters = all ?: handover->waiters;
    return handover_has(state, all) ? memset(&all[handover->waiter_count++], 0, sizeof(*all))
                                    : NULL;
}

static void waiter_note(struct handover *state, const struct request *req)
{
    struct fuse *fuse = req->fuse;

    if (!req->is_at_gate || req->interrupted)
        handover_fail(state, -EAGAIN, "it is busy: %s does not end", req->operation->name);
    struct lock_waiter *waiter = waiter_add(state, &fuse->handover);
    if (!waiter)
        return;
    assert(req->in.opcode == FUSE_SETLKW);
    waiter->device = (uint32_t)(req->device - fuse->devices);
    waiter->header = req->in;
    memcpy(&waiter->in, req->body, sizeof(waiter->in));
}

static int waiter_compare(const void *a, const void *b)
{
    const struct lock_waiter *one = a, *other = b;

    return (one->header.unique > other->header.unique) -
           (one->header.unique < other->header.unique);
}

/* In the order of their arrival. */
static void waiters_collect(struct handover *state, struct fuse *fuse)
{
    struct fuse_handover *handover = &fuse->handover;

    handover->waiter_count = 0;
    for (int i = 0; i < FUSE_PENDING_BUCKETS; i++) {
        HOLD(&fuse->pending[i].mutex);
        for (const struct request *req = LIST_FIRST(&fuse->pending[i].requests); req;
             req = LIST_NEXT(req, link))
            if (req->in.unique != handover->command)
                waiter_note(state, req);
    }
    if (handover->waiter_count > 1)
        qsort(handover->waiters, handover->waiter_count, sizeof(*handover->waiters),
              waiter_compare);
}

static void waiters_transfer(struct handover *state, struct fuse *fuse)
{
    struct fuse_handover *own = &fuse->handover;
    const size_t count = handover_count(state, own->waiter_count);

    for (size_t i = 0; i < count; i++) {
        struct lock_waiter *waiter = state->is_loading ? waiter_add(state, own) : &own->waiters[i];
        if (!waiter)
            return;
        HANDOVER(state, waiter->device);
        handover_bytes(state, &waiter->header, sizeof(waiter->header)); /* the kernel's ABI */
        handover_bytes(state, &waiter->in, sizeof(waiter->in));
        handover_require(state, waiter->device < fuse->device_count &&
                                    waiter->header.opcode == FUSE_SETLKW &&
                                    (!state->is_loading || id_inherited(waiter->in.fh)));
    }
}

int fuse_handover_transfer(struct fuse *fuse, struct handover *state)
{
    if (state->is_loading)
        fuse->root = inode_get(fuse->xl->graph->inodes, &gfid_root);
    else
        waiters_collect(state, fuse);
    if (!handover_has(state, fuse->root))
        return state->error;
    mount_transfer(state, fuse);
    handover_graph(state, fuse->xl->graph);
    inodes_transfer(state, fuse);
    handles_transfer(state, fuse);
    waiters_transfer(state, fuse);
    tree_transfer(state, &fuse->tree);
    aliases_transfer(state, fuse);
    forgotten_transfer(state, &fuse->names, (uint64_t)fuse->options.file_handle_limit);
    losses_transfer(state, fuse);
    handover_require(state, !state->is_loading || state->offset == state->size);
    return state->error;
}
