/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/state/ids.h"

#include "core/map.h"
#include "graph/handover/codec.h"

uint64_t id_generation;

/* An entry outlives its object, but the kernel never uses an ID that it has given back. */
static struct map inherited = { .value_bytes = sizeof(void *) };

void *id_inherited(uint64_t id)
{
    void **object = map_get(&inherited, &id, sizeof(id));

    return object ? *object : NULL;
}

void ids_transfer_generation(struct handover *state)
{
    const uint64_t next = handover_number(state, (id_generation >> ID_ADDRESS_BITS) + 1);

    if (next >= ID_GENERATIONS)
        handover_fail(state, -EOVERFLOW, "it has been handed over %d times", ID_GENERATIONS - 1);
    if (!state->is_loading || state->error)
        return;
    id_generation = next << ID_ADDRESS_BITS;
    map_clear(&inherited, NULL);
}

void id_inherit(struct handover *state, uint64_t id, void *object)
{
    if (!handover_require(state, id && id < id_generation && !id_inherited(id)))
        return;
    void **entry = map_put(&inherited, &id, sizeof(id));
    if (handover_has(state, entry))
        *entry = object;
}

void id_transfer(struct handover *state, uint64_t *id, void *object)
{
    HANDOVER(state, *id);
    if (state->is_loading)
        id_inherit(state, *id, object);
}
