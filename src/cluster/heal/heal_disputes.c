/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/heal/heal_disputes.h"

#include "cluster/heal/heal_daemon.h"

static int slot_find_locked(const struct heal_disputes *disputes, const gfid_t *gfid)
{
    for (unsigned i = 0; i < DISPUTES_MAX; i++)
        if (gfid_equal(&disputes->list[i].gfid, gfid))
            return (int)i;
    return -1;
}

void heal_dispute_note(const struct heal *heal, uint64_t offset)
{
    struct heal_disputes *disputes = &heal->healer->disputes;
    HOLD(&heal->healer->mutex);
    int slot = slot_find_locked(disputes, &heal->inode->gfid);

    if (slot < 0)
        slot = slot_find_locked(disputes, &(gfid_t){ 0 });
    if (slot < 0)
        slot = (int)(disputes->next++ % DISPUTES_MAX);
    disputes->list[slot].gfid = heal->inode->gfid;
    disputes->list[slot].offset = offset;
}

bool heal_dispute_take(const struct heal *heal, uint64_t *ret_offset)
{
    struct heal_disputes *disputes = &heal->healer->disputes;
    HOLD(&heal->healer->mutex);
    const int slot = slot_find_locked(disputes, &heal->inode->gfid);

    if (slot < 0)
        return false;
    disputes->list[slot].gfid = (gfid_t){ 0 };
    *ret_offset = disputes->list[slot].offset;
    return true;
}
