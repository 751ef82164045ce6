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
