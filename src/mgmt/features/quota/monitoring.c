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
    struct owner_survey owners; /* only if some have limits */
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
    (void)quota_survey(inquiry->glusterd, question->volume, NULL, inquiry->with_paths,
                       inquiry->until_ns, &question->survey);
}

static void owners_run(void *arg)
{
    struct question *question = arg;
    const struct quota_inquiry *inquiry = question->inquiry;

    if (owner_survey(inquiry->glusterd, question->volume, QUOTA_ALL_OWNERS, false,
                     inquiry->until_ns, &question->owners) < 0)
        owner_survey_fini(&question->owners);
}

static void owners_start(struct question *question)
{
    if (quota_owner_limit_count(question->volume) > 0 &&
        fgroup_start(&question->inquiry->legs, "quota-owners", owners_run, question) < 0)
        owners_run(question);
}

static void question_fini(struct question *question)
{
    quota_survey_fini(&question->survey);
    owner_survey_fini(&question->owners);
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
        owners_start(question);
    }
    return inquiry;
}

static void inquiry_free(struct quota_inquiry *inquiry)
{
    fgroup_fini(&inquiry->legs);
    for (size_t i = 0; i < inquiry->count; i++)
        question_fini(&inquiry->questions[i]);
    free(inquiry);
}

/* --- health ----------------------------------------------------------------------------------- */

enum state {
    STATE_BELOW,
    STATE_SOFT,
    STATE_FULL,
    STATES,
};

static enum state state_of(const struct volume *volume, const struct quota_usage *usage)
{
    enum state state = STATE_BELOW;

    for (int kind = 0; kind < QUOTA_KINDS; kind++) {
        if (usage->limit.hard[kind] && quota_used(usage, kind) >= usage->limit.hard[kind])
            return STATE_FULL;
        if (usage->limit.hard[kind] &&
            quota_used(usage, kind) > quota_soft_value(volume, &usage->limit, kind))
            state = STATE_SOFT;
    }
    return state;
}

/* What anybody may know about the limited owners of one type. */
struct tally {
    int counts[STATES];
    double fullest;
};

static struct tally tally_of(const struct question *question, enum quota_owner_type type)
{
    const struct quota_survey *owners = &question->owners.owners;
    struct tally tally = { 0 };
    struct quota_owner owner;

    for (size_t i = 0; i < owners->count; i++) {
        const struct quota_usage *usage = &owners->list[i];
        if (!quota_is_limited(&usage->limit) || !quota_owner_of(&usage->limit.gfid, &owner) ||
            owner.type != type)
            continue;
        tally.counts[state_of(question->volume, usage)]++;
        for (int kind = 0; kind < QUOTA_KINDS; kind++)
            if (usage->limit.hard[kind])
                tally.fullest = MAX(tally.fullest, (double)quota_used(usage, kind) /
                                                       (double)usage->limit.hard[kind]);
    }
    return tally;
}

static json_t *owners_summary(const struct question *question)
{
    const struct owner_survey *survey = &question->owners;
    const struct quota_usage *state = &survey->nobody;
    const struct tally users = tally_of(question, QUOTA_USER);
    const struct tally groups = tally_of(question, QUOTA_GROUP);

    if (quota_owner_limit_count(question->volume) == 0)
        return NULL;
    return json_pack("{s:i, s:i, s:i, s:i, s:b, s:b}", "users-full", users.counts[STATE_FULL],
                     "groups-full", groups.counts[STATE_FULL], "users-above-soft-limit",
                     users.counts[STATE_SOFT], "groups-above-soft-limit", groups.counts[STATE_SOFT],
                     "recounting", state->is_complete && !state->is_exact && !state->is_settling,
                     "too-many", survey->is_overflown);
}

static json_t *summary_of(const struct question *question)
{
    const char *refused = question->survey.refused[0] ? question->survey.refused
                                                      : question->owners.owners.refused;
    int counts[STATES] = { 0 }, recounting = 0;

    for (size_t i = 0; i < question->survey.count; i++) {
        const struct quota_usage *usage = &question->survey.list[i];
        counts[state_of(question->volume, usage)]++;
        recounting += usage->is_complete && !usage->is_exact && !usage->is_settling;
    }
    return json_pack("{s:b, s:I, s:i, s:i, s:i, s:s*, s:o*}", "imported",
                     !quota_awaits_import(question->volume), "directories",
                     (json_int_t)question->survey.count, "full", counts[STATE_FULL],
                     "above-soft-limit", counts[STATE_SOFT], "recounting", recounting,
                     "refused-client", *refused ? refused : NULL, "owners",
                     owners_summary(question));
}

json_t *quota_health_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    struct quota_inquiry own = { .glusterd = inquiry->glusterd, .until_ns = inquiry->until_ns };
    struct question question = { .inquiry = &own, .volume = volume };

    fgroup_init(&own.legs, 0);
    owners_start(&question);
    question_run(&question);
    fgroup_wait(&own.legs, NULL, NULL);
    fgroup_fini(&own.legs);
    json_t *fields = json_pack("{s:o}", "quota", summary_of(&question));
    question_fini(&question);
    return fields;
}

json_t *quota_owners_over(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    json_t *reply = json_pack("{s:i, s:[], s:[]}", "ret", 0, "full", "soft");
    struct owner_survey survey = { 0 };
    struct quota_owner owner;

    if (volume && quota_is_on(volume) &&
        owner_survey(glusterd, volume, QUOTA_ALL_OWNERS, false,
                     env_now_ns() + CONSOLE_LIMIT_S * NS_PER_S, &survey) < 0)
        owner_survey_fini(&survey);
    for (size_t i = 0; i < survey.owners.count; i++) {
        const enum state state = state_of(volume, &survey.owners.list[i]);
        if (state != STATE_BELOW && quota_owner_of(&survey.owners.list[i].limit.gfid, &owner))
            field_append(reply, state == STATE_FULL ? "full" : "soft",
                         json_pack("{s:s, s:I}", "type", quota_owner_names[owner.type], "id",
                                   (json_int_t)owner.id));
    }
    owner_survey_fini(&survey);
    return reply;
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

/* The page needs no authentication, so it names no owner. That also bounds its size. */
static void owners_print(FILE *out, const struct quota_inquiry *inquiry, bool is_ratio)
{
    static const char *const states[STATES] = { "below", "soft", "full" };
    const char *name = is_ratio ? "quota_owner_fullest_ratio" : "quota_owners";
    bool has_family = false;

    for (size_t i = 0; i < inquiry->count; i++) {
        const struct question *question = &inquiry->questions[i];
        if (!question->owners.nobody.is_complete)
            continue;
        if (!has_family)
            metrics_family(out, name, "gauge",
                           is_ratio ? "The largest part of a limit that a user or group has used."
                                    : "Users or groups with a limit, by how full they are.");
        has_family = true;
        for (int type = 0; type < QUOTA_OWNER_TYPES; type++) {
            const struct tally tally = tally_of(question, type);
            if (is_ratio)
                fprintf(out, "mortar_%s{volume=\"%s\",type=\"%s\"} %g\n", name,
                        question->volume->name, quota_owner_names[type], tally.fullest);
            for (int state = 0; !is_ratio && state < STATES; state++)
                fprintf(out, "mortar_%s{volume=\"%s\",type=\"%s\",state=\"%s\"} %d\n", name,
                        question->volume->name, quota_owner_names[type], states[state],
                        tally.counts[state]);
        }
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
    owners_print(out, inquiry, false);
    owners_print(out, inquiry, true);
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
