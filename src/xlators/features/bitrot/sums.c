/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/features/bitrot/sums.h"

#include <endian.h>
#include <errno.h>
#include <stdio.h>

#include "brick/own_files.h"
#include "core/env_fs.h"

#define FOREIGN_XATTR "trusted.bit-rot.version"

/* --- slots ------------------------------------------------------------------------------------ */

int sums_get(const struct sums *sums, uint64_t first, unsigned count, uint64_t *slots)
{
    const struct iovec iov = { slots, count * sizeof(*slots) };

    assert(sums->kind != SUMS_UNKNOWN && count <= SCAN_BLOCKS);
    memset(slots, 0, iov.iov_len);
    if (sums->kind == SUMS_INLINE && first == 0)
        slots[0] = sums->value;
    if (sums->kind != SUMS_TABLE)
        return sums->kind == SUMS_INLINE && first == 0;
    const uint64_t stored = MIN(sums->length - MIN(sums->length, first), count);
    ssize_t bytes = stored ? env_preadv(sums->fd, &iov, 1, sums_offset_of(first)) : 0;
    if (bytes > 0 && (size_t)bytes < stored * sizeof(*slots))
        bytes = env_readv_rest(sums->fd, &iov, 1, sums_offset_of(first), (size_t)bytes, 0);
    for (unsigned i = 0; i < count; i++) {
        slots[i] = slot_of_stored(slots[i], first + i < sums->zeros_end);
        if (sums->is_void && slot_state(slots[i]) != SLOT_BAD)
            slots[i] = SLOT_UNSIGNED;
        if (first + i < sums->unmarked_end && first + i >= sums->unmarked_first &&
            slot_state(slots[i]) < SLOT_SIGNED)
            slots[i] = SLOT_BAD;
    }
    return (int)(bytes < 0 ? bytes : (ssize_t)stored);
}

uint64_t sums_skip(const struct sums *sums, uint64_t block)
{
    if (sums->length <= block + SCAN_BLOCKS)
        return block;
    return MIN(sums_find_stored(sums->fd, block), sums->length);
}

void sums_trim(struct sums *sums, uint64_t first)
{
    uint64_t slots[CHUNK_BLOCKS], length = MAX(first, sums->zeros_end);

    if (sums->kind != SUMS_TABLE || sums->is_read_only)
        return;
    for (first = length; first < sums->length; first = sums_skip(sums, first + CHUNK_BLOCKS)) {
        const int count = sums_get(sums, first, CHUNK_BLOCKS, slots);
        if (count < 0)
            return;
        for (int i = 0; i < count; i++)
            length = slots[i] ? first + (uint64_t)i + 1 : length;
    }
    if (length < sums->length && env_ftruncate(sums->fd, sums_offset_of(length)) == 0)
        sums->length = length;
}

static int slots_write(int fd, uint64_t first, unsigned count, const uint64_t *slots)
{
    uint64_t stored[CHUNK_BLOCKS];

    assert(count <= CHUNK_BLOCKS);
    for (unsigned i = 0; i < count; i++)
        stored[i] = htobe64(slots[i] ?: STORED_UNSIGNED);
    return file_write_at(fd, stored, count * sizeof(*stored), sums_offset_of(first));
}

int sums_touch(const struct sums *sums, uint64_t first, unsigned count, const uint64_t *slots)
{
    assert(sums->kind == SUMS_TABLE && !sums->is_read_only);
    return slots_write(sums->fd, first, count, slots);
}

/* Mixed with the token, a damaged word is unlikely to name blocks that the table has. */
static uint64_t pending_mask(const struct sums *sums)
{
    return sums->value & ~UINT64_C(1);
}

static int header_write(const struct sums *sums, struct removal removal)
{
    const uint64_t blocks = removal.first << 33 | (removal.end & UINT32_MAX) << 1;
    const struct sums_header header = { htobe64(sums->value),
                                        htobe64(blocks ? blocks ^ pending_mask(sums) : 0) };

    return file_write_at(sums->fd, &header, sizeof(header), 0);
}

static struct removal removal_of(const struct sums *table, const struct sums_header *header)
{
    const uint64_t blocks = be64toh(header->pending) ^ pending_mask(table);
    const uint64_t first = blocks >> 33, end = blocks >> 1 & UINT32_MAX;

    if (!header->pending || sums_names_run(header) || first >= end)
        return (struct removal){ 0 };
    if (end == UINT32_MAX)
        return (struct removal){ first, UINT64_MAX };
    return end <= table->length ? (struct removal){ first, end } : (struct removal){ 0 };
}

static int anchor_write(const struct backing *backing, const struct sums *sums)
{
    const struct sums_anchor anchor = { htobe32(backing->home->generation),
                                        htobe32(sums->kind),
                                        htobe64(backing->st.st_ino ^ backing->home->salt),
                                        htobe64(sums->value),
                                        htobe64(sums->has_size ? sums->size : UINT64_MAX),
                                        htobe64(sums->zeros_end) };
    const ssize_t bytes = sums->has_size ? SUMS_SIZED_ANCHOR_BYTES : SUMS_SHORT_ANCHOR_BYTES;

    assert(sums->has_size || sums->size == 0);
    return env_fsetxattr(backing->fd, SUMS_XATTR, &anchor,
                         sums->zeros_end ? sizeof(anchor) : (size_t)bytes, 0);
}

void sums_forget(struct sums_home *home, struct sums *sums)
{
    if (sums->kind == SUMS_TABLE) {
        env_close(sums->fd);
        home->open--;
    }
    *sums = (struct sums){ .kind = SUMS_UNKNOWN };
}

static void table_adopt(struct backing *backing, const struct sums *table)
{
    sums_forget(backing->home, backing->sums);
    *backing->sums = *table;
    backing->home->open++;
}

/* A crash must neither lose an inline slot nor bring it back when it is outdated. */
static int table_create(struct backing *backing)
{
    const struct sums before = *backing->sums;
    struct sums table = { .kind = SUMS_TABLE,
                          .length = before.kind == SUMS_INLINE,
                          .has_size = before.has_size,
                          .size = before.size };
    char path[SUMS_PATH_SIZE], dir[3];

    snprintf(dir, sizeof(dir), "%02x", backing->gfid.bytes[0]);
    (void)!env_mkdirat(backing->home->dir, dir, 0700); /* the open tells */
    env_random(&table.value, sizeof(table.value));
    AUTO_FD fd = table.fd = env_openat(backing->home->dir, sums_table_path(&backing->gfid, path),
                                       O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    int ret = fd < 0 ? fd : header_write(&table, table.removal);
    if (ret == 0 && before.kind == SUMS_INLINE)
        ret = slots_write(fd, 0, 1, &before.value) ?: env_fsync(fd, false);
    ret = ret ?: anchor_write(backing, &table);
    if (ret < 0)
        return ret;
    fd = -1;
    table_adopt(backing, &table);
    return before.kind == SUMS_INLINE ? env_fsync(backing->fd, false) : 0;
}

/* -EAGAIN: a slot in that range is not stored. */
static int stored_check(const struct sums *sums, uint64_t first, uint64_t end)
{
    uint64_t stored[SCAN_BLOCKS];

    for (; first < end; first += SCAN_BLOCKS) {
        const size_t count = MIN(end - first, SCAN_BLOCKS), wanted = count * sizeof(*stored);
        const ssize_t bytes = file_read_at(sums->fd, stored, wanted, sums_offset_of(first));
        if (bytes != (ssize_t)wanted)
            return bytes < 0 ? (int)bytes : -EAGAIN;
        for (size_t i = 0; i < count; i++)
            if (stored[i] == 0)
                return -EAGAIN;
    }
    return 0;
}

int sums_sign_holes(struct backing *backing, uint64_t first, uint64_t end)
{
    struct sums *sums = backing->sums;

    assert(first < end && !sums->is_read_only && !sums->has_wrong_size);
    if (end <= sums->zeros_end)
        return 0;
    int ret = sums->kind == SUMS_TABLE ? 0 : table_create(backing);
    struct sums raised = *sums;
    raised.zeros_end = end;
    raised.length = MAX(sums->length, end);
    ret = ret ?: stored_check(sums, sums->zeros_end, first) ?: env_fsync(backing->fd, false)
              ?: sums_sync(backing) ?: anchor_write(backing, &raised);
    if (ret == 0)
        *sums = raised;
    return ret;
}

int sums_unsign_holes(struct backing *backing, uint64_t first)
{
    struct sums lowered = *backing->sums;

    if (first >= lowered.zeros_end)
        return 0;
    lowered.zeros_end = first;
    const int ret = anchor_write(backing, &lowered) ?: env_fsync(backing->fd, false);
    if (ret == 0)
        *backing->sums = lowered;
    return ret;
}

int sums_cut(struct backing *backing, uint64_t first)
{
    struct sums *sums = backing->sums;

    if (sums->kind != SUMS_TABLE || first >= sums->length)
        return 0;
    if (sums->is_read_only)
        return -EROFS;
    const int ret = sums_unsign_holes(backing, first)
                        ?: env_ftruncate(sums->fd, sums_offset_of(first));
    if (ret == 0)
        sums->length = first;
    return ret;
}

int sums_put(struct backing *backing, uint64_t first, unsigned count, const uint64_t *slots)
{
    struct sums *sums = backing->sums;
    int ret = 0;

    if (sums->is_read_only)
        return -EROFS;
    if (sums->kind != SUMS_TABLE && first + count == 1 &&
        (sums->kind == SUMS_INLINE || backing->st.st_size <= BITROT_BLOCK_BYTES) &&
        slot_state(slots[0]) != SLOT_SETTLING) {
        const struct sums small = {
            .kind = SUMS_INLINE, .value = slots[0], .has_size = sums->has_size, .size = sums->size
        };
        ret = anchor_write(backing, &small);
        if (ret == 0)
            *sums = small;
        return ret;
    }
    ret = sums->kind == SUMS_TABLE ? 0 : table_create(backing);
    if (ret < 0)
        return ret;
    sums->length = MAX(sums->length, first + count);
    return slots_write(sums->fd, first, count, slots);
}

int sums_sync(const struct backing *backing)
{
    const bool is_table = backing->sums->kind == SUMS_TABLE;

    return env_fsync(is_table ? backing->sums->fd : backing->fd, is_table);
}

int sums_announce(struct backing *backing, struct removal removal)
{
    assert(backing->sums->kind == SUMS_TABLE && removal.first < REMOVABLE_BLOCKS_MAX);
    assert(removal.end <= REMOVABLE_BLOCKS_MAX || removal.end == UINT64_MAX);
    const int ret = header_write(backing->sums, removal);
    if (ret == 0)
        backing->sums->removal = removal;
    return ret ?: sums_sync(backing);
}

int sums_record_size(struct backing *backing)
{
    struct sums sized = *backing->sums;

    if (sized.kind == SUMS_NONE || sized.has_size)
        return 0;
    sized.has_size = true;
    sized.size = (uint64_t)backing->st.st_size;
    const int ret = env_fsync(backing->fd, true) ?: anchor_write(backing, &sized);
    if (ret == 0)
        *backing->sums = sized;
    return ret;
}

int sums_forget_size(struct backing *backing)
{
    struct sums unsized = *backing->sums;

    if (!unsized.has_size)
        return 0;
    assert(!has_unmarked(&unsized));
    unsized.has_size = false;
    unsized.size = 0;
    const int ret = anchor_write(backing, &unsized) ?: env_fsync(backing->fd, false);
    if (ret == 0)
        *backing->sums = unsized;
    return ret;
}

int sums_drop(struct backing *backing)
{
    int ret = env_fremovexattr(backing->fd, SUMS_XATTR);

    sums_forget(backing->home, backing->sums);
    backing->sums->kind = SUMS_NONE;
    return ret < 0 && ret != -ENODATA ? ret : env_fsync(backing->fd, false);
}

/* --- loading ---------------------------------------------------------------------------------- */

/* What was known to be bad stays so. */
static int table_reset(struct backing *backing)
{
    const struct sums *sums = backing->sums;
    uint64_t slots[CHUNK_BLOCKS];
    int count;

    for (uint64_t first = 0; (count = sums_get(sums, first, CHUNK_BLOCKS, slots)) > 0;
         first = sums_skip(sums, first + CHUNK_BLOCKS)) {
        bool changes = false;
        for (int i = 0; i < count; i++)
            if (slots[i] && slot_state(slots[i]) != SLOT_BAD) {
                slots[i] = SLOT_UNSIGNED;
                changes = true;
            }
        int ret = changes ? slots_write(sums->fd, first, (unsigned)count, slots) : 0;
        if (ret < 0)
            return ret;
    }
    backing->was_reset = true;
    return count;
}

/* For a table that names a run. Its slots hold only if nothing unsynced has been lost since. */
static int table_upgrade(struct backing *backing, uint64_t run)
{
    const bool has_crashed = run != backing->home->run;

    if (backing->sums->is_read_only) {
        backing->sums->is_void = has_crashed;
        return 0;
    }
    return (has_crashed ? table_reset(backing) : env_fsync(backing->fd, false))
               ?: sums_sync(backing) ?: sums_announce(backing, (struct removal){ 0 });
}

static int table_load(struct backing *backing, struct sums table)
{
    char path[SUMS_PATH_SIZE];
    struct sums_header header = { 0 };
    struct stat st;

    if (backing->home->dir < 0)
        return 0;
    AUTO_FD fd = env_openat(backing->home->dir, sums_table_path(&backing->gfid, path),
                            O_RDWR | O_CLOEXEC, 0);
    const bool is_read_only = fd == -EROFS;
    if (is_read_only)
        fd = env_openat(backing->home->dir, path, O_RDONLY | O_CLOEXEC, 0);
    const ssize_t bytes = fd < 0 ? fd : file_read_at(fd, &header, sizeof(header), 0);

    if (bytes < 0 && bytes != -ENOENT)
        return (int)bytes;
    if (bytes != sizeof(header) || be64toh(header.token) != table.value)
        return 0;
    const int ret = env_fstat(fd, &st);
    if (ret < 0)
        return ret;
    table.length = MAX(((uint64_t)st.st_size - sizeof(header)) / sizeof(uint64_t), table.zeros_end);
    table.fd = TAKE_FD(fd);
    table.removal = removal_of(&table, &header);
    table.is_read_only = is_read_only;
    table_adopt(backing, &table);
    return sums_names_run(&header) ? table_upgrade(backing, be64toh(header.pending)) : 0;
}

static int sums_load(struct backing *backing)
{
    struct sums_anchor anchor = { 0 };
    const ssize_t bytes = env_fgetxattr(backing->fd, SUMS_XATTR, &anchor, sizeof(anchor));

    backing->sums->kind = SUMS_NONE;
    backing->has_foreign = env_fgetxattr(backing->fd, FOREIGN_XATTR, NULL, 0) > 0;
    if (bytes < 0 && bytes != -ENODATA && bytes != -ERANGE)
        return (int)bytes;
    if (bytes < SUMS_SHORT_ANCHOR_BYTES ||
        be32toh(anchor.generation) != backing->home->generation ||
        be64toh(anchor.inode) != (backing->st.st_ino ^ backing->home->salt))
        return 0;
    if (backing->has_foreign && believes_foreign(backing->home)) { /* it has been served since */
        const int ret = sums_drop(backing);
        return ret == -EROFS ? 0 : ret;
    }
    const bool has_size = sums_anchor_has_size(&anchor, bytes);
    const struct sums stored = { .kind = be32toh(anchor.kind),
                                 .value = be64toh(anchor.value),
                                 .zeros_end = MIN(be64toh(anchor.zeros_end),
                                                  INT64_MAX / BITROT_BLOCK_BYTES),
                                 .has_size = has_size,
                                 .size = has_size ? be64toh(anchor.size) : 0 };
    if (stored.kind == SUMS_INLINE && !stored.zeros_end)
        *backing->sums = stored;
    return stored.kind == SUMS_TABLE ? table_load(backing, stored) : 0;
}

int backing_open(struct backing *backing)
{
    sums_forget(backing->home, backing->sums);
    backing->fd = handle_open(backing->home, &backing->gfid, O_RDONLY);
    int ret = backing->fd < 0 ? backing->fd : env_fstat(backing->fd, &backing->st);
    ret = ret ?: sums_load(backing);
    if (ret < 0)
        sums_forget(backing->home, backing->sums);
    return ret;
}

void backing_close(struct backing *backing)
{
    if (backing->fd >= 0)
        env_close(TAKE_FD(backing->fd));
}
