/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/leases/lease_sums.h"

#include <endian.h>

#include "core/env_fs_sums.h"
#include "core/env_local.h"
#include "fop/bitrot.h"
#include "fop/late_sums.h"

enum {
    COMPARED_BLOCKS = 256
};

uint32_t lease_read_unit(const struct held_lease *lease)
{
    return lease->has_table ? SUM_BLOCK_BYTES : 1;
}

/* Blocks beyond the table's end are holes, unless the brick has dropped the table: that empties
 * it. */
static bool table_fetch(struct held_lease *lease, uint64_t first, size_t count, bool may_wait,
                        uint32_t *ret_sums)
{
    const struct iovec iov = { ret_sums, count * sizeof(*ret_sums) };
    const uint64_t offset = first * sizeof(*ret_sums);
    const ssize_t bytes = may_wait ? env_read_table(lease->table, &iov, offset)
                                   : env_read_cached(lease->table, &iov, offset);
    struct stat st;

    if (bytes == (ssize_t)iov.iov_len)
        return true;
    if (bytes < 0 || env_fstat_timeless(lease->table, &st) < 0)
        return false;
    if (st.st_nlink == 0) {
        held_lease_discard(lease);
        return false;
    }
    memset((char *)ret_sums + bytes, 0, iov.iov_len - (size_t)bytes);
    return offset + (uint64_t)bytes >= (uint64_t)st.st_size;
}

/* In the table's byte order. A late sum that is gone when we look is in the table by then. */
static bool sums_fetch(struct held_lease *lease, uint64_t first, size_t count, bool may_wait,
                       uint32_t *ret_sums)
{
    const struct late_file file = late_file_of(&lease->gfid);
    const bool has_late = lease->late_sums && lease->late_sums->count > 0;
    uint32_t late[COMPARED_BLOCKS];
    bool is_late[COMPARED_BLOCKS];
    size_t found = 0;

    for (size_t i = 0; has_late && i < count; i++)
        found += is_late[i] = late_sum_find(lease->late_sums, &file, first + i, &late[i]);
    if (found < count && !table_fetch(lease, first, count, may_wait, ret_sums))
        return false;
    for (size_t i = 0; found > 0 && i < count; i++)
        if (is_late[i])
            ret_sums[i] = htobe32(late[i]);
    return true;
}

struct cursor {
    const struct iovec *iov;
    size_t used; /* of that one */
};

static uint32_t next_sum(struct cursor *at, size_t bytes)
{
    uint8_t joined[SUM_BLOCK_BYTES];

    for (size_t done = 0, part; done < bytes; done += part) {
        while (at->used == at->iov->iov_len)
            *at = (struct cursor){ at->iov + 1, 0 };
        const uint8_t *data = (const uint8_t *)at->iov->iov_base + at->used;
        part = MIN(bytes - done, at->iov->iov_len - at->used);
        at->used += part;
        if (part == bytes)
            return block_sum(data, bytes);
        memcpy(joined + done, data, part); /* copy: it lies in several buffers */
    }
    return block_sum(joined, bytes);
}

bool lease_sums_match(struct held_lease *lease, const struct iovec *iov, uint64_t offset,
                      size_t bytes, bool may_wait)
{
    struct cursor cursor = { iov, 0 };
    uint32_t sums[COMPARED_BLOCKS];

    assert(offset % lease_read_unit(lease) == 0);
    for (size_t at = 0; lease->has_table && at < bytes;) {
        const size_t count = MIN(blocks_up_to(bytes - at), COMPARED_BLOCKS);
        if (!sums_fetch(lease, (offset + at) / SUM_BLOCK_BYTES, count, may_wait, sums))
            return false;
        for (size_t i = 0; i < count; i++, at += SUM_BLOCK_BYTES)
            if (be32toh(sums[i]) != next_sum(&cursor, MIN(bytes - at, SUM_BLOCK_BYTES)))
                return false;
    }
    return true;
}
