/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bad blocks: deciding that one is bad, listing them, and putting good data in their place. */
#include <endian.h>
#include <fcntl.h>
#include <inttypes.h>

#include "fop/cache_lease.h"
#include "graph/own_files.h"
#include "xlators/features/bitrot/bitrot.h"

#define CAPABILITY_XATTR "security.capability"

enum {
    LISTED_FILES_MAX = 256,
    UNFILED_MAX = 4096,
    CAPABILITY_BYTES_MAX = 64,
};

static uint64_t with_state(uint64_t slot, enum slot_state state)
{
    return (slot & ~(uint64_t)SLOT_STATE_MASK) | state;
}

/* After a restart, a read or a scrub notes an unfiled one again. */
void damage_note(struct bitrot *bitrot, const gfid_t *gfid)
{
    char name[UUID_TEXT_SIZE];
    AUTO_FD fd = env_openat(bitrot->bad_dir, gfid_format(gfid, name),
                            O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    HOLD(&bitrot->mutex);
    void *unfiled = map_get(&bitrot->unfiled, gfid, sizeof(*gfid));
    if (fd >= 0 && unfiled)
        map_remove(&bitrot->unfiled, unfiled);
    gfid_t *added = fd < 0 && bitrot->unfiled.count < UNFILED_MAX
                        ? map_put(&bitrot->unfiled, gfid, sizeof(*gfid))
                        : NULL;
    if (added)
        *added = *gfid;
    bitrot->bad_notes++;
}

/* --- judging ---------------------------------------------------------------------------------- */

bool block_matches(int fd, uint64_t block, uint64_t slot)
{
    struct chunk chunk = { .fd = fd, .first = block, .wanted = 1 };

    chunk_hash(&chunk);
    return chunk.found[0] && slot_matches(slot, chunk.found[0]);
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
    AUTO_FD direct = handle_open(&bitrot->home, &backing->gfid, O_RDONLY | O_DIRECT);
    const bool is_good = !size_spoils(backing, block) && block_matches(backing->fd, block, slot) &&
                         (direct < 0 || block_matches(direct, block, slot));
    const uint64_t judged = with_state(slot, is_good ? SLOT_SIGNED : SLOT_BAD);
    if (judged != slot && !is_good) {
        log_error(bitrot->xl, 0, "block %" PRIu64 " of gfid %s does not match its checksum", block,
                  gfid_format(&backing->gfid, gfid));
        count_add(&bitrot->detected, 1);
    }
    if (!is_good)
        damage_note(bitrot, &backing->gfid);
    if (judged != slot) {
        const bool was_dirty = backing->sums->is_dirty;
        ret = sums_put(backing, block, 1, &judged) ?: sums_keep_verdicts(backing, was_dirty);
    }
    if (ret < 0)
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
}

static int blocks_list(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct listing *listing = arg;
    uint64_t slots[CHUNK_BLOCKS];
    unsigned found = 0;
    int count = 0;

    (void)bitrot;
    if (backing->st.st_nlink < 2) /* only a handle: it is deleted, but still open */
        return 0;
    for (uint64_t first = 0; found < listing->blocks_each &&
                             (count = sums_get(backing->sums, first, CHUNK_BLOCKS, slots)) > 0;
         first += CHUNK_BLOCKS)
        for (int i = 0; i < count && found < listing->blocks_each; i++)
            if (slot_state(slots[i]) == SLOT_BAD) {
                writer_gfid(listing->out, &backing->gfid);
                writer_u64(listing->out, first + (uint64_t)i);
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
        if (ret == -EIO) { /* its size is wrong, and the disk has no room for the marks */
            writer_gfid(out, &listing->gfid);
            writer_u64(out, 0);
        }
        if (ret == -ENOENT)
            hop(pool_default(), index_remove, listing);
        damaged -= ret == 0 || ret == -ENOENT;
    }
    return listing->ret ?: (int)damaged;
}

/* --- repair ----------------------------------------------------------------------------------- */

struct repair {
    uint64_t block;
    const void *data;
    uint32_t bytes;
    bool is_current;
    bool cuts, has_written;
};

/* Only a current replica knows where the file ends. It may have been cut itself, so more goes only
 * if the checksum agrees, or if no checksum says that there was data. slots: this block's and the
 * next one's. */
static bool ends_file(const struct stat *st, const struct repair *repair, const uint64_t slots[2],
                      bool matches)
{
    const uint64_t offset = repair->block * BITROT_BLOCK_BYTES, size = (uint64_t)st->st_size;

    if (!repair->is_current || repair->bytes == BITROT_BLOCK_BYTES ||
        size <= offset + repair->bytes)
        return false;
    const bool may_end = repair->bytes > 0 || slots[0] == SLOT_BAD;
    if (size <= offset + BITROT_BLOCK_BYTES)
        return may_end || offset == 0;
    return may_end && (matches || slots[1] == SLOT_BAD);
}

int slots_clear_from(struct backing *backing, uint64_t first)
{
    static const uint64_t none[CHUNK_BLOCKS];
    uint64_t slots[CHUNK_BLOCKS];
    int ret = 0, count = 0;

    for (; ret == 0 && (count = sums_get(backing->sums, first, CHUNK_BLOCKS, slots)) > 0;
         first += CHUNK_BLOCKS)
        ret = sums_put(backing, first, (unsigned)count, none);
    return ret ?: count;
}

/* Without a cut the size stays, unless the data needs more. */
static int block_write(int fd, const struct backing *backing, const void *arg)
{
    const struct repair *repair = arg;
    const struct stat *st = &backing->st;
    const uint64_t offset = repair->block * BITROT_BLOCK_BYTES, size = (uint64_t)st->st_size;
    const uint64_t end = offset + repair->bytes;
    const size_t own = MIN(size - MIN(size, offset), BITROT_BLOCK_BYTES);
    AUTO_FREE char *padded = calloc(1, BITROT_BLOCK_BYTES);
    size_t bytes = repair->bytes;

    if (!padded)
        return -ENOMEM;
    memcpy(padded, repair->data, bytes);
    while (!repair->is_current && bytes > 0 && padded[bytes - 1] == 0)
        bytes--;
    if (without_trailing_zeros(padded, bytes) == 0 &&
        env_fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, BITROT_BLOCK_BYTES) ==
            0)
        return repair->cuts || (bytes > 0 && end > size) ? env_ftruncate(fd, end) : 0;
    return file_write_at(fd, padded, MAX(bytes, own), offset)
               ?: (repair->cuts ? env_ftruncate(fd, end) : 0);
}

int backing_mend(const struct backing *backing, mend_fn *fn, const void *arg)
{
    const struct timespec times[2] = { backing->st.st_atim, backing->st.st_mtim };
    char capability[CAPABILITY_BYTES_MAX];
    const ssize_t kept = env_fgetxattr(backing->fd, CAPABILITY_XATTR, capability,
                                       sizeof(capability));
    AUTO_FD fd = handle_open(backing->home, &backing->gfid, O_WRONLY);
    int ret = fd < 0 ? fd : fn(fd, backing, arg);

    if (kept > 0)
        ret = env_fsetxattr(backing->fd, CAPABILITY_XATTR, capability, (size_t)kept, 0) ?: ret;
    return ret ?: env_utimensat(fd, "", times, AT_EMPTY_PATH) ?: env_fsync(fd, false);
}

static int block_repair(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct repair *repair = arg;
    const uint64_t repaired = slot_of_data(repair->data, repair->bytes);
    char text[UUID_TEXT_SIZE];
    uint64_t slots[2];
    int ret = sums_get(backing->sums, repair->block, ARRAY_SIZE(slots), slots);
    const uint64_t slot = slots[0];

    if (ret < 0 || slot_state(slot) != SLOT_BAD)
        return ret < 0 ? ret : -EALREADY;
    const bool matches = slot != SLOT_BAD && slot_matches(slot, repaired);
    const bool cuts = ends_file(&backing->st, repair, slots, matches);
    if (!repair->is_current && !matches)
        return -EBADMSG;
    if (has_unmarked(backing->sums) && repair->block >= backing->sums->unmarked_first)
        return -EAGAIN; /* the file must not grow over blocks that have no mark */
    const bool keeps_size = has_unmarked(backing->sums) && !cuts;
    const uint64_t end = repair->block * BITROT_BLOCK_BYTES + repair->bytes;
    ret = keeps_size ? 0 : size_release(backing, end);
    repair->cuts = cuts;
    repair->has_written = true;
    ret = ret ?: backing_mend(backing, block_write, repair)
              ?: (cuts ? slots_clear_from(backing, repair->block + 1) : 0)
              ?: sums_put(backing, repair->block, 1, &repaired)
              ?: (backing->sums->kind == SUMS_TABLE ? sums_settle(backing) : sums_sync(backing));
    if (ret == 0)
        log_info(bitrot->xl, 0, "block %" PRIu64 " of gfid %s was repaired from a replica",
                 repair->block, gfid_format(&backing->gfid, text));
    return ret;
}

/* Clients may have cached the damaged size. */
static struct dict *change_notice(const gfid_t *gfid)
{
    AUTO(dict) notice = dict_new();

    return notice && dict_set_gfid(notice, CACHE_CHANGED_KEY, gfid) == 0 ? TAKE(notice) : NULL;
}

static int block_of(const struct dict *request, struct bitrot_block *ret_block)
{
    const struct dict_value *which = dict_get(request, BITROT_BLOCKS_KEY);

    if (!which || !which->data || which->bytes != sizeof(*ret_block))
        return -EINVAL;
    memcpy(ret_block, which->data, sizeof(*ret_block));
    return 0;
}

int damage_restore_size(struct bitrot *bitrot, const struct dict *request, struct ipc_reply *out)
{
    struct bitrot_block block;
    bool is_restored = false;

    if (block_of(request, &block) < 0)
        return -EINVAL;
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &block.gfid);
    AUTO(dict) notice = change_notice(&block.gfid);
    const int ret = inode && notice ? watched_run(bitrot, inode, size_restore, &is_restored)
                                    : -ENOMEM;
    if (is_restored)
        out->xdata = TAKE(notice);
    HOLD(&bitrot->mutex);
    bitrot->progress.repaired += ret == 0 && is_restored;
    return ret ?: is_restored ? 0 : -EALREADY;
}

int damage_repair(struct bitrot *bitrot, const struct dict *request, struct ipc_reply *out)
{
    const struct dict_value *data = dict_get(request, BITROT_DATA_KEY);
    struct bitrot_block block;

    if (block_of(request, &block) < 0 ||
        (data && (!data->data || data->bytes > BITROT_BLOCK_BYTES)))
        return -EINVAL;
    struct repair repair = { .block = be64toh(block.number),
                             .data = data ? data->data : "",
                             .bytes = data ? data->bytes : 0,
                             .is_current = dict_get(request, BITROT_IS_CURRENT_KEY) };
    if (repair.block > INT64_MAX / BITROT_BLOCK_BYTES)
        return -EINVAL;
    AUTO(inode) inode = inode_get(bitrot->xl->graph->inodes, &block.gfid);
    AUTO(dict) notice = change_notice(&block.gfid);
    const int ret = inode && notice ? watched_run(bitrot, inode, block_repair, &repair) : -ENOMEM;
    if (repair.has_written)
        out->xdata = TAKE(notice);
    if (ret == 0)
        signer_note(bitrot, &block.gfid); /* for its size */
    HOLD(&bitrot->mutex);
    bitrot->progress.repaired += ret == 0;
    return ret == -EALREADY ? 0 : ret;
}
