/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Secured pools: the authority, the clients and who may ask glusterd what
 * (docs/spec/mortar-secure.md). */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/secure.h"
#include "mgmt/feature.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"
#include "rpc/secure/terms.h"

/* --- own_identity.c --------------------------------------------------------------------------- */
/* Keeps this server's identity current, and lets that listener accept TLS with it. */
must_check int secure_start(struct glusterd *glusterd, struct rpc_server *listener);
void secure_follow(const struct config *now);
void secure_stop(void);
/* 0, or why the identity could not be written. */
int secure_identity_error(void) nowait;

/* --- callers.c -------------------------------------------------------------------------------- */
/* The key may be NULL. */
bool secure_key_is_servers(struct glusterd *glusterd, const struct config *config, const char *key)
    nowait;
/* NULL, or why the caller may not have that volfile. Without an ID, any client passes. */
const char *secure_refusal(struct glusterd *glusterd, struct rpc_conn *conn,
                           const char *volfile_id);
/* The hooks of these names. The second serves a join, and refuses strangers. */
must_check int secure_admit(struct glusterd *glusterd, struct volfile_caller *caller);
bool secure_screen(struct glusterd *glusterd, struct rpc_conn *conn, const json_t *request,
                   json_t **ret_reply);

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
json_t *client_join(struct glusterd *glusterd, const json_t *request, struct rpc_conn *conn);
void join_events_add(json_t *events, const struct config *before, const struct config *now) nowait;

/* --- warnings.c: notes for a change of a client's grants on change->volume -------------------- */
void grant_added_warn(struct change *change, const char *name, const struct grant *added);
void grant_removed_warn(struct change *change, const char *name, const char *directory) nowait;
command_fn directory_find_here;

/* --- programs.c ------------------------------------------------------------------------------- */
/* Waits briefly for the connected programs that match to go. Returns lines that name those that
 * stay, or NULL. A program is {volume, address, pid, kind, version, key, keyless}. */
typedef bool program_match_fn(const json_t *program, const void *arg);
json_t *programs_await_none(struct glusterd *glusterd, program_match_fn *matches, const void *arg);
/* {KEY: [address]} of the connected programs. */
json_t *programs_hosts(struct glusterd *glusterd, const struct config *config);
json_t *snapshot_programs_ask(const struct inquiry *inquiry, const struct volume *volume);

/* --- detach.c --------------------------------------------------------------------------------- */
must_check int secure_detach(struct change *change, const gfid_t *node, const char *host);
command_fn client_key_here;

/* --- suspensions.c ---------------------------------------------------------------------------- */
command_fn client_suspend_here, client_grants_here;
/* Before any volfile is served. */
void suspensions_load(struct glusterd *glusterd);
/* Before bricks start: asks the peers what this server has missed and cannot store. */
void suspensions_fetch(struct glusterd *glusterd);
/* Reserves the file, and drops what the configuration has caught up with. */
void suspensions_follow(struct glusterd *glusterd, const struct config *now);
/* After a key has lost rights: tells the servers that have not stored that, and notes them in the
 * answer, which may be NULL. */
void client_suspend(const struct change *change, const char *key, json_t *answer);
bool client_is_suspended(const struct config *config, const char *key, const struct volume *volume)
    nowait;

/* findings.c */
extern const struct finding_kind secure_findings[];
