/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asks the bricks, and adds up their figures as a client does. */
#include <errno.h>
#include <stdlib.h>

#include "fop/quarantine.h"
#include "mgmt/command/ask.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/quota/quota.h"
#include "mgmt/process/services/heal_service.h"
#include "rpc/json_name.h"

json_t *quota_bricks_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                         json_t *fields, uint64_t until_ns)
{
    if (json_object_update_new(fields, json_pack("{s:s, s:s}", "command", "ask", "what", what)) <
        0) {
        json_decref(fields);
        return NULL;
    }
    return bricks_ask_all(glusterd, volume, ALL_BRICKS, fields, until_ns);
}

void quota_survey_fini(struct quota_survey *survey)
{
    for (size_t i = 0; i < survey->count; i++)
        free(survey->list[i].path);
    free(survey->list);
    *survey = (struct quota_survey){ 0 };
}

uint64_t quota_soft_value(const struct volume *volume, const struct quota_limit *limit,
                          enum quota_kind kind)
{
    return (uint64_t)((long double)limit->hard[kind] * quota_soft_percent(volume, limit, kind) /
                      100);
}

static uint64_t figure_of(const json_t *row, const char *key)
{
    return (uint64_t)MIN(MAX(command_number(row, key, 0), 0), (int64_t)1 << 56);
}

static void correction_note(int64_t *largest, int64_t correction)
{
    if (llabs(correction) > llabs(*largest))
        *largest = correction;
}

/* Bricks escape paths as they do for the quarantine. */
static char *path_decode(const char *escaped)
{
    AUTO_FREE char *raw = NULL;
    json_auto_t *name = quarantine_path_parse(escaped, &raw) == 0 ? name_to_json(*raw ? raw : "/")
                                                                  : NULL;

    return name ? strdup(json_string_value(name)) : NULL;
}

static void brick_note(struct quota_usage *usage, const json_t *row)
{
    const char *path = command_text(row, "path", NULL);

    usage->is_gone &= command_truth(row, "missing");
    usage->is_missing &= !row || command_truth(row, "missing");
    usage->is_exact &= !row || command_truth(row, "exact");
    usage->is_settling |= command_truth(row, "settling");
    correction_note(&usage->correction[QUOTA_BYTES], command_number(row, "bytes-corrected", 0));
    correction_note(&usage->correction[QUOTA_OBJECTS], command_number(row, "objects-corrected", 0));
    if (path && !usage->path)
        usage->path = path_decode(path);
}

/* Files are on one set, and directories on all. */
static void usage_sum(struct quota_usage *usage, const struct volume *volume, const json_t *replies,
                      size_t index)
{
    const unsigned size = MAX(volume_set_size(volume), 1u);
    bool has_reply = false;

    usage->is_complete = usage->is_exact = usage->is_missing = usage->is_gone = true;
    for (unsigned first = 0; first < volume->brick_count; first += size) {
        struct quota_replies figures = { .set_size = size,
                                         .data_bricks = volume->disperse - volume->redundancy };
        struct quota_report set;
        for (unsigned i = 0; i < size; i++) {
            const json_t *rows = json_object_get(json_array_get(replies, first + i), "usage");
            const json_t *row = json_array_get(rows, index);
            brick_note(usage, row);
            has_reply |= row != NULL;
            const struct quota_report report = {
                .bytes = figure_of(row, "bytes"),
                .files = figure_of(row, "files"),
                .dirs = figure_of(row, "dirs"),
                .flags = figure_of(row, "flags") |
                         (volume->arbiter && i == size - 1 ? QUOTA_ARBITER : 0),
            };
            json_auto_t *id = heal_brick_id(volume, first + i);
            if (json_object_get(row, "bytes"))
                quota_replies_add(&figures, json_string_value(id) ?: "", &report);
        }
        if (!quota_replies_usage(&figures, &set)) {
            usage->is_complete = false;
            continue;
        }
        usage->bytes = MIN(usage->bytes + set.bytes, (uint64_t)INT64_MAX);
        usage->files = MIN(usage->files + set.files, (uint64_t)INT64_MAX / 2);
        usage->dirs = MAX(usage->dirs, set.dirs);
        usage->is_exact &= !set.reserved[QUOTA_BYTES] && !set.reserved[QUOTA_OBJECTS];
    }
    usage->is_exact &= usage->is_complete;
    usage->is_missing &= has_reply;
}

static int survey_run(struct glusterd *glusterd, const struct volume *volume,
                      const struct quota_limits *limits, bool with_paths, uint64_t until_ns,
                      struct quota_survey *survey)
{
    json_auto_t *gfids = json_array();
    char text[UUID_TEXT_SIZE];

    for (size_t i = 0; i < limits->count; i++)
        if (json_array_append_new(gfids, json_string(gfid_format(&limits->list[i].gfid, text))) < 0)
            return -ENOMEM;
    json_auto_t *replies = quota_bricks_ask(glusterd, volume, "quota-usage",
                                            json_pack("{s:O, s:b}", "gfids", gfids, "paths",
                                                      with_paths),
                                            until_ns);
    survey->list = calloc(limits->count, sizeof(*survey->list));
    if (!replies || !survey->list)
        return -ENOMEM;
    for (size_t i = 0; i < json_array_size(replies) && !survey->refused[0]; i++)
        snprintf(survey->refused, sizeof(survey->refused), "%s",
                 command_text(json_array_get(replies, i), "refused", ""));
    for (; survey->count < limits->count; survey->count++) {
        survey->list[survey->count].limit = limits->list[survey->count];
        usage_sum(&survey->list[survey->count], volume, replies, survey->count);
    }
    return 0;
}

int quota_survey(struct glusterd *glusterd, const struct volume *volume,
                 const struct quota_limits *limits, bool with_paths, uint64_t until_ns,
                 struct quota_survey *ret_survey)
{
    QUOTA_LIMITS all = { 0 };
    int ret = limits ? 0 : quota_limits_get(volume, &all);

    quota_survey_fini(ret_survey);
    limits = limits ? limits : &all;
    if (ret < 0 || limits->count == 0)
        return ret;
    return survey_run(glusterd, volume, limits, with_paths, until_ns, ret_survey);
}

/* A brick that awaits heal may lack the directory, or still have an older one of that name. */
int quota_resolve(struct glusterd *glusterd, const struct volume *volume, const char *path,
                  gfid_t *ret_gfid)
{
    json_auto_t *replies = quota_bricks_ask(glusterd, volume, "quota-resolve",
                                            json_pack("{s:s}", "path", path),
                                            env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    int ret = replies ? -ENOTCONN : -ENOMEM;
    gfid_t found;

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *reply = json_array_get(replies, i);
        if (gfid_parse(command_text(reply, "gfid", ""), &found) < 0) {
            int64_t error = command_number(reply, "failure", 0);
            if (ret < 0 && ret != -ENOTDIR && error > 0 && error <= UINT8_MAX)
                ret = (int)-error;
            continue;
        }
        if (ret == 0 && !gfid_equal(&found, ret_gfid))
            return -EIO;
        *ret_gfid = found;
        ret = 0;
    }
    return ret;
}
