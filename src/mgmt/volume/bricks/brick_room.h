/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Refuses new bricks on disks that are too full. Their directories must exist. Only what is certain
 * counts: a disk or a set that cannot be measured is let pass. */
#pragma once

#include "mgmt/command/change.h"

/* Whether that brick has room to start. */
must_check int brick_room_check_start(struct change *change, const struct brick *brick);
/* For the brick of change->volume at `index`, which self-heal is to fill. */
must_check int brick_room_check_one(struct change *change, unsigned index);
/* The same for the bricks of each set from position `first` on. */
must_check int brick_room_check_added(struct change *change, unsigned first);
