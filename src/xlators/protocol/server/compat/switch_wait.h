/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* During the switch-over of a migration both copies are linkto files, and GlusterFS's client would
 * take the file for missing. So the reply to its LOOKUP waits for the end of the switch-over. */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn switch_wait_stage;
