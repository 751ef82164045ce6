/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The locks of a file that is being migrated. Their holders copy them to the new brick, and the
 * migrator compares both lists (docs/spec/mortar-migration.md). */
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "fop/migration.h"
#include "xlators/features/locks/locks.h"

#define MIGRATING_NS (3600 * NS_PER_S) /* for which no lock of the file is widened */

/* GlusterFS clients do not know the protocol, and a silent client would not take part. The holder
 * of a wide lock would go on changing its ranges after it has copied them. */
static bool can_all_move(const struct held_list *list)
{
    unsigned count = 0;

    for (const struct held *held = TAILQ_FIRST(list); held; held = TAILQ_NEXT(held, in_inode))
        if (held_is_range(held) && (held->client->is_vague || held->client->is_silent ||
                                    held->is_wide || ++count > MIGRATION_LOCKS_MAX))
            return false;
    return true;
}

/* Nothing may be granted on a frozen file. The clients ask again where the file then is. */
static void dismiss_waiters_locked(struct locks *locks, struct locks_inode *li)
{
    for (struct held *want = TAILQ_FIRST(&li->waiting), *next; want; want = next) {
        next = TAILQ_NEXT(want, in_inode);
        if (held_is_range(want))
            held_decide_locked(locks, want, -ESTALE);
    }
}

int locks_ipc(struct xlator *xl, struct call *call, const struct ipc_args *in,
              struct ipc_reply *out)
{
    struct locks *locks = xl->state;
    gfid_t gfid;

    if (in->op == WARM_RENEW)
        return warm_renew(xl, call, in->xdata, &out->xdata);
    if (in->op != MIGRATION_TRACK && in->op != MIGRATION_FREEZE)
        return fop_ipc(first_child(xl), call, in, out);
    if (dict_get_gfid(in->xdata, MIGRATION_GFID_KEY, &gfid) < 0)
        return -EINVAL;
    AUTO(inode) inode = inode_find(xl->graph->inodes, &gfid);
    struct locks_inode *li = inode ? locks_inode_of(xl, inode) : NULL;
    if (inode && !li)
        return -ENOMEM;
    if (li)
        wide_recall_all(locks, call, li, MIGRATING_NS);
    LOCKS_HOLD(locks);
    if (li && (!can_all_move(&li->granted) || !can_all_move(&li->waiting)))
        return -EBUSY;
    if (in->op != MIGRATION_FREEZE)
        return 0;
    proxied_revoke_file_locked(locks, &gfid);
    if (li)
        dismiss_waiters_locked(locks, li);
    return 0;
}

static struct migration_lock encode(const struct held *held)
{
    struct migration_lock lock = { .start = htobe64(held->start),
                                   .end = htobe64(held->end),
                                   .pid = htobe32(held->pid),
                                   .is_write = held->type == RANGE_WRITE,
                                   .is_flock = held->kind == HELD_FLOCK,
                                   .owner_bytes = (uint8_t)held->owner.bytes };

    memcpy(lock.owner, held->owner.data, held->owner.bytes);
    return lock;
}

static bool is_listed(const struct held *held, const struct fd *only)
{
    return held_is_range(held) && (!only || held->fd == only);
}

int locks_list(struct xlator *xl, const struct call *call, const struct fgetxattr_args *in,
               struct fgetxattr_reply *out)
{
    struct locks *locks = xl->state;
    const struct locks_inode *li = slot_get(&in->fd->inode->slots, xl);
    const struct fd *only = strcmp(in->name, OWN_LOCKS_XATTR) == 0 ? in->fd : NULL;
    size_t count = 0;

    if (call->pid != PID_REBALANCE)
        return -ENODATA;
    out->dict = dict_new();
    if (!out->dict || !li)
        return out->dict ? 0 : -ENOMEM;
    HOLD(&locks->mutex);
    const struct held *first = TAILQ_FIRST(&li->granted);
    for (const struct held *held = first; held; held = TAILQ_NEXT(held, in_inode))
        count += is_listed(held, only);
    if (count == 0 || count > MIGRATION_LOCKS_MAX)
        return count ? -EBUSY : 0;
    AUTO_FREE struct migration_lock *list = calloc(count, sizeof(*list));
    if (!list)
        return -ENOMEM;
    count = 0;
    for (const struct held *held = first; held; held = TAILQ_NEXT(held, in_inode))
        if (is_listed(held, only))
            list[count++] = encode(held);
    return dict_set_bytes(out->dict, MIGRATION_LOCKS_KEY, list, count * sizeof(*list));
}
