/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A rename over a file on another subvolume. For a while two files have the name. Before that, the
 * old one gets a mark that names the winner, so whoever meets it can finish the job:
 *
 *     step                                          the name leads to
 *     mark; sync                                    the old file, and the mark is removed
 *     rename the new file on its subvolume; sync    the new file, and the rest is done
 *     remove the old file; sync
 *     correct the linkto file, remove the marks
 */
#pragma once

#include "xlators/cluster/distribute/entry.h"

/* Whether a file's xattrs have a mark for that name. */
bool dht_replace_is_marked(const struct dict *xattrs, const struct inode *parent, const char *name)
    nowait;
/* Checks that the caller may replace `to`, and sets the marks. Both names are locked, and the
 * subvolumes of both files are guarded until the rename is cancelled or finished. */
must_check int dht_replace_begin(struct call *call, const struct dht_entry *from,
                                 const struct dht_entry *to);
/* After the rename has been refused. */
void dht_replace_cancel(const struct dht_entry *from, const struct dht_entry *to);
/* After the rename has been synced. */
must_check int dht_replace_finish(struct call *call, const struct dht_entry *from,
                                  const struct dht_entry *to);
/* Finishes or cancels what a client has left of that locked name. */
must_check int dht_replace_recover(struct dht *dht, struct call *call,
                                   const struct dht_entry *entry);
/* Where that cannot be done, as in a snapshot: makes the entry lead to the file that would stay. */
must_check int dht_replace_foresee(struct dht *dht, struct call *call, struct dht_entry *entry);
/* Bricks that know no fences may carry out a rename after a lookup has removed the mark.
 * The name is locked again. `loser` is the replaced file, on `subvol`. */
must_check int dht_replace_resume(struct dht *dht, struct call *call, const struct dht_entry *to,
                                  const gfid_t *winner, struct subvol *subvol, const gfid_t *loser);
