/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set of byte ranges: what an owner has locked. A zeroed set is empty. */
#pragma once

#include "core/auto.h"

struct byte_range {
    uint64_t start, end; /* `end` is excluded */
};

struct range_set {
    struct byte_range *ranges; /* disjoint and not adjacent, in any order; the owner frees them */
    unsigned count;
};

/* Call it before each add or remove, which then cannot fail. */
must_check int range_set_reserve(struct range_set *set) nowait;
void range_set_add(struct range_set *set, struct byte_range range) nowait;
void range_set_remove(struct range_set *set, struct byte_range range) nowait;
bool range_set_overlaps(const struct range_set *set, struct byte_range range) nowait;
