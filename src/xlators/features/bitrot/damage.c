/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bad blocks: deciding that one is bad, and listing them. */
#include <fcntl.h>
#include <inttypes.h>

#include "brick/own_files.h"
#include "core/guards.h"
#include "xlators/features/bitrot/bitrot.h"

enum {
    LISTED_FILES_MAX = 256,
    UNFILED_MAX = 4096,
};

static uint64_t with_state(uint64_t slot, enum slot_state state)
{
    return (slot & ~(uint64_t)SLOT_STATE_MASK) | state;
}

/* Durably, because a scrub that has found it counts after a power cut. */
static int index_add(const struct bitrot *bitrot, const gfid_t *gfid)
{
    char name[UUID_TEXT_SIZE];
    AUTO_FD fd = env_openat(bitrot->bad_dir, gfid_format(gfid, name),
                            O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    return fd == -EEXIST ? 0 : fd < 0 ? fd : env_fsync(bitrot->bad_dir, false);
}

/* An unfiled one does not outlive the process, so another scrub is needed. */
void damage_note(struct bitrot *bitrot, const gfid_t *gfid)
{
    const int ret = index_add(bitrot, gfid);

    HOLD(&bitrot->mutex);
    void *unfiled = map_get(&bitrot->unfiled, gfid, sizeof(*gfid));
    if (ret == 0 && unfiled)
        map_remove(&bitrot->unfiled, unfiled);
    if (ret < 0)
        progress_doubt_locked(&bitrot->progress);
    gfid_t *added = ret < 0 && bitrot->unfiled.count < UNFILED_MAX
                        ? map_put(&bitrot->unfiled, gfid, sizeof(*gfid))
                        : NULL;
    if (added)
        *added = *gfid;
    bitrot->bad_notes++;
}

bool damage_is_noted(struct bitrot *bitrot, const gfid_t *gfid)
{
    char name[UUID_TEXT_SIZE];

    if (env_faccessat(bitrot->bad_dir, gfid_format(gfid, name), F_OK, 0) != -ENOENT)
        return true;
    HOLD(&bitrot->mutex);
    return bitrot->unfiled.count > 0;
}

uint64_t damage_unrecorded(struct bitrot *bitrot, const gfid_t *gfid)
{
    HOLD(&bitrot->mutex);
    const uint64_t *block = map_get(&bitrot->unrecorded, gfid, sizeof(*gfid));

    return block ? *block : UINT64_MAX;
}

/* Only one for each file is kept, and none outlives the process, so another scrub is needed. */
static void unrecorded_note(struct bitrot *bitrot, const gfid_t *gfid, uint64_t block)
{
    HOLD(&bitrot->mutex);
    uint64_t *noted = bitrot->unrecorded.count < UNFILED_MAX
                          ? map_put(&bitrot->unrecorded, gfid, sizeof(*gfid))
                          : NULL;

    if (noted)
        *noted = block;
    progress_doubt_locked(&bitrot->progress);
}

/* --- judging ---------------------------------------------------------------------------------- */

int block_compare(int fd, uint64_t block, uint64_t slot)
{
    struct chunk chunk = { .fd = fd, .first = block, .wanted = 1 };

    chunk_hash(&chunk);
    if (!chunk.found[0])
        return -EREMOTEIO;
    return slot_matches(slot, chunk.found[0]) ? 0 : -EIO;
}

/* Both the page cache and the disk must be right. */
int block_judge(struct bitrot *bitrot, struct backing *backing, uint64_t block)
{
    char gfid[UUID_TEXT_SIZE];
    uint64_t slot;
    int ret = sums_get(backing->sums, block, 1, &slot);

    if (ret >= 0 && slot == SLOT_BAD)
        damage_note(bitrot, &backing->gfid);
    if (ret < 0 || slot_state(slot) < SLOT_SIGNED || slot == SLOT_BAD)
        return ret < 0 ? ret : slot == SLOT_BAD ? -EIO : 0;
    if (slot_state(slot) == SLOT_SIGNED && removal_explains(backing, block))
        return 0;
    const bool is_known = damage_unrecorded(bitrot, &backing->gfid) == block;
    AUTO_FD direct = handle_open(&bitrot->home, &backing->gfid, O_RDONLY | O_DIRECT);
    const int verdict = block_compare(backing->fd, block, slot)
                            ?: (direct < 0 ? 0 : block_compare(direct, block, slot));
    const bool is_good = verdict == 0 && !size_spoils(backing, block);
    /* The disk may have zeroed the slot instead, and then a stale replica's hole must not win. */
    const bool doubts_slot = verdict == -EIO && block < backing->sums->zeros_end &&
                             slot == slot_of_data("", 0);
    const uint64_t judged = with_state(doubts_slot ? 0 : slot, is_good ? SLOT_SIGNED : SLOT_BAD);
    if (judged != slot && !is_good && !is_known) {
        guards_count(GUARD_CHECKSUM_MISMATCH);
        log_error(bitrot->xl, 0, "block %" PRIu64 " of gfid %s does not match its checksum", block,
                  gfid_format(&backing->gfid, gfid));
        count_add(&bitrot->detected, 1);
    }
    if (!is_good)
        damage_note(bitrot, &backing->gfid);
    if (judged != slot)
        ret = sums_put(backing, block, 1, &judged) ?: sums_sync(backing);
    if (ret < 0 && !is_good)
        unrecorded_note(bitrot, &backing->gfid, block);
    if (ret < 0 && !is_known)
        log_warn(bitrot->xl, ret, "cannot record the state of a block of gfid %s",
                 gfid_format(&backing->gfid, gfid));
    return is_good ? 0 : -EIO;
}

static int recheck(struct bitrot *bitrot, struct backing *backing, void *block)
{
    return block_judge(bitrot, backing, *(const uint64_t *)block);
}

int block_recheck(struct bitrot *bitrot, struct inode *inode, uint64_t block)
{
    int ret = watched_run(bitrot, inode, recheck, &block);

    return ret == -ENOENT ? 0 : ret;
}

int file_condemn(struct bitrot *bitrot, struct backing *backing)
{
    const uint64_t count = ((uint64_t)backing->st.st_size + BITROT_BLOCK_BYTES - 1) /
                           BITROT_BLOCK_BYTES;
    uint64_t slots[CHUNK_BLOCKS];
    char gfid[UUID_TEXT_SIZE];
    int ret = 0;

    damage_note(bitrot, &backing->gfid);
    guards_count(GUARD_CHECKSUM_MISMATCH);
    log_error(bitrot->xl, 0, "gfid %s does not match the signature that GlusterFS gave it",
              gfid_format(&backing->gfid, gfid));
    count_add(&bitrot->detected, count);
    for (unsigned i = 0; i < CHUNK_BLOCKS; i++)
        slots[i] = SLOT_BAD;
    for (uint64_t first = 0; ret == 0 && first < count; first += CHUNK_BLOCKS)
        ret = sums_put(backing, first, (unsigned)MIN(count - first, CHUNK_BLOCKS), slots);
    return ret ?: sums_sync(backing);
}

/* --- listing ---------------------------------------------------------------------------------- */

struct listing {
    struct bitrot *bitrot;
    gfid_t gfid, files[LISTED_FILES_MAX];
    unsigned count, blocks_each;
    struct writer *out;
    int ret;
};

/* A random choice of them, so that files beyond repair do not hide the others. */
static void gfid_note(struct listing *listing, const gfid_t *gfid)
{
    uint32_t place = listing->count;

    if (place >= LISTED_FILES_MAX) {
        env_random(&place, sizeof(place));
        place %= listing->count + 1;
    }
    if (place < LISTED_FILES_MAX)
        listing->files[place] = *gfid;
    listing->count++;
}

static int file_note(const char *name, void *listing)
{
    gfid_t gfid;

    if (gfid_parse(name, &gfid) == 0)
        gfid_note(listing, &gfid);
    return 0;
}

static void files_hop(void *arg)
{
    struct listing *listing = arg;
    struct bitrot *bitrot = listing->bitrot;

    listing->ret = bitrot->bad_dir < 0 ? 0 : dir_names_each(bitrot->bad_dir, file_note, listing);
    HOLD(&bitrot->mutex);
    const gfid_t *gfid;
    map_each(&bitrot->unfiled, gfid)
        gfid_note(listing, gfid);
}

static void index_remove(void *arg)
{
    const struct listing *listing = arg;
    char name[UUID_TEXT_SIZE];

    /* The next listing tries again. */
    (void)!env_unlinkat(listing->bitrot->bad_dir, gfid_format(&listing->gfid, name), 0);
    HOLD(&listing->bitrot->mutex);
    void *unfiled = map_get(&listing->bitrot->unfiled, &listing->gfid, sizeof(listing->gfid));
    if (unfiled)
        map_remove(&listing->bitrot->unfiled, unfiled);
    void *unrecorded = map_get(&listing->bitrot->unrecorded, &listing->gfid, sizeof(listing->gfid));
    if (unrecorded)
        map_remove(&listing->bitrot->unrecorded, unrecorded);
}

static int blocks_list(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct listing *listing = arg;
    uint64_t slots[SCAN_BLOCKS];
    unsigned found = 0;
    int count = 0;

    if (backing->st.st_nlink < 2) /* only a handle: it is deleted, but still open */
        return 0;
    for (uint64_t first = 0; found < listing->blocks_each &&
                             (count = sums_get(backing->sums, first, SCAN_BLOCKS, slots)) > 0;
         first = sums_skip(backing->sums, first + SCAN_BLOCKS))
        for (int i = 0; i < count && found < listing->blocks_each; i++)
            if (slot_state(slots[i]) == SLOT_BAD) {
                writer_gfid(listing->out, &backing->gfid);
                writer_u64(listing->out, first + (uint64_t)i);
                found++;
            }
    const uint64_t unrecorded = found ? UINT64_MAX : damage_unrecorded(bitrot, &backing->gfid);
    if (unrecorded != UINT64_MAX && block_judge(bitrot, backing, unrecorded) < 0) {
        writer_gfid(listing->out, &backing->gfid);
        writer_u64(listing->out, unrecorded);
        found++;
    }
    if (count >= 0 && found == 0)
        index_remove(listing);
    return count < 0 ? count : found > 0;
}

int damage_list(struct bitrot *bitrot, unsigned blocks_each, struct writer *out)
{
    AUTO_FREE struct listing *listing = calloc(1, sizeof(*listing));
    const uint64_t notes = bitrot->bad_notes;

    if (!listing || !may_have_bad(bitrot))
        return listing ? 0 : -ENOMEM;
    *listing = (struct listing){ .bitrot = bitrot, .blocks_each = blocks_each, .out = out };
    hop(pool_default(), files_hop, listing);
    unsigned damaged = listing->count;
    if (listing->ret == 0 && damaged == 0)
        bitrot->bad_notes_cleared = notes;
    for (unsigned i = 0; i < MIN(listing->count, (unsigned)LISTED_FILES_MAX); i++) {
        listing->gfid = listing->files[i];
        AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &listing->gfid);
        int ret = inode ? watched_run(bitrot, inode, blocks_list, listing) : -ENOMEM;
        if (ret == -EIO) { /* its table is unreadable, or has no room to mark a wrong size */
            writer_gfid(out, &listing->gfid);
            writer_u64(out, 0);
        }
        if (ret == -ENOENT)
            hop(pool_default(), index_remove, listing);
        damaged -= ret == 0 || ret == -ENOENT;
    }
    return listing->ret ?: (int)damaged;
}
