/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The changelog xattrs: three big-endian counters for each blamed brick, and for "dirty". */
#include <endian.h>
#include <string.h>

#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/replicate.h"

enum {
    MARK_BYTES = MARK_KINDS * sizeof(uint32_t)
};

struct dict *marks_request(const struct replicate *rep, const struct dict *xdata)
{
    AUTO(dict) request = dict_copy(xdata);
    int ret = request ? dict_set_uint(request, rep->dirty_key, MARK_BYTES) : -ENOMEM;

    for (unsigned i = 0; i < rep->cluster.count && ret == 0; i++)
        ret = dict_set_uint(request, rep->pending_key[i], MARK_BYTES);
    return ret < 0 ? NULL : TAKE(request);
}

static void parse_counters(const struct dict_value *value, uint32_t counters[MARK_KINDS])
{
    uint32_t stored[MARK_KINDS] = { 0 };

    if (value && value->data)
        memcpy(stored, value->data, MIN(value->bytes, sizeof(stored)));
    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        counters[kind] = be32toh(stored[kind]);
}

void marks_parse(const struct replicate *rep, struct marks *marks, unsigned child,
                 const struct dict *dict)
{
    marks->known |= BRICK_BIT(child);
    parse_counters(dict_get(dict, rep->dirty_key), marks->dirty[child]);
    for (unsigned i = 0; i < rep->cluster.count; i++)
        parse_counters(dict_get(dict, rep->pending_key[i]), marks->pending[child][i]);
}

void marks_from_replies(const struct replicate *rep, const struct fanout *fan,
                        struct marks *ret_marks)
{
    *ret_marks = (struct marks){ 0 };
    for_each_brick(i, legs_succeeded(fan))
        marks_parse(rep, ret_marks, i, *fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply));
}

static int encode_counters(struct dict *dict, const char *key, const int32_t delta[MARK_KINDS])
{
    uint32_t stored[MARK_KINDS];

    for (unsigned kind = 0; kind < MARK_KINDS; kind++)
        stored[kind] = htobe32((uint32_t)delta[kind]);
    return dict_set_bytes(dict, key, stored, sizeof(stored));
}

/* Every key is sent, even with zeros: a brick drops its index entry when all that it sees are 0. */
struct dict *marks_encode(const struct replicate *rep, const struct mark_delta *delta)
{
    AUTO(dict) dict = dict_new();
    int ret = dict ? 0 : -ENOMEM;

    for (unsigned i = 0; i < rep->cluster.count && ret == 0; i++)
        ret = encode_counters(dict, rep->pending_key[i], delta->pending[i]);
    if (ret == 0)
        ret = encode_counters(dict, rep->dirty_key, delta->dirty);
    return ret < 0 ? NULL : TAKE(dict);
}

/* 0: none, so a change of the data marks ends the records. Only bursts keep their rules. */
static enum ranges_request ranges_request_of(const struct cluster_view *view,
                                             const struct mark_delta *delta)
{
    const struct replicate *rep = replicate_of(view->cluster);
    bool changes_data = delta->dirty[MARK_DATA];

    if (view->call.pid == PID_SELF_HEAL || !rep->ensure_durability ||
        !replicate_has_one_history(rep))
        return 0;
    for (unsigned i = 0; i < rep->cluster.count; i++)
        changes_data |= delta->pending[i][MARK_DATA] != 0;
    return delta->ranges || !changes_data ? delta->ranges : RANGES_KEEP;
}

int marks_put_xdata(const struct cluster_view *view, const struct mark_delta *delta,
                    struct dict *xdata)
{
    const enum ranges_request ranges = ranges_request_of(view, delta);

    if (delta->is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0)
        return -ENOMEM;
    return ranges ? dict_set_int(xdata, RANGES_KEY, ranges) : 0;
}

struct fanout *marks_fanout(const struct cluster_view *view, brick_set targets, struct inode *inode,
                            const struct mark_delta *delta)
{
    AUTO(dict) dict = marks_encode(replicate_of(view->cluster), delta);
    AUTO(dict) xdata = dict_copy(delta->xdata);
    const struct xattrop_args in = { .inode = inode, .dict = dict, .xdata = xdata };

    if (!dict || !xdata || marks_put_xdata(view, delta, xdata) < 0 ||
        (delta->names && dict_set_int(xdata, NAMES_MARK_KEY, delta->names) < 0))
        return NULL;
    return view_fanout(view, targets, FOP_XATTROP, &in);
}

int marks_add(const struct cluster_view *view, brick_set targets, struct inode *inode,
              const struct mark_delta *delta, struct marks *ret_marks)
{
    AUTO(fanout) fan = marks_fanout(view, targets, inode, delta);

    *ret_marks = (struct marks){ 0 };
    for_each_brick(i, legs_succeeded(fan))
        marks_parse(replicate_of(view->cluster), ret_marks, i, fan->leg[i].reply.xattrop.dict);
    return ret_marks->known == targets ? 0 : legs_error(fan, targets);
}

/* Counters of a brick that blames itself are the pre-op of old GlusterFS releases, not blame. */
static brick_set accusers_of(const struct marks *marks, unsigned child, enum mark_kind kind)
{
    brick_set accusers = 0;

    for_each_brick(i, marks->known)
        if (marks->pending[i][child][kind] && !marks->pending[i][i][kind])
            accusers |= BRICK_BIT(i);
    return accusers;
}

brick_set marks_blamed(const struct marks *marks, enum mark_kind kind)
{
    brick_set blamed = 0;

    for (unsigned i = 0; i < REPLICAS_MAX; i++)
        if (accusers_of(marks, i, kind))
            blamed |= BRICK_BIT(i);
    return blamed;
}

/* A counter that has been decremented below zero has no flags. */
static brick_set flagged(const struct marks *marks, enum mark_kind kind, uint32_t flag)
{
    brick_set set = 0;

    for_each_brick(i, marks->known)
        if (marks->dirty[i][kind] <= INT32_MAX &&
            (flag == DIRTY_DEMOTED ? marks->dirty[i][kind] >= flag : marks->dirty[i][kind] & flag))
            set |= BRICK_BIT(i);
    return set;
}

brick_set marks_demoted(const struct marks *marks, enum mark_kind kind)
{
    return flagged(marks, kind, DIRTY_DEMOTED);
}

brick_set marks_interrupted(const struct marks *marks, enum mark_kind kind)
{
    return flagged(marks, kind, DIRTY_INTERRUPTED);
}

brick_set marks_dirty(const struct marks *marks, enum mark_kind kind)
{
    brick_set dirty = 0;

    for_each_brick(i, marks->known)
        if (marks->dirty[i][kind] % DIRTY_DEMOTED || marks->pending[i][i][kind])
            dirty |= BRICK_BIT(i);
    return dirty;
}

brick_set marks_unclean(const struct marks *marks, enum mark_kind kind)
{
    return marks_blamed(marks, kind) | marks_dirty(marks, kind) | marks_demoted(marks, kind);
}

brick_set marks_preferred(const struct replicate *rep, const struct marks *marks,
                          enum mark_kind kind, brick_set sources)
{
    const brick_set dirty = marks_dirty(marks, kind);

    if (sources & ~rep->cluster.unfilled)
        sources &= ~rep->cluster.unfilled;
    if (!(dirty & sources))
        return sources;
    /* A majority of clean copies has every change that was ever synced. Names are merged instead,
     * since a directory's mark is not on disk before its change. */
    brick_set clean = marks->known & ~marks_unclean(marks, kind) & ~rep->cluster.unfilled;
    if ((clean & sources) && 2 * bricks_count(clean) > rep->cluster.count)
        return kind == MARK_ENTRY ? sources : clean & sources;
    /* A brick that has rebooted may have lost changes, and its mark with them. */
    brick_set intact = dirty & sources & ~flagged(marks, kind, DIRTY_INTERRUPTED);
    return intact ? intact : kind == MARK_ENTRY ? sources : dirty & sources;
}

brick_set marks_agreeing_size(brick_set set, const uint64_t size[REPLICAS_MAX])
{
    brick_set best = 0;

    for_each_brick(i, set) {
        brick_set same = 0;
        for_each_brick(j, set)
            same |= size[j] == size[i] ? BRICK_BIT(j) : 0;
        if (!best || bricks_count(same) > bricks_count(best) ||
            (bricks_count(same) == bricks_count(best) && size[i] > size[bricks_first(best)]))
            best = same;
    }
    return best;
}

brick_set marks_narrow(const struct marks *marks, enum mark_kind kind, brick_set preferred,
                       const uint64_t size[REPLICAS_MAX])
{
    if (kind == MARK_DATA)
        preferred = marks_agreeing_size(preferred, size);
    /* Each has lost a different part of what was unsynced, so all must agree on one. */
    if (kind != MARK_ENTRY && preferred && !(preferred & ~flagged(marks, kind, DIRTY_INTERRUPTED)))
        return BRICK_BIT(bricks_first(preferred));
    return preferred;
}

/* GlusterFS fills new bricks without standings, as Mortar once did. The old brick then is alone in
 * blaming all others for the whole inode, and that counts although it is no quorum. A directory's
 * data counter asks for all its names, and is cleared with its entry counter. */
static bool has_sole_holder(const struct replicate *rep, const struct marks *marks,
                            enum mark_kind kind)
{
    const enum mark_kind companion = kind == MARK_DATA ? MARK_METADATA : MARK_DATA;

    for_each_brick(i, marks->known) {
        brick_set lacking = 0;
        for_each_brick(j, rep->cluster.all)
            if (accusers_of(marks, j, kind) == BRICK_BIT(i) && marks->pending[i][j][companion])
                lacking |= BRICK_BIT(j);
        if ((lacking | BRICK_BIT(i)) == rep->cluster.all)
            return true;
    }
    return false;
}

static brick_set candidates_of(const struct replicate *rep, const struct marks *marks,
                               enum mark_kind kind)
{
    return marks->known & marks_storing(rep, kind) & ~marks_demoted(marks, kind);
}

/* Blame that cannot be on a quorum belongs to a change that was never acknowledged, or has been
 * left behind by a heal without its brick. */
brick_set marks_unrefuted(const struct replicate *rep, const struct marks *marks,
                          enum mark_kind kind)
{
    const brick_set silent = (rep->cluster.all & ~marks->known) |
                             rep->cluster.unfilled; /* or it has forgotten */
    brick_set sources = 0;

    if (rep->cluster.count < 3 || rep->quorum_type != QUORUM_AUTO)
        return 0;
    for_each_brick(i, candidates_of(rep, marks, kind))
        if (!cluster_is_enough(&rep->cluster, accusers_of(marks, i, kind) | silent))
            sources |= BRICK_BIT(i);
    return sources;
}

brick_set marks_sources(const struct replicate *rep, const struct marks *marks, enum mark_kind kind)
{
    const brick_set sources = candidates_of(rep, marks, kind) & ~marks_blamed(marks, kind);

    return sources || has_sole_holder(rep, marks, kind) ? sources
                                                        : marks_unrefuted(rep, marks, kind);
}

struct cluster_lock replica_lock_of(const struct replicate *rep, struct inode *inode,
                                    enum mark_kind kind)
{
    return (struct cluster_lock){
        .inode = inode,
        .domain = rep->cluster.xl->name,
        .is_entry = kind == MARK_ENTRY,
        .start = kind == MARK_METADATA ? METADATA_LOCK_START : 0,
    };
}
