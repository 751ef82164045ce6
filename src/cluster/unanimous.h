/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keys of a reply that count only if every brick of the set has sent them. */
#pragma once

#include "cluster/cluster.h"

/* Returns the bricks that have succeeded with the key. Unless all have, removes it everywhere. */
brick_set legs_keep_unanimous(const struct cluster *cluster, struct fanout *fan, const char *key)
    nowait;
