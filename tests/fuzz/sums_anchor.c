/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Any anchor that is accepted keeps its meaning when it is stored again. */
#include "brick/sums_format.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    uint8_t first[SUMS_ANCHOR_BYTES_MAX], second[SUMS_ANCHOR_BYTES_MAX];
    struct sums_anchor anchor, again;

    if (sums_anchor_decode(data, size, &anchor) < 0)
        return 0;
    assert(anchor.covered == SUMS_COVER_ALL || anchor.covered % SPAN_BLOCKS == 0);
    const size_t bytes = sums_anchor_encode(&anchor, first);
    assert(sums_anchor_decode(first, bytes, &again) == 0);
    assert(again.covered == anchor.covered && again.old.kind == anchor.old.kind);
    assert(sums_anchor_encode(&again, second) == bytes && memcmp(first, second, bytes) == 0);
    return 0;
}
