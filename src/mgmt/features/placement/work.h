/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of placement's four fibers, in glusterd->placement. */
#pragma once

#include "mgmt/base/alarm.h"

struct placement_work {
    struct alarm leader, receiver, disk_worker, space_watch;
    uint64_t rounds_begun, rounds_done; /* of the space watch, like the next two */
    bool is_watching, is_reserving;
    struct leader_wait *waits;
    struct reception *reception; /* NULL: no brick is moving to this server */
};
