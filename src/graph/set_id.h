/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A user's change to a file's data clears its set-ID bits. Bricks write as root, so their kernel
 * does not do it. Frontends do, with a SETATTR, which every replica records and self-heal copies.
 *
 *     ret = fop_writev(top, call, &in, &out);
 *     if (ret >= 0)
 *         ret = set_id_clear(top, call, in.fd->inode, in.fd, &out.poststat);
 */
#pragma once

#include "fop/keys.h"
#include "graph/xlator.h"

/* Acts on the mode in *stat, and updates it. Root's changes keep the bits, unless the bricks squash
 * it. fd may be NULL. */
must_check int set_id_clear(struct xlator *top, const struct call *call, struct inode *inode,
                            struct fd *fd, struct iatt *stat);
/* The same for a caller that is privileged on its own host. */
must_check int set_id_clear_if_squashed(struct xlator *top, const struct call *call,
                                        struct inode *inode, struct fd *fd, struct iatt *stat);
/* For a change whose reply has no attributes. */
must_check int set_id_clear_open(struct xlator *top, const struct call *call, struct fd *fd);
