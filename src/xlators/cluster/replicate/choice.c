/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* replica.split-brain-choice: lets root read one copy of a file that is in split-brain, for a while
 * and on this client only. It changes nothing on the bricks, and writes still fail. */
#include <string.h>

#include "fop/cache_lease.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/heal/heal.h"
#include "xlators/cluster/replicate/operations.h"

#define MINUTE_NS (60 * NS_PER_S)

enum {
    MINUTES_DEFAULT = 5,
    MINUTES_MAX = 24 * 60
};

brick_set choice_of(struct replicate *rep, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_find(rep->cluster.xl->graph->inodes, gfid);
    const struct replica_inode *state = inode ? slot_get(&inode->slots, rep->cluster.xl) : NULL;

    HOLD(&rep->cluster.mutex);
    return state && env_now_ns() < state->choice_until_ns ? state->choice : 0;
}

/* The kernel may have the pages and the size of the other copy. */
static void caches_drop(struct replicate *rep, struct inode *inode)
{
    const struct cache_change change = { .kind = CHANGE_INODE, .gfid = inode->gfid };
    struct fgroup pending;

    sources_invalidate(rep, inode);
    fgroup_init(&pending, 0);
    xlator_notify(rep->cluster.xl, EVENT_CACHE_RECALL,
                  &(struct cache_notice){ .change = &change, .pending = &pending });
    fgroup_wait(&pending, NULL, NULL);
    fgroup_fini(&pending);
}

static void choice_store(struct replicate *rep, struct replica_inode *state, brick_set choice)
{
    const uint64_t minutes = rep->choice_minutes ? rep->choice_minutes : MINUTES_DEFAULT;

    HOLD(&rep->cluster.mutex);
    state->choice = choice;
    state->choice_until_ns = env_now_ns() + minutes * MINUTE_NS;
}

int choice_set(struct replicate *rep, const struct call *call, struct inode *inode,
               const char *child)
{
    brick_set choice = 0;

    if (call->uid != 0)
        return -EPERM;
    for_each_brick(i, child ? rep->cluster.data_bricks : 0)
        choice |= strcmp(child, rep->cluster.xl->children[i]->name) == 0 ? BRICK_BIT(i) : 0;
    if (!choice && (!child || strcmp(child, "none") != 0))
        return -EINVAL;
    int ret = choice ? heal_check_split(rep->cluster.heal, inode) : 0;
    struct replica_inode *state = ret < 0 ? NULL : replica_inode_of(rep, inode);
    if (!state)
        return ret < 0 ? ret : -ENOMEM;
    choice_store(rep, state, choice);
    caches_drop(rep, inode);
    return 0;
}

int choice_set_timeout(struct replicate *rep, const struct call *call, const char *minutes)
{
    int64_t value;

    if (call->uid != 0)
        return -EPERM;
    if (!minutes || option_parse_int(minutes, &value) < 0 || value < 1 || value > MINUTES_MAX)
        return -EINVAL;
    rep->choice_minutes = (uint32_t)value;
    return 0;
}
