/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An operation on names whose answer was lost is done again, or found to be done. */
#pragma once

#include "xlators/protocol/client/connection/exchange.h"

bool judge_can(enum fop op, const void *args) nowait;
int judge_again(struct remote *remote, struct call *call, enum fop op, const void *args,
                void *reply, struct visit *visit, enum fate *ret_fate);
