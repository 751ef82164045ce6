/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Polling for the completion of a read. */
#pragma once

#include "core/fiber.h"

/* Like lane_expect_event, with its own budget: a slow disk does not end polling for requests. */
void lane_expect_read(uint64_t within_ns) nowait;
