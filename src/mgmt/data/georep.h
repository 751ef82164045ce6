/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Geo-replication in glusterd (docs/spec/mortar-geo-replication.md). A session is a JSON object in
 * a line of its primary volume. A secondary has a line that names the one volume it accepts. */
#pragma once

#include "mgmt/data/support.h"

#define GEO_SERVICE "gsyncd"

enum {
    GEO_SESSIONS_MAX = 8
};

/* --- georep_session.c ------------------------------------------------------------------------- */

/* A new array. Each has also its "slot", its "name", and the "state" that is in force. */
json_t *geo_sessions(const struct volume *volume) nowait;
bool geo_has_sessions(const struct volume *volume) nowait;
must_check int geo_session_store(struct volume *volume, const json_t *session) nowait;
void geo_session_drop(struct volume *volume, const json_t *session) nowait;
/* "P_H_S": the session's directory. */
json_t *geo_session_name(const struct volume *volume, const json_t *session) nowait;
/* The path of a file of the session on this server; the caller's. */
char *geo_session_file(const struct paths *paths, const struct volume *volume,
                       const json_t *session, const char *prefix, const char *suffix) nowait;
/* Every key with its value. */
json_t *geo_config(const json_t *session) nowait;
/* value NULL: the default. -ENOENT: no such key; -EINVAL. Returns 1 if the key has no effect. */
must_check int geo_config_set(json_t *session, const char *key, const char *value) nowait;
bool geo_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
command_fn geo_settings;
/* In prepare functions. */
must_check int geo_options_check(struct change *change);
must_check int geo_stop_check(struct change *change);

/* --- georep_secondary.c ----------------------------------------------------------------------- */

/* 0 unless the volume accepts changes from the volume with that id. */
int64_t geo_grant(const struct volume *volume, const char *primary) nowait;
/* The id of the volume's primary, or NULL. */
const char *geo_primary_of(const struct volume *volume) nowait;
int64_t geo_promoted_s(const struct volume *volume) nowait;
void geo_grant_drop(struct volume *volume) nowait;
/* The verbs check, allow and promote. */
json_t *geo_secondary_command(struct change *change);

/* --- georep_keys.c ---------------------------------------------------------------------------- */

command_fn geo_key_here, geo_forget_here;
/* Makes each server's key. With "push-pem" it authorizes them, and puts "id" into the session;
 * otherwise it returns what the administrator has to do, as *ret_note. */
must_check int geo_keys_set_up(struct change *change, const struct volume *volume, json_t *session,
                               json_t **ret_note);

/* --- georep_status.c -------------------------------------------------------------------------- */

command_fn geo_status_here;
/* A new array with the state of each of the volume's sessions. The workers first catch up. */
json_t *geo_status(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns);
