/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's client reads no undo logs. While one is connected, the replies to the changes of a
 * dispersed file say so (docs/spec/mortar-disperse.md). */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn foreign_readers_stage;
