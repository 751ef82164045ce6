/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Adds and removes names for self-heal, once the translator has decided what a name should be. */
#include <limits.h>
#include <stdlib.h>
#include <sys/sysmacros.h>

#include "cluster/heal/heal_daemon.h"
#include "fop/migration.h"
#include "graph/subdir.h"

brick_set heal_holders(const struct heal *entry, const gfid_t *gfid)
{
    brick_set set = 0;

    for_each_brick(i, entry->present)
        set |= gfid_equal(&heal_stat(entry, i)->gfid, gfid) ? BRICK_BIT(i) : 0;
    return set;
}

int heal_lock_placement(struct heal *entry, const char *name, struct heal_lock *lock)
{
    const gfid_t *gfid = &lock->heal->inode->gfid;
    brick_set holders = heal_holders(entry, gfid);
    int ret = heal_lock(lock);

    if (ret == 0)
        ret = heal_inspect(entry, name);
    if (ret == 0 && heal_holders(entry, gfid) != holders)
        return -EAGAIN;
    return ret < 0 ? ret : heal_inspect(lock->heal, NULL);
}

/* A change of names sets the inode's ctime, but leaves no mark on it. A copy that differs otherwise
 * gets its times from its own heal, for which its ctime may have to choose the source. */
void heal_ctime(struct heal *object, unsigned brick)
{
    if (!(object->present & object->mortar & BRICK_BIT(brick)))
        return;
    const struct iatt *own = heal_stat(object, brick), *latest = own;
    for_each_brick(i, object->present) {
        const struct iatt *other = heal_stat(object, i);
        if (iatt_time_compare(other->ctime, latest->ctime) > 0 &&
            iatt_time_compare(other->mtime, own->mtime) == 0 &&
            heal_metadata_matches(object, i, brick))
            latest = other;
    }
    if (latest != own) /* the name is healed either way */
        (void)heal_send(object, BRICK_BIT(brick), FOP_SETATTR, setattr, .inode = object->inode,
                        .stat = *latest, .valid = VALID_CTIME);
}

int heal_drop_name(struct heal *entry, const char *name, unsigned brick)
{
    AUTO(heal) object = NULL;
    int ret = heal_fork(entry, &heal_stat(entry, brick)->gfid, &object);
    if (ret < 0)
        return ret;

    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    ret = heal_lock_placement(entry, name, &lock);
    return ret < 0 ? ret : heal_remove_name(&lock, brick, entry->inode, name);
}

void heal_unique_name(const char *name, const gfid_t *gfid, char unique[NAME_MAX + 1])
{
    const size_t bytes = strnlen(name, NAME_MAX - UUID_TEXT_SIZE);

    memmove(unique, name, bytes);
    unique[bytes] = '.';
    gfid_format(gfid, unique + bytes + 1);
}

static int symlink_create(struct heal *object, unsigned winner, brick_set sinks,
                          struct symlink_args args)
{
    int ret = heal_send(object, BRICK_BIT(winner), FOP_READLINK, readlink, .inode = object->inode,
                        .size = PATH_MAX);
    if (ret < 0)
        return ret;
    args.target = heal_reply(object, winner)->readlink.path;
    return heal_call(object, sinks, FOP_SYMLINK, &args);
}

int heal_make(struct heal *object, const struct heal *entry, const char *name, unsigned winner,
              brick_set sinks, struct dict *xdata)
{
    const struct iatt *stat = heal_stat(entry, winner);
    const char *linkto = dict_get_str(heal_xattrs(entry, winner), LINKTO_XATTR);
    int ret = dict_set_gfid(xdata, "gfid-req", &stat->gfid);

    if (ret == 0)
        ret = dict_set_int(xdata, "glusterfs-internal-fop", 1);
    if (ret == 0 && linkto && stat->mode == LINKTO_MODE) /* else it would pass for the data */
        ret = dict_set_str(xdata, LINKTO_XATTR, linkto);

    if (ret < 0)
        return ret;
    object->call.times = TIMES_CTIME | TIMES_MTIME | TIMES_ATIME;
    object->call.ctime_sec = (uint64_t)stat->ctime.sec;
    object->call.ctime_nsec = stat->ctime.nsec;
    if (S_ISDIR(stat->mode))
        return heal_send(object, sinks, FOP_MKDIR, mkdir, .parent = entry->inode, .name = name,
                         .mode = stat->mode & 07777, .xdata = xdata);
    if (S_ISLNK(stat->mode))
        return symlink_create(object, winner, sinks,
                              (struct symlink_args){
                                  .parent = entry->inode, .name = name, .xdata = xdata });
    /* It belongs to root until its metadata is healed, so it must not be set-id. */
    return heal_send(object, sinks, FOP_MKNOD, mknod, .parent = entry->inode, .name = name,
                     .mode = stat->mode & ~(uint32_t)(S_ISUID | S_ISGID), .xdata = xdata,
                     .dev = makedev((unsigned)(stat->rdev >> 32), (unsigned)stat->rdev));
}

int heal_parent_of(struct heal *object, unsigned brick, const char *path, struct inode **ret_parent)
{
    const char *name = strrchr(path, '/') + 1;
    gfid_t parent, found;
    const int ret = heal_walk(object, brick, path, (size_t)(name - path), &parent)
                        ?: heal_find(object, brick, &parent, name, &found);

    if (ret < 0 || !gfid_equal(&found, &object->inode->gfid))
        return ret < 0 ? ret : -EAGAIN;
    *ret_parent = inode_get(object->xl->graph->inodes, &parent);
    return *ret_parent ? 0 : -ENOMEM;
}

/* The brick has the directory elsewhere: it missed a rename. */
static int directory_move(struct heal *object, unsigned brick, struct heal *entry, const char *name)
{
    AUTO_FREE char *path = heal_path(object, brick);
    AUTO_FREE char *target = heal_path(entry, brick);
    AUTO(inode) old_parent = NULL;

    if (!path || !target)
        return -ENODATA;
    /* The new parent may still be inside it. GlusterFS loses the handle when such a move fails. */
    size_t bytes = strlen(path);
    if (strncmp(target, path, bytes) == 0 && target[bytes] == '/')
        return -ESTALE;
    const int ret = heal_parent_of(object, brick, path, &old_parent);
    if (ret < 0)
        return ret;
    return heal_send(object, BRICK_BIT(brick), FOP_RENAME, rename, .oldparent = old_parent,
                     .oldname = strrchr(path, '/') + 1, .newparent = entry->inode, .newname = name);
}

int heal_add_name(struct heal *object, struct heal *entry, const char *name, unsigned brick)
{
    heal_ctime(object, brick);
    if (S_ISDIR(heal_stat(object, brick)->mode))
        return directory_move(object, brick, entry, name);
    const int ret = heal_send(object, BRICK_BIT(brick), FOP_LINK, link, .inode = object->inode,
                              .newparent = entry->inode, .newname = name);
    if (ret == 0)
        heal_unpark(object, brick);
    return ret;
}

int heal_ancestry(struct heal *heal, unsigned brick)
{
    AUTO_FREE char *path = heal_path(heal, brick);
    gfid_t at;
    char *rest = subdir_walk_begin(heal->xl, path, &at);
    int ret = rest ? 0 : -ENOENT;

    while (ret >= 0 && rest) {
        AUTO(heal) dir = NULL;
        const char *name = strsep(&rest, "/");
        if (!*name)
            continue;
        ret = heal_fork(heal, &at, &dir);
        if (ret == 0)
            ret = heal->healer->ops->run_name(dir, name);
        if (ret >= 0 && rest)
            ret = heal_find(heal, brick, &at, name, &at);
    }
    return ret;
}

int heal_run_with_ancestry(struct heal *heal)
{
    int ret = heal->healer->ops->run(heal);
    if (ret != -ENOENT || !heal->present)
        return ret;

    ret = heal_ancestry(heal, bricks_first(heal->present));
    if (ret >= 0)
        ret = heal_inspect(heal, NULL);
    if (ret < 0)
        return ret;
    return heal->present ? heal->healer->ops->run(heal) : 1;
}
