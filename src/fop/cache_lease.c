/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "fop/cache_lease.h"

#include <endian.h>
#include <limits.h>

void cache_cover_lower(_Atomic uint64_t *until_ns, uint64_t limit_ns)
{
    uint64_t seen_ns = *until_ns;

    while (limit_ns < seen_ns && !atomic_compare_exchange_weak(until_ns, &seen_ns, limit_ns))
        ;
}

void cache_cover_raise(_Atomic uint64_t *since_ns, uint64_t limit_ns)
{
    uint64_t before_ns = *since_ns;

    while (before_ns < limit_ns && !atomic_compare_exchange_weak(since_ns, &before_ns, limit_ns))
        continue;
}

uint32_t cache_bucket(const gfid_t *gfid)
{
    uint64_t words[2];

    memcpy(words, gfid, sizeof(words));
    uint64_t mixed = (be64toh(words[0]) ^ be64toh(words[1])) * 0x9e3779b97f4a7c15ULL;
    return (uint32_t)(mixed >> 32) / (uint32_t)((1ULL << 32) / CACHE_BUCKETS);
}

uint32_t cache_name_hash(const gfid_t *dir, const char *name)
{
    uint32_t hash = 2166136261U ^ cache_bucket(dir); /* FNV-1a */

    for (; *name; name++)
        hash = (hash ^ (uint8_t)*name) * 16777619U;
    return hash ^ hash >> 15;
}

void cache_recall_write(struct writer *w, const struct cache_recall *recall)
{
    writer_u64(w, recall->id);
    writer_u32(w, recall->count);
    for (uint32_t i = 0; i < recall->count; i++) {
        writer_u32(w, recall->change[i].kind);
        writer_gfid(w, &recall->change[i].gfid);
        writer_str(w, recall->change[i].name);
    }
}

static int read_head(struct reader *r, uint64_t *ret_id, uint32_t *ret_count)
{
    int ret = reader_u64(r, ret_id);

    if (ret == 0)
        ret = reader_u32(r, ret_count);
    return ret == 0 && *ret_count > CACHE_CHANGES_MAX ? -E2BIG : ret;
}

static int read_change(struct reader *r, struct cache_change *ret_change)
{
    uint32_t kind = 0;
    char *name = NULL;
    int ret = reader_u32(r, &kind);

    if (ret == 0)
        ret = reader_gfid(r, &ret_change->gfid);
    if (ret == 0)
        ret = reader_str(r, NAME_MAX, &name);
    if (ret < 0)
        return ret;
    if (kind > CHANGE_NAME_REMOVED || (kind == CHANGE_INODE) != (name[0] == '\0'))
        return -EBADMSG;
    ret_change->kind = kind;
    ret_change->name = kind == CHANGE_INODE ? NULL : name;
    return 0;
}

int cache_recall_read(struct reader *r, struct cache_recall *ret_recall)
{
    int ret = read_head(r, &ret_recall->id, &ret_recall->count);

    for (uint32_t i = 0; ret == 0 && i < ret_recall->count; i++)
        ret = read_change(r, &ret_recall->change[i]);
    return ret;
}

void cache_ack_write(struct writer *w, const struct cache_ack *ack)
{
    writer_u64(w, ack->id);
    writer_u32(w, ack->count);
    for (uint32_t i = 0; i < ack->count; i++)
        writer_u32(w, ack->released[i]);
}

int cache_ack_read(struct reader *r, struct cache_ack *ret_ack)
{
    int ret = read_head(r, &ret_ack->id, &ret_ack->count);

    for (uint32_t i = 0; ret == 0 && i < ret_ack->count; i++) {
        ret = reader_u32(r, &ret_ack->released[i]);
        if (ret == 0 && ret_ack->released[i] >= 2 * CACHE_LEASES)
            ret = -EBADMSG;
    }
    return ret;
}

void cache_renewal_write(struct writer *w, const struct cache_renewal *renewal)
{
    writer_u64(w, renewal->sent_ns);
    writer_u32(w, renewal->epoch);
    writer_u32(w, renewal->flags);
}

int cache_renewal_read(struct reader *r, struct cache_renewal *ret_renewal)
{
    int ret = reader_u64(r, &ret_renewal->sent_ns);

    if (ret == 0)
        ret = reader_u32(r, &ret_renewal->epoch);
    return ret < 0 ? ret : reader_u32(r, &ret_renewal->flags);
}

void cache_identity_write(struct writer *w, const struct cache_identity *identity)
{
    writer_u32(w, identity->valid_ms);
    writer_u32(w, identity->uid);
    writer_u32(w, identity->gid);
    writer_u32(w, identity->replaces_groups);
    writer_u32(w, identity->group_count);
    for (uint32_t i = 0; i < identity->group_count; i++)
        writer_u32(w, identity->groups[i]);
}

int cache_identity_read(struct reader *r, struct cache_identity *ret_identity)
{
    uint32_t replaces_groups = 0;
    int ret = reader_u32(r, &ret_identity->valid_ms) ?: reader_u32(r, &ret_identity->uid);

    ret = ret ?: reader_u32(r, &ret_identity->gid) ?: reader_u32(r, &replaces_groups);
    ret = ret ?: reader_u32(r, &ret_identity->group_count);
    if (ret < 0)
        return ret;
    if (ret_identity->group_count > CACHE_GROUPS_MAX)
        return -E2BIG;
    ret_identity->replaces_groups = replaces_groups != 0;
    for (uint32_t i = 0; ret == 0 && i < ret_identity->group_count; i++)
        ret = reader_u32(r, &ret_identity->groups[i]);
    return ret;
}
