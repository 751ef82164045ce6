/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The plugin that takes snapshots amid the faults and commands, and reads them at the end. */
#pragma once

#include "clients.h"

/* What one snapshot may show. The first two calls bracket its creation. */
struct taken *taken_begin(const char *name);
void taken_end(struct taken *one);
/* Reads it on two new mounts, which replace that of the second client. volume: one that has been
 * made from it, or NULL for the served snapshot itself. */
void taken_verify(struct taken *one, struct config *const *config, const char *volume);
/* Afterwards: a further mount must find the same. */
void taken_verify_again(const struct taken *one, struct config *const *config, const char *volume);

void snapshots_plugin_begin(void);
/* For scenarios: takes one now, and no more at random times. Returns whether it was taken. */
bool snapshots_plugin_take(void);
void snapshots_plugin_verify(struct app *app);
