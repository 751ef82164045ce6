/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's disperse opens without O_APPEND and chooses the offsets itself, yet passes on the
 * application's flags. So only Mortar's clients can switch O_APPEND on with a WRITE. */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn append_flag_stage;
