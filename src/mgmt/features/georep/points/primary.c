/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a worker asks of its glusterd, and whether a session has points. */
#include "mgmt/features/georep/points/points.h"

#include <errno.h>

static json_t *session_of(const struct change *change, const struct volume *volume)
{
    return geo_session_named(volume, field_text(change->request, "name"));
}

static int session_check(struct change *change, const json_t *session)
{
    return field_is(session, "state", "Started") ? 0 : refuse(change, "The session is not running");
}

/* --- the snapshot that is being sent ---------------------------------------------------------- */

static struct human slot_text(const char *prefix, const json_t *session)
{
    struct human result;

    snprintf(result.text, sizeof(result.text), "%s%lld", prefix, field_number(session, "slot"));
    return result;
}

int geo_sources_delete(struct change *change, const json_t *session)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    const struct volume *volume = config_volume(config, change->name);
    AUTO(snapshot)
    records = volume && field_is_known(session, "slot") ? snapshots_of(volume, SNAPSHOT_READY)
                                                        : NULL;
    int ret = 0;

    for_each_snapshot(record, records)
        if (ret == 0 &&
            strcmp(record->schedule ?: "", slot_text(GEO_KIND_SOURCE, session).text) == 0)
            ret = geo_reply_check(change, geo_snapshot_delete(change->glusterd, record));
    return ret;
}

static json_t *options_of(const struct volume *volume)
{
    json_t *options = json_object();

    for (unsigned i = 0; i < volume->options.count; i++)
        field_put(options, volume->options.pairs[i].key,
                  json_string(volume->options.pairs[i].value));
    return options;
}

json_t *source_take(struct change *change, const struct volume *volume)
{
    json_auto_t *session = session_of(change, volume);
    const int ret = session_check(change, session) ?: geo_sources_delete(change, session);

    if (ret < 0)
        return change_answer(change, ret);
    geo_points_expire(change->glusterd, change->name); /* from its time as a secondary */
    json_auto_t *taken = geo_snapshot_take(change->glusterd, change->name,
                                           slot_text("sending", session).text,
                                           slot_text(GEO_KIND_SOURCE, session).text);
    if (!geo_succeeded(taken))
        return TAKE(taken);
    AUTO(config) config = pool_get(change->glusterd->pool);
    AUTO(snapshot) record = snapshot_named(config, field_text(taken, "name"));
    json_auto_t *later = session_of(change, config_volume(config, change->name));
    if (!field_is(later, "state", "Started"))
        return change_answer(change,
                             geo_sources_delete(change, session) ?: session_check(change, later));
    return json_pack("{s:i, s:s, s:o}", "ret", 0, "id", record ? record->id : "", "options",
                     options_of(volume));
}

json_t *source_serve(struct change *change, const struct volume *volume)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);

    for_each_snapshot(record, records)
        if (field_is(change->request, "id", record->id))
            return geo_snapshot_command(change->glusterd, "activate", record->name);
    return change_answer(change, refuse(change, "The snapshot has been deleted"));
}

json_t *source_drop(struct change *change, const struct volume *volume)
{
    json_auto_t *session = session_of(change, volume);

    return change_answer(change, geo_sources_delete(change, session));
}

/* --- the newest point ------------------------------------------------------------------------- */

static int note_prepare(struct change *change)
{
    json_auto_t *session = session_of(change, change->volume);
    json_t *point = json_object_get(change->request, "point");
    struct point_message sent;

    if (!session)
        return session_check(change, session);
    if (point_message_parse(point, &sent) < 0)
        return refuse(change, GEO_INVALID_POINT);
    const json_int_t complete_s = point_message_is_complete(&sent)
                                      ? sent.time_s
                                      : field_number(json_object_get(session, "points"),
                                                     "complete");
    field_put(session, "points",
              json_pack("{s:o, s:I, s:I}", "newest", geo_point_brief(point), "complete", complete_s,
                        "interval", field_number(change->request, "interval")));
    return geo_session_store(change->volume, session);
}

json_t *point_note(struct change *change, const struct volume *volume)
{
    (void)volume;
    return change_answer(change, change_run(change, note_prepare));
}

json_t *point_ask(struct change *change, const struct volume *volume)
{
    json_auto_t *session = session_of(change, volume);
    json_auto_t *request = json_deep_copy(change->request);
    const int ret = session_check(change, session);

    return ret < 0 ? change_answer(change, ret)
                   : geo_worker_ask(change->glusterd, volume, session, request);
}

/* --- after a promotion ------------------------------------------------------------------------ */

static int yield_prepare(struct change *change)
{
    json_auto_t *session = session_of(change, change->volume);

    field_put(json_object_get(session, "points"), "yielded", json_true());
    return session_check(change, session) ?: geo_session_store(change->volume, session)
               ?: volume_set_option(change->volume, "features.read-only", "on");
}

/* Once after each point, so that the administrator can overrule it. */
json_t *primary_yield(struct change *change, const struct volume *volume)
{
    json_auto_t *session = session_of(change, volume);
    const json_t *points = json_object_get(session, "points");

    if (!points || command_truth(points, "yielded"))
        return command_ok();
    log_warn("mgmt", 0, "volume %s becomes read-only: its secondary has been promoted",
             volume->name);
    return change_answer(change, change_run(change, yield_prepare));
}

/* --- settings --------------------------------------------------------------------------------- */

static void points_begin(json_t *session)
{
    if (!field_is_known(session, "points-since"))
        field_put(session, "points-since", json_integer(env_wallclock().tv_sec));
}

/* A secondary that does not have the keys yet cannot be asked. Health reports it later. */
void geo_points_choose(struct change *change, const struct volume *volume, json_t *session,
                       json_t **note)
{
    const bool has_keys = *field_text(session, "id") && !field_is_known(change->request, "reverse");
    json_t *config = json_object_get(session, "config");
    int ret = geo_points_check(change, volume);

    if (ret == 0 && has_keys)
        ret = geo_reply_check(change, geo_keys_probe(change->glusterd, volume, session));
    if (ret < 0 || !field_is_known(config, "point_interval"))
        field_put(config, "point_interval", json_string(ret < 0 ? "0" : GEO_AUTO_INTERVAL));
    if (ret < 0)
        field_put(session, "no-points", json_string(change->message ?: strerror(-ret)));
    if (ret == 0)
        points_begin(session);
    else
        geo_note_add(note,
                     json_sprintf("Note: the session has no recovery points. " GEO_LIVE_WARNING
                                  ".\nReason: %s",
                                  change->message ?: strerror(-ret)));
    free(TAKE(change->message));
}

bool geo_points_are_undecided(const json_t *session)
{
    return !geo_point_interval(session) && !command_truth(session, "declines-points");
}

/* A session that has run before goes on, and health asks for the decision. */
int geo_points_check_start(struct change *change, const json_t *session)
{
    const bool keeps_deleted = field_is(json_object_get(session, "config"), "ignore_deletes",
                                        "true");

    if (!field_is(session, "state", "Created") || !geo_points_are_undecided(session))
        return 0;
    return refuse(change,
                  GEO_LIVE_WARNING
                  ", because this session has no recovery points.\nReason: %s\n"
                  "Once that is put right, set `config point-interval auto`. To go without them, "
                  "run: gluster volume geo-replication %s " GEO_URL " config point-interval 0",
                  command_text(session, "no-points",
                               keeps_deleted ? "ignore-deletes is on"
                                             : "point-interval is not set"),
                  change->name, GEO_URL_PARTS(session));
}

int geo_points_configure(struct change *change, json_t *session, const char *key, json_t **note)
{
    json_auto_t *config = geo_config(session);

    if (strcmp(key, "point_interval") == 0) {
        json_object_del(session, "no-points");
        field_put(session, "declines-points",
                  json_boolean(field_is(json_object_get(session, "config"), key, "0")));
    }
    if ((strcmp(key, "point_interval") != 0 && strcmp(key, "ignore_deletes") != 0) ||
        field_is(config, "point_interval", "0"))
        return 0;
    points_begin(session);
    json_object_del(json_object_get(session, "points"), "interval");
    if (geo_point_interval(session))
        return geo_points_check(change, change->volume);
    if (!*note)
        *note = json_string(
            "Note: with ignore-deletes there are no recovery points. " GEO_LIVE_WARNING);
    return 0;
}
