/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/leftover.h"

#include <limits.h>
#include <stdlib.h>

#include "xlators/cluster/distribute/durable.h"

/* Its fiber owns it. Others reach it through dht->leftovers, under dht->mutex. */
struct leftover {
    struct leftover *next;
    uint64_t number;
    struct dht *dht;
    struct dht_entry entry; /* with a reference to the parent, and nothing that was found */
    struct inode *dir;
    struct lockset lock;
    struct call call; /* the caller's identity, for bricks that squash root */
    char name[NAME_MAX + 1];
    uint32_t groups[];
};

/* After a reconnect the change or the lock may be lost, and a lookup has to judge. */
static void sync_and_remove(struct dht *dht, struct call *call, const struct dht_entry *entry,
                            struct inode *dir)
{
    assert(entry->is_locked && entry->has_linkto);
    const int ret = entry->cached
                        ? dht_sync_dir(entry->cached, dir, dht_connections(entry->cached))
                        : dht_sync_dir_everywhere(dht, dir, entry->hashed, entry->connections);
    if (ret == 0 && dht_all_connections(dht) == entry->connections)
        dht_linkto_remove(call, entry->hashed, entry);
}

static void leftover_list(struct leftover *leftover)
{
    struct dht *dht = leftover->dht;

    HOLD(&dht->mutex);
    leftover->number = ++dht->leftovers_begun;
    leftover->next = dht->leftovers;
    dht->leftovers = leftover;
}

static void leftover_unlist(const struct leftover *leftover)
{
    struct dht *dht = leftover->dht;
    struct leftover **at = &dht->leftovers;

    HOLD(&dht->mutex);
    while (*at != leftover)
        at = &(*at)->next;
    *at = leftover->next;
    dht->leftovers_ended++;
    fcond_wake_all(&dht->leftover_gone);
}

static void leftover_run(void *arg)
{
    AUTO_FREE struct leftover *leftover = arg;

    sync_and_remove(leftover->dht, &leftover->call, &leftover->entry, leftover->dir);
    leftover_unlist(leftover);
    lockset_release(&leftover->lock);
    inode_unref(leftover->entry.parent);
    inode_unref(leftover->dir);
}

/* NULL: no memory. */
static struct leftover *leftover_new(struct dht *dht, const struct call *call,
                                     const struct dht_entry *entry, struct inode *dir)
{
    const size_t groups_bytes = call->group_count * sizeof(call->groups[0]);
    struct leftover *leftover = calloc(1, sizeof(*leftover) + groups_bytes);

    if (!leftover)
        return NULL;
    leftover->dht = dht;
    leftover->dir = inode_ref(dir);
    leftover->entry = (struct dht_entry){
        .parent = inode_ref(entry->parent),
        .name = memcpy(leftover->name, entry->name, strlen(entry->name) + 1),
        .hashed = entry->hashed,
        .cached = entry->cached,
        .has_linkto = entry->has_linkto,
        .connections = entry->connections,
        .owner = entry->owner,
        .is_locked = entry->is_locked,
    };
    leftover->call = (struct call){
        .pid = call->pid,
        .uid = call->uid,
        .gid = call->gid,
        .vouched = call->vouched,
        .group_count = call->group_count,
        .groups = groups_bytes ? memcpy(leftover->groups, call->groups, groups_bytes) : NULL,
    };
    return leftover;
}

/* Daemons go on to take other locks. GlusterFS's bricks would carry out the removal after the lock
 * is lost, which only the caller's dht_entries_finish repairs. */
static bool may_run_later(const struct call *call, const struct dht_entry *entry)
{
    return call->pid >= 0 && subvol_is_all_mortar(entry->hashed) && strlen(entry->name) <= NAME_MAX;
}

void dht_leftover_remove(struct dht *dht, struct call *call, struct lockset *locks,
                         const struct dht_entry *entry, struct inode *dir)
{
    struct leftover *leftover = may_run_later(call, entry) ? leftover_new(dht, call, entry, dir)
                                                           : NULL;

    if (!leftover) {
        sync_and_remove(dht, call, entry, dir);
        return;
    }
    leftover->lock = lockset_detach_name(locks, leftover->entry.parent, leftover->name);
    const bool has_lock = leftover->lock.count > 0;
    leftover_list(leftover);
    if (!has_lock || fgroup_start(&dht->removals, "linkto removal", leftover_run, leftover) < 0)
        leftover_run(leftover);
}

static bool has_leftover_locked(const struct dht *dht, const struct inode *dir, const char *name,
                                uint64_t last)
{
    for (const struct leftover *at = dht->leftovers; at; at = at->next)
        if (at->number <= last && at->entry.parent == dir && (!name || strcmp(at->name, name) == 0))
            return true;
    return false;
}

void dht_leftovers_await(struct dht *dht, const struct inode *dir, const char *name)
{
    const uint64_t ended = dht->leftovers_ended;
    const uint64_t last = dht->leftovers_begun;

    if (ended == last)
        return;
    HOLD(&dht->mutex);
    while (has_leftover_locked(dht, dir, name, last))
        fcond_wait(&dht->leftover_gone, &dht->mutex, "the removal of a linkto file");
}
