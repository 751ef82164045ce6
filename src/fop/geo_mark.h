/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick knows of the mark on a secondary's root (docs/spec/mortar-geo-replication.md). */
#pragma once

#include "fop/keys.h"

enum {
    GEO_MARK_BYTES = 112,
    GEO_MARK_LINEAGE_OFFSET = 32,
};
