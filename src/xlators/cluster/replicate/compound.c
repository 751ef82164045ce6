/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/compound.h"

#include <stdio.h>

#include "fop/cluster_keys.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"

bool compound_is_supported(const struct cluster_view *view)
{
    for_each_brick(i, view->members)
        if (!view->link[i].runs_compounds)
            return false;
    return true;
}

bool compound_is_possible(const struct cluster_view *view)
{
    return compound_is_supported(view) && cluster_is_quorum(view->cluster, view->members);
}

bool compound_reaches_all(const struct cluster_view *view)
{
    return view->members == view->cluster->all && compound_is_supported(view);
}

static struct dict *with_lock(const struct dict *xdata, const char *key,
                              const struct cluster_lock *lock)
{
    AUTO(dict) request = dict_copy(xdata);

    if (!request || dict_set_str(request, key, lock->domain) < 0 ||
        (!lock->is_entry && dict_set_int(request, COMPOUND_START_KEY, (int64_t)lock->start) < 0))
        return NULL;
    if (strcmp(key, COMPOUND_LOCK_KEY) == 0 && dict_set_int(request, SUSPEND_KEY, SUSPEND_PASS) < 0)
        return NULL;
    return TAKE(request);
}

/* A WRITE that fails has still locked and marked, so this does not look at the results. */
static brick_set acknowledged(const struct replica_burst *burst, const struct fanout *fan)
{
    brick_set done = 0;

    for_each_brick(i, fan ? burst->view.members : 0)
        if (fan->leg[i].child &&
            dict_get(*fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply), COMPOUND_DONE_KEY))
            done |= BRICK_BIT(i);
    return done;
}

static struct fanout *mark_with(struct replica_burst *burst, brick_set targets, const char *key,
                                struct mark_delta delta)
{
    AUTO(dict) xdata = with_lock(delta.xdata, key, &burst->lock);

    delta.xdata = xdata;
    return xdata ? marks_fanout(&burst->view, targets, burst->inode, &delta) : NULL;
}

bool compound_lock_and_mark(struct replica_burst *burst, const struct mark_delta *delta,
                            struct marks *ret_marks)
{
    AUTO(fanout) fan = mark_with(burst, burst->view.members, COMPOUND_LOCK_KEY, *delta);

    burst->marked = legs_succeeded(fan);
    burst->lock.held = acknowledged(burst, fan);
    *ret_marks = (struct marks){ 0 };
    for_each_brick(i, burst->lock.held)
        marks_parse(burst->rep, ret_marks, i, fan->leg[i].reply.xattrop.dict);
    return burst->lock.held == burst->view.members;
}

void compound_mark_and_unlock(struct replica_burst *burst, brick_set targets,
                              const struct mark_delta *delta)
{
    AUTO(fanout) fan = mark_with(burst, targets, COMPOUND_UNLOCK_KEY, *delta);

    burst->lock.held &= ~acknowledged(burst, fan);
}

static struct dict *with_second_lock(const struct dict *xdata, const struct replica_burst *burst)
{
    AUTO(dict) request = dict_copy(xdata);

    assert(burst->kind == MARK_METADATA && compound_is_supported(&burst->view));
    if (!request ||
        dict_set_int(request, COMPOUND_SECOND_START_KEY, (int64_t)burst->lock.start) < 0)
        return NULL;
    return TAKE(request);
}

void compound_clear_both(struct replica_burst *data, struct replica_burst *metadata)
{
    AUTO(dict) xdata = with_second_lock(NULL, metadata);
    const struct mark_delta delta = { .dirty[MARK_DATA] = -1,
                                      .dirty[MARK_METADATA] = -1,
                                      .xdata = xdata };

    assert(data->inode == metadata->inode && data->marked == metadata->marked);
    if (!xdata)
        return;
    compound_mark_and_unlock(data, data->marked, &delta);
    metadata->lock.held = data->lock.held;
    data->marked = metadata->marked = 0; /* a mark that stays is left to self-heal */
}

/* A copy of xdata that carries the burst's lock and the marks to add. */
static struct dict *with_pre_op(const struct replica_burst *burst, const struct dict *xdata,
                                const struct mark_delta *delta)
{
    const struct lkowner *owner = &burst->view.call.owner;
    AUTO(dict) request = with_lock(xdata, COMPOUND_LOCK_KEY, &burst->lock);
    AUTO(dict) deltas = marks_encode(burst->rep, delta);
    const struct dict_value *value;
    const char *key;
    char name[DICT_KEY_BYTES_MAX];

    if (!request || !deltas ||
        dict_set_bytes(request, COMPOUND_OWNER_KEY, owner->data, owner->bytes) < 0 ||
        marks_put_xdata(&burst->view, delta, request) < 0)
        return NULL;
    for (uint32_t i = 0; (key = dict_at(deltas, i, &value)); i++)
        if (snprintf(name, sizeof(name), COMPOUND_MARK_PREFIX "%s", key) >= (int)sizeof(name) ||
            dict_set_bytes(request, name, value->data, value->bytes) < 0)
            return NULL;
    return TAKE(request);
}

bool compound_take_pre_op(struct replica_burst *burst, const struct fanout *fan,
                          struct marks *ret_marks)
{
    burst->marked = burst->lock.held = acknowledged(burst, fan);
    *ret_marks = (struct marks){ 0 };
    for_each_brick(i, burst->lock.held)
        marks_parse(burst->rep, ret_marks, i, *fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply));
    burst->lock.held |= legs_failed_with(fan, -ENOMEM); /* we may have dropped its reply */
    return burst->marked == burst->view.members;
}

struct dict *compound_create_request(const struct replica_burst *data,
                                     const struct replica_burst *metadata, const struct dict *xdata)
{
    const struct mark_delta delta = { .dirty[MARK_DATA] = 1, .dirty[MARK_METADATA] = !!metadata };
    AUTO(dict) request = metadata ? with_second_lock(xdata, metadata) : dict_copy(xdata);

    return request ? with_pre_op(data, request, &delta) : NULL;
}

struct fanout *compound_send_early(struct replica_burst *burst, const struct mark_delta *delta,
                                   const struct early_change *early, struct marks *ret_marks)
{
    AUTO(dict) xdata = with_pre_op(burst, *fop_args_xdata(early->op, early->args), delta);
    struct cluster_view view = burst->view;
    union fop_args in;

    view.call = view_connected(&burst->rep->cluster, early->call).call;
    memcpy(&in, early->args, fop_info[early->op].args_size);
    *fop_args_xdata(early->op, &in) = xdata;
    struct fanout *fan = xdata ? view_fanout(&view, view.members, early->op, &in) : NULL;
    (void)compound_take_pre_op(burst, fan, ret_marks);
    return fan;
}

bool compound_lock_mark_and_write(struct replica_burst *burst, const struct mark_delta *delta,
                                  struct early_change *early, struct marks *ret_marks)
{
    AUTO(fanout) fan = compound_send_early(burst, delta, early, ret_marks);
    const brick_set refused = legs_failed_with(fan, -EAGAIN);
    const bool is_open = burst->marked == burst->view.members;

    early->is_sent = true;
    early->refused = refused;
    burst->is_ahead = (burst->lock.held & ~refused) || legs_failed_with(fan, -ENOTCONN);
    if (is_open && !refused)
        early->replies = TAKE(fan);
    return is_open;
}
