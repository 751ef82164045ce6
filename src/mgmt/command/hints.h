/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a refused command may have meant. Scripts compare the message, so this is a field of its
 * own, "hint". */
#pragma once

#include "core/nearest.h"
#include "mgmt/glusterd.h"

/* Returns reply. */
json_t *hint_add(struct glusterd *glusterd, const json_t *request, json_t *reply) nowait;

/* For a feature's hint: collects names, and then asks "did you mean ...?" or returns NULL. */
void hint_offer(struct nearest *nearest, const char *name) nowait;
json_t *hint_suggestion(const struct nearest *nearest) nowait;
/* Whether that refusal says that something does not exist. */
bool hint_is_about_missing(const char *message) nowait;
