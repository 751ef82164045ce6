/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A cheaper check for reads without cache leases, of a file whose copies were all clean lately. */
#pragma once

#include "xlators/cluster/replicate/replicate.h"

/* Whether every copy still has every acknowledged write. false: only a full check can tell. */
must_check bool recheck_is_clean(struct replicate *rep, struct fd *fd);
