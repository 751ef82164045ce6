/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Decides when a file is used enough to request a descriptor lease, or to request it again. */
#pragma once

#include <stdatomic.h>

#include "core/env.h"

#define LEASE_RETRY_NS NS_PER_S

struct lease_demand {
    _Atomic unsigned uses;   /* reads and writes that found no lease */
    _Atomic uint64_t due_ns; /* no lease is requested before then */
};

/* Counts a use. True for one caller at a time, and at most once in LEASE_RETRY_NS. */
static inline bool lease_demand_is_due(struct lease_demand *demand, unsigned uses_before_lease)
{
    const uint64_t now_ns = env_now_ns();
    uint64_t due_ns = demand->due_ns;

    return now_ns >= due_ns && ++demand->uses > uses_before_lease &&
           atomic_compare_exchange_strong(&demand->due_ns, &due_ns, now_ns + LEASE_RETRY_NS);
}
