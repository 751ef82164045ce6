/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A change that features/undo may roll back takes the checksums of its bad blocks. They are kept in
 * memory, so that after a rollback a stale fragment can still help to repair those blocks. */
#include "xlators/features/bitrot/bitrot.h"

enum {
    STASHED_MAX = 4096,
    KEPT_S = 120,
};

static uint64_t stored_slot(const struct backing *backing, uint64_t block)
{
    struct chunk chunk = { .fd = backing->fd, .first = block, .wanted = 1 };

    chunk_hash(&chunk);
    return chunk.found[0];
}

static void stash_put(struct bitrot *bitrot, const struct bitrot_block *key, struct stashed value)
{
    HOLD(&bitrot->mutex);

    if (bitrot->stash.count >= STASHED_MAX)
        map_remove(&bitrot->stash, map_next(&bitrot->stash, NULL));
    struct stashed *stashed = map_put(&bitrot->stash, key, sizeof(*key));
    if (stashed)
        *stashed = value;
}

static struct stashed stash_get(struct bitrot *bitrot, const struct bitrot_block *key)
{
    HOLD(&bitrot->mutex);
    const struct stashed *stashed = map_get(&bitrot->stash, key, sizeof(*key));

    return stashed && env_now_ns() < stashed->until_ns ? *stashed : (struct stashed){ 0 };
}

static uint64_t end_of(const struct backing *backing, const struct extent *extent)
{
    return blocks_up_to(MIN(extent->end, (uint64_t)backing->st.st_size));
}

void stash_save(struct bitrot *bitrot, const struct backing *backing, const struct extent *extent)
{
    struct bitrot_block key = { backing->gfid, extent->start / BITROT_BLOCK_BYTES };
    uint64_t slot;

    for (; key.number < end_of(backing, extent); key.number++)
        if (sums_get(backing->sums, key.number, 1, &slot) > 0 && slot_state(slot) == SLOT_BAD &&
            slot != SLOT_BAD)
            stash_put(bitrot, &key,
                      (struct stashed){ slot, stored_slot(backing, key.number),
                                        env_now_ns() + KEPT_S * NS_PER_S });
}

int stash_restore(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    const struct extent *extent = arg;
    struct bitrot_block key = { backing->gfid, extent->start / BITROT_BLOCK_BYTES };
    uint64_t slot;
    int ret = 0;

    for (; ret == 0 && key.number < end_of(backing, extent); key.number++) {
        const struct stashed stashed = stash_get(bitrot, &key);
        if (stashed.found && sums_get(backing->sums, key.number, 1, &slot) > 0 &&
            slot == SLOT_BAD && stored_slot(backing, key.number) == stashed.found)
            ret = sums_put(backing, key.number, 1, &stashed.slot) ?: sums_sync(backing);
    }
    return ret;
}
