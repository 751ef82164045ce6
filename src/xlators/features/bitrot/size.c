/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A size that the disk has changed. No checksum covers a block that it has added, or zeros that it
 * has cut off, so the signer records the size, and the blocks in between become bad. */
#include <errno.h>
#include <inttypes.h>

#include "xlators/features/bitrot/bitrot.h"

enum {
    CONDEMNED_BLOCKS_MAX = 1 << 16 /* a wrong size can be absurd */
};

/* A checksum that shows the damage is kept, because it lets any replica supply the data. */
static int edge_condemn(struct bitrot *bitrot, struct backing *backing, uint64_t block)
{
    const uint64_t bad = SLOT_BAD;

    return block_judge(bitrot, backing, block) == -EIO ? 0 : sums_put(backing, block, 1, &bad);
}

static int unsigned_condemn(struct backing *backing, uint64_t first, uint64_t end)
{
    uint64_t slots[CHUNK_BLOCKS];
    int ret = 0;

    for (; ret == 0 && first < end; first += CHUNK_BLOCKS) {
        const unsigned count = (unsigned)MIN(end - first, CHUNK_BLOCKS);
        bool changes = false;
        ret = MIN(sums_get(backing->sums, first, count, slots), 0);
        for (unsigned i = 0; i < count; i++)
            if (slot_state(slots[i]) < SLOT_SIGNED) {
                slots[i] = SLOT_BAD;
                changes = true;
            }
        ret = ret ?: changes ? sums_put(backing, first, count, slots) : 0;
    }
    return ret;
}

int size_judge(struct bitrot *bitrot, struct backing *backing)
{
    const uint64_t recorded = backing->sums->size, size = (uint64_t)backing->st.st_size;
    char gfid[UUID_TEXT_SIZE];

    if (!recorded || recorded == size)
        return 0;
    log_error(bitrot->xl, 0, "gfid %s has %" PRIu64 " bytes instead of %" PRIu64,
              gfid_format(&backing->gfid, gfid), size, recorded);
    const uint64_t first = MIN(recorded, size) / BITROT_BLOCK_BYTES;
    const uint64_t wrong_end = blocks_up_to(MAX(recorded, size));
    const uint64_t end = MIN(wrong_end, first + CONDEMNED_BLOCKS_MAX);
    const uint64_t last = size < recorded ? wrong_end - 1 : end - 1;
    assert(first <= last);
    const int ret = damage_note(bitrot, &backing->gfid)
                        ?: edge_condemn(bitrot, backing, first)
                        ?: edge_condemn(bitrot, backing, last)
                        ?: unsigned_condemn(backing, first + 1, end)
                        ?: sums_sync(backing);
    backing->sums->unmarked_first = end;
    backing->sums->unmarked_end = wrong_end;
    return ret < 0 || end < wrong_end ? ret : sums_forget_size(backing);
}

int size_release(struct backing *backing, uint64_t cut_at)
{
    struct sums *sums = backing->sums;
    const uint64_t marked_end = sums->unmarked_first * BITROT_BLOCK_BYTES;

    if (has_unmarked(sums) && cut_at > marked_end)
        return -EIO;
    if (has_unmarked(sums) && (uint64_t)backing->st.st_size > marked_end) {
        assert(sums->size < marked_end);
        AUTO_FD fd = handle_open(backing->home, &backing->gfid, O_WRONLY);
        const int ret = fd < 0 ? fd : env_ftruncate(fd, marked_end) ?: env_fsync(fd, false);
        if (ret < 0)
            return ret;
    }
    sums->unmarked_end = 0;
    return sums_forget_size(backing);
}

int size_check(struct bitrot *bitrot, struct inode *inode, uint64_t least, uint64_t most)
{
    struct watched *watched = NULL;
    int ret = watched_enter(bitrot, inode, &watched);

    if (ret == 0) {
        const uint64_t recorded = watched->sums.size;
        watched_leave(bitrot, watched);
        if (recorded && (recorded < least || recorded > most))
            ret = watched_run(bitrot, inode, NULL, NULL) ?: 1;
    }
    return ret == -ENOENT ? 0 : ret;
}
