/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs the steps of a compound request (fop/compound.h) as ordinary operations, in order. */
#pragma once

#include "graph/fop_call.h"

struct session;

typedef int compound_step_fn(struct session *session, struct call *call, enum fop op,
                             const void *args, void *reply);

/* Any other request is a single step. */
must_check int compound_call(compound_step_fn *step, struct session *session, struct call *call,
                             enum fop op, const void *args, void *reply);
