/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What an agent asks of its glusterd. The request's "point" comes from the other site, so only
 * known fields are stored. */
#include "mgmt/features/georep/points/points.h"

#include <errno.h>

#include "mgmt/config/records/journal.h"
#include "mgmt/config/topology.h"

enum {
    OPTIONS_BYTES_MAX = 16 << 10,
    SECONDS_MAX = 365 * 86400,
};

static json_t *fields_of(const struct change *change)
{
    return json_object_get(change->request, "point");
}

static int grant_check(struct change *change, const struct volume *volume)
{
    const int64_t grant = geo_grant(volume, field_text(change->request, "primary"));

    if (!grant || grant != field_number(fields_of(change), "grant"))
        return refuse(change, "Volume %s is not a secondary of this volume", change->name);
    return 0;
}

json_t *point_probe(struct change *change, const struct volume *volume)
{
    return change_answer(change, geo_points_check(change, volume));
}

/* --- before a point --------------------------------------------------------------------------- */

static json_int_t seconds_of(const struct change *change, const char *key)
{
    return MIN(MAX(field_number(fields_of(change), key), 0), SECONDS_MAX);
}

/* The journal lets a promotion undo an unfinished point. */
static int feed_prepare(struct change *change)
{
    json_auto_t *feed = geo_line_get(change->volume, GEO_FEED_LINE)
                            ?: json_pack("{s:I}", "since", (json_int_t)env_wallclock().tv_sec);
    int ret = grant_check(change, change->volume);

    if (ret < 0)
        return ret;
    option_set_drop(&change->volume->others, GEO_SWITCHING_LINE);
    if (seconds_of(change, "interval") == 0) {
        option_set_drop(&change->volume->others, GEO_FEED_LINE);
        return 0;
    }
    field_put(feed, "interval", json_integer(seconds_of(change, "interval")));
    field_put(feed, "max-lag", json_integer(seconds_of(change, "max-lag")));
    ret = geo_line_put(change->volume, GEO_FEED_LINE, TAKE(feed));
    return ret ?: volume_set_option(change->volume, JOURNAL_OPTION, "on");
}

json_t *point_prepare(struct change *change, const struct volume *volume)
{
    json_auto_t *feed = geo_line_get(volume, GEO_FEED_LINE);
    const int64_t interval_s = seconds_of(change, "interval");
    const bool is_prepared = !option_set_get(&volume->others, GEO_SWITCHING_LINE) &&
                             field_number(feed, "interval") == interval_s &&
                             (!feed ||
                              (field_number(feed, "max-lag") == seconds_of(change, "max-lag") &&
                               volume_has(volume, JOURNAL_OPTION)));
    int ret = grant_check(change, volume);

    if (ret == 0 && interval_s && !feed)
        ret = geo_points_check(change, volume);
    if (ret == 0 && !is_prepared)
        ret = change_run(change, feed_prepare);
    if (ret < 0)
        return change_answer(change, ret);
    if (!is_prepared)
        change_await_bricks(change);
    geo_points_expire(change->glusterd, change->name);
    json_auto_t *newest = geo_point_newest(volume, false);
    return json_pack("{s:i, s:o, s:s}", "ret", 0, "id", uuid_to_json(&volume->id), "newest",
                     field_text(newest, "name"));
}

/* --- the point -------------------------------------------------------------------------------- */

json_t *point_draft(struct change *change, const struct volume *volume)
{
    AUTO(snapshot) records = snapshots_of(volume, SNAPSHOT_READY);
    int ret = grant_check(change, volume);

    for_each_snapshot(record, records)
        if (ret == 0 && snapshot_is_geo_draft(record))
            ret = geo_reply_check(change, geo_snapshot_delete(change->glusterd, record));
    if (ret < 0)
        return change_answer(change, ret);
    geo_points_expire(change->glusterd, change->name);
    return geo_snapshot_take(change->glusterd, change->name, "point", GEO_KIND_POINT);
}

static int point_read(struct change *change, struct point_message *ret_sent)
{
    return point_message_parse(fields_of(change), ret_sent) < 0 ? refuse(change, GEO_INVALID_POINT)
                                                                : 0;
}

static int point_store(struct change *change, const struct snapshot *record, json_t *point,
                       int64_t sent_s)
{
    const int64_t time_s = MAX(sent_s, field_number(point, "time"));
    json_auto_t *json = snapshot_to_json(record);

    field_put(point, "time", json_integer(MIN(time_s, env_wallclock().tv_sec)));
    if (json_object_set(json, "point", point) < 0)
        return -ENOMEM;
    AUTO(snapshot) changed = snapshot_of_json(json);
    const int ret = changed ? snapshot_put(change->next, changed) : -ENOMEM;
    change->volume = (struct volume *)config_volume(change->next, change->name); /* a new copy */
    return ret;
}

/* Without "since", a volume that loses its last complete point is reported at once. */
static int feed_update(struct change *change, const struct point_message *sent)
{
    json_auto_t *feed = geo_line_get(change->volume, GEO_FEED_LINE);
    json_t *options = sent->options;

    if (!feed)
        return 0;
    if (point_message_is_complete(sent))
        json_object_del(feed, "since");
    if (json_is_object(options) && json_dumpb(options, NULL, 0, 0) <= OPTIONS_BYTES_MAX)
        field_put(feed, "options", json_incref(options));
    return geo_line_put(change->volume, GEO_FEED_LINE, TAKE(feed));
}

static int seal_prepare(struct change *change)
{
    struct point_message sent = { 0 };
    const int ret = grant_check(change, change->volume) ?: point_read(change, &sent);

    if (ret < 0)
        return ret;
    AUTO(snapshot) record = snapshot_named(change->next, sent.name);
    if (!record || strcmp(record->volume, change->name) != 0 || !snapshot_is_geo_draft(record))
        return refuse(change, "The point's snapshot is gone");
    json_auto_t *point = json_pack("{s:s, s:I, s:I, s:I, s:b, s:O*, s:O*}", "primary",
                                   field_text(change->request, "primary"), "grant",
                                   field_number(fields_of(change), "grant"), "restored",
                                   (json_int_t)volume_restored_epoch(change->volume), "failures",
                                   sent.failures, "holds-deletes", sent.holds_deletes,
                                   "primary-position", sent.primary_position, "secondary-position",
                                   sent.secondary_position);
    return feed_update(change, &sent) ?: point_store(change, record, point, sent.time_s);
}

static int confirm_prepare(struct change *change)
{
    json_auto_t *newest = geo_point_newest(change->volume, false);
    struct point_message sent = { 0 };
    const int ret = point_read(change, &sent);

    if (ret < 0)
        return ret;
    AUTO(snapshot) record = snapshot_named(change->next, sent.name);
    if (!record || !field_is(newest, "name", record->name))
        return refuse(change, "The newest point is another one");
    json_auto_t *point = json_deep_copy(json_object_get(record->stored, "point"));
    return grant_check(change, change->volume) ?: point_store(change, record, point, sent.time_s);
}

static json_t *point_commit(struct change *change, change_fn *prepare)
{
    const int ret = change_run(change, prepare);

    if (ret < 0)
        return change_answer(change, ret);
    json_auto_t *newest = geo_point_newest(config_volume(change->next, change->name), false);
    geo_points_expire(change->glusterd, change->name);
    return json_pack("{s:i, s:o}", "ret", 0, "point", geo_point_brief(newest));
}

json_t *point_seal(struct change *change, const struct volume *volume)
{
    (void)volume;
    return point_commit(change, seal_prepare);
}

json_t *point_confirm(struct change *change, const struct volume *volume)
{
    (void)volume;
    return point_commit(change, confirm_prepare);
}

/* --- before a failback ------------------------------------------------------------------------ */

/* One for each grant, so that a repeated attempt keeps the first. */
static struct human unsent_label(const struct volume *volume)
{
    struct human label;

    snprintf(label.text, sizeof(label.text), "unsent-%lld",
             (long long)geo_grant(volume, geo_primary_of(volume) ?: ""));
    return label;
}

struct snapshot *geo_unsent_snapshot(const struct config *config, const struct volume *volume)
{
    json_auto_t *name = json_sprintf("%s-%s", volume->name, unsent_label(volume).text);

    return snapshot_named(config, json_string_value(name) ?: "");
}

json_t *point_save(struct change *change, const struct volume *volume)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    AUTO(snapshot) saved = geo_unsent_snapshot(config, volume);
    const int ret = grant_check(change, volume);

    if (ret < 0 || saved)
        return change_answer(change, ret);
    return geo_snapshot_take(change->glusterd, change->name, unsent_label(volume).text,
                             GEO_KIND_SAVED);
}
