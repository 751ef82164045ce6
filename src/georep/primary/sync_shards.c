/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A block that the primary has lost reads as a hole, and no name is missing that would show it. */
#include <inttypes.h>

#include "fop/shard_names.h"
#include "georep/files.h"
#include "georep/primary/sync.h"

enum {
    PAGE_BYTES = 4096,
};

bool may_have_blocks(const struct sync *sync, const struct iatt *stat, uint64_t remote_size)
{
    return !sync->overwrites && S_ISREG(stat->mode) && remote_size > SHARD_BLOCK_BYTES_MIN &&
           tree_is_sharded(sync->graph);
}

int block_exists(struct graph *graph, const gfid_t *file, uint64_t number)
{
    char name[NAME_MAX + 1], text[UUID_TEXT_SIZE];
    struct iatt stat;
    gfid_t dir;

    snprintf(name, sizeof(name), "%s.%" PRIu64, gfid_format(file, text), number);
    const int ret = gfid_parse(SHARD_DIR_GFID, &dir) ?: tree_lookup(graph, &dir, name, &stat);
    return ret == -ENOENT ? 0 : ret ?: 1;
}

int secondary_data_find(struct sync *sync, const gfid_t *file, uint64_t *offset, uint64_t end)
{
    const struct geo_message request = {
        .flags = GEO_FINDS_DATA, .stat.gfid = *file, .offset = *offset, .count = end - *offset
    };
    GEO_MESSAGE reply = { 0 };
    const int ret = link_call(sync->link, GEO_SUMS, &request, &reply);

    *offset = MAX(reply.offset, *offset);
    return ret;
}

/* The primary has no data in the range. Blocks before `size` count only if it lacks them. */
static int range_check(struct sync *sync, const gfid_t *file, uint64_t block_bytes, uint64_t size,
                       struct extent range, bool *has_found)
{
    for (uint64_t at = range.start; at < range.end && !(*has_found && sync->holds_deletes);
         at += block_bytes - at % block_bytes) {
        int ret = secondary_data_find(sync, file, &at, range.end);
        if (ret < 0 || at >= range.end)
            return ret;
        ret = at - at % block_bytes < size ? block_exists(sync->graph, file, at / block_bytes) : 0;
        *has_found |= ret == 0;
        ret = ret ?: block_removal_check(sync, file, at / block_bytes);
        if (ret < 0)
            return ret;
    }
    return 0;
}

/* 1: the secondary has data in a block that the primary lacks. Deletes are then held, unless a
 * journal has recorded the block's removal. */
static int lost_blocks_find(struct sync *sync, const struct iatt *stat, uint64_t remote_size)
{
    /* A restored first block has an earlier size, which loses the blocks beyond it. */
    const uint64_t end = sync->gap || sync->may_be_ahead ? remote_size
                                                         : MIN(stat->size, remote_size);
    uint64_t block_bytes = 0;
    bool has_found = false;
    int ret = end > SHARD_BLOCK_BYTES_MIN ? tree_block_size(sync->graph, &stat->gfid, &block_bytes)
                                          : 0;

    if (ret < 0 || block_bytes < SHARD_BLOCK_BYTES_MIN || block_bytes >= end)
        return ret;
    AUTO(fd) fd = geo_file_of(sync->graph, &stat->gfid);
    uint64_t from = block_bytes; /* the first block is the file itself */
    for (uint64_t at = from; fd && ret == 0 && at < MIN(end, stat->size); at += block_bytes) {
        ret = sync->error ?: block_exists(sync->graph, &stat->gfid, at / block_bytes);
        if (ret == 0) { /* go on at the next block that has data */
            const uint64_t data = MIN(geo_file_seek(fd, sync->graph, at, SEEK_FOR_DATA, at), end);
            at = MAX(at, data - data % block_bytes - block_bytes);
        }
        if (ret <= 0)
            continue;
        ret = range_check(sync, &stat->gfid, block_bytes, stat->size, (struct extent){ from, at },
                          &has_found);
        from = at + block_bytes;
    }
    if (ret < 0 || !fd)
        return ret ?: -ENOMEM;
    return range_check(sync, &stat->gfid, block_bytes, stat->size, (struct extent){ from, end },
                       &has_found)
               ?: has_found;
}

int image_judge(struct sync *sync, const struct iatt *stat, uint64_t remote_size, bool *is_doubtful)
{
    if (!may_have_blocks(sync, stat, remote_size))
        return 0;
    const bool shrinks = stat->size < remote_size;
    int ret = shrinks ? journals_confirm(sync) : 0;
    if (ret < 0 || !(*is_doubtful || sync->lacks_records || (shrinks && sync->may_be_ahead)))
        return ret;
    ret = lost_blocks_find(sync, stat, remote_size);
    if (ret < 0 || (ret > 0 && sync->holds_deletes))
        return ret < 0 ? ret : -EPERM;
    *is_doubtful |= ret > 0;
    if (*is_doubtful && sync->holds_deletes && shrinks)
        return -EPERM; /* it may be being copied back */
    return *is_doubtful && (sync->holds_deletes || sync->gap);
}

/* --- lost blocks that a write has brought back, with nothing around the new bytes ------------- */

/* Space that fallocate has reserved may pass for data, so a range of zeros counts as one hole. */
static int holes_check(struct sync *sync, struct fd *fd, struct extent range, bool is_all_zeros)
{
    const gfid_t *file = &fd->inode->gfid;
    uint64_t block_bytes = 0;
    bool has_found = false;
    int ret = 0;

    for (uint64_t at = range.start; ret == 0 && at < range.end && !sync->holds_deletes;) {
        const uint64_t hole = is_all_zeros
                                  ? at
                                  : geo_file_seek(fd, sync->graph, at, SEEK_FOR_HOLE, range.end);
        if (hole >= range.end)
            break;
        at = is_all_zeros
                 ? range.end
                 : MAX(geo_file_seek(fd, sync->graph, hole, SEEK_FOR_DATA, range.end), hole + 1);
        ret = block_bytes ? 0 : tree_block_size(sync->graph, file, &block_bytes);
        if (ret < 0 || block_bytes == 0)
            return ret;
        ret = range_check(sync, file, block_bytes, 0,
                          (struct extent){ MAX(hole, block_bytes), MIN(at, range.end) },
                          &has_found);
    }
    return ret;
}

static int zeros_check(struct sync *sync, const gfid_t *file, struct extent range,
                       const uint8_t *data)
{
    for (uint64_t at = range.start, end; at < range.end; at = end + PAGE_BYTES) {
        for (end = data ? at : range.end;
             end < range.end &&
             is_zeros(data + (end - range.start), MIN(range.end - end, PAGE_BYTES));)
            end = MIN(end + PAGE_BYTES, range.end);
        const int ret = at < end ? secondary_data_find(sync, file, &at, end) : 0;
        if (ret < 0 || at < end)
            return ret < 0 ? ret : -EPERM;
    }
    return 0;
}

/* Applications write pages of zeros too, so these begin no hold. */
int erasure_check(struct sync *sync, struct fd *fd, struct extent range, const uint8_t *data)
{
    const int ret = holes_check(sync, fd, range, !data);

    return ret < 0 || !sync->holds_deletes ? ret : zeros_check(sync, &fd->inode->gfid, range, data);
}
