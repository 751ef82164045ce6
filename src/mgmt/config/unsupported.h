/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Kinds of volumes whose bricks must not start, because clients would lose data on them. The table
 * is in scripts/gluster-migration-check. */
#pragma once

#include "mgmt/config/config.h"

/* 0, or -EOPNOTSUPP with the reason and the way back to GlusterFS in error. */
must_check int unsupported_check(const struct volume *volume, char *error, size_t size) nowait;
