/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/sums_format.h"

#include "core/env_fs.h"
#include "core/env_fs_sums.h"

enum anchor_kind {
    ANCHOR_INLINE = OLD_TABLE + 1,
    ANCHOR_TABLE,
    ANCHOR_PARTIAL,
};

static int old_decode(struct reader *r, uint64_t kind, struct old_sums *old)
{
    if (kind != OLD_NONE && kind != OLD_INLINE && kind != OLD_TABLE)
        return -EBADMSG;
    old->kind = kind;
    if (reader_u64(r, &old->zeros_end) < 0)
        old->zeros_end = 0;
    old->zeros_end = MIN(old->zeros_end, INT64_MAX / SPAN_BYTES);
    return kind != OLD_TABLE && old->zeros_end ? -EBADMSG : 0;
}

static int partial_decode(struct reader *r, struct sums_anchor *anchor)
{
    uint64_t kind;

    if (reader_u64(r, &anchor->covered) < 0 || reader_u64(r, &kind) < 0 ||
        reader_u64(r, &anchor->old.value) < 0 || anchor->covered % SPAN_BLOCKS != 0 ||
        anchor->covered > INT64_MAX / SUM_BLOCK_BYTES)
        return -EBADMSG;
    return old_decode(r, kind, &anchor->old);
}

int sums_anchor_decode(const void *data, size_t bytes, struct sums_anchor *ret_anchor)
{
    struct reader r = reader_of((void *)(uintptr_t)data, bytes);
    struct sums_anchor *anchor = ret_anchor;
    uint32_t kind;

    *anchor = (struct sums_anchor){ 0 };
    if (reader_u32(&r, &anchor->generation) < 0 || reader_u32(&r, &kind) < 0 ||
        reader_u64(&r, &anchor->inode) < 0 || reader_u64(&r, &anchor->run) < 0)
        return -EBADMSG;
    anchor->has_size = reader_u64(&r, &anchor->size) == 0 && anchor->size <= INT64_MAX;
    anchor->size = anchor->has_size ? anchor->size : 0;
    if (kind == OLD_INLINE || kind == OLD_TABLE) {
        anchor->old.value = anchor->run;
        anchor->run = SUMS_RUN_CLOSED;
        return old_decode(&r, kind, &anchor->old);
    }
    if (kind == ANCHOR_PARTIAL)
        return partial_decode(&r, anchor);
    anchor->covered = SUMS_COVER_ALL;
    anchor->is_inline = kind == ANCHOR_INLINE;
    for (unsigned i = 0; anchor->is_inline && i < SPAN_BLOCKS; i++)
        if (reader_u32(&r, &anchor->sums[i]) < 0)
            anchor->sums[i] = 0;
    return kind == ANCHOR_INLINE || kind == ANCHOR_TABLE ? 0 : -EBADMSG;
}

size_t sums_anchor_encode(const struct sums_anchor *anchor, uint8_t data[SUMS_ANCHOR_BYTES_MAX])
{
    struct writer w = writer_into(data, SUMS_ANCHOR_BYTES_MAX);
    const bool is_partial = anchor->covered != SUMS_COVER_ALL;
    unsigned count = anchor->is_inline ? SPAN_BLOCKS : 0;

    assert(!is_partial || !anchor->is_inline);
    writer_u32(&w, anchor->generation);
    writer_u32(&w, is_partial ? ANCHOR_PARTIAL : anchor->is_inline ? ANCHOR_INLINE : ANCHOR_TABLE);
    writer_u64(&w, anchor->inode);
    writer_u64(&w, anchor->run);
    writer_u64(&w, anchor->has_size ? anchor->size : UINT64_MAX);
    while (count > 0 && anchor->sums[count - 1] == 0)
        count--;
    for (unsigned i = 0; i < count; i++)
        writer_u32(&w, anchor->sums[i]);
    if (is_partial) {
        writer_u64(&w, anchor->covered);
        writer_u64(&w, anchor->old.kind);
        writer_u64(&w, anchor->old.value);
        writer_u64(&w, anchor->old.zeros_end);
    }
    assert(!w.on_heap);
    return w.used;
}

int sums_anchor_read(int fd, struct sums_anchor *ret_anchor)
{
    uint8_t data[SUMS_ANCHOR_BYTES_MAX];
    const ssize_t bytes = env_fgetxattr(fd, SUMS_XATTR, data, sizeof(data));

    if (bytes < 0)
        return bytes == -ERANGE ? -ENODATA : (int)bytes;
    return sums_anchor_decode(data, (size_t)bytes, ret_anchor) < 0 ? -ENODATA : 0;
}

int sums_anchor_write(int fd, const struct sums_anchor *anchor)
{
    uint8_t data[SUMS_ANCHOR_BYTES_MAX];

    return env_fsetxattr(fd, SUMS_XATTR, data, sums_anchor_encode(anchor, data), 0);
}

int sums_read(const struct sums_anchor *anchor, int table, uint64_t first, size_t count,
              uint32_t *ret_sums)
{
    const struct iovec iov = { ret_sums, count * sizeof(*ret_sums) };
    const uint64_t offset = first * sizeof(*ret_sums);

    assert(count == 0 || first + count <= anchor->covered);
    memset(ret_sums, 0, iov.iov_len);
    if (anchor->is_inline || count == 0) {
        for (size_t i = 0; i < count && first + i < SPAN_BLOCKS; i++)
            ret_sums[i] = anchor->sums[first + i];
        return 0;
    }
    ssize_t bytes = env_read_table(table, &iov, offset);
    if (bytes > 0 && (size_t)bytes < iov.iov_len)
        bytes = env_readv_rest(table, &iov, 1, offset, (size_t)bytes, 0);
    for (size_t i = 0; i < count; i++)
        ret_sums[i] = be32toh(ret_sums[i]);
    return (int)MIN(bytes, 0);
}

uint64_t sums_find_data(int fd, uint64_t unit_bytes, uint64_t unit)
{
    const int64_t data = env_lseek(fd, (int64_t)(unit * unit_bytes), SEEK_DATA);

    if (data < 0)
        return data == -ENXIO ? UINT64_MAX : unit;
    return (uint64_t)data / unit_bytes;
}
