/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/sums_format.h"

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
