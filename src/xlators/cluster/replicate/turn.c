/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bursts of several clients take turns at one inode without a sync. Each keeps its own dirty mark,
 * and a suspended lock that holds healers off (docs/spec/mortar-replication.md). */
#include <stdio.h>

#include "fop/cluster_keys.h"
#include "fop/compound.h"
#include "xlators/cluster/replicate/compound.h"
#include "xlators/cluster/replicate/times.h"

static struct dict *request_of(enum suspend_mode mode)
{
    AUTO(dict) xdata = dict_new();

    return xdata && dict_set_int(xdata, SUSPEND_KEY, mode) == 0 ? TAKE(xdata) : NULL;
}

/* A suspended lock tells other clients that its mark hides no difference between the copies. */
bool turn_is_intact(const struct replica_burst *burst)
{
    const struct cluster *cluster = &burst->rep->cluster;
    const brick_set current = burst->sources | ~marks_storing(burst->rep, burst->kind);
    const brick_set intact = current & burst->active & burst->marked & burst->lock.held &
                             view_alive(&burst->view) & ~cluster->unfilled;

    return intact == cluster->all && !burst->was_dirty && !burst->may_differ && !burst->is_ahead &&
           !burst->rep->thin_arbiter_brick && compound_reaches_all(&burst->view);
}

bool turn_suspend(struct burst *base)
{
    struct replica_burst *burst = (struct replica_burst *)base;
    AUTO(dict) xdata = request_of(SUSPEND_TOGGLE);
    struct cluster_lock turn = burst->lock;

    assert(!burst->is_suspended);
    if (!xdata || !turn_is_intact(burst))
        return false;
    assert(!burst->blamed);
    times_align(burst);
    burst->append_offset = 0;
    burst->is_suspended = true;
    turn.xdata = xdata;
    view_unlock(&burst->view, &turn);
    return true;
}

int turn_lock(struct replica_burst *burst)
{
    AUTO(dict) xdata = burst->has_glusterfs_brick ? NULL : request_of(SUSPEND_PASS);

    burst->lock.xdata = xdata; /* without it, the suspended bursts end first */
    const int ret = view_lock(&burst->view, &burst->lock);
    burst->lock.xdata = NULL;
    return ret;
}

/* Reads the marks and the number of suspended locks. NULL: no memory. */
static struct fanout *inspect(const struct replica_burst *burst)
{
    AUTO(dict) xdata = dict_new();
    char domain[DICT_KEY_BYTES_MAX]; /* a truncated one counts no locks */

    snprintf(domain, sizeof(domain), "%s%s", burst->lock.domain,
             burst->kind == MARK_METADATA ? METADATA_DOMAIN_SUFFIX : "");
    if (!xdata || dict_set_str(xdata, SUSPENDED_COUNT_KEY, domain) < 0)
        return NULL;
    return marks_fanout(&burst->view, burst->view.members, burst->inode,
                        &(struct mark_delta){ .xdata = xdata });
}

/* All bricks must agree: one that has lost power may have lost a mark together with its lock. */
static bool discount(const struct replica_burst *burst, const struct fanout *fan,
                     struct marks *marks)
{
    const brick_set all = burst->rep->cluster.all;
    const int64_t dirty = marks->dirty[0][burst->kind];

    if ((legs_succeeded(fan) & marks->known & burst->marked) != all)
        return false;
    for_each_brick(i, all) {
        int64_t suspended = 0;
        if (dict_get_int(fan->leg[i].reply.xattrop.xdata, SUSPENDED_COUNT_KEY, &suspended) < 0 ||
            marks->dirty[i][burst->kind] != dirty || suspended != dirty - 1)
            return false;
    }
    for_each_brick(i, all)
        marks->dirty[i][burst->kind] = 1; /* our own */
    return true;
}

int turn_mark_directory(struct replica_burst *burst, struct mark_delta delta,
                        struct marks *ret_marks)
{
    const brick_set members = burst->view.members;
    AUTO(dict) xdata = dict_new();

    assert(burst->kind == MARK_ENTRY && !delta.xdata);
    if (xdata && dict_set_str(xdata, SUSPENDED_COUNT_KEY, burst->lock.domain) == 0)
        delta.xdata = xdata;
    AUTO(fanout) fan = marks_fanout(&burst->view, members, burst->inode, &delta);
    *ret_marks = (struct marks){ 0 };
    for_each_brick(i, legs_succeeded(fan))
        marks_parse(burst->rep, ret_marks, i, fan->leg[i].reply.xattrop.dict);
    burst->marked = ret_marks->known;
    if (ret_marks->dirty[0][MARK_ENTRY] > 1)
        (void)discount(burst, fan, ret_marks);
    return ret_marks->known == members ? 0 : legs_error(fan, members);
}

void turn_discount(struct replica_burst *burst, struct marks *marks)
{
    if (marks->known != burst->rep->cluster.all || marks->dirty[0][burst->kind] <= 1 ||
        burst->has_glusterfs_brick)
        return;
    AUTO(fanout) fan = inspect(burst);
    (void)discount(burst, fan, marks);
}

/* The bricks that have fewer marks than bursts, because the directory was removed and put back. */
static brick_set unmarked_of(const struct replica_burst *burst, const struct fanout *fan)
{
    brick_set unmarked = 0;

    for_each_brick(i, burst->kind == MARK_ENTRY ? legs_succeeded(fan) : 0) {
        struct marks marks = { 0 };
        int64_t suspended = 0;
        marks_parse(burst->rep, &marks, i, fan->leg[i].reply.xattrop.dict);
        if (dict_get_int(fan->leg[i].reply.xattrop.xdata, SUSPENDED_COUNT_KEY, &suspended) == 0 &&
            marks.dirty[i][MARK_ENTRY] <= suspended)
            unmarked |= BRICK_BIT(i);
    }
    return unmarked;
}

int turn_resume(struct replica_burst *burst, struct marks *ret_marks)
{
    AUTO(dict) xdata = request_of(SUSPEND_TOGGLE);
    struct cluster_lock turn = burst->lock;

    assert(burst->is_suspended);
    burst->is_suspended = false;
    turn.xdata = xdata;
    turn.held = 0;
    const int ret = xdata ? view_lock_contended(&burst->view, &turn) : -ENOMEM;
    AUTO(fanout) fan = inspect(burst); /* it also drops the index entry of a deleted inode */
    const brick_set unmarked = ret == 0 ? unmarked_of(burst, fan) : 0;
    burst->has_lost_mark = false;
    if (unmarked) {
        fanout_free(marks_fanout(&burst->view, unmarked, burst->inode,
                                 &(struct mark_delta){ .dirty[MARK_ENTRY] = 1 }));
        fanout_free(fan);
        fan = inspect(burst);
    }
    if (legs_absent(fan) == burst->rep->cluster.all)
        return -ESTALE;
    if (ret < 0 || !cluster_is_quorum(&burst->rep->cluster, legs_succeeded(fan)))
        return -ENOTCONN;
    *ret_marks = (struct marks){ 0 };
    burst->marked = legs_succeeded(fan);
    for_each_brick(i, burst->marked)
        marks_parse(burst->rep, ret_marks, i, fan->leg[i].reply.xattrop.dict);
    if (!discount(burst, fan, ret_marks)) /* readers have ranked the copies with our mark on them */
        for_each_brick(i, burst->marked)
            ret_marks->dirty[i][burst->kind]++;
    return 0;
}
