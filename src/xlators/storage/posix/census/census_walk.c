/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Walks by name. A crash, or a GlusterFS release before 3.12, leaves names that cannot be found
 * from the handles. */
#include <errno.h>
#include <stdlib.h>

#include "core/map.h"
#include "xlators/storage/posix/census/census.h"
#include "xlators/storage/posix/claim.h"
#include "xlators/storage/posix/xattr.h"

struct walk {
    struct posix *posix;
    gfid_t *pending; /* directories still to be listed */
    size_t count, capacity;
    gfid_t dir; /* the one being listed */
    int fd;
    struct dirents unrecorded;
    struct map *found; /* of census_list: by gfid, whether it was repaired */
    int ret;
};

static int pending_push(struct walk *walk, const gfid_t *gfid)
{
    if (walk->count == walk->capacity) {
        size_t capacity = MAX(2 * walk->capacity, (size_t)64);
        gfid_t *pending = reallocarray(walk->pending, capacity, sizeof(*pending));
        if (!pending)
            return -ENOMEM;
        walk->pending = pending;
        walk->capacity = capacity;
    }
    walk->pending[walk->count++] = *gfid;
    return 0;
}

static bool is_recorded(const struct walk *walk, const struct object *object, const char *name)
{
    char xattr[GFID2PATH_NAME_SIZE], value[GFID2PATH_VALUE_SIZE];

    gfid2path_format(&walk->dir, name, xattr, value);
    return object_getxattr(object, xattr, NULL, 0) > 0;
}

/* A copy that was made by hand needs a gfid that all replicas share, so it waits for a client's
 * lookup. Returns whether the entry is the inode of its gfid. */
static bool entry_repair(struct walk *walk, const struct object *object, const char *name,
                         struct stat *st, gfid_t *gfid)
{
    struct posix *posix = walk->posix;
    const struct claim claim = { .object = object, .st = st, .parent = &walk->dir, .name = name };
    STRIPES_HELD name_held = names_lock(posix, &walk->dir, name);

    if (object_stat(object, st) < 0 || object_gfid(object, gfid) < 0 ||
        claim_is_false(posix, gfid, &claim) != 0 || claim_settle(posix, &claim, gfid) < 0)
        return false;
    STRIPES_HELD inode_held = inodes_lock(posix, gfid, NULL);
    if (!S_ISDIR(st->st_mode) && !is_recorded(walk, object, name))
        gfid2path_add(posix, object, &walk->dir, name);
    return true;
}

static int found_add(struct walk *walk, const gfid_t *gfid, bool was_repaired)
{
    bool *entry = map_put(walk->found, gfid, sizeof(*gfid));

    if (!entry)
        return -ENOMEM;
    *entry |= was_repaired;
    return 0;
}

static int entry_visit(const char *name, void *arg)
{
    struct walk *walk = arg;
    const struct object object = object_at(walk->fd, name);
    struct stat st;
    gfid_t gfid;

    if (gfid_is_root(&walk->dir) && strcmp(name, HANDLE_DIR) == 0)
        return 0;
    const int ret = object_stat(&object, &st) ?: object_gfid(&object, &gfid);
    if (ret < 0)
        return walk->found && ret != -ENOENT && ret != -ENODATA ? ret : 0;
    bool is_complete = handle_is_right(walk->posix, &gfid, &st, &walk->dir, name) &&
                       (S_ISDIR(st.st_mode) || is_recorded(walk, &object, name));
    if (!is_complete && !entry_repair(walk, &object, name, &st, &gfid))
        return 0;
    if (walk->found)
        return found_add(walk, &gfid, !is_complete);
    if (S_ISDIR(st.st_mode))
        return pending_push(walk, &gfid);
    if (is_complete || is_recorded(walk, &object, name))
        return 0;
    return dirents_add(&walk->unrecorded, name, 0, 0, 0, NULL, &(struct dirent_entry *){ NULL });
}

static void walk_step(void *arg)
{
    struct walk *walk = arg;

    if (walk->fd < 0) {
        walk->dir = walk->pending[--walk->count];
        walk->fd = census_dir_open(walk->posix, &walk->dir);
    }
    int ret = walk->fd < 0 ? walk->fd : census_list_some(walk->fd, entry_visit, walk);
    if (ret <= 0 && walk->fd >= 0)
        env_close(TAKE_FD(walk->fd));
    walk->ret = ret == -ENOENT && !walk->found ? 0 : MIN(ret, 0);
}

static void found_report(struct walk *walk, const struct census_walker *walker)
{
    gfid_t gfid;

    for (const bool *entry = NULL; walk->ret == 0 && (entry = map_next(walk->found, entry));) {
        memcpy(&gfid, map_key(walk->found, entry), sizeof(gfid));
        walk->ret = walker->found(walker->arg, &gfid, *entry);
    }
    map_clear(walk->found, NULL);
}

static int walk_run(struct census *census, const gfid_t *dir, struct map *found,
                    const struct census_walker *walker)
{
    struct walk walk = { .posix = census_posix(census), .fd = -1, .found = found };

    walk.ret = pending_push(&walk, dir);
    while (walk.ret == 0 && (walk.fd >= 0 || walk.count > 0)) {
        hop(pool_default(), walk_step, &walk);
        for (const struct dirent_entry *entry = walk.unrecorded.first; entry; entry = entry->next)
            walker->unrecorded(walker->arg, &walk.dir, entry->name);
        dirents_fini(&walk.unrecorded);
        walk.unrecorded = (struct dirents){ 0 };
        if (found)
            found_report(&walk, walker);
        if (*walker->is_cancelled)
            walk.ret = -ECANCELED;
    }
    if (walk.fd >= 0)
        env_close(walk.fd);
    free(walk.pending);
    return walk.ret;
}

int census_complete(struct census *census, const struct census_walker *walker)
{
    return walk_run(census, &gfid_root, NULL, walker);
}

int census_complete_tree(struct census *census, const gfid_t *dir,
                         const struct census_walker *walker)
{
    return walk_run(census, dir, NULL, walker);
}

int census_list(struct census *census, const gfid_t *dir, const struct census_walker *walker)
{
    struct map found = map_of(sizeof(bool));

    return walk_run(census, dir, &found, walker);
}
