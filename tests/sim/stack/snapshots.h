/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The plugin that takes snapshots amid the faults and commands, and reads them at the end. */
#pragma once

#include "clients.h"

void snapshots_plugin_begin(void);
/* For scenarios: takes one now, and no more at random times. Returns whether it was taken. */
bool snapshots_plugin_take(void);
void snapshots_plugin_verify(struct app *app);
