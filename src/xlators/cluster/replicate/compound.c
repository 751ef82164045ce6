/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/compound.h"

#include <stdio.h>

#include "fop/compound.h"
#include "fop/fop_codec.h"

bool compound_is_possible(const struct replica_view *view)
{
    for_each_replica(i, view->members)
        if (!view->link[i].is_mortar || view->rep->no_compounds[i] == view->link[i].connection)
            return false;
    return replica_is_quorum(view->rep, view->members);
}

static struct dict *with_lock(const struct dict *xdata, const char *key,
                              const struct replica_lock *lock)
{
    AUTO(dict) request = dict_copy(xdata);

    if (!request || dict_set_str(request, key, lock->domain) < 0 ||
        (!lock->is_entry && dict_set_int(request, COMPOUND_START_KEY, (int64_t)lock->start) < 0))
        return NULL;
    return TAKE(request);
}

static replica_set acknowledged(const struct fanout *fan)
{
    replica_set done = 0;

    for_each_replica(i, replica_succeeded(fan))
        if (dict_get(*fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply), COMPOUND_DONE_KEY))
            done |= REPLICA(i);
    return done;
}

static struct fanout *mark_with(struct burst *burst, replica_set targets, const char *key,
                                struct mark_delta delta)
{
    AUTO(dict) xdata = with_lock(delta.xdata, key, &burst->lock);

    delta.xdata = xdata;
    return xdata ? marks_fanout(&burst->view, targets, burst->inode, &delta) : NULL;
}

bool compound_lock_and_mark(struct burst *burst, const struct mark_delta *delta,
                            struct marks *ret_marks)
{
    AUTO(fanout) fan = mark_with(burst, burst->view.members, COMPOUND_LOCK_KEY, *delta);

    burst->marked = replica_succeeded(fan);
    burst->lock.held = acknowledged(fan);
    *ret_marks = (struct marks){ 0 };
    for_each_replica(i, burst->lock.held)
        marks_parse(burst->rep, ret_marks, i, fan->leg[i].reply.xattrop.dict);
    for_each_replica(i, burst->marked & ~burst->lock.held)
        burst->rep->no_compounds[i] = burst->view.link[i].connection;
    return burst->lock.held == burst->view.members;
}

void compound_mark_and_unlock(struct burst *burst, replica_set targets,
                              const struct mark_delta *delta)
{
    AUTO(fanout) fan = mark_with(burst, targets, COMPOUND_UNLOCK_KEY, *delta);

    burst->lock.held &= ~acknowledged(fan);
}

struct dict *compound_create_request(const struct burst *burst, const struct dict *xdata)
{
    const struct lkowner *owner = &burst->view.call.owner;
    AUTO(dict) request = with_lock(xdata, COMPOUND_LOCK_KEY, &burst->lock);
    AUTO(dict) deltas = marks_encode(burst->rep, &(struct mark_delta){ .dirty[MARK_DATA] = 1 });
    const struct dict_value *value;
    const char *key;
    char name[DICT_KEY_BYTES_MAX];

    if (!request || !deltas ||
        dict_set_bytes(request, COMPOUND_OWNER_KEY, owner->data, owner->bytes) < 0)
        return NULL;
    for (uint32_t i = 0; (key = dict_at(deltas, i, &value)); i++)
        if (snprintf(name, sizeof(name), COMPOUND_MARK_PREFIX "%s", key) >= (int)sizeof(name) ||
            dict_set_bytes(request, name, value->data, value->bytes) < 0)
            return NULL;
    return TAKE(request);
}

bool compound_create_result(struct burst *burst, const struct fanout *fan, struct marks *ret_marks)
{
    burst->marked = burst->lock.held = acknowledged(fan);
    *ret_marks = (struct marks){ 0 };
    for_each_replica(i, burst->lock.held)
        marks_parse(burst->rep, ret_marks, i, fan->leg[i].reply.create.xdata);
    burst->lock.held |= replica_failed_with(fan, -ENOMEM); /* we may have dropped its reply */
    return burst->marked == burst->view.members;
}
