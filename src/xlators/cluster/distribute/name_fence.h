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
/* A copy of xdata for a request to the hashed subvolume or a guarded one. The request fails with
 * -ENOTCONN if the lock there has been lost. NULL: no memory. */
struct dict *dht_fenced(const struct dht_entry *entry, const struct dict *xdata) nowait;
