/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/quota/monitoring.h"

#include <stdlib.h>

#include "core/metrics.h"
#include "mgmt/features/quota/quota.h"
#include "rpc/json_fields.h"

enum {
    CONSOLE_LIMIT_S = 2,
    CONSOLE_ROWS_MAX = 50,
};

static const char *const kind_names[QUOTA_KINDS] = { "bytes", "objects" };

struct question {
    struct quota_inquiry *inquiry;
    const struct volume *volume;
    struct quota_survey survey;
};

struct quota_inquiry {
    struct glusterd *glusterd;
    uint64_t until_ns;
    bool with_paths;
    struct fgroup legs;
    size_t count;
    struct question questions[];
};

static void question_run(void *arg)
{
    struct question *question = arg;
    const struct quota_inquiry *inquiry = question->inquiry;

    /* Without memory the survey stays empty. */
    (void)!quota_survey(inquiry->glusterd, question->volume, NULL, inquiry->with_paths,
                        inquiry->until_ns, &question->survey);
}

static struct quota_inquiry *inquiry_start(struct glusterd *glusterd, const struct config *config,
                                           const struct volume *only, bool with_paths,
                                           uint64_t until_ns)
{
    struct quota_inquiry *inquiry = calloc(1, sizeof(*inquiry) +
                                                  config->volume_count * sizeof(struct question));

    if (!inquiry)
        return NULL;
    inquiry->glusterd = glusterd;
    inquiry->until_ns = until_ns;
    inquiry->with_paths = with_paths;
    fgroup_init(&inquiry->legs, 0);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if ((only && only != volume) || volume->status != VOLUME_STARTED || !quota_is_on(volume))
            continue;
        struct question *question = &inquiry->questions[inquiry->count++];
        *question = (struct question){ .inquiry = inquiry, .volume = volume };
        if (fgroup_start(&inquiry->legs, "quota-survey", question_run, question) < 0)
            question_run(question);
    }
    return inquiry;
}

static void inquiry_free(struct quota_inquiry *inquiry)
{
    fgroup_fini(&inquiry->legs);
    for (size_t i = 0; i < inquiry->count; i++)
        quota_survey_fini(&inquiry->questions[i].survey);
    free(inquiry);
}

/* --- health ----------------------------------------------------------------------------------- */

static json_t *summary_of(const struct question *question)
{
    int full = 0, soft = 0, recounting = 0;

    for (size_t i = 0; i < question->survey.count; i++) {
        const struct quota_usage *usage = &question->survey.list[i];
        bool is_full = false, is_soft = false;
        for (int kind = 0; kind < QUOTA_KINDS; kind++) {
            if (!usage->limit.hard[kind])
                continue;
            is_full |= quota_used(usage, kind) >= usage->limit.hard[kind];
            is_soft |= quota_used(usage, kind) >
                       quota_soft_value(question->volume, &usage->limit, kind);
        }
        full += is_full;
        soft += is_soft && !is_full;
        recounting += usage->is_complete && !usage->is_exact && !usage->is_settling;
    }
    return json_pack("{s:b, s:I, s:i, s:i, s:i, s:s*}", "imported",
                     !quota_awaits_import(question->volume), "directories",
                     (json_int_t)question->survey.count, "full", full, "above-soft-limit", soft,
                     "recounting", recounting, "refused-client",
                     question->survey.refused[0] ? question->survey.refused : NULL);
}

json_t *quota_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    struct quota_inquiry own = { .glusterd = inquiry->glusterd, .until_ns = inquiry->until_ns };
    struct question question = { .inquiry = &own, .volume = volume };

    question_run(&question);
    json_t *fields = json_pack("{s:o}", "quota", summary_of(&question));
    quota_survey_fini(&question.survey);
    return fields;
}

/* --- metrics ---------------------------------------------------------------------------------- */

enum figure {
    HARD,
    SOFT,
    USED,
    FIGURES,
};

static void figures_print(FILE *out, const char *name, const struct question *question,
                          enum quota_kind kind, enum figure figure)
{
    for (size_t i = 0; i < question->survey.count; i++) {
        const struct quota_usage *usage = &question->survey.list[i];
        const uint64_t values[FIGURES] = { usage->limit.hard[kind],
                                           quota_soft_value(question->volume, &usage->limit, kind),
                                           quota_used(usage, kind) };
        if (!usage->path || !values[HARD] || (figure == USED && !usage->is_complete))
            continue;
        fprintf(out, "mortar_%s{volume=\"%s\",path=\"", name, question->volume->name);
        metrics_label(out, usage->path);
        fprintf(out, "\"} %llu\n", (unsigned long long)values[figure]);
    }
}

void quota_metrics_page(FILE *out, struct glusterd *glusterd, uint64_t until_ns)
{
    static const struct {
        const char *name, *help;
    } rows[QUOTA_KINDS][FIGURES] = {
        { { "quota_limit_bytes", "A directory's hard limit." },
          { "quota_soft_limit_bytes", "A directory's soft limit." },
          { "quota_used_bytes", "Usage below a directory with a limit on bytes." } },
        { { "quota_limit_objects", "A directory's hard limit on files and directories." },
          { "quota_soft_limit_objects", "A directory's soft limit on files and directories." },
          { "quota_used_objects", "Files and directories that count for that limit." } },
    };
    AUTO(config) config = pool_get(glusterd->pool);
    struct quota_inquiry *inquiry = inquiry_start(glusterd, config, NULL, true,
                                                  MIN(until_ns, env_now_ns() + NS_PER_S));

    if (!inquiry)
        return;
    fgroup_wait(&inquiry->legs, NULL, NULL);
    for (int kind = 0; kind < QUOTA_KINDS && inquiry->count > 0; kind++)
        for (int figure = 0; figure < FIGURES; figure++) {
            metrics_family(out, rows[kind][figure].name, "gauge", rows[kind][figure].help);
            for (size_t i = 0; i < inquiry->count; i++)
                figures_print(out, rows[kind][figure].name, &inquiry->questions[i], kind, figure);
        }
    inquiry_free(inquiry);
}

/* --- console ---------------------------------------------------------------------------------- */

static double fullness_of(const json_t *row)
{
    return (double)command_number(row, "used", 0) / (double)command_number(row, "hard", 1);
}

static void row_insert(json_t *rows, json_t *row)
{
    size_t place = 0;

    while (place < json_array_size(rows) &&
           fullness_of(json_array_get(rows, place)) >= fullness_of(row))
        place++;
    json_array_insert_new(rows, place, row);
    json_array_remove(rows, CONSOLE_ROWS_MAX);
}

json_t *quota_console_view(struct glusterd *glusterd, const struct volume *volume)
{
    json_auto_t *rows = json_array();
    QUOTA_SURVEY survey = { 0 };

    if (quota_survey(glusterd, volume, NULL, true, env_now_ns() + CONSOLE_LIMIT_S * NS_PER_S,
                     &survey) < 0)
        return NULL;
    for (size_t i = 0; i < survey.count; i++)
        for (int kind = 0; kind < QUOTA_KINDS; kind++) {
            const struct quota_usage *usage = &survey.list[i];
            if (!usage->path || !usage->limit.hard[kind])
                continue;
            row_insert(rows,
                       json_pack("{s:s, s:s, s:I, s:I, s:I, s:b}", "path", usage->path, "kind",
                                 kind_names[kind], "hard", (json_int_t)usage->limit.hard[kind],
                                 "soft", (json_int_t)quota_soft_value(volume, &usage->limit, kind),
                                 "used", (json_int_t)quota_used(usage, kind), "provisional",
                                 !usage->is_exact));
        }
    return json_pack("{s:O}", "limits", rows);
}
