/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the locks that overlap a range in logarithmic time. It never allocates, because each lock
 * embeds its node. The locks of different groups do not meet.
 *
 *     struct lock_cursor cursor = lock_cursor_in(group, range);
 *     for (struct lock_node *node; (node = lock_index_next(&index, &cursor));)
 *         ...                                  // may add and remove nodes, this one too
 */
#pragma once

#include "fop/lock_range.h"

struct lock_place {
    uint64_t group, offset;
};

struct lock_node {
    uint64_t group; /* fixed while it is in an index, as the next */
    struct lock_range range;
    uint64_t serial;
    struct lock_place last; /* the highest end in its subtree */
    struct lock_node *left, *right;
};

struct lock_index { /* all zero: empty */
    struct lock_node *root;
    uint64_t serials;
    uint32_t count;
};

/* It refers to no node, so it stays valid whatever happens to the index. */
struct lock_cursor {
    struct lock_place from, to, at;
    uint64_t serial;
};

static inline struct lock_cursor lock_cursor_in(uint64_t group, struct lock_range range)
{
    return (struct lock_cursor){ .from = { group, range.start }, .to = { group, range.end } };
}

static inline struct lock_cursor lock_cursor_everywhere(void)
{
    return (struct lock_cursor){ .to = { UINT64_MAX, UINT64_MAX } };
}

void lock_index_add(struct lock_index *index, struct lock_node *node, uint64_t group,
                    struct lock_range range) nowait;
void lock_index_remove(struct lock_index *index, struct lock_node *node) nowait;
/* In the order of group, start and age. NULL: there are no more. */
struct lock_node *lock_index_next(const struct lock_index *index, struct lock_cursor *cursor)
    nowait;
/* A group for the locks of one owner and kind. Others may have the same. */
uint64_t lock_group_of(const void *owner, size_t bytes, bool is_flock) nowait;
