/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "georep/points/points.h"

#include "core/age.h"
#include "core/env.h"
#include "core/log.h"
#include "georep/files.h"
#include "georep/points/source.h"
#include "georep/points/undo.h"
#include "georep/points/verify.h"
#include "rpc/georep.h"
#include "rpc/json_name.h"

enum {
    COST_FACTOR = 10, /* the automatic interval is so many times what the snapshots take */
    RETRY_S = 30,
    CHECK_S = 10,
    REPAIR_ROUNDS = 2,
};

static const struct job_type point_job = { .name = "geo-point" };

/* 0: the session has no points. */
static int64_t interval_of(const struct points *points)
{
    const int64_t interval_s = field_number(points->session, "interval");

    if (!interval_s ||
        !field_is(json_object_get(points->session, "config"), "point_interval", GEO_AUTO_INTERVAL))
        return interval_s;
    return MAX(interval_s, (int64_t)(points->cost_ns * COST_FACTOR / NS_PER_S));
}

static int problem_raise(struct points *points)
{
    snprintf(points->sync->why, sizeof(points->sync->why), "%s", points->problem);
    return -EHOSTDOWN;
}

/* --- the secondary ---------------------------------------------------------------------------- */

/* As primary_ask. A broken link shows at the next call. */
static json_t *secondary_ask(struct points *points, const char *verb, json_t *fields)
{
    json_auto_t *taken = fields, *answer = NULL;
    AUTO_FREE char *text = json_dumps(taken, JSON_COMPACT);
    const struct geo_message request = { .name = verb,
                                         .data = (const uint8_t *)text,
                                         .bytes = text ? (uint32_t)strlen(text) : 0 };
    GEO_MESSAGE reply = { 0 };
    const int ret = link_call(points->sync->link, GEO_POINT, &request, &reply)
                        ?: command_parse((const char *)reply.data, reply.bytes, &answer);

    if (geo_succeeded(answer))
        return TAKE(answer);
    snprintf(points->problem, sizeof(points->problem), "On the secondary: %s",
             command_text(answer, "message", strerror(-ret)));
    return NULL;
}

static json_t *secondary_prepare(struct points *points)
{
    return secondary_ask(points, "prepare",
                         json_pack("{s:I, s:I}", "interval", (json_int_t)interval_of(points),
                                   "max-lag", field_number(points->session, "max-lag")));
}

/* The secondary is the volume from which this one was promoted. Once a snapshot has its unsent
 * changes, they are undone, and the session goes on from the point that both had. Its own files
 * become its first point, in case this site is lost before the next one. */
static int failback_begin(struct points *points, const json_t *base, bool has_point)
{
    struct sync *sync = points->sync;
    json_t *common = json_object_get(base, "secondary-position");
    const int64_t now_s = env_wallclock().tv_sec;
    json_auto_t *now = NULL;
    int ret = feed_tell(sync->live, sync->why, &now);

    ret = ret
              ?: undo_plan(sync, journals_reach(sync->live, common)
                                     ? json_object_get(base, "primary-position")
                                     : NULL);
    if (ret < 0)
        return ret;
    json_auto_t *saved = ret > 0 ? secondary_ask(points, "save", json_object()) : NULL;
    if (ret > 0 && !saved)
        return problem_raise(points);
    json_auto_t *kept = has_point ? NULL
                                  : secondary_ask(points, "keep",
                                                  json_pack("{s:I, s:i, s:b}", "time",
                                                            field_number(base, "time"), "failures",
                                                            0, "holds-deletes", false));
    if (!has_point && !kept)
        return problem_raise(points);
    const bool compares = sync->phase == SYNC_COMPARING;
    ret = sync_overwrite(sync)
              ?: sync_rebase(sync, compares ? now : common,
                             compares ? now_s : field_number(base, "time"));
    if (ret == 0)
        sync->store(sync);
    return ret;
}

int points_connect(struct points *points)
{
    const json_t *base = json_object_get(points->session, "base");
    json_auto_t *secondary = secondary_prepare(points);

    json_decref(TAKE(points->newest));
    json_decref(TAKE(points->request));
    points->began_s = 0;
    points->is_live = false;
    if (!interval_of(points))
        return field_is_known(points->session, "points-since") && !source_delete(points)
                   ? problem_raise(points)
                   : 0;
    if (!base || points->sync->has_committed)
        return 0;
    if (!secondary)
        return problem_raise(points);
    return field_is(secondary, "id", field_text(base, "primary"))
               ? failback_begin(points, base, *field_text(secondary, "newest"))
               : 0;
}

/* --- one point -------------------------------------------------------------------------------- */

static bool is_asked(const struct points *points)
{
    return points->request &&
           field_number(points->request, "id") != field_number(points->answer, "id");
}

static bool is_verifying(const struct points *points)
{
    return is_asked(points) && command_truth(points->request, "verifies");
}

static void answer_give(struct points *points, json_t *answer)
{
    if (field_number(answer, "id") == 0)
        return;
    field_put(answer, "failures", json_integer((json_int_t)points->sync->failures.count));
    field_put(answer, "holds-deletes", json_boolean(points->sync->holds_deletes));
    field_put(answer, "problem", message_to_json("%s", interval_of(points) ? points->problem : ""));
    json_decref(points->answer);
    points->answer = json_incref(answer);
}

static int snapshot_send(struct sync *sync)
{
    failures_hurry(sync);
    for (unsigned repairs = 0;;) {
        sync->must_commit = true;
        const int ret = sync_round(sync);
        if (ret > 0)
            sync->store(sync);
        if (ret < 0 || *sync->why)
            return ret < 0 ? ret : -EHOSTDOWN;
        if (!sync->frozen.is_sent)
            continue;
        if (sync->failures.count == 0 || repairs++ == REPAIR_ROUNDS)
            return 0;
        failures_hurry(sync);
    }
}

/* Health takes the interval from this. */
static void newest_note(struct points *points)
{
    json_decref(primary_ask(points, "note",
                            json_pack("{s:O, s:I}", "point", points->newest, "interval",
                                      (json_int_t)interval_of(points))));
}

/* verb: "keep" for a new point, or "confirm" if the newest still equals the primary. */
static bool point_record(struct points *points, const char *verb, json_t *answer)
{
    const struct sync *sync = points->sync;
    json_auto_t *reply = secondary_ask(
        points, verb,
        json_pack("{s:s, s:I, s:I, s:b, s:O*, s:O*}", "name", field_text(points->newest, "name"),
                  "time", (json_int_t)sync->synced_s, "failures", (json_int_t)sync->failures.count,
                  "holds-deletes", sync->holds_deletes, "primary-position", sync->frozen.before,
                  "options", json_object_get(sync->snapshot, "options")));
    json_t *point = json_object_get(reply, "point");

    json_decref(points->newest);
    points->newest = json_incref(point);
    if (!point)
        return false;
    *points->problem = '\0';
    field_put(answer, "point", json_incref(point));
    newest_note(points);
    return true;
}

static int record_refuse(void *arg, unsigned brick, const struct journal_record *record)
{
    (void)arg, (void)brick, (void)record;
    return -ENOTEMPTY;
}

/* 1: nothing has changed at either site, so the newest point has only got a later time. */
static int point_confirm(struct points *points, json_t *answer)
{
    struct sync *sync = points->sync;
    AUTO(feed) feed = NULL;

    if (!geo_point_is_complete(points->newest) || is_verifying(points) ||
        feed_open(sync->live, sync->position, &feed) < 0 ||
        feed_read(feed, record_refuse, NULL) < 0 || comparison_is_due(sync, feed))
        return 0;
    if (!source_delete(points))
        return problem_raise(points);
    sync->must_commit = true;
    const int ret = sync_round(sync);
    if (ret > 0)
        sync->store(sync);
    if (ret < 0)
        return ret;
    return !sync->has_worked && !*sync->why && point_record(points, "confirm", answer);
}

/* A resumed snapshot answers no later request. */
static int point_send(struct points *points, json_t *answer)
{
    struct sync *sync = points->sync;
    const bool answers = is_asked(points) &&
                         field_number(sync->snapshot, "request") == field_number(answer, "id");
    const bool verifies = answers && is_verifying(points);

    if (!answers)
        json_object_del(answer, "id");
    *points->problem = '\0';
    points->began_s = sync->frozen.time_s;
    points->cost_ns = env_now_ns() - points->began_ns;
    int ret = snapshot_send(sync);
    if (ret == 0 && verifies)
        ret = verify_run(sync, answer) ?: snapshot_send(sync);
    if (ret < 0)
        return ret;
    assert(sync->frozen.is_sent && sync->deferred.count == 0);
    const uint64_t sent_ns = env_now_ns();
    const bool is_kept = point_record(points, "keep", answer);
    points->cost_ns += env_now_ns() - sent_ns;
    return is_kept;
}

/* 1: there is a new point. 0: points->problem says why not. */
static int point_make(struct points *points, json_t *answer)
{
    struct volume_client client = { 0 };
    JOB job = { 0 };

    job_begin(&job, &point_job, &(struct job_target){ .subject = points->sync->name });
    json_decref(TAKE(points->newest));
    json_auto_t *secondary = secondary_prepare(points);
    const int ret = secondary && source_open(points, &client) ? point_send(points, answer) : 0;
    source_close(points, &client);
    if (ret == -ESHUTDOWN || (ret <= 0 && points->sync->link->is_broken))
        return ret ?: -ECONNRESET; /* the next link resumes it */
    const uint64_t closed_ns = env_now_ns();
    if (!source_delete(points))
        return problem_raise(points);
    points->cost_ns += env_now_ns() - closed_ns;
    if (ret > 0 && interval_of(points) > field_number(points->session, "interval"))
        newest_note(points); /* only now is the whole cost known */
    return ret;
}

/* --- when ------------------------------------------------------------------------------------- */

static bool is_due(const struct points *points)
{
    const bool is_wanted = points->wanted_s && env_wallclock().tv_sec > points->wanted_s;
    const int64_t retry_s = MAX((int64_t)RETRY_S, (int64_t)(2 * points->cost_ns / NS_PER_S));
    const int64_t pause_s = MIN(interval_of(points),
                                points->is_live || is_wanted ? retry_s : INT64_MAX);

    return !points->began_s || is_asked(points) ||
           (is_wanted && points->began_s <= points->wanted_s) ||
           age_distance(points->began_s, env_wallclock().tv_sec) >= pause_s;
}

static int live_step(struct points *points, json_t *answer)
{
    struct sync *sync = points->sync;
    const bool verifies = is_verifying(points) &&
                          field_number(answer, "id") == field_number(points->request, "id");
    int ret = sync_round(sync);

    if (ret < 0 || (verifies && sync->phase != SYNC_CURRENT))
        return ret;
    if (verifies)
        ret = verify_run(sync, answer) ?: sync_round(sync);
    if (ret >= 0)
        answer_give(points, answer);
    return ret;
}

/* The secondary's administrator may have deleted the newest point. */
static int idle_step(struct points *points)
{
    if (env_now_ns() - points->checked_ns >= CHECK_S * NS_PER_S) {
        json_auto_t *secondary = secondary_prepare(points);
        points->checked_ns = env_now_ns();
        if (secondary && !field_is(secondary, "newest", field_text(points->newest, "name")))
            points->began_s = 0;
    }
    return sync_ping(points->sync);
}

int points_step(struct points *points)
{
    json_auto_t *answer = json_pack("{s:I}", "id",
                                    is_asked(points) ? field_number(points->request, "id") : 0);

    if (!interval_of(points) || (points->is_live && !is_due(points)))
        return live_step(points, answer);
    if (!is_due(points))
        return idle_step(points);
    points->began_s = env_wallclock().tv_sec;
    points->began_ns = env_now_ns();
    const int ret = point_confirm(points, answer) ?: point_make(points, answer);
    if (ret < 0)
        return ret;
    if (ret == 0 && !points->is_live)
        log_warn("gsyncd", 0, "no recovery point, so live files are copied: %s", points->problem);
    points->is_live = ret == 0;
    if (points->is_live && !field_is_known(answer, "differences"))
        return live_step(points, answer);
    answer_give(points, answer);
    return 1;
}

json_t *points_ask(struct points *points, json_t *request)
{
    if (field_number(points->answer, "id") == field_number(request, "id"))
        return json_incref(points->answer);
    if (!is_asked(points)) {
        json_decref(points->request);
        points->request = json_incref(request);
    }
    return NULL;
}

bool points_lack_room(const struct points *points)
{
    return points->sync->snapshot && geo_sets_room(points->sync->live) == 0;
}

bool points_make_room(struct points *points)
{
    return points_lack_room(points) && source_delete(points);
}

/* The next attempt to connect repeats it. */
void points_yield(struct points *points)
{
    if (interval_of(points) && source_delete(points))
        json_decref(primary_ask(points, "yield", json_object()));
}

void points_fini(struct points *points)
{
    json_decref(points->request);
    json_decref(points->answer);
    json_decref(points->newest);
}
