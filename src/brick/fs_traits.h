/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a brick's file system does differently from XFS, found by trying it. */
#pragma once

#include "core/auto.h"

struct fs_traits {
    bool lacks_acls;
    bool lacks_holes; /* it cannot punch them */
    bool lacks_direct_io;
    bool lacks_journal; /* ext4 only */
    bool ignores_case;
    unsigned commit_s;     /* st_blocks follows writes only at commits this far apart; 0: at once */
    unsigned record_bytes; /* with commit_s: what one byte in a hole takes; 0: about a page */
};

/* Blocks, and may put a temporary file into `scratch`. What cannot be tried, as on a full disk, is
 * assumed to work. */
struct fs_traits fs_traits_probe(int root, int scratch);
