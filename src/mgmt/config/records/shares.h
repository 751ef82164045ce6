/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set's share: its weight among the sets of its volume that use the same disk. */
#pragma once

#include "mgmt/config/config.h"

enum {
    SHARE_WHOLE_PPM = 1000000
};

struct set_share {
    uint64_t bytes;  /* 0: it has none */
    bool is_leaving; /* the running plan removes the set */
};

/* `brick` is the index of any brick of the set. */
struct set_share share_get(const struct volume *volume, unsigned brick) nowait;
must_check int share_put(struct volume *volume, unsigned brick, struct set_share share) nowait;
void shares_clear(struct volume *volume) nowait;
/* After a plan: no set is leaving, and those that have left are forgotten. */
must_check int shares_settle(struct volume *volume) nowait;
/* False also after a set was added by hand. Disks are then divided evenly. */
bool shares_are_complete(const struct volume *volume) nowait;
/* The part of its disk that the brick reports, in millionths. 0: an even part. */
unsigned brick_share_ppm(const struct volume *volume, unsigned brick) nowait;
bool brick_holds_data(const struct volume *volume, unsigned brick) nowait;
