/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* New sets made of directories that have been bricks: the layout must fit their files. */
#pragma once

#include "mgmt/command/change.h"

/* As brick_list_prepare, but refuses a layout that contradicts what the directories record. For a
 * new volume, it turns sharding on if their files need it. */
must_check int reuse_prepare(struct change *change, struct volume *volume, unsigned first);
