/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copies of where to connect to, and as whom. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

void remote_target_fini(struct remote_target *target);
must_check int remote_target_copy(struct remote_target *to, const struct remote_target *from);
