/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Puts the data that the heal daemon sends in the place of bad blocks. */
#include <endian.h>
#include <fcntl.h>
#include <inttypes.h>

#include "brick/own_files.h"
#include "core/env_extents.h"
#include "fop/cache_lease.h"
#include "fop/holes.h"
#include "xlators/features/bitrot/bitrot.h"

#define CAPABILITY_XATTR "security.capability"

enum {
    CAPABILITY_BYTES_MAX = 64,
    PAGE_BYTES = 4096,
};

struct repair {
    uint64_t block;
    const void *data;
    uint32_t bytes;
    bool is_current, keeps_end;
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
    const uint64_t none = SLOT_UNSIGNED;

    return backing->sums->kind == SUMS_INLINE && first == 0 ? sums_put(backing, 0, 1, &none)
                                                            : sums_cut(backing, first);
}

/* Pages of zeros that the file has as holes stay so. The last page may extend the file. */
static int pages_write(int fd, const char *data, size_t bytes, uint64_t offset, size_t own)
{
    int ret = 0;

    for (size_t at = 0; at < bytes && ret == 0; at += PAGE_BYTES) {
        const size_t count = MIN(bytes - at, PAGE_BYTES);
        const int64_t start = (int64_t)(offset + at);
        const bool may_skip = is_zeros(data + at, count) && (bytes <= own || at + count < bytes);
        const int64_t found = may_skip ? env_lseek(fd, start, SEEK_DATA) : start;
        if (found != -ENXIO && found < start + (int64_t)count)
            ret = file_write_at(fd, data + at, count, offset + at);
    }
    return ret;
}

/* What the block had allocated stays reserved, if the disk lets it. */
static int block_empty(int fd, uint64_t offset)
{
    const uint64_t end = offset + BITROT_BLOCK_BYTES;
    struct env_extent held[BITROT_BLOCK_BYTES / PAGE_BYTES];
    const int count = env_extents(fd, offset, held, ARRAY_SIZE(held));
    const int ret = env_fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset,
                                  BITROT_BLOCK_BYTES);

    for (int i = 0; ret == 0 && i < count && held[i].offset < end; i++)
        (void)!env_fallocate(fd, FALLOC_FL_KEEP_SIZE, held[i].offset,
                             MIN(held[i].bytes, end - held[i].offset));
    return ret;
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
    if (without_trailing_zeros(padded, bytes) == 0 && block_empty(fd, offset) == 0)
        return repair->cuts || (bytes > 0 && end > size) ? env_ftruncate(fd, end) : 0;
    return pages_write(fd, padded, MAX(bytes, own), offset, own)
               ?: (repair->cuts ? env_ftruncate(fd, end) : 0);
}

int backing_mend(struct backing *backing, mend_fn *fn, const void *arg)
{
    const struct timespec times[2] = { backing->st.st_atim, backing->st.st_mtim };
    char capability[CAPABILITY_BYTES_MAX];
    const ssize_t kept = env_fgetxattr(backing->fd, CAPABILITY_XATTR, capability,
                                       sizeof(capability));
    AUTO_FD fd = handle_open(backing->home, &backing->gfid, O_WRONLY);
    int ret = fd < 0 ? fd : fn(fd, backing, arg);

    backing->was_written = true;
    if (kept > 0)
        ret = env_fsetxattr(backing->fd, CAPABILITY_XATTR, capability, (size_t)kept, 0) ?: ret;
    return ret ?: env_utimensat(fd, "", times, AT_EMPTY_PATH) ?: env_fsync(fd, false);
}

/* Without a recorded size, a block with intact data may be bad because the disk has added to it. */
static bool may_have_wrong_end(const struct backing *backing, const struct repair *repair)
{
    const size_t bytes = without_trailing_zeros(repair->data, repair->bytes);

    if (backing->sums->has_size)
        return backing->sums->size != (uint64_t)backing->st.st_size;
    AUTO_FREE char *own = malloc(bytes + 1);
    return !own || (file_read_at(backing->fd, own, bytes, repair->block * BITROT_BLOCK_BYTES) ==
                        (ssize_t)bytes &&
                    memcmp(own, repair->data, bytes) == 0);
}

static int block_repair(struct bitrot *bitrot, struct backing *backing, void *arg)
{
    struct repair *repair = arg;
    char text[UUID_TEXT_SIZE];
    uint64_t slots[2];
    int ret = sums_get(backing->sums, repair->block, ARRAY_SIZE(slots), slots);
    const uint64_t slot = slots[0];

    if (ret < 0 || slot_state(slot) != SLOT_BAD)
        return ret < 0                                                      ? ret
               : damage_unrecorded(bitrot, &backing->gfid) == repair->block ? -EIO
                                                                            : -EALREADY;
    uint64_t repaired = slot_of_data(repair->data, repair->bytes);
    AUTO_FREE void *spliced = repair->is_current || slot == SLOT_BAD || slot_matches(slot, repaired)
                                  ? NULL
                                  : block_splice(backing->fd, repair->block, slot, repair->data,
                                                 repair->bytes);
    if (spliced) {
        repair->data = spliced;
        repair->bytes = (uint32_t)without_trailing_zeros(spliced, BITROT_BLOCK_BYTES);
        repaired = slot_of_data(spliced, BITROT_BLOCK_BYTES);
    }
    const bool matches = slot != SLOT_BAD && slot_matches(slot, repaired);
    const bool cuts = ends_file(&backing->st, repair, slots, matches);
    if (!repair->is_current &&
        (!matches || (repair->keeps_end && may_have_wrong_end(backing, repair))))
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
              ?: sums_sync(backing);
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
                             .is_current = dict_get(request, BITROT_IS_CURRENT_KEY),
                             .keeps_end = dict_get(request, BITROT_KEEPS_END_KEY) };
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
