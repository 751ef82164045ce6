/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/layout_range.h"

#include <endian.h>
#include <string.h>

struct range range_decode(const struct dict_value *value)
{
    const struct range unset = { .state = RANGE_UNSET };
    uint32_t words[4];

    if (!value || !value->data || value->bytes != LAYOUT_BYTES)
        return unset;
    memcpy(words, value->data, sizeof(words));
    struct range range = { be32toh(words[0]), be32toh(words[1]), be32toh(words[2]),
                           be32toh(words[3]), RANGE_SET };
    return range.type > LAYOUT_TYPE_FIXED || range.start > range.stop ? unset : range;
}

int range_put(struct dict *dict, const char *key, const struct range *range)
{
    const uint32_t words[] = { htobe32(range->commit), htobe32(range->type), htobe32(range->start),
                               htobe32(range->stop) };

    return dict_set_bytes(dict, key, words, sizeof(words));
}

uint64_t range_size(const struct range *range)
{
    return range->stop ? (uint64_t)range->stop - range->start + 1 : 0;
}

bool range_has(const struct range *range, uint32_t hash)
{
    return range->stop != 0 && range->start <= hash && hash <= range->stop;
}

bool range_equal(const struct range *a, const struct range *b)
{
    return a->commit == b->commit && a->type == b->type && a->start == b->start &&
           a->stop == b->stop;
}
