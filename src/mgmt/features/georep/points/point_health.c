/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The age of the newest point. It comes from the configuration, so both sites know it in every
 * state of the session. */
#include "mgmt/features/georep/points/points.h"

#include "core/age.h"
#include "core/metrics.h"
#include "mgmt/health/findings.h"

/* feed: {since, interval, max-lag}. Takes `secondary`. */
static json_t *row_of(json_t *secondary, int64_t complete_s, const json_t *feed)
{
    const int64_t age_s = age_distance(complete_s ?: field_number(feed, "since"),
                                       env_wallclock().tv_sec);

    return json_pack("{s:o?, s:o?, s:o?, s:I, s:b}", "secondary", secondary, "time",
                     complete_s ? json_integer(complete_s) : NULL, "age",
                     complete_s ? json_integer(age_s) : NULL, "interval",
                     field_number(feed, "interval"), "overdue",
                     age_s > field_number(feed, "interval") + field_number(feed, "max-lag"));
}

static json_t *session_row(const json_t *session)
{
    const json_t *points = json_object_get(session, "points");
    json_auto_t *feed = json_pack(
        "{s:I, s:I, s:I}", "since",
        MAX(field_number(session, "points-since"), field_number(session, "created")), "interval",
        (json_int_t)command_number(points, "interval", geo_point_interval(session)), "max-lag",
        (json_int_t)geo_config_number(session, "max_lag"));

    return row_of(json_sprintf("%s::%s", field_text(session, "host"),
                               field_text(session, "secondary")),
                  field_number(points, "complete"), feed);
}

json_t *geo_points_summary(const struct volume *volume)
{
    json_auto_t *feed = geo_primary_of(volume) ? geo_line_get(volume, GEO_FEED_LINE) : NULL;
    json_auto_t *newest = feed ? geo_point_newest(volume, true) : NULL;
    json_auto_t *sessions = geo_primary_of(volume) ? NULL : geo_sessions(volume);
    json_t *rows = json_array();

    if (feed)
        json_array_append_new(rows, row_of(NULL, field_number(newest, "time"), feed));
    for (size_t i = 0; i < json_array_size(sessions); i++)
        if (geo_point_interval(json_array_get(sessions, i)) &&
            !geo_session_is_dormant(volume, json_array_get(sessions, i)))
            json_array_append_new(rows, session_row(json_array_get(sessions, i)));
    return rows;
}

void geo_points_metrics(FILE *out, const struct config *config)
{
    bool has_family = false;

    for (unsigned i = 0; i < config->volume_count; i++) {
        json_auto_t *rows = geo_points_summary(config->volumes[i]);
        for (size_t j = 0; j < json_array_size(rows); j++) {
            const json_t *row = json_array_get(rows, j);
            if (!has_family)
                metrics_family(out, "georep_point_seconds", "gauge",
                               "Unix time of the newest complete recovery point, or 0.");
            has_family = true;
            fprintf(out, "mortar_georep_point_seconds{volume=\"%s\",secondary=\"%s\"} %lld\n",
                    config->volumes[i]->name, field_text(row, "secondary"),
                    field_number(row, "time"));
        }
    }
}

static void point_old(struct finding *f)
{
    for_each_in(row, f->volume, "recovery-points") {
        const char *where = command_text(row, "secondary", "this site");
        if (!command_truth(row, "overdue"))
            continue;
        if (field_number(row, "time") > field_number(f->report, "time"))
            finding_text(f,
                         "The newest complete recovery point of volume %s at %s is dated %s ahead "
                         "of this server's clock.",
                         f->name, where, human_seconds(field_number(row, "age")).text);
        else if (field_is_known(row, "time"))
            finding_text(f, "The newest complete recovery point of volume %s at %s is %s old.",
                         f->name, where, human_seconds(field_number(row, "age")).text);
        else
            finding_text(f, "Volume %s has no complete recovery point at %s.", f->name, where);
        finding_fix(f, NULL, "gluster volume geo-replication %s status detail", f->name);
        return;
    }
}

static void points_off(struct finding *f)
{
    json_auto_t *sessions = geo_sessions(f->configured);

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        if (!field_is(session, "state", "Started") || !geo_points_are_undecided(session))
            continue;
        finding_text(f, "The session from volume %s to " GEO_URL " has no recovery points.",
                     f->name, GEO_URL_PARTS(session));
        finding_fix(f, NULL,
                    "gluster volume geo-replication %s " GEO_URL " config point-interval auto",
                    f->name, GEO_URL_PARTS(session));
        return;
    }
}

static void primary_superseded(struct finding *f)
{
    const bool is_closed = volume_has(f->configured, "features.read-only") &&
                           !geo_primary_of(f->configured);
    json_auto_t *sessions = is_closed ? geo_sessions(f->configured) : NULL;

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        const json_t *session = json_array_get(sessions, i);
        if (!command_truth(json_object_get(session, "points"), "yielded"))
            continue;
        finding_text(f, "Volume %s is read-only, because " GEO_URL " has been promoted.", f->name,
                     GEO_URL_PARTS(session));
        finding_fix(f, NULL, "gluster volume geo-replication %s " GEO_URL " switch", f->name,
                    GEO_URL_PARTS(session));
        return;
    }
}

static void promotion_unfinished(struct finding *f)
{
    if (!geo_promotion_token(f->configured))
        return;
    finding_text(f, "Volume %s is read-only until its promotion has finished.", f->name);
    finding_fix(f, NULL, "gluster volume geo-replication %s promote", f->name);
}

/* The new primary has created a session to the former one, but not started it. */
static json_t *unstarted_session(const struct volume *volume)
{
    json_auto_t *sessions = geo_former_primary(volume) ? geo_sessions(volume) : NULL;

    for (size_t i = 0; i < json_array_size(sessions); i++) {
        json_t *session = json_array_get(sessions, i);
        if (command_truth(session, "unstarted") && geo_point_interval(session) &&
            field_is(session, "id", geo_former_primary(volume)))
            return json_incref(session);
    }
    return NULL;
}

json_t *geo_switching_session(const struct volume *volume)
{
    if (!volume_has(volume, "features.read-only"))
        return unstarted_session(volume);
    json_auto_t *line = geo_line_get(volume, GEO_SWITCHING_LINE);
    return line ? geo_session_named(volume, field_text(line, "session")) : NULL;
}

static void switch_unfinished(struct finding *f)
{
    json_auto_t *session = geo_switching_session(f->configured);
    const bool is_former = volume_has(f->configured, "features.read-only");

    if (!session)
        return;
    finding_text(f, "Volume %s %s: a switch or failback with " GEO_URL " is unfinished.", f->name,
                 is_former ? "is read-only" : "has no off-site copy", GEO_URL_PARTS(session));
    finding_fix(f, NULL, "gluster volume geo-replication %s " GEO_URL " %s", f->name,
                GEO_URL_PARTS(session), is_former ? "switch" : "failback");
}

static void copy_missing(struct finding *f)
{
    json_auto_t *switching = geo_switching_session(f->configured);

    if (geo_former_primary(f->configured) && !volume_has(f->configured, "features.read-only") &&
        !switching && !geo_has_started_session(f->configured))
        finding_text(f, "Volume %s has been promoted, and has no off-site copy.", f->name);
}

const struct finding_kind point_findings[] = {
    { "GEOREP_POINT_OLD", SEVERITY_WARNING, SCOPE_VOLUME, point_old,
      "A failover would lose the changes since then. The status on the primary says why." },
    { "GEOREP_NO_POINTS", SEVERITY_WARNING, SCOPE_VOLUME, points_off,
      GEO_LIVE_WARNING ". The interval 0 accepts that." },
    { "GEOREP_SUPERSEDED", SEVERITY_WARNING, SCOPE_VOLUME, primary_superseded,
      "That makes it the secondary. To go on here instead, turn features.read-only off." },
    { "GEOREP_PROMOTING", SEVERITY_WARNING, SCOPE_VOLUME, promotion_unfinished,
      "Run the command again unless `gluster jobs` lists it." },
    { "GEOREP_SWITCHING", SEVERITY_WARNING, SCOPE_VOLUME, switch_unfinished,
      "Wait if `gluster jobs` lists it at either site. Repeating the original command works too." },
    { "GEOREP_NO_COPY", SEVERITY_NOTICE, SCOPE_VOLUME, copy_missing,
      "Run `switch` or `failback` at the former primary, or start a session to another site." },
    { 0 },
};
