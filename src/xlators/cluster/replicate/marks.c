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

    for (unsigned i = 0; i < rep->count && ret == 0; i++)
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
    marks->known |= REPLICA(child);
    parse_counters(dict_get(dict, rep->dirty_key), marks->dirty[child]);
    for (unsigned i = 0; i < rep->count; i++)
        parse_counters(dict_get(dict, rep->pending_key[i]), marks->pending[child][i]);
}

void marks_from_replies(const struct replicate *rep, const struct fanout *fan,
                        struct marks *ret_marks)
{
    *ret_marks = (struct marks){ 0 };
    for_each_replica(i, replica_succeeded(fan))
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

    for (unsigned i = 0; i < rep->count && ret == 0; i++)
        ret = encode_counters(dict, rep->pending_key[i], delta->pending[i]);
    if (ret == 0)
        ret = encode_counters(dict, rep->dirty_key, delta->dirty);
    return ret < 0 ? NULL : TAKE(dict);
}

struct fanout *marks_fanout(const struct replica_view *view, replica_set targets,
                            struct inode *inode, const struct mark_delta *delta)
{
    AUTO(dict) dict = marks_encode(view->rep, delta);
    AUTO(dict) xdata = dict_copy(delta->xdata);
    const struct xattrop_args in = { .inode = inode, .dict = dict, .xdata = xdata };

    if (!dict || !xdata || (delta->is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return NULL;
    return replica_fanout(view, targets, FOP_XATTROP, &in);
}

int marks_add(const struct replica_view *view, replica_set targets, struct inode *inode,
              const struct mark_delta *delta, struct marks *ret_marks)
{
    AUTO(fanout) fan = marks_fanout(view, targets, inode, delta);

    *ret_marks = (struct marks){ 0 };
    for_each_replica(i, replica_succeeded(fan))
        marks_parse(view->rep, ret_marks, i, fan->leg[i].reply.xattrop.dict);
    return ret_marks->known == targets ? 0 : replica_error(fan, targets);
}

/* Counters of a brick that blames itself are the pre-op of old GlusterFS releases, not blame. */
static replica_set accusers_of(const struct marks *marks, unsigned child, enum mark_kind kind)
{
    replica_set accusers = 0;

    for_each_replica(i, marks->known)
        if (marks->pending[i][child][kind] && !marks->pending[i][i][kind])
            accusers |= REPLICA(i);
    return accusers;
}

replica_set marks_blamed(const struct marks *marks, enum mark_kind kind)
{
    replica_set blamed = 0;

    for (unsigned i = 0; i < REPLICAS_MAX; i++)
        if (accusers_of(marks, i, kind))
            blamed |= REPLICA(i);
    return blamed;
}

/* A counter that has been decremented below zero has no flags. */
static replica_set flagged(const struct marks *marks, enum mark_kind kind, uint32_t flag)
{
    replica_set set = 0;

    for_each_replica(i, marks->known)
        if (marks->dirty[i][kind] <= INT32_MAX &&
            (flag == DIRTY_DEMOTED ? marks->dirty[i][kind] >= flag : marks->dirty[i][kind] & flag))
            set |= REPLICA(i);
    return set;
}

replica_set marks_demoted(const struct marks *marks, enum mark_kind kind)
{
    return flagged(marks, kind, DIRTY_DEMOTED);
}

replica_set marks_dirty(const struct marks *marks, enum mark_kind kind)
{
    replica_set dirty = 0;

    for_each_replica(i, marks->known)
        if (marks->dirty[i][kind] % DIRTY_DEMOTED || marks->pending[i][i][kind])
            dirty |= REPLICA(i);
    return dirty;
}

replica_set marks_preferred(const struct replicate *rep, const struct marks *marks,
                            enum mark_kind kind, replica_set sources)
{
    const replica_set dirty = marks_dirty(marks, kind);

    if (sources & ~rep->unfilled)
        sources &= ~rep->unfilled;
    if (!(dirty & sources))
        return sources;
    /* A majority of clean copies has every change that was ever synced. Names are merged instead,
     * since a directory's mark is not on disk before its change. */
    replica_set clean = marks->known & ~dirty & ~marks_blamed(marks, kind) &
                        ~marks_demoted(marks, kind) & ~rep->unfilled;
    if ((clean & sources) && 2 * replica_count(clean) > rep->count)
        return kind == MARK_ENTRY ? sources : clean & sources;
    /* A brick that has rebooted may have lost changes, and its mark with them. */
    replica_set intact = dirty & sources & ~flagged(marks, kind, DIRTY_INTERRUPTED);
    return intact ? intact : kind == MARK_ENTRY ? sources : dirty & sources;
}

replica_set marks_agreeing_size(replica_set set, const uint64_t size[REPLICAS_MAX])
{
    replica_set best = 0;

    for_each_replica(i, set) {
        replica_set same = 0;
        for_each_replica(j, set)
            same |= size[j] == size[i] ? REPLICA(j) : 0;
        if (!best || replica_count(same) > replica_count(best) ||
            (replica_count(same) == replica_count(best) && size[i] > size[replica_first(best)]))
            best = same;
    }
    return best;
}

replica_set marks_narrow(const struct marks *marks, enum mark_kind kind, replica_set preferred,
                         const uint64_t size[REPLICAS_MAX])
{
    if (kind == MARK_DATA)
        preferred = marks_agreeing_size(preferred, size);
    /* Each has lost a different part of what was unsynced, so all must agree on one. */
    if (kind != MARK_ENTRY && preferred && !(preferred & ~flagged(marks, kind, DIRTY_INTERRUPTED)))
        return REPLICA(replica_first(preferred));
    return preferred;
}

/* GlusterFS and earlier releases fill new bricks without standings. The old brick then is alone in
 * blaming all others for the whole inode, and that counts although it is no quorum. A directory's
 * data counter asks for all its names, and is cleared with its entry counter. */
static bool has_sole_holder(const struct replicate *rep, const struct marks *marks,
                            enum mark_kind kind)
{
    const enum mark_kind companion = kind == MARK_DATA ? MARK_METADATA : MARK_DATA;

    for_each_replica(i, marks->known) {
        replica_set lacking = 0;
        for_each_replica(j, rep->all)
            if (accusers_of(marks, j, kind) == REPLICA(i) && marks->pending[i][j][companion])
                lacking |= REPLICA(j);
        if ((lacking | REPLICA(i)) == rep->all)
            return true;
    }
    return false;
}

replica_set marks_sources(const struct replicate *rep, const struct marks *marks,
                          enum mark_kind kind)
{
    replica_set candidates = marks->known & (kind == MARK_DATA ? rep->data_bricks : rep->all) &
                             ~marks_demoted(marks, kind);
    replica_set sources = candidates & ~marks_blamed(marks, kind);

    if (sources || rep->count < 3 || rep->quorum_type != QUORUM_AUTO ||
        has_sole_holder(rep, marks, kind))
        return sources;
    /* Blame that cannot have reached a quorum belongs to a change that was never acknowledged. */
    const replica_set silent = (rep->all & ~marks->known) | rep->unfilled; /* or it has forgotten */
    for_each_replica(i, candidates)
        if (!replica_is_enough(rep, accusers_of(marks, i, kind) | silent))
            sources |= REPLICA(i);
    return sources;
}
