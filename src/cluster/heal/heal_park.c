/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Removes names for self-heal. A name that a brick should not have may be the old name of something
 * that was renamed, so its inode is parked in a hidden directory, under its gfid, and the heal of
 * the new name finds it there with its data. GlusterFS uses the same directory. */
#include <errno.h>
#include <stdio.h>

#include "cluster/heal/heal_daemon.h"
#include "fop/cluster_keys.h"
#include "graph/subdir.h"

bool heal_name_is_private(const struct heal *dir, const char *name)
{
    return gfid_is_root(&dir->inode->gfid) &&
           (strcmp(name, ".glusterfs") == 0 || is_parking_name(name));
}

static gfid_t parking_gfid(const struct heal *heal)
{
    gfid_t gfid = heal->settings.volume;

    gfid.bytes[0] ^= 1;
    return gfid;
}

bool heal_is_parking(const struct heal *heal)
{
    const gfid_t parking = parking_gfid(heal);

    return gfid_equal(&heal->inode->gfid, &parking);
}

#define PARKING_NAME_SIZE (sizeof(PARKING_PREFIX) + UUID_TEXT_SIZE)

bool heal_path_is_parked(const char *path)
{
    const size_t length = path[0] == '/' ? strcspn(path + 1, "/") : 0;
    char name[PARKING_NAME_SIZE] = "";

    if (length < sizeof(name))
        memcpy(name, path + 1, length);
    return is_parking_name(name);
}

static void parking_name(const struct heal *heal, char name[PARKING_NAME_SIZE])
{
    char volume[UUID_TEXT_SIZE];

    snprintf(name, PARKING_NAME_SIZE, PARKING_PREFIX "-%s",
             gfid_format(&heal->settings.volume, volume));
}

static int parking_create(struct heal *heal, unsigned brick, const gfid_t *gfid)
{
    if (subdir_is_mounted(heal->xl)) { /* it belongs at the top, where the heal daemon creates it */
        gfid_t found;
        return heal_find(heal, brick, gfid, ".", &found) < 0 ? -EAGAIN : 0;
    }
    char name[PARKING_NAME_SIZE];
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? dict_set_gfid(xdata, "gfid-req", gfid) : -ENOMEM;

    parking_name(heal, name);
    if (ret == 0)
        ret = heal_send(heal, BRICK_BIT(brick), FOP_MKDIR, mkdir, .parent = heal->healer->root,
                        .name = name, .mode = 0700, .xdata = xdata);
    if (ret == -EEXIST) /* after a crash in its creation, this gives it its gfid and handle */
        ret = heal_send(heal, BRICK_BIT(brick), FOP_LOOKUP, lookup, .parent = heal->healer->root,
                        .name = name, .xdata = xdata);
    return ret;
}

static bool is_parked(struct heal *object, unsigned brick)
{
    gfid_t parking = parking_gfid(object), found;
    char name[UUID_TEXT_SIZE];

    return heal_find(object, brick, &parking, gfid_format(&object->inode->gfid, name), &found) == 0;
}

static int name_delete(struct heal *object, unsigned brick, struct inode *parent, const char *name)
{
    if (S_ISDIR(heal_stat(object, brick)->mode))
        return heal_send(object, BRICK_BIT(brick), FOP_RMDIR, rmdir, .parent = parent,
                         .name = name);
    return heal_send(object, BRICK_BIT(brick), FOP_UNLINK, unlink, .parent = parent, .name = name);
}

int heal_remove_name(const struct heal_lock *placement, unsigned brick, struct inode *parent,
                     const char *name)
{
    struct heal *object = placement->heal;
    const struct iatt *stat = heal_stat(object, brick);
    bool is_only_here = object->present == BRICK_BIT(brick) && object->up == object->settings.all;
    gfid_t gfid = parking_gfid(object);
    char text[UUID_TEXT_SIZE];

    assert(placement->domain == DOMAIN_PLACEMENT && placement->held);
    if (!(object->present & BRICK_BIT(brick)))
        return -EAGAIN;
    heal_ctime(object, brick);
    if (!S_ISDIR(stat->mode) && (is_only_here || stat->nlink > 1))
        return name_delete(object, brick, parent, name);
    AUTO(inode) parking = inode_get(object->xl->graph->inodes, &gfid);
    int ret = parking ? parking_create(object, brick, &gfid) : -ENOMEM;
    if (ret < 0)
        return ret;
    return heal_send(object, BRICK_BIT(brick), FOP_RENAME, rename, .oldparent = parent,
                     .oldname = name, .newparent = parking,
                     .newname = gfid_format(&stat->gfid, text));
}

void heal_unpark(struct heal *object, unsigned brick)
{
    const gfid_t gfid = parking_gfid(object);
    AUTO(inode) parking = inode_get(object->xl->graph->inodes, &gfid);
    char name[UUID_TEXT_SIZE];

    assert(!S_ISDIR(heal_stat(object, brick)->mode));
    if (parking && is_parked(object, brick)) /* otherwise a sweep with all bricks does it */
        (void)name_delete(object, brick, parking, gfid_format(&object->inode->gfid, name));
}

brick_set heal_named_on(struct heal *object)
{
    brick_set set = 0;

    for_each_brick(i, object->present) {
        const struct iatt *stat = heal_stat(object, i);
        if ((!S_ISDIR(stat->mode) && stat->nlink > 1) || !is_parked(object, i))
            set |= BRICK_BIT(i);
    }
    return set;
}

/* --- cleaning up ------------------------------------------------------------------------------ */

/* Handles one locked and inspected child of a directory. Returns 1 if it removed the name. */
typedef int child_fn(struct heal_lock *lock, unsigned brick, struct inode *parent,
                     const char *name);

static int child_visit(struct heal *dir, unsigned brick, const char *name, child_fn *visit)
{
    AUTO(heal) object = NULL;
    gfid_t gfid;
    int ret = heal_find(dir, brick, &dir->inode->gfid, name, &gfid);

    if (ret == 0)
        ret = heal_fork(dir, &gfid, &object);
    if (ret < 0)
        return ret;
    HEAL_LOCK lock = { .heal = object, .domain = DOMAIN_PLACEMENT };
    ret = heal_lock(&lock);
    if (ret == 0) /* it may have been moved while we waited */
        ret = heal_find(dir, brick, &dir->inode->gfid, name, &gfid);
    if (ret == 0)
        ret = heal_inspect(object, NULL);
    return ret < 0 ? ret : visit(&lock, brick, dir->inode, name);
}

/* A child that cannot be removed now is tried again by the next sweep. */
static int children_visit(struct heal *dir, unsigned brick, child_fn *visit)
{
    DIRENTS page = { 0 };
    uint64_t offset = 0;
    int removed = 0;

    while (heal_list(dir, brick, &offset, &page) > 0)
        for (const struct dirent_entry *entry = page.first; entry; entry = entry->next)
            removed += child_visit(dir, brick, entry->name, visit) > 0;
    return removed;
}

static int child_remove(struct heal_lock *lock, unsigned brick, struct inode *parent,
                        const char *name)
{
    return heal_remove_name(lock, brick, parent, name) == 0;
}

static int parked_dispose(struct heal_lock *lock, unsigned brick, struct inode *parking,
                          const char *name)
{
    struct heal *object = lock->heal;
    bool is_directory = S_ISDIR(heal_stat(object, brick)->mode);
    brick_set named = heal_named_on(object);
    char gfid[UUID_TEXT_SIZE];

    assert(lock->domain == DOMAIN_PLACEMENT && lock->held);
    assert(object->up == object->settings.all);
    /* GlusterFS's heal of a dispersed volume makes a parked directory anew under its new name. The
     * brick then gives the parked one another gfid. */
    if (is_directory && strcmp(name, gfid_format(&object->inode->gfid, gfid)) != 0)
        named &= ~BRICK_BIT(brick);
    if (named & BRICK_BIT(brick))
        return !is_directory && name_delete(object, brick, parking, name) == 0;
    if (named) {
        heal_unlock(lock);
        return heal_ancestry(object, bricks_first(named));
    }
    const int ret = object->healer->ops->rescue ? object->healer->ops->rescue(lock) : 0;
    if (ret != 0)
        return ret;
    if (object->present == object->settings.all)
        return 0;       /* no brick has seen it deleted */
    if (is_directory) { /* its subdirectories are parked in turn, so nothing recurses */
        heal_unlock(lock);
        children_visit(object, brick, child_remove);
    }
    return name_delete(object, brick, parking, name) == 0;
}

int heal_clean_parking(struct heal *heal, unsigned brick)
{
    AUTO(heal) parking = NULL;
    gfid_t gfid = parking_gfid(heal);
    int ret = heal->up == heal->settings.all ? heal_fork(heal, &gfid, &parking) : -ENOTCONN;

    if (ret == 0)
        ret = heal_send(parking, BRICK_BIT(brick), FOP_LOOKUP, lookup, .inode = parking->inode,
                        .name = "");
    return ret < 0 ? ret : children_visit(parking, brick, parked_dispose);
}

void heal_remove_parking(struct heal *root, unsigned brick)
{
    char name[PARKING_NAME_SIZE];
    gfid_t gfid;

    parking_name(root, name);
    if (heal_find(root, brick, &gfid_root, name, &gfid) == 0) /* it stays unless it is empty */
        (void)heal_send(root, BRICK_BIT(brick), FOP_RMDIR, rmdir, .parent = root->inode,
                        .name = name);
}
