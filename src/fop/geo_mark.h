/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick knows of the mark on a secondary's root (docs/spec/mortar-geo-replication.md). */
#pragma once

#define GEO_MARK_XATTR "trusted.glusterfs.geo-mark"
/* A lineage whose files the brick may no longer have. Only bricks set it, so that no mark which is
 * on its way can overwrite it. */
#define GEO_VOID_XATTR GEO_MARK_XATTR "-void"

enum {
    GEO_MARK_BYTES = 112,
    GEO_MARK_LINEAGE_OFFSET = 32,
};
