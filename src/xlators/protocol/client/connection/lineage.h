/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One connection's part in the lineage of its mount (graph/lineage.h). */
#pragma once

#include "xlators/protocol/client/state/remote.h"

must_check int remote_lineage_describe(const struct remote *remote, struct dict *handshake) nowait;
/* After a handshake has set boot_digest. */
void remote_lineage_note(struct remote *remote) nowait;
/* Adds the brick to lineage.boots, or takes it out. */
void remote_lineage_count_locked(struct remote *remote, bool is_connected) nowait;
/* The brick leaves the graph. */
void remote_lineage_leave(struct remote *remote) nowait;
/* Whether the brick would take a request to inherit a lock for a new lock. */
bool remote_lineage_refuses(const struct remote *remote, const struct lk_args *in) nowait;
/* Tells the brick if the predecessors' sessions may end. */
void remote_lineage_settle(struct remote *remote);
int remote_lineage_ask(struct xlator *xl, const char *what, const struct json_t *request,
                       struct json_t *answer);
