/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* When a volume delegates directories (docs/guide/copying-trees.md). */
#pragma once

#include "mgmt/config/config.h"

#define DELEGATION_OPTION "performance.directory-delegation"
/* In place of BROWSING_SUFFIX, for a client that also has performance/delegation. */
#define DELEGATING_SUFFIX "+delegation"

/* The option that keeps DELEGATION_OPTION from taking effect, or NULL. */
const char *delegation_obstacle(const struct volume *volume) nowait;
/* What to tell a user who has just set that option. NULL: nothing. */
const char *delegation_warning(const struct volume *volume, const char *key) nowait;
bool delegation_is_on(const struct volume *volume) nowait;
