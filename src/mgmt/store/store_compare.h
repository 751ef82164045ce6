/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Compares configurations as GlusterFS servers do: by what their files have in common. */
#pragma once

#include "mgmt/config/config.h"

/* The name of a volume in which they differ, or "the global options"; NULL if they agree. Ignores
 * the members, the order of options, and what only a brick's own server knows. */
const char *store_difference(const struct config *a, const struct config *b) nowait;
