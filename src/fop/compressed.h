/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's features/cdc marks the payloads that it has compressed. Mortar serves no volfile with
 * it, but a peer may have its volfile from GlusterFS. Such a payload must not pass for data. */
#pragma once

#include "core/dict.h"

static inline bool payload_is_compressed(const struct dict *xdata)
{
    return xdata && dict_get(xdata, "deflate");
}
