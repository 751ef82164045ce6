/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Planning and storing directory layouts. */
#include <stdlib.h>

#include "xlators/cluster/distribute/directory.h"

#define SIZE_MAX_AGE_NS (60 * NS_PER_S)

/* Size in MiB, or 1 for all if a size is unknown. Returns whether any subvolume is eligible. */
static bool weigh(struct dht *dht, const struct layout *layout, bool with_leaving, uint64_t *weight)
{
    bool is_weighted = dht->is_weighted, has_any = false;

    for (uint32_t i = 0; i < dht->count; i++) {
        struct fsstat space = dht_space(dht, dht->subvol[i]);
        uint64_t mib = (space.blocks * space.frsize + (1 << 20) - 1) >> 20;
        if (!range_has_dir(&layout->range[i]) || (dht->subvol[i]->is_leaving && !with_leaving))
            continue;
        weight[i] = MAX(mib, 1u);
        is_weighted &= mib > 0;
        has_any = true;
    }
    for (uint32_t i = 0; i < dht->count && !is_weighted; i++)
        weight[i] = weight[i] > 0;
    return has_any;
}

int dht_layout_plan(struct dht *dht, struct layout *layout, const char *path, const gfid_t *gfid)
{
    AUTO_FREE uint64_t *weight = calloc(dht->count, sizeof(*weight));
    char text[UUID_TEXT_SIZE];
    const struct layout_plan plan = {
        .order = dht->by_name,
        .weight = weight,
        .path_hash = dht_hash(dht, path && !dht->hashes_gfid ? path : gfid_format(gfid, text)),
        .spread = (uint32_t)MIN(dht->spread, SUBVOLS_MAX),
    };

    if (!weight)
        return -ENOMEM;
    dht_spaces_refresh(dht, SIZE_MAX_AGE_NS);
    if (!weigh(dht, layout, false, weight))
        weigh(dht, layout, true, weight);
    return layout_assign(layout, &plan);
}

static int store(struct dht *dht, const struct dir_view *view, const struct layout *layout,
                 bool is_repeated)
{
    struct call admin = dht_admin();
    AUTO_FREE struct setxattr_args *args = calloc(dht->count, sizeof(*args));
    AUTO(fanout) fan = fanout_new(&admin, dht->count);
    AUTO(dict) xdata = dict_new();
    int ret = 0;

    if (!args || !fan || !xdata || dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count && ret == 0; i++) {
        const struct range *old = &view->layout->range[i];
        bool is_stored = old->state == RANGE_SET && range_equal(old, &layout->range[i]);
        if (!range_has_dir(old) || is_stored != is_repeated)
            continue;
        args[i] = (struct setxattr_args){ .inode = view->inode,
                                          .dict = dict_new(),
                                          .xdata = xdata };
        ret = args[i].dict ? range_put(args[i].dict, LAYOUT_XATTR, &layout->range[i]) : -ENOMEM;
        if (ret == 0)
            fop_setxattr_start(fan, i, dht->subvol[i]->xl, &args[i]);
    }
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++)
        dict_unref(args[i].dict);
    return ret < 0 ? ret : dht_first_error(fan);
}

int dht_layout_edit(struct dht *dht, struct dir_view *view, dht_layout_edit_fn *edit, void *arg)
{
    LOCKSET locks = lockset_init(dht);

    for (uint32_t i = 0; i < dht->count; i++)
        if (range_has_dir(&view->layout->range[i]))
            lockset_add_layout(&locks, dht->subvol[i], view->inode);
    int ret = lockset_take(&locks);
    if (ret == 0)
        ret = dht_dir_read(dht, view->inode, view);
    if (ret < 0)
        return ret;
    if (layout_count(view->layout, RANGE_UNKNOWN) > 0)
        return -ENOTCONN;
    AUTO(layout) layout = layout_copy(view->layout);
    ret = !layout ? -ENOMEM : edit ? edit(dht, view, layout, arg) : 0;
    if (ret == 0)
        ret = store(dht, view, layout, !edit);
    return ret < 0 ? ret : dht_dir_read(dht, view->inode, view);
}

void dht_layout_confirm(struct dht *dht, struct inode *dir)
{
    DIR_VIEW view = { 0 };

    if (dht_dir_read(dht, dir, &view) == 0)
        (void)dht_layout_edit(dht, &view, NULL, NULL);
}

static int plan_for(struct dht *dht, const struct dir_view *view, struct layout *layout,
                    uint32_t commit)
{
    AUTO_FREE char *path = dht_dir_path(dht->subvol[view->best], view->inode);

    int ret = dht_layout_plan(dht, layout, path, &view->inode->gfid);
    if (ret < 0)
        return ret;
    layout_keep_overlap(layout, view->layout, dht->by_name);
    layout_keep_order(layout, view->layout);
    for (uint32_t i = 0; i < dht->count; i++) {
        layout->range[i].commit = commit;
        layout->range[i].type = 0;
    }
    return 0;
}

int dht_layout_repair(struct dht *dht, const struct dir_view *view, struct layout *layout,
                      void *unused)
{
    (void)unused;
    for (uint32_t i = 0; i < dht->count; i++) {
        if (layout->range[i].state != RANGE_UNSET)
            continue;
        bool is_empty = dht_dir_is_empty_on(dht->subvol[i], view->inode);
        layout->range[i].commit = is_empty ? dht->commit_hash : COMMIT_UNSETTLED;
        /* The root of a new brick. With a layout it could become the authority. */
        int ret = i == view->best ? 0
                                  : dht_dir_copy_attributes(dht, view, dht->subvol[i], is_empty);
        if (ret < 0)
            return ret;
    }
    if (layout_is_complete(layout))
        return 0;
    /* Nobody can create a name in a directory that has no layout at all. */
    bool is_settled = layout_count(layout, RANGE_SET) == 0;
    for (uint32_t i = 0; i < dht->count; i++)
        is_settled &= layout->range[i].commit != COMMIT_UNSETTLED;
    is_settled |= layout_count(layout, RANGE_MISSING) == dht->count - 1;
    return plan_for(dht, view, layout, is_settled ? dht->commit_hash : COMMIT_UNSETTLED);
}

static bool is_fixed_by_user(struct dht *dht, const struct layout *layout)
{
    bool is_fixed = false;

    for (uint32_t i = 0; i < dht->count; i++) {
        if (dht->subvol[i]->is_leaving && range_size(&layout->range[i]) > 0)
            return false;
        is_fixed |= layout->range[i].type == LAYOUT_TYPE_FIXED;
    }
    return is_fixed;
}

int dht_layout_spread(struct dht *dht, const struct dir_view *view, struct layout *layout,
                      void *unused)
{
    const struct layout *old = view->layout;

    (void)unused;
    int ret = plan_for(dht, view, layout, COMMIT_UNSETTLED);
    if (ret == 0 && layout_is_complete(old) && layout_count(old, RANGE_UNSET) == 0 &&
        (layout_same_shares(layout, old) || is_fixed_by_user(dht, old)))
        memcpy(layout->range, old->range, dht->count * sizeof(old->range[0]));
    return ret;
}
