/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's list of blocks is refused, or ends up sorted and without repetitions. */
#include "fop/block_numbers.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    BLOCK_NUMBERS numbers = { 0 };
    AUTO(dict) reply = dict_new();

    if (dict_set_bytes(reply, "list", data, (uint32_t)size) < 0 ||
        block_numbers_merge(&numbers, dict_get(reply, "list")) < 0)
        return 0;
    const size_t count = numbers.count;
    assert(block_numbers_merge(&numbers, dict_get(reply, "list")) == 0 && numbers.count == count);
    for (size_t i = 1; i < count; i++)
        assert(block_numbers_at(&numbers, i - 1) < block_numbers_at(&numbers, i));
    return 0;
}
