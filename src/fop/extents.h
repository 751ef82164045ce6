/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set of byte ranges of bounded size. It may cover more than was added, but never less. A zeroed
 * one is empty. */
#pragma once

#include "core/auto.h"

enum {
    EXTENTS_MAX = 2048,
    LARGE_EXTENTS_MAX = 1 << 20,
};

struct extent {
    uint64_t start, end; /* UINT64_MAX: to the end of the file */
};

struct extents {
    struct extent *list;
    uint32_t count, capacity;
    bool is_all;   /* the list is empty then */
    bool is_large; /* LARGE_EXTENTS_MAX applies, so it may not fit into a record */
};

void extents_add(struct extents *extents, uint64_t start, uint64_t end) nowait;
void extents_merge(struct extents *to, const struct extents *from) nowait;
/* Sorts the list and joins what touches. */
void extents_sort(struct extents *extents) nowait;
void extents_clear(struct extents *extents) nowait;
