/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in the bricks' volfiles. The command is volume_bitrot. */
#pragma once

#include "mgmt/data/support.h"
#include "mgmt/volgen_graph.h"

#define BITROT_OPTION "features.bitrot"

/* Adds the translator. Its name changes with the option, so that the graph is drained. */
void bitrot_volgen(struct volgen *gen, const struct brick *brick, bool is_arbiter) nowait;
