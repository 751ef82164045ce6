/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The counters of users and groups.
 *
 * One ordinary counter, `whole`, stands above the root. Whatever is charged to it is also charged
 * to the inode's user and group, unless it is in the trash. So recounts and transfers need not know
 * of owners, and an owner's counter is exact whenever `whole` is.
 *
 * A missing counter stands for no usage, until the table overflows. From then on none is added or
 * dropped, so those that exist stay right. A recount of `whole` begins again. */
#include <errno.h>

#include "xlators/features/quota/ledger.h"

struct owner {
    struct counter counter; /* its limit has the defaults filled in */
    struct quota_limit own;
    bool is_touched;
    LIST_ENTRY(owner) link;
};

static enum quota_owner_type type_of(const gfid_t *gfid)
{
    struct quota_owner owner;
    const bool is_owner = quota_owner_of(gfid, &owner);

    assert(is_owner);
    return owner.type;
}

static struct owner *owner_find(const struct owners *owners, const gfid_t *gfid)
{
    return map_get(&owners->map, gfid, sizeof(*gfid));
}

static void owner_touch(struct owners *owners, struct owner *owner)
{
    if (!owner->is_touched)
        LIST_INSERT_HEAD(&owners->touched, owner, link);
    owner->is_touched = true;
}

static void owner_untouch(struct owner *owner)
{
    if (owner->is_touched)
        LIST_REMOVE(owner, link);
    owner->is_touched = false;
}

static struct owner *owner_add(struct owners *owners, const gfid_t *gfid)
{
    struct owner *owner = map_put(&owners->map, gfid, sizeof(*gfid));

    if (!owner)
        return NULL;
    owner->own.gfid = *gfid;
    owner->counter.limit = quota_owner_limit(&owner->own, &owners->defaults[type_of(gfid)]);
    owners->counts[type_of(gfid)]++;
    return owner;
}

static bool has_promised(const struct counter *counter)
{
    return !LIST_EMPTY(&counter->reservations) || counter->admitted[QUOTA_BYTES] ||
           counter->admitted[QUOTA_OBJECTS];
}

static void owner_drop_if_unused(struct owners *owners, struct owner *owner)
{
    const struct counter *counter = &owner->counter;

    if (owners->is_overflown || quota_is_limited(&owner->own) || has_promised(counter) ||
        !usage_is_zero(&counter->used) || !usage_is_zero(&counter->recounted) ||
        !usage_is_zero(&counter->saved))
        return;
    owner_untouch(owner);
    owners->counts[type_of(&owner->own.gfid)]--;
    map_remove(&owners->map, owner);
}

struct counter *owner_find_locked(const struct ledger *ledger, const gfid_t *gfid)
{
    struct owner *owner = owner_find(&ledger->owners, gfid);

    return owner ? &owner->counter : NULL;
}

static bool may_add(const struct owners *owners, const gfid_t *gfid)
{
    struct quota_owner owner;

    return quota_owner_of(gfid, &owner) && owner.id != QUOTA_ANY_ID && !owners->is_overflown &&
           owners->counts[owner.type] < QUOTA_OWNERS_MAX;
}

struct counter *owner_get_locked(struct ledger *ledger, const gfid_t *gfid)
{
    struct owners *owners = &ledger->owners;
    struct owner *owner = owner_find(owners, gfid);

    if (!owner && may_add(owners, gfid))
        owner = owner_add(owners, gfid);
    if (!owner)
        return NULL;
    owner_touch(owners, owner);
    return &owner->counter;
}

struct counter *owner_count_locked(struct ledger *ledger, const gfid_t *gfid)
{
    struct counter *counter = owner_get_locked(ledger, gfid);

    ledger->owners.is_overflown |= !counter;
    return counter;
}

struct quota_limit owner_limit_locked(const struct ledger *ledger, const gfid_t *gfid)
{
    const struct counter *counter = owner_find_locked(ledger, gfid);

    return counter ? counter->limit
                   : quota_owner_limit(&(struct quota_limit){ .gfid = *gfid },
                                       &ledger->owners.defaults[type_of(gfid)]);
}

struct counter *owner_next_locked(const struct ledger *ledger, const struct counter *counter)
{
    static_assert(offsetof(struct owner, counter) == 0, "a counter stands for its owner");
    return map_next(&ledger->owners.map, counter);
}

int owners_add_limited_locked(const struct ledger *ledger, const uint32_t ids[QUOTA_OWNER_TYPES],
                              struct gfids *gfids)
{
    for (int type = 0; type < QUOTA_OWNER_TYPES; type++) {
        const gfid_t gfid = quota_owner_gfid(type, ids[type]);
        const struct quota_limit limit = owner_limit_locked(ledger, &gfid);
        if (ids[type] != QUOTA_ANY_ID && quota_is_limited(&limit) && gfids_add(gfids, &gfid) < 0)
            return -ENOMEM;
    }
    return 0;
}

void owners_of_child(const struct census_record *dir, const struct call *call,
                     uint32_t ret_ids[QUOTA_OWNER_TYPES])
{
    ret_ids[QUOTA_USER] = call->uid;
    ret_ids[QUOTA_GROUP] = dir->passes_group ? dir->gid : call->gid;
}

void owners_unreserve_locked(struct ledger *ledger, const struct client *client)
{
    for (struct owner *owner = LIST_FIRST(&ledger->owners.touched); owner;
         owner = LIST_NEXT(owner, link))
        counter_unreserve(&owner->counter, client);
}

void owners_sweep_locked(struct ledger *ledger, void (*fn)(const struct counter *, void *),
                         void *arg)
{
    struct owner *next = LIST_FIRST(&ledger->owners.touched);
    uint64_t promised[QUOTA_KINDS];

    for (struct owner *owner; (owner = next) != NULL;) {
        struct counter *counter = &owner->counter;
        next = LIST_NEXT(owner, link);
        if (!usage_equal(&counter->used, &counter->saved))
            fn(counter, arg);
        counter->saved = counter->used;
        counter_promised_locked(counter, NULL, promised);
        if (has_promised(counter))
            continue;
        owner_untouch(owner);
        owner_drop_if_unused(&ledger->owners, owner);
    }
}

/* --- recounts --------------------------------------------------------------------------------- */

void owners_recount_begin_locked(struct ledger *ledger)
{
    struct owners *owners = &ledger->owners;
    struct owner *next = map_next(&owners->map, NULL);

    if (!owners->is_overflown || !owners->whole->is_doubted)
        return;
    owners->is_overflown = false;
    owners->logged = 0;
    for (struct owner *owner; (owner = next) != NULL;) {
        next = map_next(&owners->map, owner);
        owner->counter.saved = owner->counter.used;
        owner_drop_if_unused(owners, owner);
    }
}

void owners_recount_end_locked(struct ledger *ledger, bool is_complete)
{
    struct owners *owners = &ledger->owners;
    struct owner *owner;

    if (is_complete)
        owners->corrected = 0;
    map_each(&owners->map, owner) {
        struct counter *counter = &owner->counter;
        if (is_complete) {
            owners->corrected += !usage_equal(&counter->used, &counter->recounted);
            counter->used = counter->recounted;
        }
        counter->recounted = (struct usage){ 0 };
        owner_touch(owners, owner);
    }
}

/* --- limits ----------------------------------------------------------------------------------- */

/* Each owner with a limit of its own has a counter, also if the table is full. */
static int counters_provide_locked(struct ledger *ledger, struct counter *const *limits,
                                   size_t count)
{
    struct owners *owners = &ledger->owners;
    struct quota_owner named;

    for (size_t i = 0; i < count; i++) {
        const gfid_t *gfid = &limits[i]->limit.gfid;
        if (!quota_owner_of(gfid, &named))
            return -EINVAL;
        if (named.id == QUOTA_ANY_ID || owner_find(owners, gfid))
            continue;
        if (!owner_add(owners, gfid))
            return -ENOMEM;
        if (owners->is_overflown)
            counter_invalidate_locked(ledger, owners->whole);
    }
    return 0;
}

int owners_configure(struct ledger *ledger, struct counter *const *limits, size_t count)
{
    struct owners *owners = &ledger->owners;
    struct owner *owner;

    HOLD(&ledger->mutex);
    const int ret = counters_provide_locked(ledger, limits, count);
    if (ret < 0 || (count == 0 && !owners->has_limits))
        return ret;
    memset(owners->defaults, 0, sizeof(owners->defaults));
    map_each(&owners->map, owner) {
        if (quota_is_limited(&owner->own))
            owner_touch(owners, owner);
        owner->own = (struct quota_limit){ .gfid = owner->own.gfid };
    }
    owners->limits_bytes = false;
    for (size_t i = 0; i < count; i++) {
        const struct quota_limit *limit = &limits[i]->limit;
        owner = owner_find(owners, &limit->gfid);
        *(owner ? &owner->own : &owners->defaults[type_of(&limit->gfid)]) = *limit;
        owners->limits_bytes |= limit->hard[QUOTA_BYTES] != 0;
    }
    map_each(&owners->map, owner)
        owner->counter.limit = quota_owner_limit(&owner->own,
                                                 &owners->defaults[type_of(&owner->own.gfid)]);
    owners->has_limits = count > 0;
    ledger->must_save = true;
    fcond_wake_all(&ledger->changed);
    return 0;
}

void owners_init(struct ledger *ledger)
{
    ledger->owners.map = map_of(sizeof(struct owner));
}

void owners_free(struct ledger *ledger)
{
    owners_unreserve_locked(ledger, NULL);
    map_clear(&ledger->owners.map, NULL);
}
