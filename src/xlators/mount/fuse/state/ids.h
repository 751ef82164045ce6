/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The kernel knows file handles, aliases and the nodes of .meta by IDs that are their addresses. An
 * ID also has the generation of the process that made it, and those of earlier ones are in a table.
 *
 *     bits 63..61: the kind of node | 60..48: the generation | 47..0: the address
 *
 * A process has one mount. The table is fixed before the first request, and needs no lock. */
#pragma once

#include <stdint.h>

#include "core/auto.h"

/* Marks a field that a successor rebuilds, or does not need. Any other field of the mount, an inode
 * or a handle must be in a transfer function of its struct; tests/style/bridge.py checks that. */
#define transient

struct handover;

enum {
    ID_ADDRESS_BITS = 48,
    ID_GENERATIONS = 1 << 13,
};

extern uint64_t id_generation; /* in its bits */

void *id_inherited(uint64_t id) nowait;

static inline uint64_t id_new(const void *object)
{
    assert((uint64_t)(uintptr_t)object >> ID_ADDRESS_BITS == 0);
    return (uintptr_t)object | id_generation;
}

/* id is without its kind. NULL for 0. */
static inline void *id_object(uint64_t id)
{
    const uint64_t address = id ^ id_generation;

    return address >> ID_ADDRESS_BITS ? id_inherited(id) : (void *)(uintptr_t)address;
}

/* Before any ID is transferred. */
void ids_transfer_generation(struct handover *state) nowait;
void id_inherit(struct handover *state, uint64_t id, void *object) nowait;
void id_transfer(struct handover *state, uint64_t *id, void *object) nowait;
