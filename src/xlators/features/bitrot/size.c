/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A size that the disk has changed. No checksum covers a block that it has added, or zeros that it
 * has cut off, so the signer records the size. The blocks in between are bad until the heal daemon
 * has it restored. */
#include <errno.h>
#include <inttypes.h>

#include "core/guards.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    CONDEMNED_BLOCKS_MAX = 1 << 16, /* a wrong size can be absurd */
    RESTORED_BLOCKS_MAX = 1 << 23,  /* are marked when the size comes back */
};

/* The blocks between a file's size and its recorded one. */
struct wrong_blocks {
    uint64_t first, end;
    uint64_t marked_end;
    uint64_t last; /* with `first`, it is bad even if it matches its checksum */
};

static bool wrong_blocks_of(const struct backing *backing, struct wrong_blocks *ret_wrong)
{
    const uint64_t recorded = backing->sums->size, size = (uint64_t)backing->st.st_size;

    if (!backing->sums->has_size || recorded == size)
        return false;
    ret_wrong->first = MIN(recorded, size) / BITROT_BLOCK_BYTES;
    ret_wrong->end = blocks_up_to(MAX(recorded, size));
    ret_wrong->marked_end = MIN(ret_wrong->end, ret_wrong->first + CONDEMNED_BLOCKS_MAX);
    ret_wrong->last = (size < recorded ? ret_wrong->end : ret_wrong->marked_end) - 1;
    assert(ret_wrong->first <= ret_wrong->last);
    return true;
}

bool size_spoils(const struct backing *backing, uint64_t block)
{
    struct wrong_blocks wrong;

    return wrong_blocks_of(backing, &wrong) && (block == wrong.first || block == wrong.last);
}

/* The checksum stays, because it lets any replica supply the data. */
static uint64_t slot_condemned(uint64_t slot)
{
    return slot_state(slot) >= SLOT_SIGNED ? slot | SLOT_BAD : SLOT_BAD;
}

static int edge_condemn(struct backing *backing, uint64_t block, bool *has_changed)
{
    uint64_t slot;
    const int ret = sums_get(backing->sums, block, 1, &slot);

    if (ret < 0 || (ret > 0 && slot_state(slot) == SLOT_BAD))
        return MIN(ret, 0);
    slot = slot_condemned(slot);
    *has_changed = true;
    return sums_put(backing, block, 1, &slot);
}

/* Signed zeros are the same as nothing. */
static bool slots_condemn(uint64_t *slots, unsigned count)
{
    const uint64_t of_zeros = slot_of_data("", 0);
    bool changes = false;

    for (unsigned i = 0; i < count; i++)
        if (slot_state(slots[i]) != SLOT_BAD && slots[i] != of_zeros) {
            slots[i] = slot_condemned(slots[i]);
            changes = true;
        }
    return changes;
}

static uint64_t signed_holes_skip(const struct sums *sums, uint64_t block)
{
    return block < sums->zeros_end ? MIN(sums_skip(sums, block), sums->zeros_end) : block;
}

/* Every look at the file comes here, and usually finds all blocks marked. */
static int between_condemn(struct backing *backing, uint64_t first, uint64_t end, bool *has_changed)
{
    uint64_t slots[SCAN_BLOCKS];
    int ret = 0;

    for (; ret == 0 && (first = signed_holes_skip(backing->sums, first)) < end;
         first += SCAN_BLOCKS) {
        const unsigned scanned = (unsigned)MIN(end - first, SCAN_BLOCKS);
        ret = MIN(sums_get(backing->sums, first, scanned, slots), 0);
        for (unsigned at = 0; ret == 0 && at < scanned; at += CHUNK_BLOCKS) {
            const unsigned count = MIN(scanned - at, (unsigned)CHUNK_BLOCKS);
            if (!slots_condemn(slots + at, count))
                continue;
            *has_changed = true;
            ret = sums_put(backing, first + at, count, slots + at);
        }
    }
    return ret;
}

int size_judge(struct bitrot *bitrot, struct backing *backing)
{
    struct wrong_blocks wrong;
    char gfid[UUID_TEXT_SIZE];
    bool has_changed = false;

    if (!wrong_blocks_of(backing, &wrong))
        return 0;
    damage_note(bitrot, &backing->gfid);
    int ret = edge_condemn(backing, wrong.first, &has_changed)
                  ?: edge_condemn(backing, wrong.last, &has_changed)
                  ?: between_condemn(backing, wrong.first + 1, wrong.marked_end, &has_changed);
    if (has_changed) {
        guards_count(GUARD_CHECKSUM_MISMATCH);
        log_error(bitrot->xl, 0, "gfid %s has %" PRIu64 " bytes instead of %" PRIu64,
                  gfid_format(&backing->gfid, gfid), (uint64_t)backing->st.st_size,
                  backing->sums->size);
        count_add(&bitrot->detected, 1);
        ret = ret ?: sums_sync(backing);
    }
    backing->sums->has_wrong_size = true;
    backing->sums->wrong_first = wrong.first;
    backing->sums->unmarked_first = wrong.marked_end;
    backing->sums->unmarked_end = wrong.end;
    return ret < 0 ? -EIO : 0;
}

/* Without the recorded size, a checksum that still matches would hide the damage. */
static int edge_unsign(struct backing *backing, uint64_t block)
{
    const uint64_t bad = SLOT_BAD;
    uint64_t slot;
    const int ret = sums_get(backing->sums, block, 1, &slot);

    if (ret < 0 || slot == SLOT_BAD)
        return MIN(ret, 0);
    const int verdict = block_compare(backing->fd, block, slot);
    if (verdict < 0)
        return verdict == -EIO ? 0 : -EIO;
    return sums_put(backing, block, 1, &bad) ?: sums_sync(backing);
}

int size_release(struct backing *backing, uint64_t cut_at)
{
    struct sums *sums = backing->sums;
    const uint64_t marked_end = sums->unmarked_first * BITROT_BLOCK_BYTES;
    struct wrong_blocks wrong;

    if (has_unmarked(sums) && cut_at > marked_end)
        return -EIO;
    int ret = wrong_blocks_of(backing, &wrong)
                  ? edge_unsign(backing, wrong.first) ?: edge_unsign(backing, wrong.last)
                  : 0;
    if (ret == 0 && has_unmarked(sums) && (uint64_t)backing->st.st_size > marked_end) {
        assert(sums->size < marked_end);
        backing->was_written = true;
        AUTO_FD fd = handle_open(backing->home, &backing->gfid, O_WRONLY);
        ret = fd < 0 ? fd : env_ftruncate(fd, marked_end) ?: env_fsync(fd, false);
    }
    if (ret < 0)
        return ret;
    sums->unmarked_end = 0;
    sums->has_wrong_size = false;
    return sums_forget_size(backing);
}

static int resize(int fd, const struct backing *backing, const void *arg)
{
    (void)arg;
    return env_ftruncate(fd, backing->sums->size);
}

/* Once the file has its size again, lost blocks without a mark would pass for holes. */
static int unmarked_condemn(struct backing *backing)
{
    struct sums *sums = backing->sums;
    const uint64_t first = sums->unmarked_first, end = sums->unmarked_end;
    bool has_changed = false;

    if (end > MAX(first, sums->zeros_end) + RESTORED_BLOCKS_MAX)
        return -EIO;
    sums->unmarked_end = 0; /* to see the stored slots */
    const int ret = between_condemn(backing, first, end, &has_changed);
    sums->unmarked_end = end;
    return ret;
}

/* The slots go first: after a crash in between, the size is still wrong and they come back. */
int size_restore(struct bitrot *bitrot, struct backing *backing, void *ret_is_restored)
{
    struct sums *sums = backing->sums;
    struct wrong_blocks wrong;
    char gfid[UUID_TEXT_SIZE];

    if (!wrong_blocks_of(backing, &wrong))
        return 0;
    assert(sums->has_size);
    int ret = sums->size > (uint64_t)backing->st.st_size ? unmarked_condemn(backing) : 0;
    *(bool *)ret_is_restored = ret == 0;
    ret = ret ?: slots_clear_from(backing, blocks_up_to(sums->size))
              ?: sums_sync(backing) ?: backing_mend(backing, resize, NULL);
    if (ret < 0)
        return ret;
    backing->st.st_size = (off_t)sums->size;
    sums->unmarked_end = 0;
    sums->has_wrong_size = false;
    log_info(bitrot->xl, 0, "gfid %s has its %" PRIu64 " bytes again",
             gfid_format(&backing->gfid, gfid), sums->size);
    /* The next two leave a block bad if more than the size is damaged. */
    (void)!block_judge(bitrot, backing, wrong.first);
    (void)!block_judge(bitrot, backing, wrong.last);
    return 0;
}

int size_check(struct bitrot *bitrot, struct inode *inode, uint64_t least, uint64_t most)
{
    struct watched *watched = NULL;
    int ret = watched_enter(bitrot, inode, &watched);

    if (ret == 0) {
        const struct sums *sums = &watched->sums;
        const bool differs = sums->has_size && (sums->size < least || sums->size > most);
        watched_leave(bitrot, watched);
        if (differs)
            ret = watched_run(bitrot, inode, NULL, NULL) ?: 1;
    }
    return ret == -ENOENT ? 0 : ret;
}

bool size_is_wrong_before(struct bitrot *bitrot, struct inode *inode, uint64_t end)
{
    struct watched *watched = NULL;
    const int ret = watched_enter(bitrot, inode, &watched);

    if (ret != 0)
        return ret != -ENOENT;
    const bool is_wrong = watched->sums.has_wrong_size &&
                          end > watched->sums.wrong_first * BITROT_BLOCK_BYTES;
    watched_leave(bitrot, watched);
    return is_wrong;
}

uint64_t size_recorded(struct bitrot *bitrot, struct inode *inode)
{
    struct watched *watched = NULL;

    if (watched_enter(bitrot, inode, &watched) != 0)
        return 0;
    const uint64_t recorded = watched->sums.size;
    watched_leave(bitrot, watched);
    return recorded;
}
