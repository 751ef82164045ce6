/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The linkto file of a name that has just been removed or renamed. It must stay until that change
 * is on disk: a power cut may bring the file back, and without it the name would look free. The
 * application need not wait for that, so the sync and the removal run in the background, under the
 * name's lock. If they never run, the next lookup does the same.
 *
 *     ret = fop_unlink(entry.cached->xl, ...);
 *     dht_leftover_remove(dht, call, &locks, &entry, entry.parent);
 */
#pragma once

#include "xlators/cluster/distribute/entry.h"

enum {
    LEFTOVERS_MAX = 16 /* at once; the next operation waits for one of them */
};

/* Syncs `dir` where the file was, or without entry->cached on all other subvolumes, and removes
 * the linkto file. It may take the name's lock out of `locks`. */
void dht_leftover_remove(struct dht *dht, struct call *call, struct lockset *locks,
                         const struct dht_entry *entry, struct inode *dir);
/* Waits for the removals that this client has begun: of that name, or with NULL of any. */
void dht_leftovers_await(struct dht *dht, const struct inode *dir, const char *name);
