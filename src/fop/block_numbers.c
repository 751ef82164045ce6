/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/block_numbers.h"

#include <endian.h>
#include <errno.h>

#include "fop/shard_block_name.h"

void block_numbers_fini(struct block_numbers *numbers)
{
    free(numbers->list);
    *numbers = (struct block_numbers){ 0 };
}

uint64_t block_numbers_at(const struct block_numbers *numbers, size_t index)
{
    assert(index < numbers->count);
    return be32toh(numbers->list[index]);
}

static int append(struct block_numbers *numbers, const void *words, size_t count)
{
    if (!numbers->list || numbers->count + count > numbers->capacity) {
        const size_t capacity = 2 * numbers->capacity + count;
        uint32_t *list = reallocarray(numbers->list, capacity, sizeof(*list));
        if (!list)
            return -ENOMEM;
        numbers->list = list;
        numbers->capacity = capacity;
    }
    memcpy(numbers->list + numbers->count, words, count * sizeof(uint32_t));
    numbers->count += count;
    return 0;
}

int block_numbers_add(struct block_numbers *numbers, const gfid_t *file, uint64_t first,
                      const char *name)
{
    uint64_t number;
    gfid_t owner;

    if (!shard_block_name_parse(name, &owner, &number) || !gfid_equal(&owner, file) ||
        number < first || number > INT32_MAX)
        return 0;
    const uint32_t word = htobe32((uint32_t)number);
    return numbers->count < BLOCK_NUMBERS_MAX ? append(numbers, &word, 1) : -E2BIG;
}

int block_numbers_put(const struct block_numbers *numbers, struct dict *dict, const char *key)
{
    return dict_set_bytes(dict, key, numbers->list ?: (const void *)"",
                          (uint32_t)(numbers->count * sizeof(uint32_t)));
}

static int words_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint32_t));
}

int block_numbers_merge(struct block_numbers *numbers, const struct dict_value *reply)
{
    if (!reply || reply->type != DICT_PTR || reply->bytes % sizeof(uint32_t) != 0)
        return -EBADMSG;
    const size_t added = reply->bytes / sizeof(uint32_t);
    if (added == 0)
        return 0;
    const int ret = append(numbers, reply->data, added);
    if (ret < 0)
        return ret;

    const size_t count = numbers->count;
    qsort(numbers->list, count, sizeof(uint32_t), words_compare);
    numbers->count = 1;
    for (size_t i = 1; i < count; i++)
        if (numbers->list[i] != numbers->list[numbers->count - 1])
            numbers->list[numbers->count++] = numbers->list[i];
    return 0;
}
