/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An interval tree, balanced as a treap. Priorities come from the order of insertion, so they are
 * repeatable and independent of the ranges. The depth of 65,536 nodes is about 40. */
#include "fop/lock_index.h"

#include <assert.h>
#include <xxhash.h>

static bool is_before(struct lock_place a, struct lock_place b)
{
    return a.group != b.group ? a.group < b.group : a.offset < b.offset;
}

static struct lock_place start_of(const struct lock_node *node)
{
    return (struct lock_place){ node->group, node->range.start };
}

static struct lock_place end_of(const struct lock_node *node)
{
    return (struct lock_place){ node->group, node->range.end };
}

static bool follows(const struct lock_node *node, struct lock_place start, uint64_t serial)
{
    return is_before(start, start_of(node)) ||
           (!is_before(start_of(node), start) && serial < node->serial);
}

static uint64_t priority_of(const struct lock_node *node)
{
    return XXH3_64bits(&node->serial, sizeof(node->serial));
}

static struct lock_node *updated(struct lock_node *node)
{
    node->last = end_of(node);
    if (node->left && is_before(node->last, node->left->last))
        node->last = node->left->last;
    if (node->right && is_before(node->last, node->right->last))
        node->last = node->right->last;
    return node;
}

static struct lock_node *insert(struct lock_node *top, struct lock_node *node)
{
    if (!top)
        return updated(node);
    const bool goes_right = follows(node, start_of(top), top->serial);
    struct lock_node **side = goes_right ? &top->right : &top->left;
    struct lock_node *child = *side = insert(*side, node);

    if (child != node || priority_of(child) < priority_of(top))
        return updated(top);
    struct lock_node **inner = goes_right ? &child->left : &child->right;
    *side = *inner;
    *inner = updated(top);
    return updated(child);
}

static struct lock_node *join(struct lock_node *left, struct lock_node *right)
{
    if (!left || !right)
        return left ? left : right;
    if (priority_of(left) > priority_of(right)) {
        left->right = join(left->right, right);
        return updated(left);
    }
    right->left = join(left, right->left);
    return updated(right);
}

static struct lock_node *without(struct lock_node *top, const struct lock_node *node)
{
    assert(top);
    if (top == node)
        return join(top->left, top->right);
    struct lock_node **side = follows(node, start_of(top), top->serial) ? &top->right : &top->left;
    *side = without(*side, node);
    return updated(top);
}

static struct lock_node *first_in(struct lock_node *top, const struct lock_cursor *cursor)
{
    for (; top && !is_before(top->last, cursor->from); top = top->right) {
        if (!follows(top, cursor->at, cursor->serial))
            continue;
        struct lock_node *found = first_in(top->left, cursor);
        if (found || is_before(cursor->to, start_of(top)))
            return found;
        if (!is_before(end_of(top), cursor->from))
            return top;
    }
    return NULL;
}

void lock_index_add(struct lock_index *index, struct lock_node *node, uint64_t group,
                    struct lock_range range)
{
    assert(range.start <= range.end);
    *node = (struct lock_node){ .group = group, .range = range, .serial = ++index->serials };
    index->root = insert(index->root, node);
    index->count++;
}

void lock_index_remove(struct lock_index *index, struct lock_node *node)
{
    index->root = without(index->root, node);
    index->count--;
}

struct lock_node *lock_index_next(const struct lock_index *index, struct lock_cursor *cursor)
{
    struct lock_node *node = first_in(index->root, cursor);

    if (node) {
        cursor->at = start_of(node);
        cursor->serial = node->serial;
    }
    return node;
}

uint64_t lock_group_of(const void *owner, size_t bytes, bool is_flock)
{
    return XXH3_64bits_withSeed(owner, bytes, is_flock);
}
