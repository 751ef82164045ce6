/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of placement's three fibers, in glusterd->placement. */
#pragma once

#include "mgmt/base/alarm.h"

struct placement_work {
    struct alarm leader, receiver, disk_worker;
    struct leader_wait *waits;
    struct reception *reception; /* NULL: no brick is moving to this server */
};
