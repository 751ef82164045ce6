/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the supervisor checks before it starts a brick. */
#pragma once

#include "mgmt/process/bricks.h"

/* A replica that has been emptied, or replaced by a copy, loses its vote until it is filled. A
 * brick that is no replica loses its standing. Fails, with the reason in error, if the directory is
 * missing, belongs to another volume or brick, or has lost blocks for good (lost_blocks.h). */
must_check int brick_standing_check(const struct volume *volume, unsigned index,
                                    char error[BRICKS_ERROR_SIZE]);
