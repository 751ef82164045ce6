/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The volfiles and options of `features.uss`, with which users browse snapshots. */
#pragma once

#include "mgmt/volgen/volgen_graph.h"

#define BROWSE_OPTION "features.uss"
#define BROWSE_DIRECTORY_OPTION "features.snapshot-directory"

bool browse_name_is_valid(const char *name) nowait;
void browse_volgen(struct volgen *gen) nowait;
