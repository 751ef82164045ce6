/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads and updates the changelog xattrs of one inode for self-heal. */
#include <errno.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/migration.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/heal/heal_job.h"

enum {
    XATTROP_ADD = 0
};

static void marks_read(struct heal *heal, unsigned brick)
{
    marks_parse(replicate_of(heal->cluster), &replica_job(heal)->changelog, brick,
                heal_xattrs(heal, brick));
    for (unsigned type = 0; type < MARK_KINDS; type++) {
        replica_job(heal)->marks[type].dirty[brick] = replica_job(heal)
                                                          ->changelog.dirty[brick][type];
        for_each_brick(j, heal->settings.all)
            replica_job(heal)->marks[type].pending[brick][j] =
                replica_job(heal)->changelog.pending[brick][j][type];
    }
}

void heal_marks_read(struct heal *heal)
{
    replica_job(heal)->changelog = (struct marks){ 0 };
    memset(replica_job(heal)->marks, 0, sizeof(replica_job(heal)->marks));
    for_each_brick(i, heal->present)
        marks_read(heal, i);
}

brick_set heal_accused(const struct heal_marks *marks, brick_set accusers)
{
    brick_set accused = 0;

    for_each_brick(i, accusers)
        for (unsigned j = 0; j < REPLICAS_MAX; j++)
            accused |= marks->pending[i][j] ? BRICK_BIT(j) : 0;
    return accused;
}

brick_set heal_dirty(const struct heal_marks *marks)
{
    brick_set dirty = 0;

    for (unsigned i = 0; i < REPLICAS_MAX; i++)
        dirty |= marks->dirty[i] % DIRTY_DEMOTED || marks->pending[i][i] ? BRICK_BIT(i) : 0;
    return dirty;
}

bool heal_is_clean(const struct heal_marks *marks)
{
    static const struct heal_marks clean;

    return memcmp(marks, &clean, sizeof(clean)) == 0;
}

/* One brick's XATTROP values. Returns whether they change anything, or -ENOMEM. */
static int delta_encode(const struct heal *heal, const struct heal_marks *const delta[MARK_KINDS],
                        unsigned brick, uint32_t factor, struct dict **ret_dict)
{
    struct mark_delta own = { 0 };
    bool changes = false;

    for (unsigned type = 0; type < MARK_KINDS; type++) {
        if (!delta[type])
            continue;
        own.dirty[type] = (int32_t)(factor * delta[type]->dirty[brick]);
        for_each_brick(j, heal->settings.all)
            own.pending[j][type] = (int32_t)(factor * delta[type]->pending[brick][j]);
        changes |= own.dirty[type] || heal_accused(delta[type], BRICK_BIT(brick));
    }
    *ret_dict = marks_encode(replicate_of(heal->cluster), &own);
    return *ret_dict ? changes : -ENOMEM;
}

/* Goes to the bricks on which something changes, and to those in `set`. */
static int delta_send(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS],
                      uint32_t factor, brick_set set, struct dict *xdata)
{
    struct xattrop_args args[REPLICAS_MAX] = { 0 };
    int ret = xdata ? 0 : -ENOMEM;

    for (unsigned i = 0; i < heal->settings.count && ret >= 0; i++) {
        args[i] = (struct xattrop_args){ .inode = heal->inode, .op = XATTROP_ADD, .xdata = xdata };
        ret = delta_encode(heal, delta, i, factor, &args[i].dict);
        set |= ret > 0 ? BRICK_BIT(i) : 0;
    }
    if (ret >= 0) {
        for_each_brick(i, set)
            heal_start(heal, heal->fan, i, FOP_XATTROP, &args[i]);
        ret = heal_wait(heal, set);
    }
    for (unsigned i = 0; i < heal->settings.count; i++)
        dict_unref(args[i].dict);
    return ret;
}

static struct dict *xattrop_request(bool is_durable, bool purges_names)
{
    AUTO(dict) xdata = dict_new();

    if (!xdata || (is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0) ||
        (purges_names && dict_set_int(xdata, "glusterfs.xattrop-purge-index", 1) < 0))
        return NULL;
    return TAKE(xdata);
}

int heal_mark_with(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS],
                   bool keeps_records)
{
    AUTO(dict) xdata = xattrop_request(true, false);

    if (xdata && keeps_records && dict_set_int(xdata, RANGES_KEY, RANGES_KEEP) < 0)
        return -ENOMEM;
    return delta_send(heal, delta, 1, 0, xdata);
}

int heal_mark(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS])
{
    return heal_mark_with(heal, delta, false);
}

int heal_demote_with(struct heal *heal, const brick_set losers[MARK_KINDS], bool keeps_records)
{
    struct heal_marks delta[MARK_KINDS] = { 0 };

    for (unsigned type = 0; type < MARK_KINDS; type++)
        for_each_brick(i, losers[type] & ~marks_demoted(&replica_job(heal)->changelog, type))
            delta[type].dirty[i] = DIRTY_DEMOTED;
    return heal_mark_with(heal, (const struct heal_marks *[]){ &delta[0], &delta[1], &delta[2] },
                          keeps_records);
}

int heal_demote(struct heal *heal, const brick_set losers[MARK_KINDS])
{
    return heal_demote_with(heal, losers, false);
}

static int parts_unmark(struct heal *heal, struct heal_marks part[2][MARK_KINDS],
                        struct dict *xdata)
{
    int ret = 0;

    for (unsigned i = 0; i < 2 && ret == 0; i++)
        ret = delta_send(heal,
                         (const struct heal_marks *[]){ &part[i][0], &part[i][1], &part[i][2] },
                         UINT32_MAX, 0, xdata);
    return ret;
}

/* A thin arbiter may not know of the blame on a demoted copy. If that blame outlived the demotion,
 * the copy could serve alone and blame its source in turn. */
static int unmark_in_order(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS],
                           struct dict *xdata)
{
    struct heal_marks part[2][MARK_KINDS] = { 0 };

    for (unsigned type = 0; type < MARK_KINDS; type++) {
        if (!seen[type])
            continue;
        memcpy(part[0][type].pending, seen[type]->pending, sizeof(seen[type]->pending));
        memcpy(part[1][type].dirty, seen[type]->dirty, sizeof(seen[type]->dirty));
    }
    return parts_unmark(heal, part, xdata);
}

/* If only this brick kept its marks, it would pass for the sole holder of the inode (marks.c), and
 * the others' next change would look like a split-brain. So its marks go first. */
static int unmark_accuser_first(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS],
                                unsigned accuser, struct dict *xdata)
{
    struct heal_marks part[2][MARK_KINDS] = { 0 };

    for (unsigned type = 0; type < MARK_KINDS; type++)
        for_each_brick(i, seen[type] ? heal->settings.all : 0) {
            struct heal_marks *marks = &part[i != accuser][type];
            memcpy(marks->pending[i], seen[type]->pending[i], sizeof(marks->pending[i]));
            marks->dirty[i] = seen[type]->dirty[i];
        }
    return parts_unmark(heal, part, xdata);
}

static bool accuses_all_others(const struct heal *heal, const struct heal_marks *marks,
                               unsigned brick)
{
    for_each_brick(i, heal->settings.all & ~BRICK_BIT(brick))
        if (!marks || !(marks->pending[brick][i] || (replica_job(heal)->full & BRICK_BIT(i))))
            return false;
    return heal->settings.count > 2;
}

/* Durable too: an accusation that came back after a power loss could meet a newer one in the
 * opposite direction, which would look like a split-brain. */
int heal_unmark(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS])
{
    AUTO(dict) xdata = xattrop_request(true, seen[MARK_ENTRY] != NULL);

    /* Marks that remain are from bursts during the heal, which the records cover too. */
    if (xdata && dict_set_int(xdata, RANGES_KEY, RANGES_KEEP) < 0)
        return -ENOMEM;
    if (replica_job(heal)->has_thin_arbiter)
        return unmark_in_order(heal, seen, xdata);
    for_each_brick(i, heal->present)
        if (accuses_all_others(heal, seen[MARK_DATA], i))
            return unmark_accuser_first(heal, seen, i, xdata);
    return delta_send(heal, seen, UINT32_MAX, 0, xdata);
}

int heal_refresh_index(struct heal *heal, brick_set set, bool is_durable)
{
    static const struct heal_marks *const nothing[MARK_KINDS];
    AUTO(dict) xdata = xattrop_request(is_durable, false);

    return delta_send(heal, nothing, 0, set, xdata);
}

int heal_ask_ranges(struct heal *heal, brick_set set, enum ranges_request request)
{
    static const struct heal_marks *const nothing[MARK_KINDS];
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_int(xdata, RANGES_KEY, request) < 0)
        return -ENOMEM;
    return delta_send(heal, nothing, 0, set, xdata);
}

struct heal_lock heal_lock_of(struct heal *heal, enum mark_kind type)
{
    struct cluster_lock like = replica_lock_of(replicate_of(heal->cluster), heal->inode, type);

    return (struct heal_lock){ .heal = heal, .is_entry = like.is_entry, .start = like.start };
}
