/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps a process whose work another host has taken over from acting late. */
#pragma once

#include "core/env.h"

/* The kernel kills this process at until_ns (0: never), even if it is stopped. Each call replaces
 * the one before; callers must not overlap. */
must_check int env_fence_at(uint64_t until_ns) nowait;
/* TCP connections that the process makes from now on discard their unsent bytes when they are
 * closed. Otherwise the kernel delivers those minutes later, when a cut link is back. */
void env_fence_connections(void) nowait;
