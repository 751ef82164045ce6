/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The age log (core/age.h) that storage/posix keeps for the translators above it. */
#pragma once

#include "graph/xlator.h"

/* Has the brick below xl store its log from now on. */
void brick_age_keep(struct xlator *xl) nowait;
/* As age_correct, which implies the former. Without a brick the stamp stays as it is. */
int64_t brick_age_correct(struct xlator *xl, int64_t stamp_s) nowait;
