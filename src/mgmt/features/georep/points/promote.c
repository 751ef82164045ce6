/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A promotion returns the volume to a recovery point. The commit that shuts out the session names
 * the point, and the volume stays read-only until some run of the command has got there. Each run
 * has a new token, which stops the `gsyncd revert` of an earlier one. */
#include "mgmt/features/georep/points/site.h"

#include <errno.h>

#include "job/job.h"
#include "mgmt/command/progress.h"
#include "mgmt/config/topology.h"
#include "mgmt/config/volume_option.h"
#include "mgmt/features/snapshots/hold.h"
#include "mgmt/features/snapshots/snapshots.h"

#define AS_IT_IS "current"
#define TAKEN_OVER "Another `promote` of volume %s has taken over"

enum {
    INSPECT_LIMIT_S = 15
};

static const struct job_type promote_job = { .name = "geo-promote" };

int64_t geo_promotion_token(const struct volume *volume)
{
    json_auto_t *line = geo_line_get(volume, GEO_PROMOTING_LINE);

    return field_number(line, "token");
}

/* NULL: nothing is known about what the present session has sent. */
static json_t *mark_read(struct glusterd *glusterd, const struct volume *volume)
{
    if (!geo_primary_of(volume) || volume->status != VOLUME_STARTED)
        return NULL;
    json_auto_t *mark = geo_tool_ask(glusterd, "inspect",
                                     json_pack("{s:s}", "volume", volume->name), INSPECT_LIMIT_S);
    return field_number(mark, "grant") == geo_grant(volume, geo_primary_of(volume)) ? TAKE(mark)
                                                                                    : NULL;
}

/* --- reports ---------------------------------------------------------------------------------- */

static void mark_report(json_t **report, const json_t *mark)
{
    if (field_number(mark, "synced"))
        geo_note_add(
            report,
            json_sprintf(
                "The volume has every change up to %s. Later ones may have arrived in part.",
                geo_age_text(field_number(mark, "synced")).text));
    else
        geo_note_add(report, json_string("The volume is not known to be a complete copy."));
    if (field_number(mark, "staged"))
        geo_note_add(report,
                     json_sprintf("Incomplete: %s in .gsyncd-staging.",
                                  human_count(field_number(mark, "staged"), "file", "files").text));
    if (command_truth(mark, "holds-deletes"))
        geo_note_add(report,
                     json_string("It also has files that the primary has lost or deleted."));
}

static void point_report(json_t **report, const char *title, const json_t *point)
{
    if (point)
        geo_note_add(report, json_sprintf("%s: %s, with the data of %s (%s).", title,
                                          field_text(point, "name"),
                                          geo_age_text(field_number(point, "time")).text,
                                          geo_point_state(point).text));
}

json_t *geo_secondary_report(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *newest = geo_point_newest(volume, false),
                *complete = geo_point_newest(volume, true);
    json_auto_t *mark = mark_read(glusterd, volume);
    json_t *report = json_sprintf("Volume %s is a secondary.", volume->name);

    point_report(&report, "Newest recovery point", newest);
    if (!geo_point_is_complete(newest))
        point_report(&report, "Newest complete one", complete);
    if (!complete || field_number(mark, "synced") > field_number(complete, "time"))
        mark_report(&report, mark);
    return report;
}

static bool has_value(const struct change *change, const char *key, const char *value)
{
    const struct volume_option *option = volume_option_find(key);
    bool is_default, is_on, is_wanted;
    const char *own = option
                          ? volume_option_value(change->next, change->volume, option, &is_default)
                          : volume_option(change->volume, key);

    return own && (strcmp(own, value) == 0 ||
                   (option_parse_bool(own, &is_on) == 0 &&
                    option_parse_bool(value, &is_wanted) == 0 && is_on == is_wanted));
}

/* The texts come from the other site. */
static json_t *option_line(const char *key, const char *value)
{
    char line[512];

    snprintf(line, sizeof(line), "  %s %s", key, value);
    for (char *at = line; *at; at++)
        if (*at < ' ' || *at > '~')
            *at = '?';
    return json_string(line);
}

static void options_report(json_t **report, const struct change *change)
{
    json_auto_t *feed = geo_line_get(change->volume, GEO_FEED_LINE);
    json_t *options = json_object_get(feed, "options");
    unsigned count = 0;

    for (void *at = json_object_iter(options); at; at = json_object_iter_next(options, at)) {
        const char *key = json_object_iter_key(at), *value = field_text(options, key);
        if (strcmp(key, "features.read-only") == 0 || has_value(change, key, value))
            continue;
        if (count++ == 0)
            geo_note_add(report, json_string("Options of the primary that this volume lacks:"));
        geo_note_add(report, option_line(key, value));
    }
}

/* --- which point ------------------------------------------------------------------------------ */

void promotion_inspect(struct change *change, struct promotion *promotion)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    uint32_t random;

    env_random(&random, sizeof(random));
    promotion->token = (int64_t)random + 1;
    promotion->mark = mark_read(change->glusterd, config_volume(config, change->name));
}

static int named_choose(struct change *change, struct promotion *promotion, const char *name)
{
    json_auto_t *points = geo_points(change->volume);

    for (size_t i = 0; i < json_array_size(points); i++)
        if (field_is(json_array_get(points, i), "name", name)) {
            promotion->point = json_incref(json_array_get(points, i));
            return 0;
        }
    return refuse(
        change,
        "Volume %s has no recovery point %s. `gluster volume geo-replication %s points` lists them",
        change->name, name, change->name);
}

/* Between old consistent data and much newer data, only the administrator can choose. */
static int default_choose(struct change *change, struct promotion *promotion)
{
    json_auto_t *feed = geo_line_get(change->volume, GEO_FEED_LINE);
    json_auto_t *newest = geo_point_newest(change->volume, false);
    const int64_t latest_s = newest ? MAX(field_number(newest, "time"),
                                          field_number(promotion->mark, "synced"))
                                    : env_wallclock().tv_sec;

    if (feed)
        promotion->point = geo_point_newest(change->volume, true) ?: json_incref(newest);
    if (!promotion->point)
        return 0;
    const int64_t time_s = field_number(promotion->point, "time");
    if (latest_s - time_s <= field_number(feed, "interval") + field_number(feed, "max-lag"))
        return 0;
    return refuse(change,
                  "The newest consistent data is of %s, but the volume has changes up to %s. "
                  "Choose `promote %s`, or "
                  "`promote " AS_IT_IS
                  "` for the newer files, among which databases and images may be damaged",
                  geo_age_text(time_s).text, geo_age_text(latest_s).text,
                  field_text(promotion->point, "name"));
}

/* Whether whole rounds have arrived that no point has. */
static bool has_later_rounds(const struct change *change, const struct promotion *promotion)
{
    json_auto_t *newest = geo_point_newest(change->volume, false);

    return geo_primary_of(change->volume) &&
           (!promotion->mark || !geo_point_is_complete(newest) ||
            field_number(promotion->mark, "synced") > field_number(newest, "time"));
}

/* A restore has used up the point that an earlier run was heading for. */
static const char *name_wanted(const struct change *change, const json_t *earlier)
{
    const char *name = command_text(change->request, "point", field_text(earlier, "point"));
    const bool is_restored = earlier && field_number(earlier, "restored") !=
                                            volume_restored_epoch(change->volume);

    return is_restored && field_is(earlier, "point", name) ? AS_IT_IS : name;
}

/* An interrupted run leaves its point activated, and such a point would never expire. */
static bool must_deactivate(const struct change *change, const json_t *point, const json_t *earlier)
{
    AUTO(snapshot) record = snapshot_named(change->next, field_text(point, "name"));

    if (!record || record->active != ANSWER_YES)
        return true;
    return field_is(earlier, "point", record->name) && command_truth(earlier, "deactivates");
}

int promotion_choose(struct change *change, struct promotion *promotion)
{
    struct volume *volume = change->volume;
    json_auto_t *earlier = geo_line_get(volume, GEO_PROMOTING_LINE);
    const char *name = name_wanted(change, earlier);
    const bool keeps = strcmp(name, AS_IT_IS) == 0;

    json_decref(TAKE(promotion->point));
    json_decref(TAKE(promotion->report));
    if (!earlier && !geo_primary_of(volume)) /* applications may have written to it */
        return *name && !keeps ? refuse(change, "Volume %s is not a secondary", change->name) : 0;
    const int ret = keeps   ? 0
                    : *name ? named_choose(change, promotion, name)
                            : default_choose(change, promotion);
    if (ret < 0)
        return ret;
    if ((promotion->point || earlier) && volume->status != VOLUME_STARTED)
        return refuse(change, "Volume %s is not started", change->name);
    point_report(&promotion->report, "Recovery point", promotion->point);
    if (!promotion->point)
        mark_report(&promotion->report, promotion->mark);
    options_report(&promotion->report, change);
    if (!promotion->point && !earlier)
        return 0;
    const json_int_t saves = field_number(earlier, "saves")
                                 ?: has_later_rounds(change, promotion) ? promotion->token
                                                                        : 0;
    return geo_line_put(volume, GEO_PROMOTING_LINE,
                        json_pack("{s:I, s:I, s:s, s:I, s:b}", "restored",
                                  (json_int_t)volume_restored_epoch(volume), "token",
                                  (json_int_t)promotion->token, "point",
                                  command_text(promotion->point, "name", AS_IT_IS), "saves", saves,
                                  "deactivates",
                                  must_deactivate(change, promotion->point, earlier)));
}

/* --- getting there ---------------------------------------------------------------------------- */

static int later_rounds_save(struct change *change, struct promotion *promotion)
{
    json_auto_t *line = geo_line_get(change->volume, GEO_PROMOTING_LINE);
    char label[32];

    snprintf(label, sizeof(label), "undone-%lld", field_number(line, "saves"));
    json_auto_t *name = json_sprintf("%s-%s", change->name, label);
    AUTO(snapshot) saved = snapshot_named(change->next, json_string_value(name) ?: "");
    if (!field_number(line, "saves"))
        return 0;
    json_auto_t *reply = saved ? command_ok()
                               : geo_snapshot_take(change->glusterd, change->name, label,
                                                   GEO_KIND_SAVED);
    if (geo_succeeded(reply))
        geo_note_add(&promotion->report,
                     json_sprintf("What had arrived later is in snapshot %s-%s.", change->name,
                                  label));
    else if (!command_truth(change->request, "force"))
        return refuse(change,
                      "Cannot keep what arrived after the point: %s. Add `force` to give it up",
                      field_text(reply, "message"));
    return 0;
}

static json_t *revert_ask(struct change *change, const struct promotion *promotion)
{
    const char *name = field_text(promotion->point, "name");
    AUTO(snapshot) record = snapshot_named(change->next, name);
    json_auto_t *line = geo_line_get(change->volume, GEO_PROMOTING_LINE);
    json_auto_t *activated = geo_snapshot_command(change->glusterd, "activate", name);

    if (!record || !geo_succeeded(activated))
        return record ? TAKE(activated) : NULL;
    json_t *reply = geo_tool_ask(change->glusterd, "revert",
                                 json_pack("{s:s, s:s, s:O*, s:I}", "volume", change->name,
                                           "snapshot", record->id, "position",
                                           json_object_get(promotion->point, "secondary-position"),
                                           "token", (json_int_t)promotion->token),
                                 0);
    if (command_truth(line, "deactivates"))
        json_decref(geo_snapshot_command(change->glusterd, "deactivate", name));
    return reply;
}

/* This needs no space, but it restarts the volume, and a failback then compares all files. */
static int point_restore(struct change *change, struct promotion *promotion)
{
    AUTO(config) config = pool_get(change->glusterd->pool);
    struct site site = { .change = change, .volume = change->name };
    json_auto_t *request = json_pack("{s:s, s:s}", "verb", "restore", "name",
                                     field_text(promotion->point, "name"));

    if (geo_promotion_token(config_volume(config, change->name)) != promotion->token)
        return refuse(change, TAKEN_OVER, change->name);
    AUTO(snapshot) record = snapshot_named(config, field_text(request, "name"));
    int ret = hold_check(change, record)
                  ?: site_call(&site, "volume-stop", "", json_pack("{s:b}", "force", true), NULL);
    if (ret < 0)
        return ret;
    json_auto_t *reply = snapshot(request, change->glusterd);
    ret = site_call(&site, "volume-start", "", json_pack("{s:b}", "force", true), NULL);
    if (!geo_succeeded(reply))
        return refuse(
            change,
            "The volume is full, and the point cannot be restored: %s. " GEO_PROMOTING_ADVICE,
            field_text(reply, "message"), change->name);
    geo_note_add(&promotion->report,
                 json_string(
                     "The volume was full, so the point's snapshot was restored. Mount it again."));
    return ret;
}

int promotion_revert(struct change *change, struct promotion *promotion)
{
    const json_t *point = promotion->point;
    JOB job = { 0 };

    if (!point)
        return 0;
    /* What the fence has committed: neither applications nor the session can write. */
    assert(volume_has(change->volume, READ_ONLY_OPTION));
    assert(!geo_is_secondary(change->volume));
    assert(geo_promotion_token(change->volume) == promotion->token);
    job_begin(&job, &promote_job,
              &(struct job_target){ .volume = change->name, .subject = field_text(point, "name") });
    progress_wait("Returning the volume to the recovery point");
    const int ret = later_rounds_save(change, promotion);
    if (ret < 0)
        return ret;
    json_auto_t *reply = revert_ask(change, promotion);
    if (field_number(reply, "errno") == ENOSPC)
        return point_restore(change, promotion);
    if (!geo_succeeded(reply))
        return refuse(change,
                      "Cannot return to %s: %s. " GEO_PROMOTING_ADVICE
                      ", if need be with another point or `" AS_IT_IS "`",
                      field_text(point, "name"), field_text(reply, "message"), change->name);
    if (geo_point_is_complete(point) &&
        field_is(point, "primary", geo_former_primary(change->volume) ?: ""))
        promotion->base = json_pack("{s:s, s:I, s:O*, s:O*}", "primary",
                                    field_text(point, "primary"), "time",
                                    (json_int_t)env_wallclock().tv_sec, "primary-position",
                                    json_object_get(point, "primary-position"),
                                    "secondary-position", json_object_get(reply, "position"));
    return 0;
}

int promotion_finish(struct change *change, const struct promotion *promotion)
{
    const int64_t token = geo_promotion_token(change->volume);

    if (token != promotion->token && (token || promotion->point))
        return refuse(change, TAKEN_OVER, change->name);
    option_set_drop(&change->volume->others, GEO_PROMOTING_LINE);
    return promotion->base
               ? geo_line_put(change->volume, GEO_BASE_LINE, json_incref(promotion->base))
               : 0;
}

void promotion_fini(struct promotion *promotion)
{
    json_decref(promotion->mark);
    json_decref(promotion->point);
    json_decref(promotion->base);
    json_decref(promotion->report);
}
