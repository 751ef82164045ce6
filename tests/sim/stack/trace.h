/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the bricks serve. As in a profile, each step of a compound request counts. */
#pragma once

#include "graph/fop_call.h"

extern unsigned served[FOP_COUNT];
/* Optional: runs on the request's fiber, and may wait. */
extern void (*before_serving)(const struct call *call, enum fop op, const void *args);

typedef int request_fn(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply);

/* Runs on the brick's host in place of request_serve, which it may call. */
extern request_fn *request_hook;
request_fn request_serve;
