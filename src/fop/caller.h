/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The process behind a call. */
#pragma once

#include "fop/call.h"

/* Whether the caller is a process on this host with a fatal signal pending. Long waits poll this;
 * other signals do not interrupt file I/O. */
bool caller_is_dying(const struct call *call);

/* A mount's calls carry the ID of a thread, but bricks should show its process. The mount looks
 * that up before each request, from memory unless the thread is new. */
void caller_learn_process(pid_t thread);
/* Returns `pid` itself unless it is such a thread. */
pid_t caller_process_of(pid_t pid) nowait;
