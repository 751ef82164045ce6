/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Users own their directories in the trash, and root restores what is in them to the paths that
 * they spell. So a user must not put anything there except by deleting it, from any client. */
#pragma once

#include "graph/fop_call.h"

/* 0 or -EPERM. It also lets a user create their own bin. */
must_check int trash_guard_check(struct call *call, enum fop op, const union fop_args *args) nowait;
