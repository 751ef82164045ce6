/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* LINK and UNLINK. A linkto file is made before the name that it points to and removed after it,
 * with a sync in between, so a crash or a power cut leaves at most a stale linkto file. */
#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/leftover.h"

static int link_once(struct dht *dht, struct call *call, const struct link_args *in,
                     struct link_reply *out)
{
    DHT_ENTRY entry = { .parent = in->newparent, .name = in->newname };
    const struct stat_args stat = { .inode = in->inode };
    DHT_REPLY(stat) file = { 0 };
    LOCKSET locks = lockset_init(dht);
    struct subvol *subvol = NULL;

    int ret = dht_inode_call(dht, call, FOP_STAT, &stat, &file);
    if (ret >= 0)
        ret = dht_locate(dht, in->inode, &subvol);
    if (ret < 0 || !subvol)
        return ret < 0 ? ret : -EPERM;
    ret = dht_entries_lock(dht, call, &locks, &entry, 1);
    if (ret < 0 || entry.cached)
        return ret < 0 ? ret : -EEXIST;
    /* No migration may switch over between the two steps. */
    LOCKSET file_lock = lockset_init(dht);
    lockset_add_links(&file_lock, subvol, in->inode);
    ret = lockset_take(&file_lock);
    if (ret == 0)
        ret = dht_run(subvol->xl, call, FOP_STAT, &stat);
    uint64_t connections = dht_connections(entry.hashed);
    if (ret == 0 && subvol != entry.hashed) /* rebalance may just have made a stale one */
        ret = dht_linkto_replace(call, entry.hashed, &entry, &file.stat, subvol);
    if (ret == 0 && subvol != entry.hashed)
        ret = dht_sync_dir(entry.hashed, entry.parent, connections);
    if (ret < 0)
        return ret;
    ret = fop_link(subvol->xl, call, in, out);
    if (ret == -EEXIST && dht_linkto_remove(call, subvol, &entry) == 0) {
        link_reply_fini(out);
        ret = fop_link(subvol->xl, call, in, out);
    }
    if (ret < 0 && ret != -ENOTCONN && subvol != entry.hashed)
        dht_linkto_remove(call, entry.hashed, &entry);
    lockset_release(&file_lock);
    return dht_entries_finish(dht, call, &locks, &entry, 1, ret);
}

int dht_link(struct xlator *xl, struct call *call, const struct link_args *in,
             struct link_reply *out)
{
    int ret = link_once(xl->state, call, in, out);

    /* The file has moved, its subvolume lacks the directory, or a brick has restarted. */
    for (unsigned tries = 1; tries < DHT_TRIES_MAX && (ret == -ESTALE || ret == -EAGAIN); tries++) {
        struct subvol *subvol = NULL;
        if (ret == -ESTALE && dht_locate(xl->state, in->inode, &subvol) >= 0)
            dht_recover_partial(xl->state, subvol, &in->inode->gfid);
        dht_cache_layout(xl->state, in->newparent, NULL);
        link_reply_fini(out);
        ret = link_once(xl->state, call, in, out);
    }
    return ret == -EAGAIN ? -ENOTCONN : ret;
}

/* One request, for a file with one name that is on its hashed subvolume. -EBUSY: it is not. */
static int unlink_unlocked(struct dht *dht, struct call *call, const struct dht_entry *entry,
                           const struct unlink_args *in, struct unlink_reply *out)
{
    struct subvol *hashed = entry->hashed;
    struct unlink_args args = *in;

    if (!hashed || !hashed->has_extensions || !entry->layout->is_settled || !dht->lookup_optimize)
        return -EBUSY;
    AUTO(dict) xdata = args.xdata = dict_copy(in->xdata);
    if (!xdata || range_put(xdata, PARENT_LAYOUT_KEY, &entry->layout->range[hashed->index]) < 0)
        return -ENOMEM;
    int ret = fop_unlink(hashed->xl, call, &args, out);
    /* EPERM: in a sticky directory, a linkto file may have another owner than the data. */
    return ret == -EREMCHG || ret == -ESTALE || ret == -EPERM ? -EBUSY : ret;
}

int dht_unlink(struct xlator *xl, struct call *call, const struct unlink_args *in,
               struct unlink_reply *out)
{
    struct dht *dht = xl->state;
    DHT_ENTRY entry = { .parent = in->parent, .name = in->name };
    LOCKSET locks = lockset_init(dht);

    int ret = dht_entry_hash(dht, &entry, false);
    if (ret == 0)
        ret = unlink_unlocked(dht, call, &entry, in, out);
    if (ret != -EBUSY)
        return ret;
    unlink_reply_fini(out);
    ret = dht_entries_lock(dht, call, &locks, &entry, 1);
    if (ret < 0 || !entry.cached)
        return ret < 0 ? ret : -ENOENT;
    ret = fop_unlink(entry.cached->xl, call, in, out);
    if (ret >= 0 && entry.has_linkto)
        dht_leftover_remove(dht, call, &locks, &entry, in->parent);
    ret = dht_entries_finish(dht, call, &locks, &entry, 1, ret);
    if (ret >= 0)
        lockset_release_later(dht, &locks, call);
    return ret;
}
