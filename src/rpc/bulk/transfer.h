/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The calls on a bulk connection. */
#pragma once

#include "rpc/bulk/channel.h"
#include "rpc/bulk/wire.h"

must_check int bulk_join(struct bulk_channel *channel, const struct bulk_join *join,
                         uint64_t until_ns);
/* Sends data, which is one or more slices from push->offset on. Returns how many bricks have it,
 * counted along the route from the channel's own, or -errno. */
must_check int bulk_push(struct bulk_channel *channel, const struct bulk_push *push,
                         const struct payload *data);
/* Fetches the data of a READ, into `landing` unless that is NULL. Returns 1 if the brick's link has
 * been full lately, 0, or -errno. */
must_check int bulk_pull(struct bulk_channel *channel, const struct bulk_name *name,
                         const struct payload *landing, struct payload *ret_data);
