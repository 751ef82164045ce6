/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Hints kept with an inode: where a file's data is, and a directory's layout. Either may be stale
 * or absent; the bricks reject what is based on a stale one. */
#include <stdlib.h>

#include "xlators/cluster/distribute/distribute.h"

struct hints {
    struct subvol *_Atomic subvol;
    struct layout *layout; /* under dht->mutex, like the path */
    char *path;
    struct lock_copies *_Atomic copies;
    _Atomic uint64_t locks_checked;
};

static struct hints *hints_of(struct dht *dht, struct inode *inode)
{
    struct hints *hints = slot_get(&inode->slots, dht->xl);

    inode_retain(inode);
    if (hints)
        return hints;
    struct hints *fresh = calloc(1, sizeof(*fresh));
    hints = fresh ? slot_add(&inode->slots, dht->xl, fresh) : NULL;
    if (hints != fresh)
        free(fresh);
    return hints;
}

struct subvol *dht_cached_subvol(struct dht *dht, struct inode *inode)
{
    struct hints *hints = slot_get(&inode->slots, dht->xl);
    struct subvol *subvol = hints ? hints->subvol : NULL;

    return subvol && subvol->xl ? subvol : NULL;
}

struct layout *dht_cached_layout(struct dht *dht, struct inode *inode)
{
    struct hints *hints = slot_get(&inode->slots, dht->xl);

    HOLD(&dht->mutex);
    if (!hints || !hints->layout || hints->layout->generation != dht->generation)
        return NULL;
    return layout_ref(hints->layout);
}

void dht_cache_subvol(struct dht *dht, const struct iatt *stat, struct subvol *subvol)
{
    AUTO(inode) inode = inode_get(dht->xl->graph->inodes, &stat->gfid);
    struct hints *hints = inode ? hints_of(dht, inode) : NULL;

    assert(!S_ISDIR(stat->mode));
    if (!hints)
        return;
    inode->type = stat->mode & S_IFMT;
    hints->subvol = subvol;
}

void dht_cache_layout(struct dht *dht, struct inode *inode, struct layout *layout)
{
    struct hints *hints = hints_of(dht, inode);

    if (!hints)
        return;
    HOLD(&dht->mutex);
    layout_unref(hints->layout);
    hints->layout = layout ? layout_ref(layout) : NULL;
}

char *dht_cached_path(struct dht *dht, struct inode *dir)
{
    const struct hints *hints = slot_get(&dir->slots, dht->xl);

    HOLD(&dht->mutex);
    return hints && hints->path ? strdup(hints->path) : NULL;
}

void dht_cache_path(struct dht *dht, struct inode *dir, const char *path)
{
    struct hints *hints = path ? hints_of(dht, dir) : NULL;

    HOLD(&dht->mutex);
    if (hints && !hints->path)
        hints->path = strdup(path);
}

struct lock_copies *dht_lock_copies(struct dht *dht, struct inode *inode, bool create)
{
    struct hints *hints = create ? hints_of(dht, inode) : slot_get(&inode->slots, dht->xl);

    if (!hints || !create)
        return hints ? hints->copies : NULL;
    HOLD(&dht->mutex);
    struct lock_copies *fresh = hints->copies ? NULL : calloc(1, sizeof(*fresh));
    if (fresh) {
        fmutex_init(&fresh->mutex);
        hints->copies = fresh;
    }
    return hints->copies;
}

_Atomic uint64_t *dht_locks_checked(struct dht *dht, struct inode *inode)
{
    struct hints *hints = hints_of(dht, inode);

    return hints ? &hints->locks_checked : NULL;
}

void dht_forget(struct xlator *xl, struct inode *inode, void *state)
{
    struct hints *hints = state;

    (void)xl, (void)inode;
    layout_unref(hints->layout);
    if (hints->copies)
        fmutex_fini(&hints->copies->mutex);
    free(hints->copies);
    free(hints->path);
    free(hints);
}
