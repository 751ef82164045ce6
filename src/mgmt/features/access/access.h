/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Who may use a volume, and read its configuration (docs/spec/mortar-access.md). */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/access.h"
#include "mgmt/feature.h"
#include "mgmt/health/findings.h"

/* --- callers.c: the hooks of these names in struct feature ------------------------------------ */
must_check int access_admit(struct glusterd *glusterd, struct volfile_caller *caller);
bool access_screen(struct glusterd *glusterd, struct rpc_conn *conn, const json_t *request,
                   json_t **ret_reply);

/* --- allow.c, close.c ------------------------------------------------------------------------- */
command_fn volume_access, volume_allow, volume_disallow, volume_close;
/* Checks the value as `volume set` does, and sets it on change->volume. */
must_check int access_list_put(struct change *change, const char *key, const char *list);
/* Runs the change, waits until it is in force, and replies with the volume's rules. */
json_t *access_change_run(struct change *change, change_fn *prepare);

/* --- users.c ---------------------------------------------------------------------------------- */
/* The programs that use the volume or its snapshots, owned:
 * {users: [{address, kind, version, uid, login, key, high-port}], incomplete}. */
json_t *access_programs(struct glusterd *glusterd, const struct volume *volume);
/* Adds the hosts that have mounted it over NFS. Refuses the change if a server does not tell. */
must_check int access_nfs_hosts_add(struct change *change, const struct volume *volume,
                                    json_t *users);
/* Both kinds, and those that reach only glusterd. Refuses the change if the list is incomplete. */
must_check int access_users(struct change *change, const struct volume *volume, json_t **ret_users);
/* What the rules would make of such a user, if it had no key. */
enum admission access_user_admission(const json_t *user, const struct admission_rules *rules);
command_fn nfs_mounts_here, volfile_clients_here;

/* --- read_only.c ------------------------------------------------------------------------------ */
command_fn volume_read_only, volume_read_only_users;
must_check int read_only_users_check(struct change *change);

/* --- check.c ---------------------------------------------------------------------------------- */
must_check int access_check(struct change *change);
bool nfs_is_open(const struct config *config, const struct volume *volume) nowait;
/* Whether strangers or ordinary users can use it, although its owner has not said so. */
bool volume_is_open_by_default(const struct config *config, const struct volume *volume) nowait;

/* --- findings.c ------------------------------------------------------------------------------- */
void refusals_join(const struct inquiry *inquiry, json_t *surveys, json_t *report) nowait;
extern const struct finding_kind access_findings[];
