/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Recovery points in glusterd (docs/spec/mortar-recovery-points.md). A point is a snapshot of the
 * secondary whose record has the object "point". */
#pragma once

#include "core/age.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/georep/georep.h"
#include "mgmt/features/georep/points/messages.h"
#include "rpc/georep.h"
#include "rpc/human.h"

/* Lines of a volume, in JSON. */
#define GEO_FEED_LINE "mortar-geo-feed"           /* what a secondary knows of its session */
#define GEO_PROMOTING_LINE "mortar-geo-promoting" /* it is being returned to a point */
#define GEO_SWITCHING_LINE "mortar-geo-switching" /* a primary is becoming a secondary */
#define GEO_BASE_LINE "mortar-geo-base"           /* from where a promoted volume fails back */

/* In place of a snapshot's schedule. */
#define GEO_KIND_POINT SNAPSHOT_GEO_POINT
#define GEO_KIND_SAVED SNAPSHOT_GEO_PREFIX "saved"
#define GEO_KIND_SOURCE SNAPSHOT_GEO_SOURCE /* and the session's slot */

#define GEO_PROMOTING_ADVICE "The promotion of volume %s is unfinished. Run `promote` again"
#define GEO_INVALID_POINT "The description of the point is incomplete"
#define GEO_LIVE_WARNING                                                                           \
    "A disaster can leave databases and images on the secondary damaged, and it "                  \
    "keeps no earlier versions"

/* A verb of GEO_POINT_COMMAND. `volume` is the one that the request names. */
typedef json_t *point_verb_fn(struct change *change, const struct volume *volume);

/* --- store.c ---------------------------------------------------------------------------------- */

/* Owned. NULL: there is none, or no volume. */
json_t *geo_line_get(const struct volume *volume, const char *line) nowait;
/* Takes the value. */
must_check int geo_line_put(struct volume *volume, const char *line, json_t *value) nowait;
/* The volume's points, oldest first, with each snapshot's "name" and the time it was "taken". */
json_t *geo_points(const struct volume *volume) nowait;
/* Of its present primary; owned, or NULL. */
json_t *geo_point_newest(const struct volume *volume, bool must_be_complete) nowait;
/* {name, time, failures, holds-deletes}; NULL for NULL. */
json_t *geo_point_brief(const json_t *point) nowait;
/* "2027-01-02 08:00:00 UTC, 5 min ago" */
struct human geo_age_text(int64_t time_s) nowait;
/* "complete", or why not. */
struct human geo_point_state(const json_t *point) nowait;
/* Refuses unless the pool is new enough, and the volume's snapshots would share its blocks. */
must_check int geo_points_check(struct change *change, const struct volume *volume);
/* VOLUME-LABEL, with a timestamp unless the kind is GEO_KIND_SAVED. Returns the command's reply. */
json_t *geo_snapshot_take(struct glusterd *glusterd, const char *volume, const char *label,
                          const char *kind);
/* Runs `snapshot VERB NAME force`. */
json_t *geo_snapshot_command(struct glusterd *glusterd, const char *verb, const char *name);
/* Only for a point or a snapshot that is being sent. Returns the command's reply. */
json_t *geo_snapshot_delete(struct glusterd *glusterd, const struct snapshot *record);
/* Runs `gsyncd VERB` on this server, and returns its reply. Takes the request. */
json_t *geo_tool_ask(struct glusterd *glusterd, const char *verb, json_t *request,
                     unsigned limit_s);
/* Takes the reply of another command, and refuses with its message if it has failed. */
must_check int geo_reply_check(struct change *change, json_t *reply) nowait;

/* --- retention.c ------------------------------------------------------------------------------ */

int64_t geo_retention_s(const struct volume *volume) nowait;
/* points: as from geo_points. ages: advanced to now_s. */
bool geo_point_has_expired(const json_t *points, size_t index, const struct age_log *ages,
                           int64_t now_s, int64_t retention_s) nowait;
/* Also counts the points' time, so it comes before each new one. */
void geo_points_expire(struct glusterd *glusterd, const char *volume);
/* `points [keep DURATION]` */
json_t *geo_points_command(struct change *change);

/* --- secondary.c, primary.c, command.c -------------------------------------------------------- */

point_verb_fn point_probe, point_prepare, point_draft, point_seal, point_confirm, point_save;
/* The snapshot with a former primary's unsent changes; owned, or NULL. */
struct snapshot *geo_unsent_snapshot(const struct config *config, const struct volume *volume)
    nowait;
point_verb_fn source_take, source_serve, source_drop, point_note, point_ask, primary_yield;
must_check int geo_sources_delete(struct change *change, const json_t *session);
/* For a new session: turns points on, or notes why not. */
void geo_points_choose(struct change *change, const struct volume *volume, json_t *session,
                       json_t **note);
/* Whether it has no recovery points, and nobody has set its interval to 0 to accept that. */
bool geo_points_are_undecided(const json_t *session) nowait;
must_check int geo_points_check_start(struct change *change, const json_t *session) nowait;
/* After `config` has set that key. */
must_check int geo_points_configure(struct change *change, json_t *session, const char *key,
                                    json_t **note);
/* Whether a secondary's account may use the verb. */
bool geo_point_is_for_agent(const json_t *request) nowait;

/* --- promote.c -------------------------------------------------------------------------------- */

/* 0 unless the volume, which may be NULL, is being returned to a point. */
int64_t geo_promotion_token(const struct volume *volume) nowait;
/* Lines about the age of a secondary's data, for `status`. */
json_t *geo_secondary_report(struct glusterd *glusterd, const struct volume *volume);

/* What `promote` does besides shutting out the session and opening the volume, in this order. */
struct promotion {
    json_t *mark;  /* from `gsyncd inspect` */
    json_t *point; /* NULL: the volume stays as it is */
    json_t *base, *report;
    int64_t token;
};
void promotion_inspect(struct change *change, struct promotion *promotion);
must_check int promotion_choose(struct change *change, struct promotion *promotion) nowait;
must_check int promotion_revert(struct change *change, struct promotion *promotion);
must_check int promotion_finish(struct change *change, const struct promotion *promotion) nowait;
void promotion_fini(struct promotion *promotion) nowait;

/* --- site.c, handover.c, verify.c ------------------------------------------------------------- */

point_verb_fn site_role, site_trust, site_reach, site_switching, site_unsent;
/* `switch` and `failback` */
json_t *geo_handover(struct change *change, const json_t *session);
json_t *geo_verify(struct change *change, const json_t *session);

/* --- point_health.c --------------------------------------------------------------------------- */

extern const struct finding_kind point_findings[];
/* A new array with a row for each session with points, and one if the volume receives points. */
json_t *geo_points_summary(const struct volume *volume) nowait;
/* The session to the other site of an unfinished switch or failback; owned, or NULL. */
json_t *geo_switching_session(const struct volume *volume) nowait;
void geo_points_metrics(FILE *out, const struct config *config) nowait;
