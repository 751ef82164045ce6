/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* State that belongs to the running fiber, or to the calling thread if it has no fibers. */
#pragma once

#include "core/auto.h"

/* The gate that it is inside (graph/gate.h), or NULL. */
const void **fiber_local_gate(void) nowait;
