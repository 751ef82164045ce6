/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The process behind a call. */
#pragma once

#include "fop/call.h"

/* Whether the caller is a process on this host with a fatal signal pending. Long waits poll this;
 * other signals do not interrupt file I/O. */
bool caller_is_dying(const struct call *call);
