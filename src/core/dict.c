/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A table of pointers in insertion order, searched by a hash of the key first: dicts of the
 * protocol hold a handful of pairs. Larger ones have their places sorted by hash and key, too: no
 * choice of keys makes them slow, as it would a hash table. The first small pairs are inside the
 * dict, and each further one has an allocation. Its maker changes it, before others share it. */
#include "core/dict.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

enum { SLOTS_INLINE = 8, ROOM_BYTES = 160 };

struct dict {
    struct dict_head head;
    _Atomic uint32_t refs;
    uint32_t capacity;
    uint32_t bytes;     /* of keys and values */
    uint32_t room_used; /* it never falls */
    uint16_t *sorted;   /* places in pairs; NULL while these are inline */
    struct dict_pair *inline_pairs[SLOTS_INLINE];
    alignas(struct dict_pair) char room[ROOM_BYTES];
};
static_assert(DICT_PAIRS_MAX <= UINT16_MAX, "places in sorted");

struct dict *dict_new(void)
{
    struct dict *dict = malloc(sizeof(*dict));

    if (!dict)
        return NULL;
    dict->refs = 1;
    dict->head = (struct dict_head){ .pairs = dict->inline_pairs };
    dict->bytes = dict->room_used = 0;
    dict->capacity = SLOTS_INLINE;
    dict->sorted = NULL;
    return dict;
}

struct dict *dict_ref(struct dict *dict)
{
    if (dict)
        __atomic_fetch_add((uint32_t *)&dict->refs, 1, __ATOMIC_RELAXED);
    return dict;
}

static void pair_free(const struct dict *dict, struct dict_pair *pair)
{
    if ((uintptr_t)pair - (uintptr_t)dict->room >= ROOM_BYTES)
        free(pair);
}

void dict_unref(struct dict *dict)
{
    if (!dict || __atomic_sub_fetch((uint32_t *)&dict->refs, 1, __ATOMIC_ACQ_REL) > 0)
        return;
    for (uint32_t i = 0; i < dict->head.count; i++)
        pair_free(dict, dict->head.pairs[i]);
    if (dict->head.pairs != dict->inline_pairs) {
        free(dict->head.pairs);
        free(dict->sorted);
    }
    free(dict);
}

static bool is_number(enum dict_type type)
{
    return type == DICT_INT || type == DICT_UINT || type == DICT_DOUBLE;
}

static int compare(const struct dict_pair *pair, const char *key, size_t key_bytes, uint32_t hash)
{
    if (pair->id.hash != hash)
        return pair->id.hash < hash ? -1 : 1;
    if (pair->id.bytes != key_bytes)
        return pair->id.bytes < key_bytes ? -1 : 1;
    return memcmp(pair->key, key, key_bytes);
}

/* Where in sorted[0..count) key is, or belongs. */
static uint32_t rank_of(const struct dict *dict, uint32_t count, const char *key, size_t key_bytes,
                        uint32_t hash)
{
    uint32_t low = 0, high = count;

    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (compare(dict->head.pairs[dict->sorted[middle]], key, key_bytes, hash) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Of the pair at index, when all before it are sorted. */
static void sort_in(struct dict *dict, uint32_t index)
{
    const struct dict_pair *pair = dict->head.pairs[index];
    uint32_t rank = rank_of(dict, index, pair->key, pair->id.bytes, pair->id.hash);

    memmove(&dict->sorted[rank + 1], &dict->sorted[rank], (index - rank) * sizeof(*dict->sorted));
    dict->sorted[rank] = (uint16_t)index;
}

/* Of the pair at index, before it goes and the later ones move up. */
static void sort_out(struct dict *dict, uint32_t index)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < dict->head.count; i++)
        if (dict->sorted[i] != index)
            dict->sorted[kept++] = (uint16_t)(dict->sorted[i] - (dict->sorted[i] > index));
}

/* The index of key, or count. */
static uint32_t find(const struct dict *dict, const char *key, size_t key_bytes, uint32_t hash)
{
    if (dict->sorted) {
        uint32_t rank = rank_of(dict, dict->head.count, key, key_bytes, hash);
        bool is_there = rank < dict->head.count &&
                        compare(dict->head.pairs[dict->sorted[rank]], key, key_bytes, hash) == 0;
        return is_there ? dict->sorted[rank] : dict->head.count;
    }
    for (uint32_t i = 0; i < dict->head.count; i++) {
        const struct dict_pair *pair = dict->head.pairs[i];
        if (pair->id.hash == hash && pair->id.bytes == key_bytes &&
            memcmp(pair->key, key, key_bytes) == 0)
            return i;
    }
    return dict->head.count;
}

static uint32_t pair_bytes(const struct dict_pair *pair)
{
    return pair->id.bytes + pair->value.bytes;
}

static int grow(struct dict *dict)
{
    if (dict->head.count < dict->capacity)
        return 0;
    uint32_t capacity = dict->capacity * 2;
    bool was_inline = dict->head.pairs == dict->inline_pairs;
    struct dict_pair **pairs = realloc(was_inline ? NULL : dict->head.pairs,
                                       capacity * sizeof(*pairs));
    if (!pairs)
        return -ENOMEM;
    if (was_inline)
        memcpy(pairs, dict->inline_pairs, sizeof(dict->inline_pairs));
    dict->head.pairs = pairs;
    uint16_t *sorted = realloc(dict->sorted, capacity * sizeof(*sorted));
    if (!sorted)
        return -ENOMEM;
    bool was_sorted = dict->sorted;
    dict->sorted = sorted;
    for (uint32_t i = 0; i < dict->head.count && !was_sorted; i++)
        sort_in(dict, i);
    dict->capacity = capacity;
    return 0;
}

static struct dict_pair *pair_alloc(struct dict *dict, size_t bytes)
{
    const size_t used = dict->room_used, unit = alignof(struct dict_pair);

    if (bytes > ROOM_BYTES - used)
        return malloc(bytes);
    dict->room_used += (bytes + unit - 1) / unit * unit;
    return (struct dict_pair *)(dict->room + used);
}

static struct dict_pair *pair_new(struct dict *dict, const char *key, size_t key_bytes,
                                  uint32_t hash, enum dict_type type, const void *data,
                                  uint32_t bytes)
{
    const size_t data_bytes = is_number(type) ? 0 : (size_t)bytes + 1;
    struct dict_pair *pair = pair_alloc(dict, sizeof(*pair) + key_bytes + data_bytes);

    if (!pair)
        return NULL;
    pair->id.hash = hash;
    pair->id.bytes = (uint32_t)key_bytes;
    pair->value = (struct dict_value){ .type = type, .bytes = bytes };
    memcpy(pair->key, key, key_bytes);
    if (is_number(type)) {
        memcpy(&pair->value.u64, data, sizeof(pair->value.u64));
        return pair;
    }
    char *to = pair->key + key_bytes;
    if (bytes > 0)
        memcpy(to, data, bytes);
    to[bytes] = '\0';
    pair->value.data = to;
    return pair;
}

/* What a type of fixed size must have; 0: any. */
static uint32_t fixed_bytes(enum dict_type type)
{
    switch (type) {
    case DICT_INT:
    case DICT_UINT:
    case DICT_DOUBLE:
        return 8;
    case DICT_GFUUID:
        return 16;
    case DICT_IATT:
        return 148;
    case DICT_MDATA:
        return 36;
    default:
        return 0;
    }
}

int dict_set(struct dict *dict, const char *key, enum dict_type type, const void *data,
             uint32_t bytes)
{
    const struct dict_key id = dict_key_of(key);
    size_t key_bytes = id.bytes;
    if (key_bytes == 1 || type < DICT_STR_OLD || type > DICT_MDATA)
        return -EINVAL;
    if (fixed_bytes(type) != 0 && fixed_bytes(type) != bytes)
        return -EINVAL;
    if (key_bytes > DICT_KEY_BYTES_MAX || bytes > DICT_BYTES_MAX)
        return -E2BIG;

    uint32_t hash = id.hash;
    uint32_t index = find(dict, key, key_bytes, hash);
    struct dict_pair *old = index < dict->head.count ? dict->head.pairs[index] : NULL;
    uint32_t total = dict->bytes - (old ? pair_bytes(old) : 0) + (uint32_t)key_bytes + bytes;
    if (total > DICT_BYTES_MAX || (!old && dict->head.count == DICT_PAIRS_MAX))
        return -E2BIG;
    if (!old && grow(dict) < 0)
        return -ENOMEM;
    struct dict_pair *pair = pair_new(dict, key, key_bytes, hash, type, data, bytes);
    if (!pair)
        return -ENOMEM;

    dict->head.pairs[index] = pair;
    dict->head.key_bits |= dict_key_bit(id);
    dict->bytes = total;
    if (!old && dict->sorted)
        sort_in(dict, index);
    if (!old)
        dict->head.count++;
    else
        pair_free(dict, old);
    return 0;
}

int dict_set_int(struct dict *dict, const char *key, int64_t value)
{
    return dict_set(dict, key, DICT_INT, &value, sizeof(value));
}

int dict_set_uint(struct dict *dict, const char *key, uint64_t value)
{
    return dict_set(dict, key, DICT_UINT, &value, sizeof(value));
}

int dict_set_str(struct dict *dict, const char *key, const char *value)
{
    size_t bytes = strlen(value) + 1;

    return bytes > DICT_BYTES_MAX ? -E2BIG : dict_set(dict, key, DICT_STR, value, (uint32_t)bytes);
}

int dict_set_bytes(struct dict *dict, const char *key, const void *data, uint32_t bytes)
{
    return dict_set(dict, key, DICT_PTR, data, bytes);
}

int dict_set_gfid(struct dict *dict, const char *key, const gfid_t *gfid)
{
    return dict_set(dict, key, DICT_GFUUID, gfid->bytes, sizeof(gfid->bytes));
}

struct dict *dict_copy(const struct dict *dict)
{
    struct dict *copy = dict_new();
    const struct dict_value *value;
    const char *key;

    for (uint32_t i = 0; copy && (key = dict_at(dict, i, &value)); i++) {
        const void *data = is_number(value->type) ? (const void *)&value->u64 : value->data;
        if (dict_set(copy, key, value->type, data, value->bytes) < 0) {
            dict_unref(copy);
            copy = NULL;
        }
    }
    return copy;
}

void dict_remove(struct dict *dict, const char *key)
{
    if (!dict)
        return;
    const struct dict_key id = dict_key_of(key);
    uint32_t index = find(dict, key, id.bytes, id.hash);
    if (index == dict->head.count)
        return;

    struct dict_pair *pair = dict->head.pairs[index];
    if (dict->sorted)
        sort_out(dict, index);
    dict->head.count--;
    dict->bytes -= pair_bytes(pair);
    memmove(&dict->head.pairs[index], &dict->head.pairs[index + 1],
            (dict->head.count - index) * sizeof(*dict->head.pairs));
    pair_free(dict, pair);
}

const struct dict_value *dict_find(const struct dict *dict, const char *key, struct dict_key id)
{
    uint32_t index = find(dict, key, id.bytes, id.hash);

    return index < dict->head.count ? &dict->head.pairs[index]->value : NULL;
}

const char *dict_value_str(const struct dict_value *value)
{
    if (value->type != DICT_STR && value->type != DICT_STR_OLD && value->type != DICT_PTR)
        return NULL;
    size_t length = strlen(value->data); /* a NUL follows the data */
    return length + 1 >= value->bytes ? value->data : NULL;
}

int dict_value_int(const struct dict_value *value, int64_t *ret_value)
{
    if (value->type == DICT_INT || value->type == DICT_UINT) {
        *ret_value = value->i64;
        return 0;
    }

    const char *text = dict_value_str(value);
    if (!text || *text == '\0')
        return -EINVAL;
    char *end;
    errno = 0;
    long long number = strtoll(text, &end, 10);
    if (errno != 0 || *end != '\0')
        return -EINVAL;
    *ret_value = number;
    return 0;
}

int dict_get_gfid(const struct dict *dict, const char *key, gfid_t *ret_gfid)
{
    const struct dict_value *value = dict_get(dict, key);

    if (!value)
        return -ENOENT;
    if ((value->type != DICT_GFUUID && value->type != DICT_PTR) || value->bytes != 16)
        return -EINVAL;
    memcpy(ret_gfid->bytes, value->data, 16);
    return 0;
}
