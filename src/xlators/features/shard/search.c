/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds blocks by listing /.shard, where a lookup for each would take too long. */
#include <errno.h>

#include "fop/shard_block_name.h"
#include "xlators/features/shard/shard.h"

enum {
    MISSES_MAX = 1024,
    ENTRIES_PER_LOOKUP = 32, /* cost about the same */
    LISTINGS = 2,            /* a block that is being migrated can escape one */
};

/* A listing omits subvolumes that are down, but only all of them can deny an unused gfid. */
int shard_check_all_reachable(struct shard_op *op)
{
    gfid_t unused;

    gfid_generate(&unused);
    AUTO(inode) inode = inode_get(op->xl->graph->inodes, &unused);
    const struct lookup_args in = { .inode = inode, .name = "" };
    int ret = inode ? shard_call(op, FOP_LOOKUP, &in, NULL) : -ENOMEM;
    return shard_is_gone(ret) ? 0 : ret;
}

static int blocks_list(struct shard_op *op, shard_visit_fn *fn, void *arg)
{
    struct inode *dir;
    int ret = shard_check_all_reachable(op);

    if (ret < 0)
        return ret;
    ret = shard_dir_get(op, SHARD_BLOCKS, false, &dir);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    for (unsigned i = 0; ret == 0 && i < LISTINGS; i++)
        ret = shard_dir_each(op, dir, fn, arg);
    return ret ?: shard_check_all_reachable(op);
}

/* --- the next block of a file ----------------------------------------------------------------- */

struct nearest {
    uint64_t first, found, listed;
};

static int nearest_note(struct shard_op *op, const char *name, void *arg)
{
    struct nearest *nearest = arg;
    const uint64_t index = shard_block_index(&op->file->inode->gfid, name);

    nearest->listed++;
    if (index >= nearest->first)
        nearest->found = MIN(nearest->found, index);
    return 0;
}

int shard_skip_missing(struct shard_op *op, uint64_t *offset, uint64_t end)
{
    const uint64_t block_size = op->file->block_size, last = shard_last_index(end, block_size);
    struct nearest nearest = { *offset / block_size, last + 1, 1 };
    const uint64_t listed = op->shard->listed;
    const uint64_t patience = listed ? MIN(listed / ENTRIES_PER_LOOKUP + 4, MISSES_MAX)
                                     : MISSES_MAX;

    if (op->misses < patience || last < nearest.first + MISSES_MAX || op->shard->has_lost_blocks)
        return 0;
    assert(nearest.first > 0);
    op->misses = 0;
    const int ret = blocks_list(op, nearest_note, &nearest);
    op->shard->listed = nearest.listed;
    if (ret == 0)
        *offset = nearest.found > last ? end : MAX(*offset, nearest.found * block_size);
    return ret;
}

/* --- the files that have blocks --------------------------------------------------------------- */

static int owner_note(struct shard_op *op, const char *name, void *owners)
{
    uint64_t index;
    gfid_t gfid;

    (void)op;
    if (!shard_block_name_parse(name, &gfid, &index))
        return 0;
    return map_put(owners, &gfid, sizeof(gfid)) ? 0 : -ENOMEM;
}

/* A brick cannot be lost without a new connection, so one listing serves until then. */
int shard_had_blocks(struct shard_op *op, const gfid_t *gfid)
{
    struct shard *shard = op->shard;
    FLOCK(&shard->listing);
    const uint64_t digest = shard_connections(op->xl);

    if (shard->owners_digest != digest) {
        map_clear(&shard->owners, NULL);
        const int ret = blocks_list(op, owner_note, &shard->owners);
        shard->owners_digest = ret == 0 ? digest : 0;
        if (ret < 0 && !shard_is_gone(ret)) /* /.shard may have been lost with the brick */
            return ret;
    }
    return map_get(&shard->owners, gfid, sizeof(*gfid)) != NULL;
}
