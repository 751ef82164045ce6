/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A restored file is signed anew on every replica, so it must not bring rot along. */
#include "restore/checksums.h"

#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "brick/sums_format.h"
#include "fop/bitrot.h"

static int block_verify(int fd, uint64_t block, uint64_t slot)
{
    static char data[BITROT_BLOCK_BYTES];

    if (slot_state(slot) < SLOT_SIGNED)
        return 0;
    const ssize_t bytes = pread(fd, data, sizeof(data), (off_t)(block * BITROT_BLOCK_BYTES));
    if (bytes < 0)
        return -errno;
    return slot_matches(slot, slot_of_data(data, (size_t)bytes)) ? 0 : -EIO;
}

/* A block that is a hole in the file and in the table needs no look. */
static int table_verify(int fd, int table, const struct sums_anchor *anchor)
{
    const uint64_t of_zeros = slot_of_data("", 0), zeros_end = be64toh(anchor->zeros_end);
    struct sums_header header;
    ssize_t bytes = file_read_at(table, &header, sizeof(header), 0);
    int ret = 0;

    if (bytes != sizeof(header) || header.token != anchor->value)
        return (int)MIN(bytes, 0);
    for (uint64_t block = 0, data = 0; ret == 0; block++) {
        uint64_t stored = 0;
        data = data < block ? sums_find_data(fd, block) : data;
        block = data == block ? block : MIN(data, sums_find_stored(table, block));
        if (block == UINT64_MAX)
            break;
        bytes = file_read_at(table, &stored, sizeof(stored), sums_offset_of(block));
        const uint64_t slot = slot_of_stored(stored, block < zeros_end);
        if (bytes < 0)
            return (int)bytes;
        if ((slot != of_zeros || data == block) &&
            (!sums_names_run(&header) || slot_state(slot) == SLOT_BAD))
            ret = block_verify(fd, block, slot);
    }
    return ret;
}

int checksums_verify(int fd, const char *path)
{
    struct sums_anchor anchor = { 0 };
    AUTO_FREE char *table_path = NULL;
    const ssize_t bytes = fgetxattr(fd, SUMS_XATTR, &anchor, sizeof(anchor));

    if (bytes < SUMS_SHORT_ANCHOR_BYTES || anchor.inode != 0)
        return 0;
    if (sums_anchor_has_size(&anchor, bytes) &&
        (uint64_t)lseek(fd, 0, SEEK_END) != be64toh(anchor.size))
        return -EIO;
    if (be32toh(anchor.kind) != SUMS_TABLE)
        return block_verify(fd, 0, be64toh(anchor.value));
    if (asprintf(&table_path, "%s" SUMS_KEPT_SUFFIX, path) < 0) {
        table_path = NULL;
        return -ENOMEM;
    }
    AUTO_FD table = env_openat(AT_FDCWD, table_path, O_RDONLY | O_CLOEXEC, 0);
    if (table < 0)
        return table == -ENOENT ? 0 : table;
    return table_verify(fd, table, &anchor);
}
