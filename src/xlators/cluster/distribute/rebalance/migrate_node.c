/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Migration of symlinks, FIFOs, sockets and devices. They cannot be sealed, but have no contents
 * that could diverge: the target gets a complete twin, and then the source loses its names. */
#include <fcntl.h>
#include <limits.h>
#include <sys/sysmacros.h>

#include "xlators/cluster/distribute/rebalance/migrate.h"

static int mark_unsettled(struct dht *dht, const struct dir_view *view, struct layout *layout,
                          void *source)
{
    (void)dht, (void)view;
    layout->range[((struct subvol *)source)->index].commit = COMMIT_UNSETTLED;
    for (uint32_t i = 0; i < layout->count; i++)
        if (layout->range[i].commit != COMMIT_UNSETTLED)
            layout->range[i].commit = COMMIT_DONE;
    return 0;
}

/* For a moment the hashed subvolume has no entry, so clients must search all. */
static int unsettle_parents(struct migration *migration)
{
    int ret = 0;

    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++) {
        AUTO(inode) parent = inode_get(migration->inode->table, &migration->names.list[i].parent);
        DIR_VIEW view = { 0 };
        ret = parent ? dht_dir_read(migration->dht, parent, &view) : -ENOMEM;
        if (ret == 0 && view.layout->range[migration->source->index].commit != COMMIT_UNSETTLED)
            ret = dht_layout_edit(migration->dht, &view, mark_unsettled, migration->source);
    }
    return ret;
}

/* With its owner, xattrs and modification time, since it is visible at once. */
static int create_twin(struct migration *migration, const struct dht_entry *entry,
                       const struct lookup_reply *source)
{
    const struct iatt *stat = &source->stat;
    struct call owner = { .pid = PID_REBALANCE,
                          .uid = stat->uid,
                          .gid = stat->gid,
                          .times = TIMES_CTIME | TIMES_MTIME | TIMES_ATIME,
                          .ctime_sec = (uint64_t)stat->mtime.sec,
                          .ctime_nsec = stat->mtime.nsec };
    const struct readlink_args read = { .inode = migration->inode, .size = PATH_MAX };
    DHT_REPLY(readlink) link = { 0 };
    AUTO(dict) xdata = dict_new();

    if (!xdata || dht_xattrs_diff(source->xdata, NULL, xdata, NULL) < 0 ||
        dict_set_gfid(xdata, DHT_GFID_KEY, &stat->gfid) < 0)
        return -ENOMEM;
    if (!S_ISLNK(stat->mode)) {
        const struct mknod_args args = { .parent = entry->parent,
                                         .name = entry->name,
                                         .mode = stat->mode,
                                         .dev = makedev(stat->rdev >> 32, (uint32_t)stat->rdev),
                                         .xdata = xdata };
        return dht_run(migration->target->xl, &owner, FOP_MKNOD, &args);
    }
    int ret = fop_readlink(subvol_first_brick(migration->source), &migration->call, &read, &link);
    const struct symlink_args args = {
        .parent = entry->parent, .name = entry->name, .target = link.path, .xdata = xdata
    };
    return ret < 0 ? ret : dht_run(migration->target->xl, &owner, FOP_SYMLINK, &args);
}

static int sync_parent(struct migration *migration, struct subvol *subvol,
                       const struct dht_entry *entry)
{
    AUTO(fd) dir = fd_new(entry->parent, O_RDONLY | O_DIRECTORY, PID_REBALANCE);

    if (!dir)
        return -ENOMEM;
    dir->is_dir = true;
    return subvol_bricks_run(subvol, &migration->call, FOP_FSYNCDIR,
                             &(struct fsyncdir_args){ .fd = dir });
}

static int add_name(struct migration *migration, const struct dht_entry *entry,
                    const struct lookup_reply *source)
{
    struct xlator *target = migration->target->xl;
    const struct lookup_args by_gfid = { .inode = migration->inode, .name = "" };
    const struct link_args link = { .inode = migration->inode,
                                    .newparent = entry->parent,
                                    .newname = entry->name };
    DHT_REPLY(lookup) twin = { 0 };

    int ret = fop_lookup(target, &migration->call, &by_gfid, &twin);
    if (ret >= 0) /* a regular file is a stale linkto file, which its server is going to remove */
        ret = S_ISREG(twin.stat.mode) ? -EBUSY : dht_run(target, &migration->call, FOP_LINK, &link);
    else if (dht_is_absent(ret))
        ret = create_twin(migration, entry, source);
    return ret < 0 ? ret : sync_parent(migration, migration->target, entry);
}

/* After the sync. A power loss before it may have brought back the linkto file of the same gfid. */
static int check_twin(struct migration *migration, const struct dht_entry *entry)
{
    const struct lookup_args args = { .parent = entry->parent, .name = entry->name };
    AUTO(fanout) fan = subvol_bricks_call(migration->target, &migration->call, FOP_LOOKUP, &args);

    int ret = dht_first_error(fan);
    for (uint32_t i = 0; ret == 0 && i < fan->count; i++) {
        const struct iatt *twin = &fan->leg[i].reply.lookup.stat;
        if (S_ISREG(twin->mode) || !gfid_equal(&twin->gfid, &migration->stat.gfid))
            ret = -EAGAIN;
    }
    return dht_is_absent(ret) ? -EAGAIN : ret;
}

static int move_locked(struct migration *migration)
{
    LOCKSET locks = lockset_init(migration->dht);
    DHT_REPLY(lookup) source = { 0 };

    lockset_add_links(&locks, migration->source, migration->inode);
    lockset_add_replicas(&locks, migration->source, migration->inode);
    int ret = lockset_take(&locks);
    if (ret < 0)
        return ret;
    AUTO(fanout) frozen = migration_command(migration, MIGRATION_FREEZE, 0);
    ret = dht_first_error(frozen);
    if (ret == 0)
        ret = migration_read_attributes(migration, &source);
    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++)
        ret = dht_linkto_remove(&migration->call, migration->target, &migration->entries[i]);
    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++)
        ret = add_name(migration, &migration->entries[i], &source);
    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++)
        ret = check_twin(migration, &migration->entries[i]);
    if (ret == 0)
        ret = migration_copy_attributes(migration, &source);
    if (ret == 0)
        ret = migration_leave_source(migration);
    /* Unlike a sealed file, an original that returned after a power loss would count as valid. */
    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++)
        ret = sync_parent(migration, migration->source, &migration->entries[i]);
    return ret;
}

int migrate_node(struct migration *migration)
{
    LOCKSET locks = lockset_init(migration->dht);

    if (migration->names.count != migration->stat.nlink)
        return -EMLINK;
    int ret = unsettle_parents(migration);
    if (ret == 0)
        ret = migration_lock_names(migration, &locks);
    if (ret == 0)
        ret = move_locked(migration);
    migration_unlock_names(migration, &locks);
    return ret;
}
