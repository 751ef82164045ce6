/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A set's part in a mount's hand-over: its listings. protocol/client has the locks. */
#pragma once

#include "graph/handover/translators.h"

void cluster_handover_fd(struct handover *state, struct xlator *xl, struct fd *fd) nowait;
