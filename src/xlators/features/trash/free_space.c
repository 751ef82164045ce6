/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* STATFS counts the trash as free, because it gives way to any write. Programs that delete old
 * files until df has moved would otherwise delete all of them.
 *
 * The keeper stores the trash's size in each round. Nobody can tell whether that includes one of
 * this client's latest deletions, so they are added to earlier sizes instead. Each such *floor*
 * counts until the keeper must have caught up with it, less whatever has been freed since. */
#include "core/env.h"
#include "xlators/features/trash/notes.h"
#include "xlators/features/trash/trash.h"

enum {
    LAG_S = 10, /* beyond two of the keeper's rests */
    REST_S_MAX = 4096,
};

/* After a failure, the former figures stay. */
static void figures_refresh(struct trash *trash)
{
    struct trash_space *space = &trash->space;
    struct trash_notes notes;
    struct fsstat root;

    if (env_now_ns() < space->fresh_until_ns)
        return;
    const bool has_notes = trash_notes_read(&trash->root, &notes) == 0;
    const bool has_root = trash_statfs(&trash->root, &root) == 0;
    space->fresh_until_ns = has_root ? env_now_ns() + NS_PER_S : 0;
    HOLD(&trash->mutex);
    if (has_root)
        space->root_blocks = root.blocks;
    if (!has_notes)
        return;
    const uint64_t erased = trash_counter_lead(notes.freed_kib, space->freed_kib) +
                            trash_counter_lead(space->freeable_kib, notes.freeable_kib);
    for (size_t i = 0; i < ARRAY_SIZE(space->floors); i++)
        space->floors[i].bytes -= MIN(space->floors[i].bytes, erased);
    space->stored_bytes = trash_counter_lead(notes.freeable_kib, notes.freed_kib);
    space->freed_kib = notes.freed_kib;
    space->freeable_kib = notes.freeable_kib;
    space->snapshot_s = notes.snapshot_s;
    space->lag_ns = (uint64_t)(2 * MIN(notes.rest_s, (int64_t)REST_S_MAX) + LAG_S) * NS_PER_S;
}

void trash_space_prepare(struct trash *trash)
{
    figures_refresh(trash);
    HOLD(&trash->mutex);
    struct trash_space *space = &trash->space;
    struct trash_floor *newer = &space->floors[0];
    const uint64_t now_ns = env_now_ns(), lag_ns = space->lag_ns ?: LAG_S * NS_PER_S;

    if (now_ns + lag_ns >= newer->until_ns) {
        space->floors[1] = *newer;
        *newer = (struct trash_floor){ .until_ns = now_ns + 2 * lag_ns };
    }
    newer->bytes = MAX(newer->bytes, space->stored_bytes);
}

void trash_space_add(struct trash *trash, const struct iatt *file)
{
    struct trash_space *space = &trash->space;
    HOLD(&trash->mutex);

    if (space->snapshot_s && file->mtime.sec <= space->snapshot_s)
        return; /* the snapshot keeps its blocks */
    for (size_t i = 0; i < ARRAY_SIZE(space->floors); i++)
        space->floors[i].bytes += file->blocks * 512;
}

static bool has_deleted_lately(struct trash *trash)
{
    HOLD(&trash->mutex);

    return env_now_ns() < trash->space.floors[0].until_ns;
}

/* Below the root, a quota does not count the trash, so only the disks' bound is raised. */
void trash_space_show(struct trash *trash, struct fsstat *stat)
{
    if (has_deleted_lately(trash)) /* it may fill the volume within a second */
        trash->space.fresh_until_ns = 0;
    figures_refresh(trash);
    HOLD(&trash->mutex);
    const struct trash_space *space = &trash->space;
    uint64_t bytes = space->stored_bytes;

    for (size_t i = 0; i < ARRAY_SIZE(space->floors); i++)
        if (env_now_ns() < space->floors[i].until_ns)
            bytes = MAX(bytes, space->floors[i].bytes);
    const uint64_t used = stat->blocks - MIN(stat->blocks, stat->bfree);
    const uint64_t blocks = stat->frsize ? bytes / stat->frsize : 0;
    if (stat->blocks == space->root_blocks) {
        stat->bfree += MIN(blocks, used);
        stat->bavail += MIN(blocks, used);
    } else if (stat->bavail < stat->bfree) {
        stat->bavail += MIN(blocks, stat->bfree - stat->bavail);
    }
}
