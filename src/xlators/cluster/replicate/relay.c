/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* On a full link, a write's payload goes to the bricks before its transaction begins: to one of
 * them, which passes it on, or to each. The transaction is the same either way. It sends every
 * brick a WRITE, and protocol/client supplies the payload wherever it has not arrived. */
#include "cluster/burst.h"
#include "xlators/cluster/replicate/operations.h"

enum {
    RELAYED_BYTES_MIN = 64 << 10,
    SHARED_BYTES_MIN = 16 << 10 /* for interleaved records, which cannot be merged */
};

static_assert((int)REPLICAS_MAX <= (int)PUSH_BRICKS_MAX, "a push can reach every replica");

/* Routes follow the ring of the set, so that each brick mostly sends to one other. A server's own
 * route starts after its brick. Other clients start at random, which spreads the load. */
static void targets_choose(struct replicate *rep, struct push *push)
{
    const struct cluster *cluster = &rep->cluster;
    const brick_set bricks = cluster_connected(cluster) & cluster->data_bricks;
    unsigned start = rep->relay.start;

    for_each_brick(i, bricks)
        if (xlator_link(cluster->xl->children[i]).is_local)
            start = i;
    for (unsigned step = 0; step < cluster->count; step++) {
        struct push_target *target = &push->targets[push->count];
        target->index = (start + step) % cluster->count;
        push->count += (bricks & BRICK_BIT(target->index)) &&
                       xlator_push_ticket(cluster->xl->children[target->index], &target->ticket);
    }
}

struct direct_push {
    struct xlator *child;
    struct push *push;
    unsigned target;
};

static void direct_push_run(void *arg)
{
    const struct direct_push *direct = arg;

    xlator_push(direct->child, direct->push, direct->target, 1);
}

static void push_to_each(struct xlator *xl, struct push *push)
{
    struct direct_push legs[REPLICAS_MAX];
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 0; i < push->count; i++) {
        legs[i] = (struct direct_push){ xl->children[push->targets[i].index], push, i };
        if (fgroup_start(&group, "push", direct_push_run, &legs[i]) < 0)
            direct_push_run(&legs[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
}

static bool is_worth_a_push(struct replicate *rep, const struct writev_args *in)
{
    const uint32_t bytes = in->payload.bytes;

    if (bytes >= (rep->relay.mode == BULK_ALWAYS ? 1 : RELAYED_BYTES_MIN))
        return true;
    return bytes >= SHARED_BYTES_MIN && burst_is_shared(&rep->cluster, in->fd->inode, MARK_DATA);
}

bool relay_push(struct replicate *rep, const struct call *call, const struct writev_args *in,
                struct push *ret_push)
{
    struct xlator *xl = rep->cluster.xl;
    const enum bulk_mode mode = rep->relay.mode;
    const uint32_t bytes = in->payload.bytes;
    struct push *push = ret_push;

    if (mode == BULK_OFF || bytes > PAYLOAD_BYTES_MAX || !is_worth_a_push(rep, in))
        return false;
    *push = (struct push){ .payload = &in->payload };
    targets_choose(rep, push);
    if (push->count < 2)
        return false;
    push->label = payload_label_of(&in->payload, payload_number_next());
    push->flow = call->flow ?: gfid_key(fd_gfid(in->fd));
    if (call->expiry)
        call->expiry->extend(call->expiry);
    if (trial_begin(&rep->relay.trial, push->flow, bytes) || mode == BULK_ALWAYS)
        xlator_push(xl->children[push->targets[0].index], push, 0, push->count);
    else
        push_to_each(xl, push);
    trial_end(&rep->relay.trial, push->flow, bytes, push->targets[push->count - 1].has_payload);
    return true;
}
