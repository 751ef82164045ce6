/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A crash can leave stale checksums only inside a file's region map, if it has one that says so.
 * The heal removes that map, so its ranges are kept here until the file's pass has read them. */
#include "xlators/features/bitrot/bitrot.h"

void bounds_find(struct file *file, uint64_t run)
{
    struct bitrot *bitrot = file->bitrot;
    const gfid_t *gfid = &file->inode->gfid;
    struct range_map ranges;

    assert(run != bitrot->home.run && run != SUMS_RUN_CLOSED && run != SUMS_RUN_DOUBTED);
    if (!census_regions_read(bitrot->census, file->fd, run, &ranges))
        return;
    HOLD(&bitrot->mutex);
    struct range_map *kept = map_get(&bitrot->bounds, gfid, sizeof(*gfid))
                                 ? NULL
                                 : map_put(&bitrot->bounds, gfid, sizeof(*gfid));
    if (kept)
        *kept = ranges;
    else
        range_map_clear(&ranges);
}

static void ranges_free(void *ranges)
{
    range_map_clear(ranges);
}

void bounds_drop(struct bitrot *bitrot, const gfid_t *gfid)
{
    HOLD(&bitrot->mutex);
    struct range_map *kept = map_get(&bitrot->bounds, gfid, sizeof(*gfid));

    if (!kept)
        return;
    range_map_clear(kept);
    map_remove(&bitrot->bounds, kept);
}

void bounds_clear(struct bitrot *bitrot)
{
    map_clear(&bitrot->bounds, ranges_free);
}

void bounds_next(struct verifier *verifier, uint64_t end)
{
    HOLD(&verifier->bitrot->mutex);
    const struct range_map *kept = map_get(&verifier->bitrot->bounds, &verifier->inode->gfid,
                                           sizeof(gfid_t));

    verifier->end = end;
    if (!kept)
        return;
    const uint64_t start = range_map_next(kept, verifier->next * SPAN_BYTES);
    verifier->next = MIN(start / SPAN_BYTES, end);
    if (verifier->next < end)
        verifier->end = MIN(spans_up_to(range_map_next_gap(kept, start)), end);
}
