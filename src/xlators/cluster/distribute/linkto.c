/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Linkto files: an empty file of mode 01000 on the hashed subvolume that names the subvolume with
 * the data. It has the gfid of the data file. */
#include <stdio.h>

#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/name_fence.h"

bool dht_is_linkto(const struct iatt *stat, const struct dict *xattrs)
{
    return stat->mode == LINKTO_MODE && dict_get(xattrs, LINKTO_XATTR);
}

/* On each brick: they refuse the locks that cluster/replicate would take on a linkto file. */
static int set_attributes(struct subvol *subvol, const struct iatt *stat, int32_t valid)
{
    AUTO(inode) inode = inode_get(subvol->xl->graph->inodes, &stat->gfid);
    const struct setattr_args args = { .inode = inode, .stat = *stat, .valid = valid };
    struct call admin = dht_admin();

    return inode ? subvol_bricks_run(subvol, &admin, FOP_SETATTR, &args) : -ENOMEM;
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

/* Returns 1 if the name is covered. */
static int mknod_as(struct call *call, struct subvol *subvol, const struct mknod_args *args)
{
    DHT_REPLY(mknod) made = { 0 };
    const int ret = fop_mknod(subvol->xl, call, args, &made);

    return ret < 0 ? ret : dict_get(made.xdata, COVER_KEY) != NULL;
}

/* As the caller if the file is the caller's, because a squashed root could not give it away. */
static int mknod_owned(struct call *call, struct subvol *subvol, const struct mknod_args *args,
                       const struct iatt *file)
{
    struct call owner = dht_admin();

    if (call->uid != 0 && call->uid == file->uid) {
        owner.uid = call->uid;
        owner.gid = call->gid;
        owner.groups = call->groups;
        owner.group_count = call->group_count;
        int ret = mknod_as(&owner, subvol, args);
        if (ret != -EACCES)
            return ret;
    }
    struct call admin = dht_admin();
    int ret = mknod_as(&admin, subvol, args);
    if ((ret == -EACCES || ret == -EPERM) && call->uid != 0) /* root is squashed */
        ret = mknod_as(call, subvol, args);
    if (ret >= 0 && (file->uid || file->gid))
        dht_linkto_chown(subvol, file);
    return ret;
}

static int linkto_make(struct call *call, struct subvol *subvol, const struct dht_entry *entry,
                       const struct iatt *file, const struct subvol *target, bool wants_cover)
{
    AUTO(dict) xdata = pointer_to(target);
    const struct mknod_args args = {
        .parent = entry->parent, .name = entry->name, .mode = LINKTO_MODE, .xdata = xdata
    };

    assert(subvol != target);
    if (!xdata || dict_set_gfid(xdata, DHT_GFID_KEY, &file->gfid) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0 ||
        (wants_cover && dht_cover_request(subvol, xdata, COVER_KEY) < 0))
        return -ENOMEM;
    return mknod_owned(call, subvol, &args, file);
}

int dht_linkto_create(struct call *call, struct subvol *subvol, const struct dht_entry *entry,
                      const struct iatt *file, const struct subvol *target)
{
    const int ret = linkto_make(call, subvol, entry, file, target, false);

    return MIN(ret, 0);
}

int dht_linkto_cover(struct dht *dht, struct call *call, const struct dht_entry *entry,
                     const struct iatt *file, const struct subvol *target)
{
    struct subvol *hashed = entry->hashed;
    const uint64_t connections = dht_connections(hashed);
    const int ret = linkto_make(call, hashed, entry, file, target,
                                entry->layout->is_settled &&
                                    dht_may_order_with_change(dht, hashed));

    if (ret > 0)
        hashed->covers = connections;
    return ret;
}

int dht_linkto_remove(struct call *call, struct subvol *subvol, const struct dht_entry *entry)
{
    const bool is_fenced = entry->is_locked && subvol == entry->hashed;
    AUTO(dict) xdata = is_fenced ? dht_fenced(entry, NULL) : dict_new();
    const struct unlink_args args = { .parent = entry->parent,
                                      .name = entry->name,
                                      .xdata = xdata };

    if (!xdata || dict_set_int(xdata, ONLY_LINKTO_KEY, 1) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    int ret = dht_run_admin(subvol->xl, call, FOP_UNLINK, &args);
    return dht_is_absent(ret) ? 0 : ret;
}

const char *dht_linkto_spare_name(char name[LINKTO_SPARE_NAME_SIZE])
{
    char text[UUID_TEXT_SIZE];
    gfid_t unique;

    gfid_generate(&unique);
    snprintf(name, LINKTO_SPARE_NAME_SIZE, ".linkto-%s", gfid_format(&unique, text));
    return name;
}

int dht_linkto_swap(struct call *call, const struct dht_entry *entry, const struct iatt *file,
                    const struct subvol *target)
{
    char name[LINKTO_SPARE_NAME_SIZE];
    const struct dht_entry spare = { .parent = entry->parent, .name = dht_linkto_spare_name(name) };
    AUTO(dict) xdata = dht_fenced(entry, NULL);
    const struct rename_args args = { .oldparent = entry->parent,
                                      .oldname = name,
                                      .newparent = entry->parent,
                                      .newname = entry->name,
                                      .xdata = xdata };

    int ret = xdata ? dht_linkto_create(call, entry->hashed, &spare, file, target) : -ENOMEM;
    if (ret < 0)
        return ret;
    ret = dht_run_stamped(entry->hashed->xl, call, FOP_RENAME, &args);
    if (ret < 0)
        dht_linkto_remove(call, entry->hashed, &spare);
    return ret;
}

int dht_linkto_replace(struct call *call, struct subvol *subvol, const struct dht_entry *entry,
                       const struct iatt *file, const struct subvol *target)
{
    /* An existing file must never be without one, not even after a power cut. */
    if (subvol == entry->hashed && entry->cached && entry->has_linkto)
        return gfid_equal(&entry->linkto_gfid, &file->gfid)
                   ? 0
                   : dht_linkto_swap(call, entry, file, target);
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

    return inode && dict ? subvol_bricks_run(entry->hashed, &admin, FOP_SETXATTR, &args) : -ENOMEM;
}

int dht_linkto_repair(struct dht *dht, struct call *call, struct dht_entry *entry)
{
    const struct iatt *file = &entry->found.stat;
    bool is_wanted = entry->cached && entry->cached != entry->hashed && !S_ISDIR(file->mode);
    bool has_linkto = entry->has_linkto && entry->cached != entry->hashed;
    bool is_right = has_linkto && is_wanted && gfid_equal(&entry->linkto_gfid, &file->gfid);
    struct call quiet = call_clone(call);
    int ret = 0;

    assert(entry->is_locked);
    if (has_linkto && dht_entry_is_dir(entry))
        return 0; /* the directory's repair replaces it in one step */
    quiet.times = 0;
    if (has_linkto && !is_right) /* the file that it led to must not return after a power cut */
        ret = dht_sync_dir_everywhere(dht, entry->parent, NULL, entry->connections);
    if (ret < 0)
        return ret;
    if (is_right)
        ret = retarget(entry);
    else if (is_wanted)
        ret = dht_linkto_replace(&quiet, entry->hashed, entry, file, entry->cached);
    else if (has_linkto)
        ret = dht_linkto_remove(&quiet, entry->hashed, entry);
    if (ret == 0) {
        entry->has_linkto = is_wanted;
        entry->linkto_gfid = file->gfid;
    }
    return ret;
}
