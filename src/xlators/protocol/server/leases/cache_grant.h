/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Grants cache leases with the replies to reads, and recalls them before a change is answered. */
#pragma once

#include "graph/fop_call.h"

struct session;

/* Serves one request, like fence_call. */
must_check int cache_grant_call(struct session *session, struct call *call, enum fop op,
                                const void *args, void *reply);
