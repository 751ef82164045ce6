/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Secured pools: the authority, the clients and who may ask glusterd what
 * (docs/spec/mortar-secure.md). */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/health/findings.h"
#include "rpc/secure/terms.h"

/* --- own_identity.c --------------------------------------------------------------------------- */
/* Keeps this server's identity current, and lets that listener accept TLS with it. */
must_check int secure_start(struct glusterd *glusterd, struct rpc_server *listener);
void secure_follow(const struct config *now);
void secure_stop(void);
/* 0, or why the identity could not be written. */
int secure_identity_error(void) nowait;

/* --- callers.c -------------------------------------------------------------------------------- */
/* NULL, or why the caller may not have that volfile. Without an ID, any client passes. */
const char *secure_refusal(struct glusterd *glusterd, struct rpc_conn *conn,
                           const char *volfile_id);
/* Replies to a command on the TCP port if it is part of a join or must be refused. */
must_check bool secure_intercept(struct glusterd *glusterd, struct rpc_request *req);

/* --- volfiles.c ------------------------------------------------------------------------------- */
/* The volume of a mount's or brick's volfile; for a snapshot, its origin. NULL: none. */
const struct volume *secure_volume_of(const struct config *config, const char *volfile_id);
/* volgen_by_id for the holder of that key (or NULL), with the options of a secured pool. */
must_check int secure_volgen(struct glusterd *glusterd, const struct config *config,
                             const char *volfile_id, bool is_trusted, const char *key,
                             char **ret_text);

/* --- state.c, check.c, clients.c, join.c ------------------------------------------------------ */
command_fn pool_secure, secure_check_here, client_add, client_token, client_remove, client_list;
/* Before every commit: secure_volume_check for each volume that has passed it so far. */
must_check int secure_check(struct change *change);
/* Refuses options of a volume that do not go with the pool's state or its clients. */
must_check int secure_volume_check(struct change *change, const struct volume *volume);
/* key: the caller's. */
json_t *client_join(struct glusterd *glusterd, const json_t *request, const char *key);

/* --- suspensions.c ---------------------------------------------------------------------------- */
command_fn client_suspend_here;
/* After a removal: tells the servers that have not stored it, and notes them in the answer. */
void client_suspend(const struct change *change, const char *key, json_t *answer);
bool client_is_suspended(const struct config *config, const char *key, const struct volume *volume)
    nowait;

/* findings.c */
extern const struct finding_kind secure_findings[];
