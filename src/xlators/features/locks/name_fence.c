/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Refuses a request whose entry lock has been lost (fop/keys.def). */
#include <errno.h>
#include <string.h>

#include "core/guards.h"
#include "fop/keys.h"
#include "xlators/features/locks/locks.h"

static bool holds_entry_lock(struct xlator *xl, const struct client *client, const gfid_t *dir,
                             const struct lkowner *owner)
{
    struct locks *locks = xl->state;
    AUTO(inode) inode = inode_find(xl->graph->inodes, dir);
    struct locks_inode *li = inode ? slot_get(&inode->slots, xl) : NULL;
    const struct held *held;

    if (!li)
        return false;
    HOLD(&locks->mutex);
    TAILQ_FOREACH(held, &li->granted, in_inode)
    if (held->kind == HELD_ENTRYLK && held->client->identity == client &&
        lkowner_equal(&held->owner, owner))
        return true;
    return false;
}

int locks_check_fence(struct xlator *xl, const struct call *call, const struct dict *xdata)
{
    const struct dict_value *value = dict_get(xdata, NAME_FENCE_KEY);
    struct lkowner owner = { 0 };
    gfid_t dir;

    if (!value)
        return 0;
    if (!value->data || value->bytes < sizeof(dir) ||
        value->bytes - sizeof(dir) > sizeof(owner.data))
        return -EINVAL;
    memcpy(&dir, value->data, sizeof(dir));
    owner.bytes = (uint32_t)(value->bytes - sizeof(dir));
    memcpy(owner.data, (const uint8_t *)value->data + sizeof(dir), owner.bytes);
    if (holds_entry_lock(xl, call->client, &dir, &owner))
        return 0;
    guards_count(GUARD_NAME_LOCK_LOST);
    return -ENOTCONN;
}
