/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A long truncation or DISCARD does not read its blocks first, so they keep their
 * checksums until it is on disk. The table names them meanwhile, and the file is locked. Whoever
 * comes next finishes the removal, also after a crash. */
#include <errno.h>
#include <fcntl.h>

#include "xlators/features/bitrot/bitrot.h"

struct removal removal_of_extent(const struct sums *sums, const struct extent *extent)
{
    const uint64_t first = blocks_up_to(extent->start);
    const uint64_t end = MIN(extent->end / BITROT_BLOCK_BYTES, sums->length);
    const bool truncates = extent->end == UINT64_MAX;

    if (end <= first + CHUNK_BLOCKS || (truncates ? first : end) >= REMOVABLE_BLOCKS_MAX)
        return (struct removal){ 0 };
    return (struct removal){ first, truncates ? UINT64_MAX : end };
}

bool removal_explains(const struct backing *backing, uint64_t block)
{
    const struct removal removal = backing->sums->removal;

    if (block < removal.first || block >= removal.end)
        return false;
    return removal.end == UINT64_MAX ? block >= blocks_up_to((uint64_t)backing->st.st_size)
                                     : block_compare(backing->fd, block, slot_of_data("", 0)) == 0;
}

static uint64_t slot_truncated(uint64_t slot, bool is_covered, const void *arg)
{
    (void)is_covered, (void)arg;
    return slot_state(slot) == SLOT_BAD ? slot : SLOT_UNSIGNED;
}

/* The size shows how far it has got. */
static int truncation_finish(struct bitrot *bitrot, struct backing *backing, uint64_t first)
{
    first = MAX(first, blocks_up_to((uint64_t)backing->st.st_size));
    const struct extent gone = { first * BITROT_BLOCK_BYTES, UINT64_MAX };

    if (!damage_is_noted(bitrot, &backing->gfid))
        return sums_cut(backing, first);
    return sums_unsign_holes(backing, first) ?: slots_edit(backing, &gone, slot_truncated, NULL);
}

static uint64_t slot_emptied(uint64_t slot, bool is_covered, const void *arg)
{
    (void)arg;
    assert(is_covered);
    return slot_state(slot) == SLOT_SIGNED ? slot_of_data("", 0) : slot;
}

static int block_sign_if_empty(struct bitrot *bitrot, struct backing *backing, uint64_t block,
                               uint64_t found)
{
    (void)bitrot;
    return found == slot_of_data("", 0) ? sums_put(backing, block, 1, &found) : 0;
}

static int block_punch(int fd, const struct backing *backing, const void *arg)
{
    const uint64_t block = *(const uint64_t *)arg;

    assert(block >= backing->sums->removal.first && block < backing->sums->removal.end);
    return env_fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, block * BITROT_BLOCK_BYTES,
                         BITROT_BLOCK_BYTES);
}

/* A block that was emptied in part cannot be told from a rotten one. Zeros are right for both. */
static int block_complete(struct bitrot *bitrot, struct backing *backing, uint64_t block,
                          uint64_t found)
{
    const uint64_t of_zeros = slot_of_data("", 0);

    if (found != of_zeros && backing_mend(backing, block_punch, &block) == 0)
        found = of_zeros;
    return block_sign_if_empty(bitrot, backing, block, found);
}

int removal_finish(struct bitrot *bitrot, struct backing *backing, enum removal_outcome outcome)
{
    const struct removal removal = backing->sums->removal;
    const struct extent emptied = { removal.first * BITROT_BLOCK_BYTES,
                                    removal.end * BITROT_BLOCK_BYTES };
    int ret = backing->sums->is_read_only ? -EROFS : env_fsync(backing->fd, false);

    assert(removal.end > 0);
    if (ret < 0)
        return ret;
    if (removal.end == UINT64_MAX)
        ret = truncation_finish(bitrot, backing, removal.first);
    else if (outcome == REMOVAL_DONE)
        ret = slots_edit(backing, &emptied, slot_emptied, NULL);
    else
        ret = slots_compare(bitrot, backing, &emptied,
                            outcome == REMOVAL_FAILED ? block_sign_if_empty : block_complete);
    return MIN(ret, 0) ?: sums_sync(backing) ?: sums_announce(backing, (struct removal){ 0 });
}
