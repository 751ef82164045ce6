/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: each write gets a fan-out with its own results, so its transaction judges, repeats and
 *           blames as for a request of its own. A write waits for no other: it only lets the fibers
 *           run that are ready, and not even those while it is the file's only write.
 * Locks:    cluster.mutex, for burst->batch and the members of a batch. */
#include "xlators/cluster/replicate/batch.h"

#include <string.h>

#include "cluster/sideline.h"
#include "fop/batch.h"
#include "fop/glusterfs_writers.h"
#include "xlators/cluster/replicate/compound.h"

struct batch_member {
    const struct cluster_view *view;
    const struct writev_args *in;
    struct fanout *fan;
    struct fcond answered;
    bool is_answered;
};

/* On the stack of its first member, which sends it. */
struct write_batch {
    unsigned count, bytes;
    struct batch_member *members[BATCH_WRITES_MAX];
};

/* --- which writes go together ----------------------------------------------------------------- */

/* Other keys ask for an answer, or carry something, that belongs to one write. */
static const char *const shared_keys[] = { SHARD_WRITE_KEY, SHARD_REPEATS_KEY, SEND_BEFORE_KEY };

static bool has_only_shared_keys(const struct dict *xdata)
{
    uint32_t count = 0;

    for (size_t i = 0; xdata && i < ARRAY_SIZE(shared_keys); i++)
        count += dict_get(xdata, shared_keys[i]) != NULL;
    return !xdata || dict_count(xdata) == count;
}

static bool have_same_keys(const struct dict *a, const struct dict *b)
{
    for (size_t i = 0; a != b && i < ARRAY_SIZE(shared_keys); i++) {
        int64_t first = -1, second = -1;
        if (dict_get_int(a, shared_keys[i], &first) != dict_get_int(b, shared_keys[i], &second) ||
            first != second)
            return false;
    }
    return true;
}

static bool have_same_caller(const struct call *a, const struct call *b)
{
    return a->uid == b->uid && a->gid == b->gid && a->vouched == b->vouched &&
           a->times == b->times && a->group_count == b->group_count &&
           (a->group_count == 0 ||
            memcmp(a->groups, b->groups, a->group_count * sizeof(*a->groups)) == 0) &&
           a->owner.bytes == b->owner.bytes &&
           memcmp(a->owner.data, b->owner.data, a->owner.bytes) == 0 &&
           memcmp(a->lease_id, b->lease_id, sizeof(a->lease_id)) == 0;
}

static bool may_be_batched(const struct replica_burst *burst, const struct cluster_view *view,
                           const struct writev_args *in)
{
    const struct call *call = &view->call;

    return burst->cuts.running[0] + burst->cuts.running[1] > 1 && in->payload.segs == 1 &&
           in->payload.bytes > 0 && in->payload.bytes <= BATCH_WRITE_BYTES_MAX &&
           in->offset <= (uint64_t)INT64_MAX - in->payload.bytes && call->pid >= 0 && !call->push &&
           !call->deadline_ns && fiber_turn() && has_only_shared_keys(in->xdata) &&
           compound_is_supported(view);
}

static bool has_room_for(const struct write_batch *batch, const struct batch_member *member)
{
    const struct batch_member *first = batch->members[0];

    if (batch->count == BATCH_WRITES_MAX ||
        batch->bytes + member->in->payload.bytes > BATCH_BYTES_MAX ||
        member->in->fd != first->in->fd || member->in->flags != first->in->flags ||
        member->view->members != first->view->members)
        return false;
    for_each_brick(i, member->view->members)
        if (member->view->link[i].connection != first->view->link[i].connection)
            return false;
    return have_same_caller(&member->view->call, &first->view->call) &&
           have_same_keys(member->in->xdata, first->in->xdata);
}

/* Returns whether the member has joined another batch and has its answer. Otherwise `own` is open
 * for others. */
static bool batch_join(struct replica_burst *burst, struct write_batch *own)
{
    struct batch_member *member = own->members[0];
    pthread_mutex_t *mutex = &burst->rep->cluster.mutex;
    HOLD(mutex);
    struct write_batch *open = burst->batch;

    if (!open || !has_room_for(open, member)) {
        burst->batch = own;
        return false;
    }
    open->members[open->count++] = member;
    open->bytes += member->in->payload.bytes;
    fcond_init(&member->answered);
    while (!member->is_answered)
        fcond_wait(&member->answered, mutex, "a batch of writes");
    return true;
}

static void batch_close(struct replica_burst *burst, const struct write_batch *own)
{
    HOLD(&burst->rep->cluster.mutex);
    if (burst->batch == own)
        burst->batch = NULL;
}

/* --- sending ---------------------------------------------------------------------------------- */

static struct fanout *request_send(const struct write_batch *batch, struct batch_write *ret_writes)
{
    const struct batch_member *first = batch->members[0];
    const struct call *latest = &batch->members[batch->count - 1]->view->call;
    AUTO(dict) xdata = dict_copy(first->in->xdata);
    struct writev_args in = {
        .fd = first->in->fd, .offset = BATCH_OFFSET, .flags = first->in->flags, .xdata = xdata
    };
    struct cluster_view view = *first->view;

    static_assert((int)BATCH_WRITES_MAX <= (int)PAYLOAD_SEGS_MAX, "each write is one segment");
    for (unsigned i = 0; i < batch->count; i++) {
        const struct writev_args *own = batch->members[i]->in;
        ret_writes[i] = (struct batch_write){ own->offset, own->payload.bytes };
        in.payload.iov[i] = own->payload.iov[0];
        in.payload.buf[i] = own->payload.buf[0]; /* its member keeps the reference */
    }
    in.payload.segs = batch->count;
    in.payload.bytes = batch->bytes;
    view.call.ctime_sec = latest->ctime_sec;
    view.call.ctime_nsec = latest->ctime_nsec;
    if (!xdata || batch_writes_put(xdata, ret_writes, batch->count) < 0)
        return NULL;
    return view_fanout(&view, view.members, FOP_WRITEV, &in);
}

static void leg_fill(struct fanout_leg *leg, const struct fanout_leg *shared,
                     const struct batch_result *result)
{
    struct writev_reply *out = &leg->reply.writev;

    leg->ret = (int)result->ret;
    if (leg->ret < 0)
        return;
    out->prestat = shared->reply.writev.prestat;
    out->poststat = shared->reply.writev.poststat;
    out->prestat.size = result->size_before;
    out->prestat.blocks = result->blocks_before;
    out->poststat.size = result->size_after;
    out->poststat.blocks = result->blocks_after;
}

/* A reply that cannot be understood leaves open what the brick has done, as -EIO does. */
static void results_share(const struct write_batch *batch, const struct batch_write *writes,
                          const struct fanout_leg *shared, unsigned brick)
{
    const struct cluster *cluster = batch->members[0]->view->cluster;
    struct batch_result results[BATCH_WRITES_MAX];
    const int error = shared->ret < 0 ? shared->ret
                      : batch_results_get(shared->reply.writev.xdata, writes, batch->count,
                                          results) < 0
                          ? -EIO
                          : 0;

    for (unsigned i = 0; i < batch->count; i++) {
        struct fanout_leg *leg = &batch->members[i]->fan->leg[brick];
        leg->call.connection = shared->call.connection;
        leg->child = shared->child;
        leg->op = FOP_WRITEV;
        leg->done_ns = shared->done_ns;
        leg_fill(leg, shared, error ? &(struct batch_result){ .ret = error } : &results[i]);
        if (leg->ret > 0 && !(cluster->data_bricks & BRICK_BIT(brick)))
            leg->ret = (int)writes[i].bytes;
    }
}

/* Without memory for the request, no write is sent and all fail. */
static void batch_send(struct replica_burst *burst, const struct write_batch *batch)
{
    struct cluster *cluster = &burst->rep->cluster;
    struct batch_write writes[BATCH_WRITES_MAX];
    AUTO(fanout) shared = request_send(batch, writes);

    count_add(&burst->rep->batches, 1);
    count_add(&burst->rep->batched_writes, batch->count);
    for_each_brick(i, shared ? batch->members[0]->view->members : 0)
        results_share(batch, writes, &shared->leg[i], i);
    for (unsigned i = 0; i < batch->count; i++) {
        if (shared)
            sideline_check_legs(cluster, batch->members[i]->fan);
        else
            fanout_free(TAKE(batch->members[i]->fan));
    }
    HOLD(&cluster->mutex);
    for (unsigned i = 1; i < batch->count; i++) {
        batch->members[i]->is_answered = true;
        fcond_wake_all(&batch->members[i]->answered);
    }
}

struct fanout *batch_fanout(struct replica_burst *burst, const struct cluster_view *view,
                            const struct writev_args *in)
{
    if (!may_be_batched(burst, view, in))
        return view_fanout(view, view->members, FOP_WRITEV, in);
    struct batch_member member = { .view = view,
                                   .in = in,
                                   .fan = fanout_new(&view->call, view->cluster->count) };
    struct write_batch own = { .count = 1, .bytes = in->payload.bytes, .members[0] = &member };

    if (!member.fan || batch_join(burst, &own))
        return member.fan;
    fiber_yield();
    batch_close(burst, &own);
    if (own.count > 1)
        batch_send(burst, &own);
    else
        view_fanout_more(view, member.fan, view->members, FOP_WRITEV, in);
    return member.fan;
}
