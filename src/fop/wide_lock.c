/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/wide_lock.h"

#include <endian.h>
#include <errno.h>

int wide_ranges_read(const struct dict *xdata, struct migration_lock ranges[WIDE_RANGES_MAX + 1])
{
    const struct dict_value *list = dict_get(xdata, MIGRATION_LOCKS_KEY);
    size_t count = 0;

    for (; count <= WIDE_RANGES_MAX && migration_lock_at(xdata, count, &ranges[count]); count++) {
        const uint64_t start = be64toh(ranges[count].start);
        if (start > INT64_MAX || start > be64toh(ranges[count].end) ||
            (count > 0 && start <= be64toh(ranges[count - 1].end)))
            return -EINVAL;
    }
    return count > WIDE_RANGES_MAX || (list && list->bytes != count * sizeof(*ranges)) ? -EINVAL
                                                                                       : (int)count;
}
