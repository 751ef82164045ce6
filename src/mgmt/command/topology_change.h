/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The part that all commands share which change a volume's bricks or replica count. */
#pragma once

#include "mgmt/command/change.h"

/* After a command's prepare step: raises the volume's topology epoch if the change needs it. */
must_check int topology_change_prepare(struct change *change);
