/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Distribute's part in a mount's hand-over: where files and their locks are, and the listings. */
#include <stdlib.h>

#include "graph/handover/translators.h"
#include "xlators/cluster/distribute/listing.h"

static void dht_transfer(struct handover *state, struct xlator *xl)
{
    struct dht *dht = xl->state;

    HANDOVER(state, dht->was_single);
}

static struct subvol *subvol_transfer(struct handover *state, struct dht *dht,
                                      const struct subvol *subvol)
{
    const uint64_t number = handover_number(state, subvol && subvol->xl ? subvol->index + 1 : 0);

    return number && handover_require(state, number <= dht->count) ? dht->subvol[number - 1] : NULL;
}

/* No lookup would find a file that is open and deleted. */
static void inode_transfer(struct handover *state, struct xlator *xl, struct inode *inode)
{
    struct dht *dht = xl->state;
    struct lock_copies *copies = dht_lock_copies(dht, inode, false);
    struct subvol *subvol = subvol_transfer(state, dht, dht_cached_subvol(dht, inode));
    struct subvol *source = subvol_transfer(state, dht, copies ? copies->source : NULL);
    struct subvol *target = subvol_transfer(state, dht, copies ? copies->target : NULL);

    if (!state->is_loading)
        return;
    if (subvol && !S_ISDIR(inode->type))
        dht_cache_subvol(dht, &(struct iatt){ .gfid = inode->gfid, .mode = inode->type }, subvol);
    copies = target ? dht_lock_copies(dht, inode, true) : NULL;
    if (target && handover_has(state, copies)) {
        copies->source = source;
        copies->target = target;
    }
}

/* Returns how many have a hash. */
static uint32_t names_transfer(struct handover *state, struct seen_name **names, uint32_t *count)
{
    const uint32_t saved = (uint32_t)handover_count(state, *count);
    uint32_t used = 0;

    if (state->is_loading && saved) {
        *names = calloc(saved, sizeof(**names));
        *count = handover_has(state, *names) ? saved : 0;
    }
    for (uint32_t i = 0; i < *count; i++) {
        HANDOVER(state, (*names)[i].hash);
        HANDOVER(state, (*names)[i].cookie);
        used += (*names)[i].hash != 0;
    }
    return used;
}

/* Without its layout, the listing ends with a second sweep, as after a migration. */
static void fd_transfer(struct handover *state, struct xlator *xl, struct fd *fd)
{
    struct dht *dht = xl->state;
    struct open_dir *dir = open_dir_of(dht, fd);

    if (!handover_has(state, dir))
        return;
    struct dir_listing *listing = dir->listing;
    struct seen *seen = &listing->seen;
    if (handover_number(state, listing->generation != dht->generation) && state->is_loading)
        listing->generation--;
    HANDOVER(state, dir->requests);
    HANDOVER(state, listing->has_history);
    HANDOVER(state, listing->saw_outage);
    HANDOVER(state, listing->is_at_end);
    HANDOVER(state, listing->is_ambiguous);
    HANDOVER(state, listing->error);
    HANDOVER(state, listing->started_ns);
    handover_bytes(state, listing->opened, (dht->count + 7) / 8);
    names_transfer(state, &listing->latest, &listing->latest_count);
    HANDOVER(state, seen->is_full);
    HANDOVER(state, seen->count);
    const uint32_t used = names_transfer(state, &seen->slots, &seen->size);
    handover_require(state, used == seen->count && used <= seen->size / 4 * 3 &&
                                (seen->size & (seen->size - 1)) == 0);
}

const struct handover_ops distribute_handover = {
    .xlator = dht_transfer,
    .inode = inode_transfer,
    .fd = fd_transfer,
};
