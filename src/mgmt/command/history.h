/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cmd_history.log in the log directory: a line for each command that changes something, or that a
 * script may wait for (spec/cli.md 19). */
#pragma once

#include "mgmt/glusterd.h"

/* Notes what became of a request that says how it was typed, and returns reply. A log that cannot
 * be written fails nothing. */
json_t *history_note(const struct glusterd *glusterd, const json_t *request, json_t *reply);
