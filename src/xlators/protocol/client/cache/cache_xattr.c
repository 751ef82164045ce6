/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Requests name the xattrs that they want in their xdata. Each name gets a bit, so that a node can
 * record cheaply which of them it knows, including those that the inode does not have. */
#include "fop/fragments.h"
#include "fop/migration.h"
#include "xlators/protocol/client/cache/cache_parts.h"

enum {
    KEYS_RESERVED = 24 /* for cluster translators, whatever applications ask for */
};

#define FOR_EACH_KEY(i, keys)                                                                      \
    for (uint64_t rest_ = (keys), (i); rest_ && ((i) = __builtin_ctzll(rest_), true);              \
         rest_ &= rest_ - 1)

static bool has_prefix(const char *key, const char *prefix)
{
    return strncmp(key, prefix, strlen(prefix)) == 0;
}

static bool is_of_application(const char *key)
{
    return has_prefix(key, "user.") || has_prefix(key, "security.") ||
           has_prefix(key, "system.posix_acl_");
}

static bool is_of_cluster(const char *key)
{
    return has_prefix(key, MARKS_PREFIX) || has_prefix(key, FRAGMENT_PREFIX) ||
           has_prefix(key, LAYOUT_XATTR) || has_prefix(key, "trusted.glusterfs.shard.") ||
           strcmp(key, MIGRATION_XATTR) == 0 || strcmp(key, MIGRATION_SUPPORT_KEY) == 0;
}

uint64_t cache_key_find_locked(const struct cache *cache, const char *key, struct dict_key id)
{
    for (unsigned i = 0; i < cache->key_count; i++)
        if (cache->key_hash[i] == id.hash && strcmp(cache->key[i], key) == 0)
            return 1ULL << i;
    return 0;
}

uint64_t cache_key_bit_locked(struct cache *cache, const char *key)
{
    const struct dict_key id = dict_key_of(key);
    const uint64_t bit = cache_key_find_locked(cache, key, id);

    if (bit)
        return bit;
    bool is_reserved = is_of_cluster(key) || strcmp(key, ACL_XATTR) == 0;
    if (cache->key_count >= CACHE_KEYS_MAX - (is_reserved ? 0 : KEYS_RESERVED) ||
        !(is_reserved || is_of_application(key)) || strpbrk(key, "*?["))
        return 0;
    cache->key[cache->key_count] = strdup(key);
    cache->key_hash[cache->key_count] = id.hash;
    return cache->key[cache->key_count] ? 1ULL << cache->key_count++ : 0;
}

uint64_t cache_keys_with_prefix_locked(const struct cache *cache, const char *prefix)
{
    uint64_t keys = 0;

    for (unsigned i = 0; i < cache->key_count; i++)
        keys |= (uint64_t)has_prefix(cache->key[i], prefix) << i;
    return keys;
}

void cache_keys_want_locked(struct cache *cache, const char *comma_list)
{
    char copy[CACHE_XATTR_LIST_BYTES], *rest = copy;

    snprintf(copy, sizeof(copy), "%s", comma_list);
    for (const char *key; (key = strsep(&rest, ", "));)
        if (is_of_application(key))
            cache->common_keys |= cache_key_bit_locked(cache, key);
}

static bool accepts_cached_marks(const struct dict *xdata)
{
    int64_t value;

    return dict_get_int(xdata, FRAGMENT_DIRTY_XATTR, &value) == 0 && value == CACHE_ACCEPTS_MARKS;
}

bool cache_keys_of_locked(struct cache *cache, const struct dict *xdata, uint64_t *ret_keys)
{
    const struct dict_value *value;
    const char *key;

    *ret_keys = 0;
    for (uint32_t i = 0; (key = dict_at(xdata, i, &value)); i++) {
        if (strcmp(key, "gfid-req") == 0 || strcmp(key, PARENT_LAYOUT_KEY) == 0 ||
            strcmp(key, CACHE_PROBE_KEY) == 0)
            continue;
        const bool is_fragment_mark = has_prefix(key, FRAGMENT_PREFIX);
        if (is_fragment_mark && !accepts_cached_marks(xdata))
            return false;
        uint64_t bit = cache_key_bit_locked(cache, key);
        if (!bit)
            return false;
        cache->fragment_keys |= is_fragment_mark ? bit : 0;
        *ret_keys |= bit;
        if (!(cache->common_keys & bit) && is_of_cluster(key))
            cache->common_keys |= bit;
    }
    return true;
}

struct dict *cache_keys_request(const struct cache *cache, const struct dict *xdata, uint64_t keys)
{
    AUTO(dict) request = dict_copy(xdata);
    int ret = request ? dict_set_uint(request, CACHE_GRANT_KEY, CACHE_WANTS_LEASES) : -ENOMEM;

    FOR_EACH_KEY(i, keys)
    {
        if (ret == 0 && !dict_get(request, cache->key[i]))
            ret = dict_set_uint(request, cache->key[i], 0);
    }
    return ret < 0 ? NULL : TAKE(request);
}

static int copy_value(struct dict *to, const char *key, const struct dict_value *value)
{
    if (value->type == DICT_INT || value->type == DICT_UINT)
        return dict_set_uint(to, key, value->u64);
    return value->data ? dict_set(to, key, value->type, value->data, value->bytes) : -EINVAL;
}

int cache_keys_copy(const struct cache *cache, const struct dict *from, uint64_t keys,
                    struct dict **ret_dict)
{
    AUTO(dict) copy = NULL;

    FOR_EACH_KEY(i, dict_count(from) ? keys : 0)
    {
        const struct dict_value *value = dict_get(from, cache->key[i]);
        if (!value)
            continue;
        if (!copy)
            copy = dict_new();
        int ret = copy ? copy_value(copy, cache->key[i], value) : -ENOMEM;
        if (ret < 0)
            return ret;
    }
    *ret_dict = TAKE(copy);
    return 0;
}

void cache_keys_remove(const struct cache *cache, struct dict *dict, uint64_t keys)
{
    FOR_EACH_KEY(i, dict_count(dict) ? keys : 0)
    {
        dict_remove(dict, cache->key[i]);
    }
}
