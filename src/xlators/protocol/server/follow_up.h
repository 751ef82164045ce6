/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The step that a WRITE, MKDIR or RMDIR asks the brick to run after it (mortar-compounds.md). */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn follow_up_stage;
