/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How a heal daemon answers the reads that a brick holds because of doubtful blocks: a BITROT_LIST
 * with these keys (docs/spec/mortar-bitrot.md). */
#pragma once

#include "fop/bitrot.h"

/* Request: asks for a held read instead of the list, and waits so many milliseconds for one. */
#define BITROT_HELD_WAIT_KEY "held-wait"
/* Reply: a struct held_read. The next request repeats it, with BITROT_DATA_KEY unless it failed. */
#define BITROT_HELD_KEY "held"

/* In big-endian. It lies within one span. */
struct held_read {
    gfid_t gfid;
    uint64_t ticket, offset, bytes;
};

must_check static inline int held_read_get(const struct dict *xdata, struct held_read *ret_read)
{
    const struct dict_value *value = dict_get(xdata, BITROT_HELD_KEY);

    if (!value || !value->data || value->bytes != sizeof(*ret_read))
        return -EINVAL;
    memcpy(ret_read, value->data, sizeof(*ret_read));
    return be64toh(ret_read->bytes) > SPAN_BYTES || be64toh(ret_read->offset) > INT64_MAX ? -EINVAL
                                                                                          : 0;
}
