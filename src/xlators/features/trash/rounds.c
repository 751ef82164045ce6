/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/trash/rounds.h"

enum {
    ROUNDS_MAX = 12 /* each waits for the free space to settle */
};

struct bin {
    uint64_t left;
    bool is_spent; /* a round has found nothing more there that may go */
};

static struct bin *bin_of(const struct trash_rounds *rounds, uint32_t uid)
{
    struct bin *bin = map_get(&rounds->bins, &uid, sizeof(uid));

    assert(bin);
    return bin;
}

int trash_rounds_begin(struct trash_rounds *rounds)
{
    struct trash_sweep *sweep = rounds->sweep;
    uint64_t bytes;

    rounds->bins = map_of(sizeof(struct bin));
    for (size_t i = 0; i < sweep->count; i++)
        if (!map_put(&rounds->bins, &sweep->folders[i].uid, sizeof(sweep->folders[i].uid)))
            return -ENOMEM;
    if (rounds->bins.count < 2)
        return 0;
    const int ret = trash_sweep_measure(sweep, false, UINT64_MAX, &bytes);
    for (const struct trash_folder *at = sweep->folders; at < sweep->folders + sweep->count; at++)
        bin_of(rounds, at->uid)->left += rounds->of_inodes ? at->entries : at->bytes;
    return ret;
}

void trash_rounds_fini(struct trash_rounds *rounds)
{
    for (size_t i = 0; rounds->count > 0 && i < rounds->sweep->count; i++)
        rounds->sweep->folders[i].is_skipped = false;
    map_clear(&rounds->bins, NULL);
}

static bool bin_takes_part(const struct trash_rounds *rounds, const struct bin *bin)
{
    return !bin->is_spent && (rounds->floor == 0 || bin->left > rounds->floor);
}

bool trash_rounds_next(struct trash_rounds *rounds)
{
    struct trash_sweep *sweep = rounds->sweep;
    uint64_t largest = 0;
    struct bin *bin;

    if (rounds->count > 0 && rounds->floor == 0)
        return false;
    map_each(&rounds->bins, bin) {
        bin->is_spent |= rounds->count > 0 && bin->left > rounds->floor;
        largest = bin->is_spent ? largest : MAX(largest, bin->left);
    }
    rounds->floor = ++rounds->count == ROUNDS_MAX ? 0 : largest / 2;
    for (struct trash_folder *at = sweep->folders; at < sweep->folders + sweep->count; at++)
        at->is_skipped = !bin_takes_part(rounds, bin_of(rounds, at->uid));
    return true;
}

bool trash_rounds_allow(const struct trash_rounds *rounds, const struct trash_entry *entry)
{
    return bin_takes_part(rounds, bin_of(rounds, entry->uid));
}

void trash_rounds_take(struct trash_rounds *rounds, const struct trash_entry *entry)
{
    struct bin *bin = bin_of(rounds, entry->uid);

    bin->left -= MIN(bin->left, rounds->of_inodes ? 1 : entry->used_bytes);
}
