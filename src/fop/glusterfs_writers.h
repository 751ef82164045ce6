/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Data past the end of a sharded file may belong to a write that is still running. If it is
 * removed, our clients repeat that write. GlusterFS's do not. So nothing is removed while a
 * brick knows of one. */
#pragma once

#include "core/env.h"
#include "fop/keys.h"

/* In the xdata of every change of a sharded file, from any client. */
#define SHARD_WRITE_KEY "glusterfs.write-update-atomic"
/* From a check of a lock or of a hold to the last change that relies on it. */
#define SHARD_FENCE_EXPIRY_NS (8 * NS_PER_S)
