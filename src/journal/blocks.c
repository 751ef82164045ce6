/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "journal/blocks.h"

#include "fop/shard_block_name.h"
#include "fop/shard_names.h"

struct block_finder block_finder_of(struct graph *graph)
{
    return (struct block_finder){ .graph = graph, .listed = map_of(sizeof(struct block_place)) };
}

void block_finder_fini(struct block_finder *finder)
{
    map_clear(&finder->listed, NULL);
}

static int block_note(void *listed, const char *name, const struct iatt *stat)
{
    struct block_place place;

    if (!shard_block_name_parse(name, &place.file, &place.number))
        return 0;
    struct block_place *stored = map_put(listed, &stat->gfid, sizeof(stat->gfid));
    if (stored)
        *stored = place;
    return stored ? 0 : -ENOMEM;
}

static int blocks_list(struct block_finder *finder)
{
    struct tree_listing listing;
    gfid_t dir;
    int ret = gfid_parse(SHARD_DIR_GFID, &dir);

    assert(ret == 0);
    ret = tree_listing_open(finder->graph, &dir, &listing) ?: 1;
    listing.shows_hidden = true;
    while (ret > 0)
        ret = tree_listing_next(&listing, block_note, &finder->listed);
    tree_listing_close(&listing);
    return ret == -ENOENT ? 0 : ret;
}

static int unnamed_find(struct block_finder *finder, const gfid_t *gfid,
                        struct block_place *ret_place)
{
    uint64_t block_size = 0;
    struct iatt stat;
    const int ret = tree_block_size(finder->graph, gfid, &block_size)
                        ?: tree_stat(finder->graph, gfid, &stat);

    if (ret != 0 || block_size > 0 || !S_ISREG(stat.mode))
        return ret;
    if (!finder->is_listed)
        finder->listing_error = blocks_list(finder);
    finder->is_listed = true;
    const struct block_place *place = map_get(&finder->listed, gfid, sizeof(*gfid));
    if (place)
        *ret_place = *place;
    return place ? 1 : finder->listing_error;
}

int block_find(struct block_finder *finder, const gfid_t *gfid, struct block_place *ret_place)
{
    const int ret = gfid_is_root(gfid)
                        ? 0
                        : tree_is_block(finder->graph, gfid, &ret_place->file, &ret_place->number);

    return ret == -ENODATA ? unnamed_find(finder, gfid, ret_place) : ret;
}
