/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/handover.h"

#include <stdlib.h>

#include "cluster/listing.h"

/* Without its connection, the listing verifies its offsets as after a reconnect. */
static void listing_transfer(struct handover *state, struct cluster_listing *listing)
{
    const size_t known = handover_count(state, listing->known);

    if (state->is_loading && known) {
        listing->history = calloc(known, sizeof(*listing->history));
        listing->known = listing->room = handover_has(state, listing->history) ? known : 0;
    }
    for (size_t i = 0; i < listing->known; i++) {
        HANDOVER(state, listing->history[i].hash);
        HANDOVER(state, listing->history[i].offset);
        HANDOVER(state, listing->history[i].cookie);
    }
    HANDOVER(state, listing->brick_id);
    HANDOVER(state, listing->tag);
    HANDOVER(state, listing->skipped);
    HANDOVER(state, listing->count);
    HANDOVER(state, listing->start_cookie);
    HANDOVER(state, listing->serial_base);
    HANDOVER(state, listing->is_incomplete);
    HANDOVER(state, listing->is_raw);
    HANDOVER(state, listing->is_at_end);
    handover_require(state, listing->skipped <= listing->count && listing->count <= known);
}

/* A file's slot only remembers that its locks were checked. */
void cluster_handover_fd(struct handover *state, struct xlator *xl, struct fd *fd)
{
    struct cluster_dir *dir = fd->is_dir ? cluster_dir_of(xl->state, fd, false) : NULL;

    if (!fd->is_dir || !handover_has(state, dir))
        return;
    HANDOVER(state, dir->requests);
    HANDOVER(state, dir->was_opened);
    if (!handover_number(state, dir->listing != NULL))
        return;
    if (state->is_loading)
        dir->listing = cluster_listing_new(&fd->inode->gfid);
    if (handover_has(state, dir->listing))
        listing_transfer(state, dir->listing);
    if (state->is_loading && state->error)
        cluster_listing_free(TAKE(dir->listing));
}
