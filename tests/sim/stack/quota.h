/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The quota plug-in: limits come and go while applications run. At the end, the usage of each
 * limit, user and group is what du finds on the bricks, a recount corrects nothing, and all clients
 * together fill a group's limit exactly. */
#pragma once

#include "clients.h"

void quota_operate(struct app *app);
void quota_check(struct app *app);
