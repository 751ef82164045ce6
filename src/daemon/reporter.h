/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells glusterd what has changed in a brick's state, in the reply to a ping (docs/management.md,
 * "A brick's report").
 *
 *     field_put(reply, "report", reporter_changes(reporter, json_object_get(request, "report")));
 */
#pragma once

#include "rpc/command.h"

struct reporter;
struct service;

struct reporter *reporter_new(struct service *service); /* NULL: no memory */
void reporter_free(struct reporter *reporter);          /* NULL is fine */
/* Has only parts that were read after the call began. Waits no longer than the request allows. */
json_t *reporter_changes(struct reporter *reporter, const json_t *request);
