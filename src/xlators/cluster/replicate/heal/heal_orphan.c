/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Inodes that self-heal has left without a name, although nobody deleted them.
 *
 * An interrupted rename between two directories may have reached only some bricks. After further
 * outages, those can be the only sources of the old directory, and the others of the new one. Each
 * name is then dropped by its directory's heal, and every copy ends up parked. So a name that is
 * dropped from a dirty directory is noted on the inode, which gets it back if no other is left. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>

#include "fop/keys.h"
#include "xlators/cluster/replicate/heal/heal_job.h"
#include "xlators/cluster/replicate/operations.h"

/* The xattr's value, without the name's NUL. */
struct former_name {
    gfid_t parent;
    char name[NAME_MAX + 1];
};
static_assert(offsetof(struct former_name, name) == sizeof(gfid_t), "it is stored as it is");

int heal_note_name(struct heal *object, unsigned brick, const struct inode *parent,
                   const char *name)
{
    const struct iatt *stat = heal_stat(object, brick);
    struct former_name former = { .parent = parent->gfid };
    const size_t bytes = strnlen(name, NAME_MAX);

    if (!S_ISDIR(stat->mode) && stat->nlink > 1)
        return 0; /* it keeps another name, and is not parked */
    memcpy(former.name, name, bytes);
    AUTO(dict) xattrs = dict_new();
    int ret = xattrs ? dict_set_bytes(xattrs, FORMER_NAME_XATTR, &former,
                                      (uint32_t)(sizeof(gfid_t) + bytes))
                     : -ENOMEM;
    if (ret == 0)
        ret = heal_send(object, BRICK_BIT(brick), FOP_SETXATTR, setxattr, .inode = object->inode,
                        .dict = xattrs);
    return ret == -ENOSPC ? 0 : ret; /* an inode that is full of xattrs must not stop heal */
}

void heal_forget_name(struct heal *object, unsigned brick)
{
    if (dict_get(heal_xattrs(object, brick), FORMER_NAME_XATTR)) /* alone, it restores nothing */
        (void)heal_send(object, BRICK_BIT(brick), FOP_REMOVEXATTR, removexattr,
                        .inode = object->inode, .name = FORMER_NAME_XATTR);
}

static bool former_name_read(const struct heal *object, unsigned brick, struct former_name *former)
{
    const struct dict_value *value = dict_get(heal_xattrs(object, brick), FORMER_NAME_XATTR);

    if (!value || !value->data || value->bytes <= sizeof(gfid_t) || value->bytes >= sizeof(*former))
        return false;
    *former = (struct former_name){ 0 };
    memcpy(former, value->data, value->bytes);
    return true;
}

/* A deletion takes an inode from a quorum. A file can survive it there through a stale link, so
 * the bricks that lack a file must also be ones that may never have had it. */
static bool is_orphan(struct heal *object)
{
    if (2 * bricks_count(object->present) <= object->settings.count || heal_named_on(object))
        return false;
    brick_set behind = heal_accused(&replica_job(object)->marks[MARK_METADATA], object->present);
    for_each_brick(i, object->present)
        behind &= ~stale_links_removed_from(heal_xattrs(object, i));
    return S_ISDIR(heal_stat(object, bricks_first(object->present))->mode) ||
           (object->present | behind | object->cluster->unfilled) == object->settings.all;
}

/* The dirty mark has the next sweep give the name to the other bricks. */
static int name_give(struct heal *object, struct heal *dir, const char *name)
{
    HEAL_LOCK placement = { .heal = object, .domain = DOMAIN_PLACEMENT };
    char gfid[UUID_TEXT_SIZE], parent[UUID_TEXT_SIZE];

    int ret = heal_lock(&placement) ?: heal_inspect(object, NULL);
    if (ret < 0 || !is_orphan(object))
        return ret < 0 ? ret : -EAGAIN;
    ret = heal_schedule_merge(dir);
    for_each_brick(i, object->present)
        ret = ret < 0 ? ret : heal_add_name(object, dir, name, i);
    if (ret == 0)
        ret = heal_send(dir, dir->up, FOP_FSYNCDIR, fsyncdir, .fd = dir->fd);
    if (ret < 0)
        return ret;
    for_each_brick(i, object->present)
        heal_forget_name(object, i);
    log_warn(object->xl, 0,
             "an interrupted rename left gfid %s without a name: it is now '%s' "
             "in gfid %s",
             gfid_format(&object->inode->gfid, gfid), name, gfid_format(&dir->inode->gfid, parent));
    return 0;
}

/* -EEXIST: the name is taken. -ENOENT: its directory is gone. -EAGAIN: that needs heal first. */
static int name_return(struct heal *object, const struct former_name *former)
{
    AUTO(heal) dir = NULL;
    int ret = heal_fork(object, &former->parent, &dir);
    if (ret < 0)
        return ret;

    HEAL_LOCK lock = { .heal = dir, .is_entry = true, .name = former->name };
    ret = heal_lock(&lock) ?: heal_inspect_all(dir);
    if (ret < 0)
        return error_is_absent(ret) ? -ENOENT : ret;
    if (heal_name_sources(dir) != dir->up)
        return -EAGAIN;
    ret = heal_inspect(dir, former->name);
    if (ret < 0 || dir->present)
        return ret < 0 ? ret : -EEXIST;
    return name_give(object, dir, former->name);
}

int heal_rescue(struct heal_lock *placement)
{
    struct heal *object = placement->heal;
    struct former_name formers[REPLICAS_MAX];
    char gfid[UUID_TEXT_SIZE];
    unsigned count = 0;

    for_each_brick(i, object->present)
        count += former_name_read(object, i, &formers[count]);
    if (count == 0 || !is_orphan(object))
        return 0;
    heal_unlock(placement); /* the directory's lock comes first */
    for (unsigned i = 0; i < 2 * count; i++) {
        struct former_name *former = &formers[i % count];
        if (i >= count)
            heal_unique_name(former->name, &object->inode->gfid, former->name);
        int ret = name_return(object, former);
        if (ret != -EEXIST && ret != -ENOENT)
            return ret < 0 ? ret : 1;
    }
    log_error(object->xl, 0,
              "gfid %s stays in " PARKING_PREFIX "-* on the bricks: an interrupted "
              "rename left it without a name, and its directory is gone",
              gfid_format(&object->inode->gfid, gfid));
    return -ENOENT;
}
