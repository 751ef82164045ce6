/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/alias.h"

#include <errno.h>
#include <search.h>
#include <stdlib.h>

#include "core/env.h"
#include "graph/handover/codec.h"

#define LATE_NS (10 * NS_PER_S) /* a rename may take that long, and its entry be renewed */

/* --- numbers ---------------------------------------------------------------------------------- */

static uint64_t alias_nodeid(const struct alias *alias)
{
    return alias->id | ALIAS_NODE;
}

static int alias_compare(const void *a, const void *b)
{
    const struct alias *one = a, *other = b;

    if (one->inode != other->inode)
        return one->inode < other->inode ? -1 : 1;
    return (one->from > other->from) - (one->from < other->from);
}

static struct alias *alias_new_locked(struct fuse *fuse, const struct alias *like)
{
    struct alias *alias = malloc(sizeof(*alias));
    if (!alias)
        return NULL;
    *alias = *like;
    alias->id = id_new(alias);
    if (!tsearch(alias, &fuse->names.aliases, alias_compare)) {
        free(alias);
        return NULL;
    }
    inode_ref(alias->inode);
    alias->way = WAY_GFID_DIR + ++fuse->names.alias_ways;
    return alias;
}

uint64_t alias_get(const struct request *req, struct inode *inode)
{
    const struct alias wanted = { .inode = inode, .from = req->way };
    struct fuse *fuse = req->fuse;

    HOLD(&fuse->names.aliases_mutex);
    struct alias **found = tfind(&wanted, &fuse->names.aliases, alias_compare);
    struct alias *alias = found ? *found : alias_new_locked(fuse, &wanted);
    if (!alias)
        return 0;
    alias->lookups++;
    return alias_nodeid(alias);
}

bool aliases_have(struct fuse *fuse, struct inode *inode, uint64_t way)
{
    const struct alias wanted = { .inode = inode, .from = way };

    HOLD(&fuse->names.aliases_mutex);
    return tfind(&wanted, &fuse->names.aliases, alias_compare) != NULL;
}

void alias_note_entry(struct fuse *fuse, struct alias *alias)
{
    HOLD(&fuse->names.aliases_mutex);
    if (!alias->caches_until_ns)
        LIST_INSERT_HEAD(&fuse->names.caching_aliases, alias, of_caching);
    alias->caches_until_ns = env_now_ns() + (uint64_t)(fuse->options.entry_timeout * NS_PER_S) +
                             LATE_NS;
}

static void caching_end_locked(struct alias *alias)
{
    if (alias->caches_until_ns)
        LIST_REMOVE(alias, of_caching);
    alias->caches_until_ns = 0;
}

uint64_t alias_next_caching(struct fuse *fuse, const struct inode *dir, uint64_t *way)
{
    const struct alias *found = NULL;

    HOLD(&fuse->names.aliases_mutex);
    for (struct alias *at = LIST_FIRST(&fuse->names.caching_aliases), *next; at; at = next) {
        next = LIST_NEXT(at, of_caching);
        if (env_now_ns() >= at->caches_until_ns)
            caching_end_locked(at);
        else if (at->inode == dir && at->way > *way && (!found || at->way < found->way))
            found = at;
    }
    if (!found)
        return 0;
    *way = found->way;
    return alias_nodeid(found);
}

static void alias_free(void *arg)
{
    struct alias *alias = arg;

    inode_unref(alias->inode);
    free(alias);
}

void alias_forget(struct fuse *fuse, uint64_t nodeid, uint64_t count)
{
    struct alias *alias = alias_of(nodeid);

    if (!alias)
        return;
    {
        HOLD(&fuse->names.aliases_mutex);
        alias->lookups -= MIN(alias->lookups, count);
        if (alias->lookups > 0)
            return;
        caching_end_locked(alias);
        tdelete(alias, &fuse->names.aliases, alias_compare);
    }
    alias_free(alias);
}

struct alias_visit {
    void (*fn)(uint64_t nodeid, void *arg);
    void *arg;
};

static void alias_visit(const void *node, VISIT which, void *arg)
{
    const struct alias *const *alias = node;
    const struct alias_visit *visit = arg;

    if (which == postorder || which == leaf)
        visit->fn(alias_nodeid(*alias), visit->arg);
}

void aliases_each(struct fuse *fuse, void (*fn)(uint64_t nodeid, void *arg), void *arg)
{
    struct alias_visit visit = { fn, arg };

    HOLD(&fuse->names.aliases_mutex);
    twalk_r(fuse->names.aliases, alias_visit, &visit);
}

static void alias_save(uint64_t nodeid, void *state)
{
    struct alias *alias = alias_of(nodeid);

    handover_number(state, alias->lookups);
    handover_number(state, alias->from);
    handover_gfid(state, &alias->inode->gfid);
    handover_number(state, alias->way);
    id_transfer(state, &alias->id, alias);
}

static void alias_load(struct handover *state, struct fuse *fuse, uint64_t lookups)
{
    struct alias like = { .lookups = lookups, .from = handover_number(state, 0) };
    gfid_t gfid = gfid_root;

    handover_gfid(state, &gfid);
    AUTO(inode) inode = like.inode = inode_get(fuse->xl->graph->inodes, &gfid);
    if (!handover_has(state, inode) ||
        !handover_require(state, !aliases_have(fuse, inode, like.from)))
        return;
    inode->type = S_IFDIR;
    HOLD(&fuse->names.aliases_mutex);
    struct alias *alias = alias_new_locked(fuse, &like);
    if (!handover_has(state, alias))
        return;
    alias->way = handover_number(state, 0);
    id_transfer(state, &alias->id, alias);
}

void aliases_transfer(struct handover *state, struct fuse *fuse)
{
    struct names_mount *own = &fuse->names;

    if (own->aliases && !state->is_loading)
        aliases_each(fuse, alias_save, state);
    for (uint64_t lookups; (lookups = handover_number(state, 0));)
        alias_load(state, fuse, lookups);
    HANDOVER(state, own->alias_ways);
}

void aliases_drop(struct fuse *fuse)
{
    LIST_INIT(&fuse->names.caching_aliases);
    tdestroy(TAKE(fuse->names.aliases), alias_free);
}
