/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A snapshot's copy that self-heal rebuilds shares its blocks with the volume's brick as they are
 * written, so that the disk never needs space for both. So does a file that is restored from a
 * snapshot, with the snapshot's copy. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* After a successful write, if the option share-with is set. A failure costs only space. */
void sharing_follow_write(struct posix *posix, const struct writev_args *in);
/* Before a write to the descriptor `to`: clones the range that its SAME_AS_KEY names. false: the
 * caller must write it, and the range may have other bytes until then. */
bool sharing_replace_write(struct posix *posix, const struct call *call, int to,
                           const struct writev_args *in);
