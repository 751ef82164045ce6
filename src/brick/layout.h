/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Paths below a brick's root (docs/spec/disk.md 1). fop/keys.def lists Mortar's own files. */
#pragma once

#include <stdio.h>

#include "core/uuid.h"

#define BRICK_STORE ".glusterfs"
#define BRICK_OWN_DIR BRICK_STORE "/mortar"
#define BRICK_UNLINK_DIR BRICK_STORE "/unlink"
#define BRICK_SNAPSHOT_STORE ".mortar-snapshots" /* beside the root */

enum {
    BRICK_HANDLE_PATH_SIZE = sizeof(BRICK_STORE "/00/00/") + UUID_TEXT_SIZE
};

/* gfid: text that begins with one. */
static inline void brick_handle_path(const char *gfid, char path[BRICK_HANDLE_PATH_SIZE])
{
    snprintf(path, BRICK_HANDLE_PATH_SIZE, BRICK_STORE "/%.2s/%.2s/%.36s", gfid, gfid + 2, gfid);
}
