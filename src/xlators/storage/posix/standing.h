/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's standing (fop/standing.h). It is read at the start and answered from memory, so that
 * a slow disk does not keep clients from connecting. */
#pragma once

#include "xlators/storage/posix/posix.h"

/* On a worker. */
must_check int brick_standing_load(struct posix *posix);
/* STANDING_GET and STANDING_SET; on a fiber. */
must_check int brick_standing_command(struct posix *posix, const struct ipc_args *in,
                                      struct ipc_reply *out);
