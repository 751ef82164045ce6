/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume quota list, list-objects and verify. */
#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/ask.h"
#include "mgmt/features/quota/quota.h"
#include "rpc/json_name.h"

enum {
    VERIFY_LIMIT_S = 570,
    SETTLE_LIMIT_S = 3,
    POLL_MS_MAX = 500,
};

static bool is_settling(const struct quota_usage *usage)
{
    return usage->is_settling;
}

static bool is_recounting(const struct quota_usage *usage)
{
    return usage->is_complete && !usage->is_exact;
}

/* Repeats the survey while is_pending holds for a limit. -ETIMEDOUT: it still does. */
static int survey_await(struct glusterd *glusterd, const struct volume *volume,
                        const struct quota_limits *limits,
                        bool (*is_pending)(const struct quota_usage *usage), uint64_t until_ns,
                        struct quota_survey *survey)
{
    for (unsigned pause_ms = 10;; pause_ms = MIN(2 * pause_ms, (unsigned)POLL_MS_MAX)) {
        int ret = quota_survey(glusterd, volume, limits, true,
                               env_now_ns() + ASK_LIMIT_S * NS_PER_S, survey);
        size_t done = 0;
        while (ret == 0 && done < survey->count && !is_pending(&survey->list[done]))
            done++;
        if (ret < 0 || done == survey->count)
            return ret;
        if (env_now_ns() >= until_ns)
            return -ETIMEDOUT;
        env_sleep(pause_ms * NS_PER_MS);
    }
}

static json_t *path_of(const struct quota_usage *usage)
{
    char gfid[UUID_TEXT_SIZE];

    return usage->path ? json_string(usage->path)
                       : json_sprintf("<gfid:%s>", gfid_format(&usage->limit.gfid, gfid));
}

json_t *quota_row(const struct volume *volume, const struct quota_usage *usage,
                  enum quota_kind kind)
{
    const uint64_t hard = usage->limit.hard[kind], used = quota_used(usage, kind);
    const uint64_t soft = quota_soft_value(volume, &usage->limit, kind);
    json_t *row = json_pack("{s:b}", "provisional", !usage->is_exact);

    if (hard)
        json_object_update_new(row, json_pack("{s:I, s:f, s:I}", "hard", (json_int_t)hard,
                                              "soft-percent",
                                              quota_soft_percent(volume, &usage->limit, kind),
                                              "soft", (json_int_t)soft));
    if (usage->is_complete)
        json_object_update_new(row, json_pack("{s:I, s:I, s:I}", "used", (json_int_t)used, "files",
                                              (json_int_t)usage->files, "dirs",
                                              (json_int_t)usage->dirs));
    if (hard && usage->is_complete)
        json_object_update_new(row,
                               json_pack("{s:I, s:b, s:b}", "available",
                                         (json_int_t)quota_subtract(hard, used), "soft-exceeded",
                                         used > soft, "hard-exceeded", used >= hard));
    return row;
}

static json_t *row_of(const struct volume *volume, const struct quota_usage *usage,
                      enum quota_kind kind)
{
    json_auto_t *row = quota_row(volume, usage, kind);

    return json_object_set_new(row, "path", path_of(usage)) < 0 ? NULL : TAKE(row);
}

/* Appends the rows of the limits that are of this kind, and whose directories exist. */
static int rows_add(struct glusterd *glusterd, const struct volume *volume,
                    const struct quota_limits *limits, enum quota_kind kind, json_t *rows)
{
    QUOTA_SURVEY survey = { 0 };
    int ret = survey_await(glusterd, volume, limits, is_settling,
                           env_now_ns() + SETTLE_LIMIT_S * NS_PER_S, &survey);

    for (size_t i = 0; i < survey.count; i++)
        if (survey.list[i].limit.hard[kind] && !survey.list[i].is_missing &&
            json_array_append_new(rows, row_of(volume, &survey.list[i], kind)) < 0)
            return -ENOMEM;
    return ret == -ETIMEDOUT ? 0 : ret;
}

static int path_row_add(struct glusterd *glusterd, const struct volume *volume, const char *path,
                        enum quota_kind kind, json_t *rows)
{
    struct quota_limit limit = { 0 };
    int ret = quota_resolve(glusterd, volume, path, &limit.gfid);

    if (ret == 0)
        limit = quota_limit_get(volume, &limit.gfid);
    if (limit.hard[kind])
        return rows_add(glusterd, volume, &(struct quota_limits){ &limit, 1 }, kind, rows);
    json_t *row = json_pack("{s:s, s:s*}", "path", path, "failure",
                            ret < 0 && ret != -ENOTDIR ? strerror(-ret) : NULL);
    return json_array_append_new(rows, row) < 0 ? -ENOMEM : 0;
}

json_t *quota_list(struct glusterd *glusterd, const struct volume *volume, const json_t *paths,
                   enum quota_kind kind)
{
    json_auto_t *rows = json_array();
    int ret = json_array_size(paths) ? 0 : rows_add(glusterd, volume, NULL, kind, rows);

    for (size_t i = 0; ret == 0 && i < json_array_size(paths); i++)
        ret = path_row_add(glusterd, volume, json_string_value(json_array_get(paths, i)) ?: "",
                           kind, rows);
    return ret < 0 ? NULL : json_pack("{s:i, s:O}", "ret", 0, "limits", rows);
}

static json_t *verdict_of(const struct quota_usage *usage)
{
    return json_pack("{s:o, s:I, s:I, s:I, s:I}", "path", path_of(usage), "bytes",
                     (json_int_t)usage->bytes, "objects",
                     (json_int_t)quota_used(usage, QUOTA_OBJECTS), "bytes-corrected",
                     (json_int_t)usage->correction[QUOTA_BYTES], "objects-corrected",
                     (json_int_t)usage->correction[QUOTA_OBJECTS]);
}

static json_t *shards_failure(int ret, const char *error)
{
    json_auto_t *reason = name_to_json(*error ? error : strerror(-ret));

    if (ret == -ETIMEDOUT)
        return command_error(-1, ERROR_MANAGEMENT,
                             "The recount of sharded files goes on in the background");
    return command_error(-1, ERROR_MANAGEMENT, "Not all sharded files were recounted: %s",
                         json_string_value(reason) ?: "");
}

json_t *quota_verify(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *replies = quota_bricks_ask(glusterd, volume, "quota-recount", json_object(),
                                            env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    json_auto_t *rows = json_array();
    const uint64_t until_ns = env_now_ns() + VERIFY_LIMIT_S * NS_PER_S;
    QUOTA_SURVEY survey = { 0 };
    char error[QUOTA_ERROR_SIZE];

    for (unsigned i = 0; i < volume->brick_count; i++)
        if (command_number(json_array_get(replies, i), "ret", -1) < 0)
            return command_error(-1, ERROR_MANAGEMENT,
                                 "Brick %s:%s does not respond. It recounts when it starts",
                                 volume->bricks[i].host, volume->bricks[i].path);
    const int files = quota_shards_recount(glusterd, volume, until_ns, error);
    if (files < 0)
        return shards_failure(files, error);
    const int owners = owners_await_recount(glusterd, volume, until_ns);
    int ret = owners < 0 ? owners
                         : survey_await(glusterd, volume, NULL, is_recounting, until_ns, &survey);
    if (ret == -ETIMEDOUT)
        return command_error(-1, ERROR_MANAGEMENT,
                             "The recount goes on. 'gluster volume quota %s list' shows when it "
                             "has ended",
                             volume->name);
    for (size_t i = 0; ret == 0 && i < survey.count; i++) {
        if (!survey.list[i].is_complete)
            return command_error(-1, ERROR_MANAGEMENT, "A brick has stopped during the recount");
        if (!survey.list[i].is_missing)
            ret = json_array_append_new(rows, verdict_of(&survey.list[i]));
    }
    return ret < 0 ? NULL
                   : json_pack("{s:i, s:O, s:i, s:i}", "ret", 0, "verified", rows,
                               "files-corrected", files, "owners-corrected", owners);
}
