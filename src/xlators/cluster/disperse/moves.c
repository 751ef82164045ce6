/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/disperse/moves.h"

#include <string.h>

enum {
    ARRIVALS_MAX = 1024
};

static int sync_names(struct disperse_burst *burst)
{
    assert(burst->type == S_IFDIR && !burst->lock.is_shared);
    burst->is_unsynced[PART_CONTENTS] = true;
    return burst_sync(burst);
}

/* A few bricks could outrank the others with an unsynced version. */
int moves_before_departure(struct disperse_burst *burst, const char *name, bool leaves_dir)
{
    const bool may_lag = !burst->has_synced_versions &&
                         burst->version[PART_CONTENTS] > VERSION_FIRST;

    if ((leaves_dir && may_lag) || map_get(&burst->arrivals, name, strlen(name)))
        return sync_names(burst);
    return 0;
}

int moves_before_arrival(struct disperse_burst *burst, const char *name)
{
    const int ret = burst->arrivals.count < ARRIVALS_MAX ? 0 : sync_names(burst);

    return ret ?: map_put(&burst->arrivals, name, strlen(name)) ? 0 : -ENOMEM;
}

/* If some bricks lost both the rename and this, each of its two names would have a directory that
 * the others do not know, and nothing would show which way the rename went. */
int moves_before_mkdir(struct disperse_burst *burst)
{
    return burst->has_unsynced_overwrite ? sync_names(burst) : 0;
}

/* Too few bricks could be left with a copy of either directory. */
int moves_before_rmdir(struct disperse_burst *burst)
{
    return burst->has_unsynced_move ? sync_names(burst) : 0;
}

void moves_note_some_link(struct disperse *disperse)
{
    disperse->linked_until_ns = env_now_ns() + LINK_UNSYNCED_NS;
}

void moves_note_link(struct disperse *disperse, const struct link_args *link)
{
    struct disperse_inode *state = (void *)cluster_inode_of(&disperse->cluster, link->inode);
    const uint64_t now_ns = env_now_ns();

    moves_note_some_link(disperse);
    if (!state)
        return;
    HOLD(&disperse->cluster.mutex);
    const bool has_one_dir = now_ns >= state->linked_until_ns ||
                             gfid_equal(&state->linked_in, &link->newparent->gfid);
    state->linked_in = has_one_dir ? link->newparent->gfid : gfid_null;
    state->linked_until_ns = now_ns + LINK_UNSYNCED_NS;
}

bool moves_have_recent_link(const struct disperse *disperse)
{
    return env_now_ns() < disperse->linked_until_ns;
}

enum recent_link moves_find_link(struct disperse *disperse, const struct inode *dir,
                                 const struct iatt *file)
{
    if (S_ISDIR(file->mode) || file->nlink < 2)
        return LINKED_NOWHERE;
    AUTO(inode) inode = inode_find(dir->table, &file->gfid);
    const struct disperse_inode *state = inode ? slot_get(&inode->slots, disperse->cluster.xl)
                                               : NULL;
    HOLD(&disperse->cluster.mutex);
    /* Without a record, another client may have linked it, or this one has forgotten the inode. */
    return state && env_now_ns() < state->linked_until_ns &&
                   gfid_equal(&state->linked_in, &dir->gfid)
               ? LINKED_HERE
               : LINKED_ELSEWHERE;
}
