/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The FUSE bridge under the model of Linux. */
#pragma once

#include "../scenarios/scenarios.h"

extern const struct scenario mount_scenarios[];

/* names.c */
void mount_names_run(void);
