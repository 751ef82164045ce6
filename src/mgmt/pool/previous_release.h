/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* All that glusterd sends, answers or asks only for a rolling upgrade from release 0.8
 * (docs/spec/mortar-compat.md). Release 0.10 deletes this file. */
#pragma once

#include "rpc/command.h"

/* Adds the flags that 0.8 looks for in a hello. Takes it, and returns it. */
json_t *previous_release_hello(json_t *hello) nowait;
/* The reply that 0.8 expects to a step. Takes this release's, which may be that it is unknown. */
json_t *previous_release_reply(const char *step, json_t *reply) nowait;
/* Asks a member that names no release, and has accepted our key. 1: it runs 0.8. 0: it is older. */
must_check int previous_release_recognize(struct rpc_client *client, uint64_t until_ns);
