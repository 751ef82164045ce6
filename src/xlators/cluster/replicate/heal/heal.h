/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal of one replica set. It talks to the children directly and shares no state with the
 * transactions of the I/O path: the two meet only in the bricks' locks and changelog xattrs.
 *
 *     ret = heal_inode(healer, inode);
 */
#pragma once

#include "cluster/heal/heal_daemon.h"
#include "fop/cluster_keys.h"
#include "xlators/cluster/replicate/replicate.h"

#define HEAL_STATUS_KEY SPLIT_BRAIN_PREFIX "status"
#define HEAL_FINALIZE_KEY SPLIT_BRAIN_PREFIX "heal-finalize"

struct locked_dir;

extern const struct heal_ops replicate_heal_ops; /* heal_policy.c */

/* The callers of the following must be inside the graph's gate and hold no lock on the bricks. */

/* Heals data, metadata and entries. Returns 1 if it healed something and 0 if nothing was needed.
 * -EIO: split-brain. -ENOTCONN: a brick is down. -EAGAIN: another healer is at work. */
must_check int heal_inode(struct healer *healer, struct inode *inode);
/* The virtual xattrs above. child: the name of the subvolume whose copy is to win. */
must_check int heal_get_status(struct healer *healer, struct inode *inode, struct dict **ret_dict);
/* -EINVAL: the inode is not in split-brain. */
must_check int heal_check_split(struct healer *healer, struct inode *inode);
must_check int heal_finalize(struct healer *healer, const struct call *call, struct inode *inode,
                             const char *child);

/* Makes one name on the sinks what it is on the source. Here the caller holds the name's lock. */
must_check int heal_name(const struct locked_dir *parent, const char *name, unsigned source,
                         brick_set sinks);
/* Before that, in a dirty directory. Returns 1 if the source's file was half renamed, and has lost
 * one of its names. */
must_check int heal_renamed_name(const struct locked_dir *parent, const char *name,
                                 unsigned source);

/* If the directory is empty on the source, empties it on the sink. -ENOTEMPTY: it is not. The
 * caller holds the directory's lock. */
must_check int heal_empty_directory(const struct locked_dir *locked, unsigned source,
                                    unsigned sink);
