/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A dictionary of typed values, as the protocol carries them (spec/wire.md 3.1, 3.2). Reference-
 * counted; small (a flat table). NULL stands for "none" and may be passed to every getter.
 *
 *     ret = dict_set_bytes(dict, "trusted.gfid", gfid, 16);
 *     const struct dict_value *value = dict_get(dict, "gfid-req");
 */
#pragma once

#include <errno.h>
#include <stdint.h>
#include <string.h>

#include "core/auto.h"
#include "core/uuid.h"

enum dict_type { /* the numbers of spec/wire.md 3.2 */
    DICT_STR_OLD = 1,
    DICT_INT = 2,
    DICT_UINT = 3,
    DICT_DOUBLE = 4,
    DICT_STR = 5,
    DICT_PTR = 6,
    DICT_GFUUID = 7,
    DICT_IATT = 8,  /* 148 bytes, kept as on the wire */
    DICT_MDATA = 9, /* 36 bytes, kept as on the wire */
};

enum {
    DICT_PAIRS_MAX = 4096,
    DICT_KEY_BYTES_MAX = 1024, /* with the NUL */
    DICT_BYTES_MAX = 4 << 20,
};

struct dict_value {
    enum dict_type type;
    uint32_t bytes;     /* of data: STR counts its NUL; INT, UINT, DOUBLE 8 (host order) */
    union {
        int64_t i64;
        uint64_t u64;
        double f64;
    };
    const void *data;   /* for the others; followed by a NUL byte that is not counted */
};

/* What is compared of a key. The compiler works it out for a literal. */
struct dict_key {
    uint32_t hash;
    uint32_t bytes; /* with the NUL */
};

struct dict_pair {
    struct dict_key id;
    struct dict_value value; /* data points behind the key */
    char key[];
};

struct dict;
/* How a dict begins. Every layer asks each request for keys that it seldom has, so inline. */
struct dict_head {
    uint64_t key_bits; /* dict_key_bit of each key that it has had */
    uint32_t count;
    struct dict_pair **pairs;
};

struct dict *dict_new(void) nowait; /* NULL: no memory */
struct dict *dict_ref(struct dict *dict) nowait;
void dict_unref(struct dict *dict) nowait;
AUTO_DEFINE(dict, dict_unref)
/* A dict of its own with the same values (NULL gives an empty one). */
struct dict *dict_copy(const struct dict *dict) nowait;
static inline uint32_t dict_count(const struct dict *dict)
{
    return dict ? ((const struct dict_head *)dict)->count : 0;
}

/* Setters copy; an existing key is replaced. -ENOMEM, -E2BIG (limits), -EINVAL (empty key). */
must_check int dict_set(struct dict *dict, const char *key, enum dict_type type, const void *data,
                        uint32_t bytes) nowait;
must_check int dict_set_int(struct dict *dict, const char *key, int64_t value) nowait;
must_check int dict_set_uint(struct dict *dict, const char *key, uint64_t value) nowait;
must_check int dict_set_str(struct dict *dict, const char *key, const char *value) nowait;
must_check int dict_set_bytes(struct dict *dict, const char *key, const void *data, uint32_t bytes)
    nowait; /* DICT_PTR */
must_check int dict_set_gfid(struct dict *dict, const char *key, const gfid_t *gfid) nowait;
void dict_remove(struct dict *dict, const char *key) nowait;

/* Keys of one length mostly differ at their end, and a collision only costs a comparison. */
static inline struct dict_key dict_key_of(const char *key)
{
    const size_t bytes = strlen(key) + 1;
    uint64_t tail = (uint8_t)key[0];

    if (bytes >= sizeof(tail))
        memcpy(&tail, key + bytes - sizeof(tail), sizeof(tail));
    return (struct dict_key){ (uint32_t)((tail + bytes) * 0x9e3779b97f4a7c15ULL >> 32),
                              (uint32_t)MIN(bytes, UINT32_MAX) };
}

static inline uint64_t dict_key_bit(struct dict_key id)
{
    return UINT64_C(1) << (id.hash >> 26);
}

const struct dict_value *dict_find(const struct dict *dict, const char *key, struct dict_key id)
    nowait;
int dict_value_int(const struct dict_value *value, int64_t *ret_value) nowait;
const char *dict_value_str(const struct dict_value *value) nowait;

/* Or NULL. */
static inline const struct dict_value *dict_get(const struct dict *dict, const char *key)
{
    if (!dict)
        return NULL;
    const struct dict_key id = dict_key_of(key);
    return ((const struct dict_head *)dict)->key_bits & dict_key_bit(id) ? dict_find(dict, key, id)
                                                                         : NULL;
}

/* Liberal: INT, UINT, or text of a number. -ENOENT, -EINVAL. */
must_check static inline int dict_get_int(const struct dict *dict, const char *key,
                                          int64_t *ret_value)
{
    const struct dict_value *value = dict_get(dict, key);

    return value ? dict_value_int(value, ret_value) : -ENOENT;
}

/* NUL-terminated text of STR, STR_OLD, PTR; NULL when absent or with an inner NUL. */
static inline const char *dict_get_str(const struct dict *dict, const char *key)
{
    const struct dict_value *value = dict_get(dict, key);

    return value ? dict_value_str(value) : NULL;
}

/* GFUUID, or 16 bytes of PTR. -ENOENT, -EINVAL. */
must_check int dict_get_gfid(const struct dict *dict, const char *key, gfid_t *ret_gfid) nowait;

/* Pairs in insertion order: for (i = 0; (pair = dict_pair_at(dict, i)); i++). */
static inline const struct dict_pair *dict_pair_at(const struct dict *dict, uint32_t index)
{
    return index < dict_count(dict) ? ((const struct dict_head *)dict)->pairs[index] : NULL;
}

/* The same: for (i = 0; (key = dict_at(dict, i, &value)); i++). */
static inline const char *dict_at(const struct dict *dict, uint32_t index,
                                  const struct dict_value **ret_value)
{
    const struct dict_pair *pair = dict_pair_at(dict, index);

    if (!pair)
        return NULL;
    *ret_value = &pair->value;
    return pair->key;
}

/* For literals, these two take a few instructions. */
static inline bool dict_pair_is(const struct dict_pair *pair, const char *key)
{
    const struct dict_key id = dict_key_of(key);

    return pair->id.hash == id.hash && pair->id.bytes == id.bytes &&
           memcmp(pair->key, key, id.bytes) == 0;
}

static inline bool dict_pair_begins(const struct dict_pair *pair, const char *prefix)
{
    return pair->id.bytes > strlen(prefix) && memcmp(pair->key, prefix, strlen(prefix)) == 0;
}
