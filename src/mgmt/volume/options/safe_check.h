/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Stores config/safe_options.h in a volume that a change gives a need for them. */
#pragma once

#include "mgmt/command/change.h"

must_check int safe_options_check(struct change *change);
