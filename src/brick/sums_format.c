/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "brick/sums_format.h"

#include <xxhash.h>
#if defined(__x86_64__) && __has_include(<xxh_x86dispatch.h>)
#include <xxh_x86dispatch.h> /* the same hash, with this CPU's widest vectors */
#endif

#include "fop/bitrot.h"

uint64_t slot_of_data(const void *data, size_t bytes)
{
    bytes = without_trailing_zeros(data, bytes);
    return (XXH3_64bits(data, bytes) & ~(uint64_t)SLOT_STATE_MASK) | SLOT_SIGNED;
}

uint64_t slot_of_stored(uint64_t stored, bool may_be_hole)
{
    const uint64_t slot = be64toh(stored);

    if (slot == 0 && may_be_hole)
        return slot_of_data("", 0);
    return slot == STORED_UNSIGNED ? SLOT_UNSIGNED : slot;
}

/* What cannot be told counts as data. */
static uint64_t unit_find(int fd, uint64_t base, uint64_t unit_bytes, uint64_t unit)
{
    const int64_t data = env_lseek(fd, (int64_t)(base + unit * unit_bytes), SEEK_DATA);

    if (data < 0)
        return data == -ENXIO ? UINT64_MAX : unit;
    return ((uint64_t)data - base) / unit_bytes;
}

uint64_t sums_find_data(int fd, uint64_t block)
{
    return unit_find(fd, 0, BITROT_BLOCK_BYTES, block);
}

uint64_t sums_find_stored(int table, uint64_t block)
{
    return unit_find(table, sums_offset_of(0), sizeof(uint64_t), block);
}
