/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The layers that GlusterFS's volfiles have too, and whose options come from a feature's record. */
#pragma once

#include "mgmt/volgen/volgen_graph.h"

/* Each adds a brick's translator. Its name changes with the option, so the graph is drained. */
void journal_volgen(struct volgen *gen, const struct brick *brick) nowait;
void bitrot_volgen(struct volgen *gen, const struct brick *brick, bool is_arbiter, bool is_served)
    nowait;

/* Add features/quota to a volfile. A client has it only while quota is on. */
void quota_volgen_brick(struct volgen *gen, bool is_arbiter) nowait;
void quota_volgen_client(struct volgen *gen) nowait;
