/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeping the steps of a rename from running after the name's lock is lost. That lock is on the
 * hashed subvolume, so a step elsewhere needs a *guard*: a lock of the same owner on its subvolume.
 * Whoever finds an unfinished rename waits for the guards before it judges.
 *
 *     LOCKSET guards = dht_guards_init(entry);
 *     dht_guards_add(&guards, entry, subvol);
 *     ret = lockset_take(&guards);
 *     AUTO(dict) xdata = dht_fenced(entry, in->xdata);
 */
#pragma once

#include "xlators/cluster/distribute/entry.h"

/* No other lock may be awaited while guards are held. */
struct lockset dht_guards_init(const struct dht_entry *entry) nowait;
void dht_guards_add(struct lockset *guards, const struct dht_entry *entry, struct subvol *subvol)
    nowait;
/* Returns when no former holder of the name's lock can change the name on that subvolume. */
must_check int dht_guard_await(struct dht *dht, const struct call *call,
                               const struct dht_entry *entry, struct subvol *subvol);
/* Guards all of a directory on every subvolume that has it, for renames of its parts. `guards` are
 * those of the locked entry, and empty. *ret_xdata is a fenced copy of xdata, to be released. */
must_check int dht_guard_directory(struct dht *dht, struct lockset *guards, struct inode *dir,
                                   const struct dict *xdata, struct dict **ret_xdata);
/* New xdata with only the fence of `xdata`. NULL: it has none, or no memory. */
struct dict *dht_fence_of(const struct dict *xdata) nowait;
/* A copy of xdata for a request to the hashed subvolume or a guarded one. The request fails with
 * -ENOTCONN if the lock there has been lost. NULL: no memory. */
struct dict *dht_fenced(const struct dht_entry *entry, const struct dict *xdata) nowait;
