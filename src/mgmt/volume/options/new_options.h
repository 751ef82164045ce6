/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Options that servers or bricks of earlier releases would not carry out. */
#pragma once

#include "mgmt/command/change.h"

/* Refuses to turn one on unless they all support it. */
must_check int new_options_check(struct change *change);
