/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A directory's layout: which subvolume owns which range of name hashes. Computation only.
 *
 *     int index = layout_search(layout, hash);     // -1: no single subvolume owns it
 *
 * A layout is immutable once it is shared. */
#pragma once

#include "fop/layout_range.h"
#include "fop/migration.h"

enum {
    ORDER_GAIN_MIN = UINT32_MAX / 100, /* hashes; a smaller gain leaves GlusterFS's order */
};

struct layout {
    _Atomic uint32_t refs;
    uint32_t generation; /* of the subvolume list that the indexes refer to */
    uint32_t count;
    int authority;   /* whose mode, owner and xattrs count; -1: it may be one that is down */
    bool is_settled; /* every name exists on its hashed subvolume, at least as a linkto file */
    struct range range[];
};

struct layout *layout_new(uint32_t count) nowait; /* NULL: no memory */
struct layout *layout_copy(const struct layout *layout) nowait;
struct layout *layout_ref(struct layout *layout) nowait;
void layout_unref(struct layout *layout) nowait;
AUTO_DEFINE(layout, layout_unref)

int layout_search(const struct layout *layout, uint32_t hash) nowait;
uint32_t layout_count(const struct layout *layout, enum range_state state) nowait;
/* Whether every hash has exactly one owner. */
bool layout_is_complete(const struct layout *layout) nowait;

struct layout_plan {
    const uint32_t *order;  /* the indexes, sorted by subvolume name */
    const uint64_t *weight; /* by index; 0: gets no range */
    uint32_t path_hash;     /* decides who gets the first range */
    uint32_t spread;        /* at most so many get a range; 0: all */
};

/* Sets start and stop of all ranges as GlusterFS does. -ENOSPC: every weight is 0. */
must_check int layout_assign(struct layout *layout, const struct layout_plan *plan) nowait;
/* Swaps ranges of equal size between subvolumes so that fewer files have to move. */
void layout_keep_overlap(struct layout *layout, const struct layout *old, const uint32_t *order)
    nowait;
/* Puts the ranges in the order of the old ones if that lets more files stay, as it does where
 * their sizes differ. */
void layout_keep_order(struct layout *layout, const struct layout *old) nowait;
/* Whether every subvolume owns about the same share in both. */
bool layout_same_shares(const struct layout *a, const struct layout *b) nowait;
