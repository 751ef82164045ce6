/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's client remembers which copies of a file it may read, until a brick comes or goes or
 * an invalidation names a changelog xattr. So when one of Mortar's clients blames a brick that it
 * cannot use, the others send that invalidation, before they acknowledge the blame. */
#pragma once

#include "xlators/protocol/server/stages.h"

stage_fn blame_notice_stage;
