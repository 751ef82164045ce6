/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The leases that keep being recalled from one holder. They are withheld until the object is quiet,
 * or until the holder has asked so often between two changes that a recall is the smaller cost. A
 * lost entry only costs further recalls. The user provides the lock.
 *
 *     contended_note_change(table, lease, is_recalled, now_ns);   // by another client
 *     if (!contended_withholds(table, lease, is_wanted, now_ns))  // grant it
 */
#pragma once

#include "fop/cache_lease.h"

#define CONTENDED_QUIET_NS (2 * NS_PER_S)

enum {
    CONTENDED_SLOTS = 251, /* a prime, because most lease numbers are even */
    CONTENDED_RECALLS = 3,
    CONTENDED_REQUESTS = 6, /* more than an open or a mount's checks of an idle file make */
};

struct contended_leases {
    struct contended_lease {
        uint64_t quiet_ns;
        uint32_t lease;
        uint8_t recalls, requests; /* the latter since the latest change */
    } slots[CONTENDED_SLOTS];
};

static inline struct contended_lease *contended_find(struct contended_leases *table, uint32_t lease,
                                                     uint64_t now_ns)
{
    struct contended_lease *slot = &table->slots[lease % CONTENDED_SLOTS];

    return slot->lease == lease && now_ns < slot->quiet_ns ? slot : NULL;
}

static inline void contended_note_change(struct contended_leases *table, uint32_t lease,
                                         bool is_recalled, uint64_t now_ns)
{
    const struct contended_lease *known = contended_find(table, lease, now_ns);
    const int recalls = (known ? known->recalls : 0) + is_recalled;

    if (recalls > 0)
        table->slots[lease % CONTENDED_SLOTS] = (struct contended_lease){
            .quiet_ns = now_ns + CONTENDED_QUIET_NS,
            .lease = lease,
            .recalls = (uint8_t)MIN(recalls, (int)CONTENDED_RECALLS),
        };
}

/* Clients that take turns at writing a file each use their lease, and lose it once in a turn. */
static inline void contended_note_own_change(struct contended_leases *table, uint32_t lease,
                                             uint64_t now_ns)
{
    struct contended_lease *known = contended_find(table, lease, now_ns);

    if (known)
        known->recalls = 1;
}

/* is_wanted: the lease would have saved this request. */
static inline bool contended_withholds(struct contended_leases *table, uint32_t lease,
                                       bool is_wanted, uint64_t now_ns)
{
    struct contended_lease *known = contended_find(table, lease, now_ns);

    if (!known || known->recalls < CONTENDED_RECALLS || known->requests == CONTENDED_REQUESTS)
        return false;
    known->requests += is_wanted;
    return true;
}
