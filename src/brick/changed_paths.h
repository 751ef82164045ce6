/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The list in which a moving brick names what has changed on its disk
 * (docs/spec/mortar-placement.md). Every start of any release removes it.
 *
 * It is in XDR: the token of the period that it covers, and then the records. */
#pragma once

#include "brick/layout.h"
#include "fop/changed_path.h"

#define CHANGED_PATHS_REQUEST "changed-paths" /* from glusterd to storage/posix */
#define CHANGED_PATHS_NAME "mortar-served.changes"
#define CHANGED_PATHS_FILE BRICK_UNLINK_DIR "/" CHANGED_PATHS_NAME
