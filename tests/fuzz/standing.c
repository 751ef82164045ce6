/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A standing is either refused, or within its limits and the same bytes when written again. */
#include "fop/standing.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(dict) dict = dict_new();
    AUTO(dict) again = NULL;
    struct standing standing;

    if (size > UINT16_MAX || dict_set_bytes(dict, STANDING_KEY, data, (uint32_t)size) < 0 ||
        standing_from_dict(dict, &standing) < 0)
        return 0;
    assert(standing.peer_count <= STANDING_PEERS_MAX);
    assert(standing_state_name(standing.state));
    assert(standing_to_dict(&standing, &again) == 0);
    const struct dict_value *value = dict_get(again, STANDING_KEY);
    assert(value->bytes <= size && memcmp(value->data, data, value->bytes) == 0);
    return 0;
}
