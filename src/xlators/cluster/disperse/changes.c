/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Numbers the changes to a file's data. They travel in parallel, and are acknowledged in the order
 * of their numbers. So the bricks can always return to a state after some number, and every
 * acknowledged change lies before it. */
#include <stdlib.h>

#include "fop/fop_codec.h"
#include "fop/glusterfs_writers.h"
#include "xlators/cluster/disperse/burst.h"

enum {
    CHANGES_DUE = 4096, /* so many make the burst end, which empties the logs */
    SPACE_TRIES_MAX = 3,
};
#define LOGGED_BYTES_DUE (UINT64_C(256) << 20)
#define POLL_NS (250 * NS_PER_MS)
#define LOCK_COUNT_REQUEST "glusterfs.inodelk-dom-count"
#define LOCK_COUNT_REPLY "glusterfs.inodelk-count"

struct ticket {
    struct undo_request request;
    uint64_t generation;
    uint64_t size_before;
    brick_set targets;
    bool is_summed; /* features/shard adds up the blocks that it allocates */
};

/* Runs a checkpoint when nothing is in flight. The caller has set is_settling. */
static int settle(struct disperse_burst *burst, brick_set survivors)
{
    pthread_mutex_t *mutex = &burst->base.cluster->mutex;

    {
        HOLD(mutex);
        while (burst->in_flight > 0)
            fcond_wait(&burst->progress, mutex, "changes in flight");
    }
    burst_keep(burst, survivors);
    const int ret = burst_checkpoint(burst, true);
    HOLD(mutex);
    burst->is_settling = false;
    fcond_wake_all(&burst->progress);
    return ret;
}

/* -EAGAIN: the caller must settle first. */
static int ticket_take(struct disperse_burst *burst, const struct data_change *change,
                       struct ticket *ret_ticket)
{
    const struct disperse *disperse = burst->disperse;
    pthread_mutex_t *mutex = &burst->base.cluster->mutex;

    HOLD(mutex);
    while (burst->is_settling ||
           (burst->sent == UNDO_NUMBER_MAX && burst->settled < burst->sent && !burst->is_broken))
        fcond_wait(&burst->progress, mutex, "a checkpoint");
    if (burst->is_broken || !burst_is_viable(burst, burst->current))
        return -ENOTCONN;
    if (!burst->excludes_stale[PART_CONTENTS] || burst->sent == UNDO_NUMBER_MAX) {
        burst->is_settling = true;
        return -EAGAIN;
    }
    *ret_ticket = (struct ticket){
        .request = { .step = UNDO_CHANGE,
                     .data_bricks = disperse->data_count,
                     .version = burst->version[PART_CONTENTS],
                     .base_size = burst->base_size,
                     .number = ++burst->sent,
                     .size = change->is_exact ? change->size
                                              : MAX(change->size, burst->next_size) },
        .generation = burst->generation,
        .size_before = burst->next_size,
        .targets = burst_active(burst),
        .is_summed = change->op == FOP_WRITEV && !change->is_exact && !burst->has_shrunk &&
                     dict_get(change->xdata, SHARD_WRITE_KEY),
    };
    if (burst->sent == 1)
        burst->first_sent_ns = env_now_ns();
    if (change->offset < fragment_length(burst->next_size, disperse->data_count))
        burst->logged_bytes += change->bytes;
    burst->next_size = ret_ticket->request.size;
    burst->in_flight++;
    return 0;
}

/* Contention notices can be lost or turned off, so a few changes a second ask for the number of
 * locks as well. */
static struct fanout *send_change(struct disperse_burst *burst, const struct data_change *change,
                                  const struct ticket *ticket)
{
    const struct cluster_view view = burst_view(burst, change->call);
    const bool polls = change->op == FOP_WRITEV && env_now_ns() >= burst->polled_ns + POLL_NS;
    struct dict *xdata = change->xdata;
    int64_t count;

    if (words_put(&xdata, UNDO_KEY, &ticket->request, sizeof(ticket->request)) < 0 ||
        (polls && dict_set_str(xdata, LOCK_COUNT_REQUEST, burst->lock.domain) < 0))
        return NULL;
    if (polls)
        burst->polled_ns = env_now_ns();
    struct fanout *fan = view_fanout_each(&view, ticket->targets, change->op, change->args);
    for_each_brick(i, polls ? legs_succeeded(fan) : 0)
        if (dict_get_int(fan->leg[i].reply.writev.xdata, LOCK_COUNT_REPLY, &count) == 0)
            burst_note_lock_count(&burst->base, count);
    HOLD(&burst->base.cluster->mutex);
    burst->base.polls = change->op == FOP_WRITEV && !burst->base.is_contended;
    return fan;
}

enum fate {
    FATE_DONE,    /* every active brick has it */
    FATE_PARTIAL, /* enough bricks have it; the caller must commit it on those */
    FATE_REFUSED, /* the caller must undo it */
    FATE_UNDONE,  /* with an earlier change that failed */
    FATE_UNKNOWN,
};

static enum fate await_earlier(struct disperse_burst *burst, const struct ticket *ticket,
                               brick_set done)
{
    pthread_mutex_t *mutex = &burst->base.cluster->mutex;

    HOLD(mutex);
    burst->in_flight--;
    fcond_wake_all(&burst->progress);
    while (burst->is_settling || (!burst->is_broken && burst->generation == ticket->generation &&
                                  burst->settled + 1 != ticket->request.number))
        fcond_wait(&burst->progress, mutex, "earlier changes");
    if (burst->is_broken)
        return FATE_UNKNOWN;
    if (burst->generation != ticket->generation)
        return FATE_UNDONE;
    burst->is_settling = done != ticket->targets;
    if (!burst_is_viable(burst, done))
        return burst->is_settling = true, FATE_REFUSED;
    burst->settled++;
    if (burst->is_settling)
        return FATE_PARTIAL;
    burst->size = ticket->request.size;
    fcond_wake_all(&burst->progress);
    return FATE_DONE;
}

/* A later write may have extended the fragment first, and reported its blocks. If this change's
 * smaller sizes bounded the counts, a sum would get some of those blocks again. */
static void stat_scale(const struct disperse *disperse, const struct ticket *ticket,
                       struct iatt *stat, uint64_t size)
{
    const bool is_overtaken = stat->size > fragment_length(size, disperse->data_count);
    const uint64_t blocks = stat->blocks * disperse->data_count;

    marks_scale(disperse, stat, size);
    if (ticket->is_summed && is_overtaken)
        stat->blocks = blocks;
}

static void times_note(struct disperse_burst *burst, struct fanout *fan)
{
    HOLD(&burst->base.cluster->mutex);

    for_each_brick(i, legs_succeeded(fan))
        times_note_reply(&burst->times[i], &burst->base.inode->gfid, &fan->leg[i]);
}

static int take_reply(struct disperse_burst *burst, const struct ticket *ticket, struct fanout *fan,
                      void *reply)
{
    const unsigned brick = bricks_first(legs_succeeded(fan) & burst->current);
    const enum fop op = fan->leg[brick].op;
    bool is_due = ticket->request.number >= CHANGES_DUE || burst->logged_bytes >= LOGGED_BYTES_DUE;

    for_each_brick(i, legs_succeeded(fan))
        is_due |= dict_get(*fop_reply_xdata(op, &fan->leg[i].reply), UNDO_DUE_KEY) != NULL;
    times_note(burst, fan);
    fanout_take(fan, brick, reply);
    burst->disperse->has_foreign_readers = dict_get(*fop_reply_xdata(op, reply),
                                                    FOREIGN_READERS_KEY);
    stat_scale(burst->disperse, ticket, fop_reply_prestat(op, reply), ticket->size_before);
    stat_scale(burst->disperse, ticket, fop_reply_poststat(op, reply), ticket->request.size);
    if (is_due)
        burst_retire(&burst->base);
    view_await_cache_leases(&burst->view, legs_succeeded(fan));
    return 0;
}

/* -EAGAIN: nothing has changed, and the caller tries again. A refusal empties the logs, so one for
 * lack of space is not final if other changes had filled them. */
static int run_once(struct disperse_burst *burst, const struct data_change *change,
                    unsigned *space_tries, void *reply)
{
    struct ticket ticket;

    int ret = ticket_take(burst, change, &ticket);
    if (ret == -EAGAIN)
        return settle(burst, burst_active(burst)) ?: -EAGAIN;
    if (ret < 0)
        return ret;
    AUTO(fanout) fan = send_change(burst, change, &ticket);
    const brick_set done = legs_succeeded(fan);
    const brick_set reached = ticket.targets & ~legs_failed_with(fan, -ENOTCONN);
    const int error = legs_error(fan, ticket.targets & ~done);
    const bool has_other_logs = burst->logged_bytes > change->bytes;
    switch (await_earlier(burst, &ticket, done)) {
    case FATE_DONE:
        return take_reply(burst, &ticket, fan, reply);
    case FATE_PARTIAL:
        return settle(burst, done) < 0 ? -ENOTCONN : take_reply(burst, &ticket, fan, reply);
    case FATE_REFUSED:
        ret = settle(burst, reached);
        if (ret < 0 && (done || !error_is_absent(error)) && ret != -FOP_OUTDATED)
            return ret == -ENOSPC || ret == -EIO ? -EIO : -ENOTCONN;
        if (ret == 0 && error == -ENOSPC && has_other_logs && ++*space_tries < SPACE_TRIES_MAX)
            return -EAGAIN;
        return error == -EAGAIN || error == -EUCLEAN ? -EIO : error;
    case FATE_UNDONE:
        return -EAGAIN;
    default:
        return -ENOTCONN;
    }
}

static void forget_stripe(struct disperse_burst *burst, const struct data_change *change)
{
    HOLD(&burst->base.cluster->mutex);
    const uint64_t offset = burst->stripe_offset / burst->disperse->data_count;

    if (change->is_exact || (offset >= change->offset && offset < change->offset + change->bytes))
        free(TAKE(burst->stripe));
}

int burst_change(struct disperse_burst *burst, const struct data_change *change, void *reply)
{
    const brick_set unprotected = burst_active(burst) & ~burst->logging;
    unsigned space_tries = 0;
    int ret;

    if (unprotected) {
        log_error(burst->base.cluster->xl, -EROFS,
                  "%s keeps no undo log: files cannot be changed until it runs this release",
                  burst->base.cluster->xl->children[bricks_first(unprotected)]->name);
        return -EROFS;
    }
    forget_stripe(burst, change);
    do
        ret = run_once(burst, change, &space_tries, reply);
    while (ret == -EAGAIN);
    return ret;
}
