/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The value of SAME_AS_KEY: a snapshot's file that probably has the bytes of a write, at the same
 * offset. It is only a hint, which the brick checks. A null snapshot only marks the
 * write as a restore's. */
#pragma once

#include "core/dict.h"
#include "core/uuid.h"
#include "fop/keys.h"

struct same_as {
    gfid_t snapshot, file;
    uint64_t block_be; /* of a sharded file, big-endian; features/shard fills it in */
};

static_assert(sizeof(struct same_as) == 40, "the format on the wire");

static inline bool same_as_get(const struct dict *xdata, struct same_as *ret_hint)
{
    const struct dict_value *value = dict_get(xdata, SAME_AS_KEY);

    if (!value || !value->data || value->bytes != sizeof(*ret_hint))
        return false;
    memcpy(ret_hint, value->data, sizeof(*ret_hint));
    return true;
}

must_check static inline int same_as_put(struct dict *xdata, const struct same_as *hint)
{
    return dict_set_bytes(xdata, SAME_AS_KEY, hint, sizeof(*hint));
}
