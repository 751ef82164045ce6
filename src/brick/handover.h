/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Carries a translator's memory from a clean stop to the next start, if nothing has served or
 * copied the brick in between. The file lies in .glusterfs/unlink, from which every start of
 * GlusterFS or of an earlier release removes it. root is the brick's directory. Both block.
 *
 *     ret = handover_put(root, HANDOVER_PREFIX "names", data, bytes);     // after the last change
 *     ret = handover_take(root, HANDOVER_PREFIX "names", &data, &bytes);  // before the first */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "core/auto.h"
#include "fop/keys.h"

/* First makes all changes of names and attributes durable, but not file data. */
must_check int handover_put(int root, const char *name, const void *data, size_t bytes);
/* Removes the file for good. *ret_data is the caller's, and NULL if there is nothing to trust.
 * After an error the file may remain, so the brick must not be changed. */
must_check int handover_take(int root, const char *name, uint8_t **ret_data, size_t *ret_bytes);
