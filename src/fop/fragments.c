/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/fragments.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "core/env.h"

enum {
    CHUNK_BYTES = 512,
    DATA_BRICKS_MAX = 255,
    WORDS_MAX = 8,
    JUMP_MASK = (1 << 30) - 1,
};

uint64_t version_jump(void)
{
    uint32_t random;

    env_random(&random, sizeof(random));
    return VERSION_JUMP_MIN + (random & JUMP_MASK);
}

/* In this unit, the largest jump is worth a few seconds. */
uint64_t version_on_arrival(uint64_t version)
{
    const uint64_t now = MIN((uint64_t)env_wallclock().tv_sec, UINT64_C(1) << 33) << 28;

    return MAX(version, now) + version_jump();
}

uint64_t fragment_length(uint64_t size, uint64_t data_bricks)
{
    const uint64_t stripe = CHUNK_BYTES * data_bricks;

    return (size / stripe + (size % stripe != 0)) * CHUNK_BYTES;
}

static void words_swap(void *to, const void *from, size_t bytes)
{
    uint64_t words[WORDS_MAX];

    assert(bytes <= sizeof(words) && bytes % sizeof(words[0]) == 0);
    memcpy(words, from, bytes);
    for (size_t i = 0; i < bytes / sizeof(words[0]); i++)
        words[i] = htobe64(words[i]);
    memcpy(to, words, bytes);
}

int words_put(struct dict **dict, const char *key, const void *words, size_t bytes)
{
    uint64_t stored[WORDS_MAX];

    words_swap(stored, words, bytes);
    if (!*dict)
        *dict = dict_new();
    return *dict ? dict_set_bytes(*dict, key, stored, (uint32_t)bytes) : -ENOMEM;
}

int words_get(const struct dict *dict, const char *key, void *ret_words, size_t bytes)
{
    const struct dict_value *value = dict_get(dict, key);

    memset(ret_words, 0, bytes);
    if (!value || !value->data)
        return -ENODATA;
    if (value->bytes != bytes)
        return -EBADMSG;
    words_swap(ret_words, value->data, bytes);
    return 0;
}

int undo_request_get(const struct dict *xdata, struct undo_request *ret_request)
{
    struct undo_request *request = ret_request;
    const int ret = words_get(xdata, UNDO_KEY, request, sizeof(*request));

    if (ret == -ENODATA && !dict_get(xdata, UNDO_KEY))
        return ret;
    if (ret < 0 || request->step < UNDO_QUERY || request->step > UNDO_COMMIT ||
        request->data_bricks == 0 || request->data_bricks > DATA_BRICKS_MAX ||
        request->version >= VERSION_HEALING || request->next_version >= VERSION_HEALING ||
        request->base_size > INT64_MAX || request->size > INT64_MAX ||
        request->number > UNDO_NUMBER_MAX)
        return -EINVAL;
    return 0;
}
