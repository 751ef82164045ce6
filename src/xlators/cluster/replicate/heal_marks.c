/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Reads and updates the changelog xattrs of one inode for self-heal. */
#include <errno.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/migration.h"
#include "fop/standing.h"
#include "xlators/cluster/replicate/heal_job.h"

enum {
    XATTROP_ADD = 0
};

static void marks_read(struct heal *heal, unsigned brick)
{
    marks_parse(heal->rep, &heal->changelog, brick, heal_xattrs(heal, brick));
    for (unsigned type = 0; type < MARK_KINDS; type++) {
        heal->marks[type].dirty[brick] = heal->changelog.dirty[brick][type];
        for_each_replica(j, heal->settings.all)
            heal->marks[type].pending[brick][j] = heal->changelog.pending[brick][j][type];
    }
}

static struct dict *lookup_request(const struct heal *heal, bool is_named)
{
    static const char *const keys[] = { "list-xattr", "glusterfs.inodelk-count",
                                        "glusterfs.entrylk-count" };
    AUTO(dict) xdata = is_named ? gfid_request() : dict_new();
    int ret = xdata ? 0 : -ENOMEM;

    for (unsigned i = 0; i < ARRAY_SIZE(keys) && ret == 0 && !is_named; i++)
        ret = dict_set_uint(xdata, keys[i], 1);
    if (ret == 0 && is_named)
        ret = dict_set_uint(xdata, LINKTO_XATTR, MIGRATION_NAME_SIZE);
    return ret < 0 ? NULL : marks_request(heal->rep, xdata);
}

int heal_inspect(struct heal *heal, const char *name)
{
    AUTO(dict) xdata = lookup_request(heal, name != NULL);
    const struct lookup_args args = {
        .inode = name ? NULL : heal->inode,
        .parent = name ? heal->inode : NULL,
        .name = name ? name : "",
        .xdata = xdata,
    };
    int ret = 0;

    if (!xdata)
        return -ENOMEM;
    for_each_replica(i, heal->up)
        heal_start(heal, heal->lookups, i, FOP_LOOKUP, &args);
    fanout_wait(heal->lookups);
    heal->present = 0;
    heal->changelog = (struct marks){ 0 };
    memset(heal->marks, 0, sizeof(heal->marks));
    for_each_replica(i, heal->up) {
        int result = heal->lookups->leg[i].ret;
        if (result >= 0) {
            heal->present |= REPLICA(i);
            marks_read(heal, i);
        } else if (result != -ENOENT && (name || result != -ESTALE)) {
            ret = result == -EIO ? -EREMOTEIO : result;
        }
    }
    return ret;
}

int heal_inspect_all(struct heal *heal)
{
    int ret = heal_inspect(heal, NULL);

    if (ret == 0 && heal->up != heal->settings.all)
        return -ENOTCONN;
    return ret == 0 && heal->present != heal->up ? -ENOENT : ret;
}

replica_set heal_accused(const struct heal_marks *marks, replica_set accusers)
{
    replica_set accused = 0;

    for_each_replica(i, accusers)
        for (unsigned j = 0; j < REPLICAS_MAX; j++)
            accused |= marks->pending[i][j] ? REPLICA(j) : 0;
    return accused;
}

replica_set heal_dirty(const struct heal_marks *marks)
{
    replica_set dirty = 0;

    for (unsigned i = 0; i < REPLICAS_MAX; i++)
        dirty |= marks->dirty[i] % DIRTY_DEMOTED || marks->pending[i][i] ? REPLICA(i) : 0;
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
        for_each_replica(j, heal->settings.all)
            own.pending[j][type] = (int32_t)(factor * delta[type]->pending[brick][j]);
        changes |= own.dirty[type] || heal_accused(delta[type], REPLICA(brick));
    }
    *ret_dict = marks_encode(heal->rep, &own);
    return *ret_dict ? changes : -ENOMEM;
}

/* Goes to the bricks on which something changes, and to those in `set`. */
static int delta_send(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS],
                      uint32_t factor, replica_set set, struct dict *xdata)
{
    struct xattrop_args args[REPLICAS_MAX] = { 0 };
    int ret = xdata ? 0 : -ENOMEM;

    for (unsigned i = 0; i < heal->settings.count && ret >= 0; i++) {
        args[i] = (struct xattrop_args){ .inode = heal->inode, .op = XATTROP_ADD, .xdata = xdata };
        ret = delta_encode(heal, delta, i, factor, &args[i].dict);
        set |= ret > 0 ? REPLICA(i) : 0;
    }
    if (ret >= 0) {
        for_each_replica(i, set)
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

int heal_mark(struct heal *heal, const struct heal_marks *const delta[MARK_KINDS])
{
    AUTO(dict) xdata = xattrop_request(true, false);

    return delta_send(heal, delta, 1, 0, xdata);
}

int heal_demote(struct heal *heal, const replica_set losers[MARK_KINDS])
{
    struct heal_marks delta[MARK_KINDS] = { 0 };

    for (unsigned type = 0; type < MARK_KINDS; type++)
        for_each_replica(i, losers[type] & ~marks_demoted(&heal->changelog, type))
            delta[type].dirty[i] = DIRTY_DEMOTED;
    return heal_mark(heal, (const struct heal_marks *[]){ &delta[0], &delta[1], &delta[2] });
}

/* A thin arbiter may not know of the blame on a demoted copy. If that blame outlived the demotion,
 * the copy could serve alone and blame its source in turn. */
static int unmark_in_order(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS],
                           struct dict *xdata)
{
    struct heal_marks part[2][MARK_KINDS] = { 0 };
    int ret = 0;

    for (unsigned type = 0; type < MARK_KINDS; type++) {
        if (!seen[type])
            continue;
        memcpy(part[0][type].pending, seen[type]->pending, sizeof(seen[type]->pending));
        memcpy(part[1][type].dirty, seen[type]->dirty, sizeof(seen[type]->dirty));
    }
    for (unsigned i = 0; i < ARRAY_SIZE(part) && ret == 0; i++)
        ret = delta_send(heal,
                         (const struct heal_marks *[]){ &part[i][0], &part[i][1], &part[i][2] },
                         UINT32_MAX, 0, xdata);
    return ret;
}

/* Durable too: an accusation that came back after a power loss could meet a newer one in the
 * opposite direction, which would look like a split-brain. */
int heal_unmark(struct heal *heal, const struct heal_marks *const seen[MARK_KINDS])
{
    AUTO(dict) xdata = xattrop_request(true, seen[MARK_ENTRY] != NULL);

    if (heal->settings.has_thin_arbiter)
        return unmark_in_order(heal, seen, xdata);
    return delta_send(heal, seen, UINT32_MAX, 0, xdata);
}

int heal_refresh_index(struct heal *heal, replica_set set, bool is_durable)
{
    static const struct heal_marks *const nothing[MARK_KINDS];
    AUTO(dict) xdata = xattrop_request(is_durable, false);

    return delta_send(heal, nothing, 0, set, xdata);
}
