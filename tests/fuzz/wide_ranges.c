/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The ranges that narrow a wide lock are either refused, or all read, in order and apart. */
#include <assert.h>
#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "fop/wide_lock.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FREE struct migration_lock *ranges = calloc(WIDE_RANGES_MAX + 1, sizeof(*ranges));
    AUTO(dict) xdata = dict_new();

    if (!ranges || !xdata ||
        (size > 0 && dict_set_bytes(xdata, MIGRATION_LOCKS_KEY, data, (uint32_t)size) < 0))
        return 0;
    const int count = wide_ranges_read(xdata, ranges);
    if (count == -EINVAL)
        return 0;
    assert(count >= 0 && count <= WIDE_RANGES_MAX && (size_t)count * sizeof(*ranges) == size);
    assert(size == 0 || memcmp(ranges, data, size) == 0);
    for (int i = 0; i < count; i++) {
        const uint64_t start = be64toh(ranges[i].start);
        assert(start <= INT64_MAX && start <= be64toh(ranges[i].end));
        assert(i == 0 || be64toh(ranges[i - 1].end) < start);
    }
    return 0;
}
