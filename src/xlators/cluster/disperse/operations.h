/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The handlers of cluster/disperse. */
#pragma once

#include "xlators/cluster/disperse/burst.h"

typedef int disperse_fn(struct disperse *disperse, struct call *call, enum fop op, const void *args,
                        void *reply);

/* lookup.c */
disperse_fn disperse_lookup, disperse_stat;
/* Replaces the attributes of a regular file that came from one brick. */
must_check int disperse_restat(struct disperse *disperse, struct iatt *stat);
/* The bricks from which that part of the inode may be read now. */
must_check int disperse_sources(struct disperse *disperse, int32_t pid, struct inode *inode,
                                enum part part, brick_set *ret_sources);
/* The error for an inode that cannot be read although every brick has replied: -EIO, or -ESTALE if
 * those that lack it were only the first to remove it. May wait two seconds to find that out. */
must_check int disperse_damage_error(struct disperse *disperse, struct inode *inode,
                                     brick_set lacking);
/* One brick of a set that is not empty: a local one, or one by gfid. */
unsigned disperse_choose(const struct cluster *cluster, const gfid_t *gfid, brick_set set) nowait;
/* The same on every host. */
unsigned disperse_choose_listed(const struct cluster *cluster, const gfid_t *gfid, brick_set set)
    nowait;

/* read.c */
disperse_fn disperse_read, disperse_seek, disperse_inquire, disperse_on_all, disperse_open,
    disperse_statfs;
/* The flags with which bricks open a file. */
uint32_t disperse_open_flags(uint32_t flags) nowait;
/* Whether a READ or WRITE with these flags breaks the rules of O_DIRECT. */
bool disperse_is_misaligned(const struct disperse *disperse, const struct fd *fd, uint32_t flags,
                            uint64_t offset, uint64_t bytes) nowait;

/* write.c */
disperse_fn disperse_write, disperse_reshape, disperse_copy;

/* metadata.c */
disperse_fn disperse_change, disperse_sync;
/* Joins a burst to change the inode, and checks that the descriptor (may be NULL) has its locks. */
must_check int claim_for_change(struct disperse *disperse, struct claim *claim, struct fd *fd);

/* entry.c */
disperse_fn disperse_entry, disperse_create;

/* heal.c */
extern const struct heal_ops disperse_heal_ops;

/* options.c */
extern const struct option disperse_options[];
