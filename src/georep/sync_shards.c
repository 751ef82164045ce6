/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A block that the primary has lost reads as a hole, and no name is missing that would show it. */
#include <inttypes.h>

#include "fop/shard_names.h"
#include "georep/sync.h"

enum {
    BLOCK_BYTES_MIN = 4 << 20
};

bool may_have_blocks(const struct sync *sync, const struct iatt *stat, uint64_t remote_size)
{
    return S_ISREG(stat->mode) && remote_size > BLOCK_BYTES_MIN &&
           tree_has(sync->graph, "features/shard");
}

/* 1: the primary has it. */
static int block_exists(struct sync *sync, const gfid_t *file, uint64_t number)
{
    char name[NAME_MAX + 1], text[UUID_TEXT_SIZE];
    struct iatt stat;
    gfid_t dir;

    snprintf(name, sizeof(name), "%s.%" PRIu64, gfid_format(file, text), number);
    const int ret = gfid_parse(SHARD_DIR_GFID, &dir) ?: tree_lookup(sync->graph, &dir, name, &stat);
    return ret == -ENOENT ? 0 : ret ?: 1;
}

/* Advances *offset to the secondary's next data, or to the end. An older agent
 * cannot tell. */
static int data_find(struct sync *sync, const gfid_t *file, uint64_t *offset, uint64_t end)
{
    const struct geo_message request = {
        .flags = GEO_FINDS_DATA, .stat.gfid = *file, .offset = *offset, .count = end - *offset
    };
    GEO_MESSAGE reply = { 0 };
    const int ret = link_call(sync->link, GEO_SUMS, &request, &reply);

    *offset = ret == 0 && (reply.flags & GEO_FINDS_DATA) ? MAX(reply.offset, *offset) : end;
    return ret == -EINVAL ? 0 : ret;
}

/* The primary lacks all blocks from offset to end. */
static int gap_check(struct sync *sync, const gfid_t *file, uint64_t block_bytes, uint64_t offset,
                     uint64_t end, bool *has_found)
{
    while (offset < end && !(*has_found && sync->holds_deletes)) {
        int ret = data_find(sync, file, &offset, end);
        if (ret < 0 || offset >= end)
            return ret;
        *has_found = true;
        ret = block_removal_check(sync, file, offset / block_bytes);
        if (ret < 0)
            return ret;
        offset += block_bytes - offset % block_bytes;
    }
    return 0;
}

int lost_blocks_find(struct sync *sync, const struct iatt *stat, uint64_t remote_size)
{
    const uint64_t end = MIN(stat->size, remote_size);
    uint64_t block_bytes = 0;
    bool has_found = false;
    int ret = end > BLOCK_BYTES_MIN ? tree_block_size(sync->graph, &stat->gfid, &block_bytes) : 0;

    if (ret < 0 || block_bytes < BLOCK_BYTES_MIN || block_bytes >= end)
        return ret;
    uint64_t gap = block_bytes; /* the first block is the file itself */
    for (uint64_t at = gap; ret == 0 && at < end; at += block_bytes) {
        ret = sync->error ?: block_exists(sync, &stat->gfid, at / block_bytes);
        if (ret <= 0)
            continue;
        ret = gap_check(sync, &stat->gfid, block_bytes, gap, at, &has_found);
        gap = at + block_bytes;
    }
    return ret ?: gap_check(sync, &stat->gfid, block_bytes, gap, end, &has_found) ?: has_found;
}
