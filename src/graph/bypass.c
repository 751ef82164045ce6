/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "graph/bypass.h"

/* *ret_child is the next translator on the file's data path, or NULL at a leaf. */
static unsigned allowed_by(struct xlator *xl, struct inode *inode, struct xlator **ret_child)
{
    const struct xlator_type *type = xl->type;

    *ret_child = xl->child_count == 1 ? first_child(xl) : NULL;
    if (!type->bypass) {
        bool handles_data = type->any || type->fops.readv || type->fops.writev;
        return *ret_child && !handles_data ? BYPASS_ALL : 0;
    }
    unsigned allowed = type->bypass(xl, inode, ret_child);
    return *ret_child || xl->child_count == 0 ? allowed : 0;
}

unsigned bypass_of(struct xlator *xl, struct inode *inode)
{
    struct xlator *child;

    return allowed_by(xl, inode, &child);
}

unsigned bypass_allowed(struct xlator *top, struct inode *inode, struct xlator **ret_leaf)
{
    unsigned allowed = BYPASS_ALL;

    *ret_leaf = top;
    for (struct xlator *xl = top; xl;) {
        *ret_leaf = xl;
        allowed &= allowed_by(xl, inode, &xl);
    }
    return allowed;
}

struct xlator *bypass_end(struct xlator *top, struct inode *inode, unsigned right)
{
    struct xlator *xl = top, *child;

    while ((allowed_by(xl, inode, &child) & right) && child)
        xl = child;
    return xl;
}

bool bypass_leaf_may_write(struct xlator *leaf, struct inode *inode)
{
    for (struct xlator *xl = leaf; xl->parent_count > 0; xl = xl->parents[0]) {
        struct xlator *parent = xl->parents[0];
        struct xlator *child;
        if (xl->parent_count > 1)
            return false;
        if (parent->child_count > 1 && !(allowed_by(parent, inode, &child) & BYPASS_WRITE))
            return false;
    }
    return true;
}

unsigned bypass_always(struct xlator *xl, struct inode *inode, struct xlator **child)
{
    (void)xl, (void)inode, (void)child;
    return BYPASS_ALL;
}
