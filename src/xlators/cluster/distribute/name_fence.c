/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/distribute/name_fence.h"

#include "fop/keys.h"

struct lockset dht_guards_init(const struct dht_entry *entry)
{
    struct lockset guards = { .call = dht_admin() };

    assert(entry->is_locked && entry->owner.bytes > 0);
    guards.call.owner = entry->owner;
    return guards;
}

void dht_guards_add(struct lockset *guards, const struct dht_entry *entry, struct subvol *subvol)
{
    assert(lkowner_equal(&guards->call.owner, &entry->owner));
    if (subvol != entry->hashed)
        lockset_add_guard(guards, subvol, entry->parent, entry->name);
}

/* With an owner of its own, so that the late unlock cannot end a guard that the caller sets. */
int dht_guard_await(struct dht *dht, const struct call *call, const struct dht_entry *entry,
                    struct subvol *subvol)
{
    LOCKSET guard = lockset_init(dht);

    assert(entry->is_locked);
    if (subvol != entry->hashed)
        lockset_add_guard(&guard, subvol, entry->parent, entry->name);
    const int ret = lockset_take(&guard);
    lockset_release_later(dht, &guard, call);
    return ret;
}

struct dict *dht_fenced(const struct dht_entry *entry, const struct dict *xdata)
{
    uint8_t value[sizeof(gfid_t) + sizeof(entry->owner.data)];
    AUTO(dict) request = dict_copy(xdata);

    assert(entry->is_locked && entry->owner.bytes > 0);
    memcpy(value, &entry->parent->gfid, sizeof(gfid_t));
    memcpy(value + sizeof(gfid_t), entry->owner.data, entry->owner.bytes);
    if (!request ||
        dict_set_bytes(request, NAME_FENCE_KEY, value, sizeof(gfid_t) + entry->owner.bytes) < 0)
        return NULL;
    return TAKE(request);
}

int dht_guard_directory(struct dht *dht, struct lockset *guards, struct inode *dir,
                        const struct dict *xdata, struct dict **ret_xdata)
{
    const struct dht_entry whole = { .parent = dir,
                                     .owner = guards->call.owner,
                                     .is_locked = true };

    for (uint32_t i = 0; i < dht->count; i++)
        dht_guards_add(guards, &whole, dht->subvol[i]);
    *ret_xdata = dht_fenced(&whole, xdata);
    return *ret_xdata ? lockset_take(guards) : -ENOMEM;
}

struct dict *dht_fence_of(const struct dict *xdata)
{
    const struct dict_value *value = dict_get(xdata, NAME_FENCE_KEY);
    AUTO(dict) fence = value ? dict_new() : NULL;

    return fence && dict_set_bytes(fence, NAME_FENCE_KEY, value->data, value->bytes) == 0
               ? TAKE(fence)
               : NULL;
}
