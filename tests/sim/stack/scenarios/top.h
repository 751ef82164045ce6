/* SPDX-License-Identifier: LGPL-2.1-or-later */
#pragma once

#include "scenarios.h"

extern const struct scenario top_scenarios[];

/* Runs `top` at random moments until the seed ends, and checks each reply. */
void top_watch_begin(void);
