/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a refused command may have meant. Scripts compare the message, so this is a field of its
 * own, "hint". */
#pragma once

#include "mgmt/glusterd.h"

/* Returns reply. */
json_t *hint_add(struct glusterd *glusterd, const json_t *request, json_t *reply) nowait;
