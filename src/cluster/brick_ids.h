/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bricks do not know their positions in a set, so requests name them by their ids. */
#pragma once

#include "cluster/cluster.h"

/* The id of each of these children with a space, and then `rest`. Owned; NULL: no memory. */
char *brick_ids_text(const struct xlator *xl, brick_set bricks, const char *rest) nowait;
