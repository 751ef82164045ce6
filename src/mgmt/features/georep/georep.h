/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Geo-replication in glusterd (docs/spec/mortar-geo-replication.md). A session is a JSON object in
 * a line of its primary volume. A secondary has a line that names the one volume it accepts. */
#pragma once

#include <stdio.h>

#include "mgmt/command/change.h"
#include "mgmt/config/records/georep.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"

#define GEO_SERVICE "gsyncd"
#define GEO_ADOPT_ADVICE                                                                           \
    "GlusterFS made this session: adopt it with `create push-pem`, then start it"

enum {
    GEO_LINE_SIZE = 1024,
    GEO_SESSIONS_MAX = 8,
    GEO_HOSTS_MAX = 4, /* of a secondary */
};

command_fn geo_replication;

/* --- georep_session.c ------------------------------------------------------------------------- */

/* A new array. Each has also its "slot", its "name", and the "state" that is in force. One that
 * GlusterFS has made has the key of its line as "imported", and no slot. */
json_t *geo_sessions(const struct volume *volume) nowait;
/* Owned; NULL if there is none. */
json_t *geo_session_named(const struct volume *volume, const char *name) nowait;
bool geo_has_sessions(const struct volume *volume) nowait;
bool geo_has_started_session(const struct volume *volume) nowait;
must_check int geo_session_store(struct volume *volume, const json_t *session) nowait;
void geo_session_drop(struct volume *volume, const json_t *session) nowait;
/* Whether its names are fit to be arguments of ssh, words of a remote command, and a directory. */
bool geo_session_is_plain(const json_t *session) nowait;
/* Takes the line, and adds it to a command's notes. */
void geo_note_add(json_t **note, json_t *line) nowait;
/* "P_H_S": the session's directory. */
json_t *geo_session_name(const struct volume *volume, const json_t *session) nowait;
/* The path of a file of the session on this server; the caller's. */
char *geo_session_file(const struct paths *paths, const struct volume *volume,
                       const json_t *session, const char *prefix, const char *suffix) nowait;
/* Every key with its value. */
json_t *geo_config(const json_t *session) nowait;
int64_t geo_config_number(const json_t *session, const char *key) nowait;
/* The least seconds between its recovery points. 0: it has none. */
int64_t geo_point_interval(const json_t *session) nowait;
/* value NULL: the default. -ENOENT: no such key; -EINVAL. Returns 1 if the key has no effect. */
must_check int geo_config_set(json_t *session, const char *key, const char *value) nowait;
/* What the key's values look like, for a message. */
json_t *geo_config_expected(const char *key) nowait;
/* {KEY: the value with its unit}. NULL: it is no size or duration. */
json_t *geo_config_quantity(const char *key, const char *text) nowait;
/* What a worker needs of a session. */
json_t *geo_worker_settings(const struct paths *paths, const struct volume *volume,
                            const json_t *session) nowait;
bool geo_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
command_fn geo_settings;
command_fn geo_point; /* points/command.c */

/* --- check.c ---------------------------------------------------------------------------------- */

/* The hooks of struct feature. */
must_check int geo_check(struct change *change);
bool geo_needs_option(const struct volume *volume, const char *key, char *why, size_t size) nowait;

/* --- georep_secondary.c ----------------------------------------------------------------------- */

/* 0 unless the volume accepts changes from the volume with that id. */
int64_t geo_grant(const struct volume *volume, const char *primary) nowait;
int64_t geo_promoted_s(const struct volume *volume) nowait;
/* {time, grant, awaits-failback} of its latest promotion; NULL if it has had none. */
json_t *geo_promotion(const struct volume *volume) nowait;
/* The id of the volume from which it was promoted, until a failback starts; or NULL. */
const char *geo_former_primary(const struct volume *volume) nowait;
/* Whether it is left from an earlier failback, and cannot run before the next `switch`. */
bool geo_session_is_dormant(const struct volume *volume, const json_t *session) nowait;
/* For a session that starts. */
void geo_failback_note(struct volume *volume, const json_t *session) nowait;
must_check int geo_grant_drop(struct volume *volume) nowait;
/* The verbs check, allow and promote. */
json_t *geo_secondary_command(struct change *change);

/* --- georep_program.c ------------------------------------------------------------------------- */

/* Returns the exit status, and the last line of the output, or after a failure of the errors. */
int geo_program_run(const json_t *words, const char *input, unsigned limit_s,
                    char line[GEO_LINE_SIZE]);
/* For a program that reads a request in JSON, and prints its reply. limit_s 0: none. */
json_t *geo_program_ask(const json_t *words, const json_t *request, unsigned limit_s);
/* These return new arrays of words: for `glusterfs gsyncd VERB`, and for a command on a host of the
 * session's secondary, with the administrator's own ssh access. */
json_t *geo_tool_words(const struct paths *paths, const char *verb) nowait;
json_t *geo_login_words(const json_t *session, const char *user, const char *host,
                        const char *command) nowait;

/* --- georep_keys.c ---------------------------------------------------------------------------- */

command_fn geo_key_here, geo_revoke_here, geo_forget_here, geo_vouch_here, geo_probe_here;
/* For a worker: gets this server a key, if it has joined the volume after `create`. */
command_fn geo_enroll;
/* Makes each server's key. With "push-pem" it authorizes them, and puts "id" into the session;
 * otherwise it returns what the administrator has to do, in *note. */
must_check int geo_keys_set_up(struct change *change, const struct volume *volume, json_t *session,
                               json_t **note);
/* Makes each server's key, and gives the public ones as lines. */
must_check int geo_keys_gather(struct change *change, const struct volume *volume, json_t *session,
                               json_t **note, json_t **ret_keys);
/* The reply succeeds if the session's key works, and its secondary can keep recovery points. */
json_t *geo_keys_probe(struct glusterd *glusterd, const struct volume *volume,
                       const json_t *session);
/* A warning if this server cannot run the session's ssh command, or NULL. Connects to nothing. */
json_t *geo_ssh_warning(const json_t *session);
/* Removes a deleted session's keys from the secondary's hosts, or says how to. */
void geo_keys_revoke(const struct change *change, const json_t *session, json_t **note);

/* --- georep_import.c -------------------------------------------------------------------------- */

/* The session in a line of a volume's info; NULL if it has none. */
json_t *geo_import_line(const char *key, const char *value) nowait;
/* The settings in the text of a gsyncd.conf; NULL if it is not UTF-8. */
json_t *geo_import_conf(const char *text) nowait;
/* A missing file has none. */
must_check int geo_import_read(const char *path, json_t **ret_values);
/* The Unix time up to which GlusterFS had sent the changes of this server's bricks; 1: unknown. */
int64_t geo_import_synced_s(const struct config *config, const struct volume *volume,
                            const char *secondary_id);
/* Sets those that the session has not set. */
must_check int geo_import_apply(struct change *change, json_t *session, json_t *values,
                                json_t **note) nowait;

/* --- georep_status.c -------------------------------------------------------------------------- */

command_fn geo_status_here;
/* A new array with the state of each of the volume's sessions. The workers first catch up. */
json_t *geo_status(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns);

/* Passes a request to the active worker. Returns its state as "worker", and any "answer". */
json_t *geo_worker_ask(struct glusterd *glusterd, const struct volume *volume, json_t *session,
                       json_t *request);
/* The settings for `config`: also GlusterFS's keys that are set or `asked` for, and the log. */
json_t *geo_config_shown(const struct paths *paths, const char *volume, const json_t *session,
                         const char *asked) nowait;
/* A sentence about an unknown key. NULL: it is known. */
json_t *geo_config_hint(const char *name) nowait;

/* --- findings.c, hints.c, jobs.c, monitoring.c ------------------------------------------------ */

extern const struct finding_kind geo_findings[];
json_t *geo_hint(const struct config *config, const json_t *request, const char *message) nowait;
bool geo_is_asked(const struct volume *volume) nowait;
inquiry_ask_fn geo_health_ask;
void geo_metrics_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns);
void geo_jobs_add(json_t *list, const struct config *config, const json_t *report) nowait;
