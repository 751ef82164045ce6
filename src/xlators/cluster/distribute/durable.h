/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Ordering steps on different subvolumes. After a power cut each disk keeps a prefix of its own
 * history, so a step that depends on one elsewhere must wait until that one is on disk.
 *
 *     uint64_t connections = dht_connections(subvol);
 *     ret = fop_mkdir(subvol->xl, ...);
 *     ret = dht_sync_dir(subvol, parent, connections);
 */
#pragma once

#include "xlators/cluster/distribute/distribute.h"

/* A digest that changes whenever a brick of the subvolume, or of any, disconnects or connects. */
uint64_t dht_connections(const struct subvol *subvol) nowait;
uint64_t dht_all_connections(const struct dht *dht) nowait;
/* Whether bricks of the subvolume may be asked to sync or cover a name with its change. */
bool dht_may_order_with_change(const struct dht *dht, const struct subvol *subvol) nowait;
/* Adds COVER_KEY or COVER_NEW_KEY to a request for that subvolume. A covered name needs no sync
 * before the steps that depend on it (docs/spec/mortar-covered-names.md). */
must_check int dht_cover_request(const struct subvol *subvol, struct dict *xdata, const char *key)
    nowait;
/* Whether all its bricks have covered a name since they connected. */
bool dht_expects_cover(const struct subvol *subvol) nowait;
/* Makes the directory's names durable on the subvolume. -EAGAIN: a brick has reconnected since
 * `connections` was read, and may have lost the step that was to be synced. */
must_check int dht_sync_dir(struct subvol *subvol, struct inode *dir, uint64_t connections);
/* The same on all subvolumes that have the directory, but for `except`, which may be NULL. */
must_check int dht_sync_dir_everywhere(struct dht *dht, struct inode *dir,
                                       const struct subvol *except, uint64_t connections);
