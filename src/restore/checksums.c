/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A restored file gets new checksums on every replica, so it must not bring rot along. */
#include "restore/checksums.h"

#include <stdlib.h>
#include <unistd.h>

#include "brick/sums_format.h"

static int span_verify(int fd, const struct sums_anchor *anchor, const struct old_table *table,
                       uint64_t span)
{
    static char data[SPAN_BYTES];
    uint32_t sums[SPAN_BLOCKS];
    const ssize_t bytes = file_read_at(fd, data, sizeof(data), span * SPAN_BYTES);

    if (bytes < 0)
        return (int)bytes;
    if (span * SPAN_BLOCKS >= anchor->covered) {
        const int verdict = old_span_judge(&anchor->old, table, span, data, (size_t)bytes);
        return verdict > 0 ? -EIO : verdict;
    }
    memset(data + bytes, 0, sizeof(data) - (size_t)bytes);
    const int ret = sums_read(anchor, table->fd, span * SPAN_BLOCKS, SPAN_BLOCKS, sums);
    for (size_t i = 0; ret == 0 && i < SPAN_BLOCKS; i++)
        if (sums[i] != block_sum(data + i * SUM_BLOCK_BYTES, SUM_BLOCK_BYTES))
            return -EIO;
    return ret;
}

/* A span that is a hole in the file and in the table needs no look. */
static int spans_verify(int fd, const struct sums_anchor *anchor, const struct old_table *table,
                        uint64_t end)
{
    int ret = 0;

    for (uint64_t span = 0; ret == 0 && span < end; span++) {
        const uint64_t data = MIN(sums_find_data(fd, SPAN_BYTES, span), end);
        if (sums_has_table(anchor))
            span = MIN(data, sums_find_data(table->fd, SPAN_BLOCKS * sizeof(uint32_t), span));
        else if (!anchor->is_inline || span > 0)
            span = old_span_find(&anchor->old, table, span, data);
        ret = span < end ? span_verify(fd, anchor, table, span) : 0;
    }
    return ret;
}

int checksums_verify(int fd, const char *path)
{
    struct sums_anchor anchor;
    AUTO_FREE char *table_path = NULL;
    const uint64_t size = (uint64_t)lseek(fd, 0, SEEK_END);

    if (sums_anchor_read(fd, &anchor) < 0 || anchor.inode != 0 || anchor.run != SUMS_RUN_CLOSED)
        return 0;
    if (anchor.has_size && size != anchor.size)
        return -EIO;
    if (asprintf(&table_path, "%s" SUMS_KEPT_SUFFIX, path) < 0) {
        table_path = NULL;
        return -ENOMEM;
    }
    AUTO_FD kept = env_openat(AT_FDCWD, table_path, O_RDONLY | O_CLOEXEC, 0);
    struct old_table table = { .fd = kept };
    int ret = sums_has_table(&anchor) || anchor.old.kind == OLD_TABLE ? MIN(kept, 0) : 0;
    if (ret == 0 && anchor.old.kind == OLD_TABLE)
        ret = old_table_load(&anchor.old, 0, &table);
    if (ret < 0)
        return ret == -ENOENT || ret == -ENODATA ? 0 : ret;
    return spans_verify(fd, &anchor, &table, (size + SPAN_BYTES - 1) / SPAN_BYTES);
}
