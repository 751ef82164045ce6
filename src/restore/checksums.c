/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A restored file is signed anew on every replica, so it must not bring rot along. */
#include "restore/checksums.h"

#include <stdlib.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "fop/bitrot.h"
#include "graph/sums_format.h"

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

/* The first block from that one on that is not a hole. */
static uint64_t data_find(int fd, uint64_t block)
{
    const off_t data = lseek(fd, (off_t)(block * BITROT_BLOCK_BYTES), SEEK_DATA);

    return data >= 0 ? (uint64_t)data / BITROT_BLOCK_BYTES : errno == ENXIO ? UINT64_MAX : block;
}

static int table_verify(int fd, FILE *table, uint64_t token)
{
    struct sums_header header;
    const uint64_t of_zeros = htobe64(slot_of_data("", 0));
    uint64_t slot, data_block = 0;
    int ret = 0;

    if (fread(&header, sizeof(header), 1, table) != 1 || header.token != token)
        return ferror(table) ? -EIO : 0;
    for (uint64_t block = 0; ret == 0 && fread(&slot, sizeof(slot), 1, table) == 1; block++) {
        if (slot == of_zeros && data_block < block)
            data_block = data_find(fd, block);
        if ((slot != of_zeros || data_block == block) &&
            (!header.dirty_in || slot_state(be64toh(slot)) == SLOT_BAD))
            ret = block_verify(fd, block, be64toh(slot));
    }
    return ferror(table) ? -EIO : ret;
}

int checksums_verify(int fd, const char *path)
{
    struct sums_anchor anchor;
    AUTO_FREE char *table_path = NULL;
    const ssize_t bytes = fgetxattr(fd, SUMS_XATTR, &anchor, sizeof(anchor));

    if (bytes < SUMS_SHORT_ANCHOR_BYTES || anchor.inode != 0)
        return 0;
    if (bytes == sizeof(anchor) && (uint64_t)lseek(fd, 0, SEEK_END) != be64toh(anchor.size))
        return -EIO;
    if (be32toh(anchor.kind) != SUMS_TABLE)
        return block_verify(fd, 0, be64toh(anchor.value));
    if (asprintf(&table_path, "%s" SUMS_KEPT_SUFFIX, path) < 0) {
        table_path = NULL;
        return -ENOMEM;
    }
    FILE *table = fopen(table_path, "rbe");
    if (!table)
        return errno == ENOENT ? 0 : -errno;
    const int ret = table_verify(fd, table, anchor.value);
    fclose(table);
    return ret;
}
