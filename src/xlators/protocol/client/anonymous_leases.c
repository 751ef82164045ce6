/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/anonymous_leases.h"

#include <stdlib.h>

#include "core/env.h"
#include "xlators/protocol/client/remote.h"

enum {
    SLOTS = 2048,
    PROBES = 8,
    USES_BEFORE_LEASE = 8, /* without a pause of LEASE_IDLE_NS */
};

/* Two files can take a slot at once. That is harmless, because a lease names its file. */
struct anonymous_slot {
    struct held_lease *lease; /* a cache pointer; it may still hold the previous key's lease */
    _Atomic uint64_t key, used_ns;
    struct lease_demand demand;
};

static struct anonymous_slot *slots_get(struct remote *remote)
{
    if (!remote->anonymous_slots) {
        HOLD(&remote->mutex);
        if (!remote->anonymous_slots)
            remote->anonymous_slots = calloc(SLOTS, sizeof(struct anonymous_slot));
    }
    return remote->anonymous_slots;
}

/* NULL: all candidates belong to other busy files. */
static struct anonymous_slot *slot_find(struct anonymous_slot *slots, uint64_t key, uint64_t now_ns)
{
    struct anonymous_slot *idle = NULL;

    for (unsigned i = 0; i < PROBES; i++) {
        struct anonymous_slot *slot = &slots[(key + i) % SLOTS];
        if (slot->key == key)
            return slot;
        if (!idle && (!slot->used_ns || now_ns > slot->used_ns + LEASE_IDLE_NS))
            idle = slot;
    }
    return idle;
}

static struct anonymous_slot *slot_use(struct remote *remote, uint64_t key)
{
    const uint64_t now_ns = env_now_ns();
    struct anonymous_slot *slots = slots_get(remote);
    struct anonymous_slot *slot = slots ? slot_find(slots, key, now_ns) : NULL;

    if (!slot)
        return NULL;
    if (now_ns > slot->used_ns + LEASE_IDLE_NS)
        slot->demand.uses = 0;
    slot->key = key;
    slot->used_ns = now_ns;
    return slot;
}

static struct held_lease *lease_of(struct anonymous_slot *slot, const struct lease_request *request)
{
    AUTO(held_lease) lease = held_lease_load(&slot->lease, BYPASS_READ, request->generation);

    return lease && gfid_equal(&lease->gfid, &request->gfid) && lease->flags == request->flags
               ? TAKE(lease)
               : NULL;
}

struct held_lease *anonymous_lease_obtain(struct remote *remote, const gfid_t *gfid, uint32_t flags,
                                          bool may_request)
{
    const struct lease_request request = {
        .owner = remote,
        .generation = remote->generation,
        .fd_number = flags & O_DIRECT ? LEASE_ANONYMOUS_DIRECT : LEASE_ANONYMOUS,
        .gfid = *gfid,
        .flags = flags & O_DIRECT,
        .rights = BYPASS_READ,
    };
    struct anonymous_slot *slot = slot_use(remote, gfid_key(gfid) + request.flags);

    if (!slot || !request.generation)
        return NULL;
    struct held_lease *lease = lease_of(slot, &request);
    if (lease || !may_request || !lease_demand_is_due(&slot->demand, USES_BEFORE_LEASE))
        return lease;
    held_lease_store(&slot->lease, held_lease_request(&request));
    return lease_of(slot, &request);
}
