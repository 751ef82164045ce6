/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick knows of the mark on a secondary's root (docs/spec/mortar-geo-replication.md). */
#pragma once

#include <stdint.h>

#define GEO_MARK_XATTR "trusted.glusterfs.geo-mark"
/* As its epoch: the brick's files are not those that the mark was stored with. */
#define GEO_MARK_VOID UINT64_MAX

enum {
    GEO_MARK_BYTES = 112,
    GEO_MARK_EPOCH_OFFSET = 88,
};
