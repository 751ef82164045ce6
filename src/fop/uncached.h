/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* For a caller whose LOOKUP, STAT or FSTAT must reach the bricks. */
#pragma once

#include "core/dict.h"

/* Caches pass on a request for a value that no lease covers. Every release's bricks know this. */
must_check static inline int uncached_request(struct dict *xdata)
{
    return dict_set_int(xdata, "glusterfs.open-fd-count", 0);
}
