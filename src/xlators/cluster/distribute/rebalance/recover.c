/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Recovery of a migration that was interrupted while both copies were sealed.
 *
 * The first brick of the target decides: its copy is either unsealed or cancelled, never both. So
 * any number of clients may recover at once, even while the migrator is still running. */
#include "xlators/cluster/distribute/entry.h"

struct dict *dht_migration_request(const gfid_t *gfid, const char *record)
{
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_gfid(xdata, MIGRATION_GFID_KEY, gfid) < 0 ||
        (record && dict_set_str(xdata, MIGRATION_RECORD_KEY, record) < 0))
        return NULL;
    return TAKE(xdata);
}

static int unseal(struct subvol *subvol, struct dict *xdata)
{
    const struct ipc_args args = { .op = MIGRATION_UNSEAL, .xdata = xdata };
    struct call admin = dht_admin();
    AUTO(fanout) fan = subvol_bricks_call(subvol, &admin, FOP_IPC, &args);

    for (uint32_t i = 0; fan && i < fan->count; i++)
        if (fan->leg[i].ret >= 0 || fan->leg[i].ret == -ESTALE)
            return 1; /* a replica that is down is recovered when it is next noticed */
    return dht_first_error(fan);
}

/* -EALREADY if a brick has the file unsealed. Every brick must answer. */
static int check_all_sealed(struct dht *dht, struct subvol *target, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(dht->xl->graph->inodes, gfid);
    AUTO(dict) xdata = dht_lookup_request(NULL);
    const struct stat_args args = { .inode = inode, .xdata = xdata };
    struct call admin = dht_admin();
    AUTO(fanout) fan = inode && xdata ? subvol_bricks_call(target, &admin, FOP_STAT, &args) : NULL;
    int ret = fan ? 0 : -ENOMEM;

    for (uint32_t i = 0; fan && i < fan->count; i++) {
        const struct stat_reply *reply = &fan->leg[i].reply.stat;
        if (fan->leg[i].ret >= 0 && !dht_is_linkto(&reply->stat, reply->xdata))
            return -EALREADY;
        if (fan->leg[i].ret < 0 && !dht_is_absent(fan->leg[i].ret))
            ret = fan->leg[i].ret;
    }
    return ret;
}

/* Returns as CANCEL does. A first brick that does not know the migration may be a new one, so
 * -ESTALE needs the word of all. */
static int cancel(struct dht *dht, struct subvol *target, const gfid_t *gfid, struct dict *xdata)
{
    const struct ipc_args args = { .op = MIGRATION_CANCEL, .xdata = xdata };
    struct call admin = dht_admin();

    int ret = dht_run(subvol_first_brick(target), &admin, FOP_IPC, &args);
    if (ret != -ESTALE || !subvol_replicas(target))
        return ret;
    ret = check_all_sealed(dht, target, gfid);
    if (ret < 0)
        return ret;
    AUTO(fanout) fan = subvol_bricks_call(target, &admin, FOP_IPC, &args);
    ret = fan ? -ESTALE : -ENOMEM;
    for (uint32_t i = 0; fan && i < fan->count; i++) {
        if (fan->leg[i].ret >= 0)
            ret = 0;
        else if (fan->leg[i].ret != -ESTALE)
            return fan->leg[i].ret;
    }
    return ret;
}

/* is_partial: `sealed` also has a replica that is not sealed. */
static int decide(struct dht *dht, struct subvol *sealed, const gfid_t *gfid, const char *text,
                  bool is_partial)
{
    struct migration_record record;

    if (migration_record_parse(text, &record) < 0)
        return 0;
    struct subvol *target = dht_subvol_named(dht, record.target);
    AUTO(dict) xdata = dht_migration_request(gfid, text);
    if (!xdata)
        return -ENOMEM;
    if (sealed == target)
        return is_partial ? unseal(target, xdata) : 0;
    int ret = target ? cancel(dht, target, gfid, xdata) : 0;
    if (ret == -EALREADY)
        return unseal(target, xdata);
    if (ret == -ESTALE && !is_partial)
        return 0; /* it was committed, and the file has been deleted or moved on since */
    return ret < 0 && ret != -ESTALE ? ret : unseal(sealed, xdata);
}

int dht_recover(struct dht *dht, struct subvol *source, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(dht->xl->graph->inodes, gfid);
    AUTO(dict) xdata = dht_lookup_request(NULL);
    const struct stat_args args = { .inode = inode, .xdata = xdata };
    struct call admin = dht_admin();
    const char *record = NULL;
    bool is_partial = false;

    /* Unlike LOOKUP, STAT waits while a live migrator has the file frozen. */
    AUTO(fanout) fan = inode && xdata ? subvol_bricks_call(source, &admin, FOP_STAT, &args) : NULL;
    if (!fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < fan->count; i++) {
        const struct stat_reply *reply = &fan->leg[i].reply.stat;
        if (fan->leg[i].ret < 0)
            continue;
        if (!dht_is_linkto(&reply->stat, reply->xdata))
            is_partial = true;
        else if (!record)
            record = dict_get_str(reply->xdata, MIGRATION_XATTR);
    }
    return decide(dht, source, gfid, record, is_partial);
}

void dht_recover_partial(struct dht *dht, struct subvol *subvol, const gfid_t *gfid)
{
    if (subvol && subvol_replicas(subvol))
        dht_recover(dht, subvol, gfid);
}

int dht_recover_found(struct dht *dht, const struct fanout *lookups)
{
    int sealed = 0;

    for (uint32_t i = 0; i < dht->count; i++) {
        const struct lookup_reply *reply = &lookups->leg[i].reply.lookup;
        if (lookups->leg[i].ret < 0 || !dict_get(reply->xdata, MIGRATION_XATTR))
            continue;
        int ret = dht_recover(dht, dht->subvol[i], &reply->stat.gfid);
        if (ret < 0)
            return ret;
        sealed++;
    }
    return sealed;
}
