/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linkto files: an empty file of mode 01000 on the hashed subvolume that names the subvolume with
 * the data. It has the gfid of the data file. */
#include "xlators/cluster/distribute/entry.h"

bool dht_is_linkto(const struct iatt *stat, const struct dict *xattrs)
{
    return stat->mode == LINKTO_MODE && dict_get(xattrs, LINKTO_XATTR);
}

static int set_attributes(struct subvol *subvol, const struct iatt *stat, int32_t valid)
{
    AUTO(inode) inode = inode_get(subvol->xl->graph->inodes, &stat->gfid);
    const struct setattr_args args = { .inode = inode, .stat = *stat, .valid = valid };
    struct call admin = dht_admin();

    return inode ? dht_run(subvol->xl, &admin, FOP_SETATTR, &args) : -ENOMEM;
}

void dht_linkto_chown(struct subvol *subvol, const struct iatt *file)
{
    set_attributes(subvol, file, VALID_UID | VALID_GID); /* fails where root is squashed */
}

static struct dict *pointer_to(const struct subvol *target)
{
    AUTO(dict) dict = dict_new();

    return dict && dict_set_str(dict, LINKTO_XATTR, target->xl->name) == 0 ? TAKE(dict) : NULL;
}

int dht_linkto_create(struct call *call, struct subvol *subvol, const struct dht_entry *entry,
                      const struct iatt *file, const struct subvol *target)
{
    AUTO(dict) xdata = pointer_to(target);
    const struct mknod_args args = {
        .parent = entry->parent, .name = entry->name, .mode = LINKTO_MODE, .xdata = xdata
    };

    assert(subvol != target);
    if (!xdata || dict_set_gfid(xdata, DHT_GFID_KEY, &file->gfid) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    int ret = dht_run_admin(subvol->xl, call, FOP_MKNOD, &args);
    if (ret == 0 && (file->uid || file->gid))
        dht_linkto_chown(subvol, file);
    return ret;
}

int dht_linkto_remove(struct call *call, struct subvol *subvol, const struct dht_entry *entry)
{
    AUTO(dict) xdata = dict_new();
    const struct unlink_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = xdata };

    if (!xdata || dict_set_int(xdata, ONLY_LINKTO_KEY, 1) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    int ret = dht_run_admin(subvol->xl, call, FOP_UNLINK, &args);
    return dht_is_absent(ret) ? 0 : ret;
}

int dht_linkto_replace(struct call *call, struct subvol *subvol, const struct dht_entry *entry,
                       const struct iatt *file, const struct subvol *target)
{
    int ret = dht_linkto_create(call, subvol, entry, file, target);

    if (ret == -EEXIST && dht_linkto_remove(call, subvol, entry) == 0)
        ret = dht_linkto_create(call, subvol, entry, file, target);
    return ret;
}

static int retarget(const struct dht_entry *entry)
{
    struct xlator *child = entry->hashed->xl;
    AUTO(inode) inode = inode_get(child->graph->inodes, &entry->linkto_gfid);
    AUTO(dict) dict = pointer_to(entry->cached);
    const struct setxattr_args args = { .inode = inode, .dict = dict };
    struct call admin = dht_admin();

    return inode && dict ? dht_run(child, &admin, FOP_SETXATTR, &args) : -ENOMEM;
}

int dht_linkto_repair(struct call *call, struct dht_entry *entry)
{
    const struct iatt *file = &entry->found.stat;
    bool is_wanted = entry->cached && entry->cached != entry->hashed && !S_ISDIR(file->mode);
    int ret = 0;

    assert(entry->is_locked);
    if (is_wanted && entry->has_linkto && gfid_equal(&entry->linkto_gfid, &file->gfid))
        ret = retarget(entry);
    else if (is_wanted)
        ret = dht_linkto_replace(call, entry->hashed, entry, file, entry->cached);
    else if (entry->has_linkto && entry->cached != entry->hashed)
        ret = dht_linkto_remove(call, entry->hashed, entry);
    if (ret == 0)
        entry->has_linkto = is_wanted;
    return ret;
}
