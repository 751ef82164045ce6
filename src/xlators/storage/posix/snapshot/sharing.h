/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A snapshot's copy that self-heal rebuilds shares its blocks with the volume's brick as they are
 * written, so that the disk never needs space for both. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* After a successful write, if the option share-with is set. A failure costs only space. */
void sharing_follow_write(struct posix *posix, const struct writev_args *in);
