/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the mount knows of its delegated directories. They began empty and only this mount changes
 * them, so a name is absent unless it has a node or its hash is in `other_names`. */
#include <limits.h>
#include <stdlib.h>

#include "fop/cache_lease.h"
#include "xlators/performance/delegation/state.h"

enum { /* beyond these the lease ends, and the next one starts with nothing */
    NODES_MAX = 16384,
    OTHER_NAMES_MAX = NAME_BITS / 32,
    DIR_PATH_SHOWN = 700,
};

struct name_key {
    gfid_t dir;
    char name[NAME_MAX + 1];
};

/* Returns the key's length. A name that is too long matches no node. */
static size_t key_of(const gfid_t *dir, const char *name, struct name_key *ret_key)
{
    const size_t bytes = strnlen(name, sizeof(ret_key->name));

    ret_key->dir = *dir;
    memcpy(ret_key->name, name, bytes);
    return sizeof(*dir) + bytes;
}

static struct known **name_find(struct delegation *state, const gfid_t *dir, const char *name)
{
    struct name_key key;

    return map_get(&state->names, &key, key_of(dir, name, &key));
}

struct known *known_by_name_locked(struct delegation *state, const gfid_t *dir, const char *name)
{
    struct known **entry = name_find(state, dir, name);

    return entry ? *entry : NULL;
}

struct known *known_find_locked(struct delegation *state, const struct inode *inode)
{
    return inode ? map_get(&state->nodes, &inode->gfid, sizeof(inode->gfid)) : NULL;
}

void known_note_name_locked(struct delegation *state, const gfid_t *dir, const char *name)
{
    const uint32_t bit = cache_name_hash(dir, name) % NAME_BITS;

    state->other_names[bit / CHAR_BIT] |= 1U << bit % CHAR_BIT;
    if (++state->other_count == OTHER_NAMES_MAX)
        grants_recall_all_locked(state);
}

bool known_is_absent_locked(struct delegation *state, const gfid_t *dir, const char *name)
{
    const uint32_t bit = cache_name_hash(dir, name) % NAME_BITS;

    return name[0] && strlen(name) <= NAME_MAX && strcmp(name, ".") != 0 &&
           strcmp(name, "..") != 0 && !(state->other_names[bit / CHAR_BIT] >> bit % CHAR_BIT & 1) &&
           !name_find(state, dir, name);
}

int known_rename_locked(struct delegation *state, struct known *node, const char *dir_path,
                        const char *name)
{
    const size_t dir_bytes = strnlen(dir_path, DIR_PATH_SHOWN), bytes = strlen(name) + 1;
    AUTO_FREE char *path = malloc(dir_bytes + 1 + bytes);
    struct name_key key;
    struct known **entry = path ? map_put(&state->names, &key, key_of(&node->parent, name, &key))
                                : NULL;

    if (!entry)
        return -ENOMEM;
    assert(!*entry);
    *entry = node;
    if (node->name)
        map_remove(&state->names, name_find(state, &node->parent, node->name));
    free(node->path);
    char *slash = mempcpy(path, dir_path, dir_bytes);
    *slash = '/';
    node->name = memcpy(slash + 1, name, bytes);
    node->path = TAKE(path);
    return 0;
}

struct known *known_add_locked(struct delegation *state, struct grant *grant, const gfid_t *dir,
                               const char *dir_path, const char *name, const struct iatt *stat)
{
    AUTO(inode) inode = inode_get(state->xl->graph->inodes, &stat->gfid);
    struct known *node = inode ? map_put(&state->nodes, &stat->gfid, sizeof(stat->gfid)) : NULL;

    if (!node)
        return NULL;
    assert(!node->inode && delegation_covers(&grant->id, &stat->gfid));
    *node = (struct known){ .grant = grant, .stat = *stat, .parent = *dir };
    if (known_rename_locked(state, node, dir_path, name) < 0) {
        map_remove(&state->nodes, node);
        return NULL;
    }
    inode->type = stat->mode & S_IFMT;
    node->inode = TAKE(inode);
    if (state->nodes.count == NODES_MAX)
        grants_recall_all_locked(state);
    return node;
}

void known_close_locked(struct delegation *state, struct known *node)
{
    if (!node)
        return;
    node->is_closed = true;
    if (node->jobs)
        return;
    known_note_name_locked(state, &node->parent, node->name);
    map_remove(&state->names, name_find(state, &node->parent, node->name));
    inode_unref(node->inode);
    free(node->path);
    map_remove(&state->nodes, node);
}

void known_drop_grant_locked(struct delegation *state, const struct grant *grant)
{
    assert(grant->jobs == 0);
    for (struct known *node = map_next(&state->nodes, NULL), *next; node; node = next) {
        next = map_next(&state->nodes, node);
        if (node->grant == grant)
            known_close_locked(state, node);
    }
}
