/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/inquiry.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/command/servers.h"
#include "mgmt/feature.h"
#include "mgmt/health/health.h"
#include "mgmt/health/survey_cache.h"
#include "rpc/json_fields.h"

enum {
    METRICS_LIMIT_MS = 1000,
    LIMIT_MAX_MS = 10000,
    LEADER_MARGIN_MS = 4000, /* if it is only busy, asking the bricks ourselves would add to that */
};

struct inquiry inquiry_of(struct glusterd *glusterd, const struct config *config,
                          const struct volume *only, unsigned limit_ms)
{
    return (struct inquiry){ glusterd, config, only, limit_ms, env_now_ns() + limit_ms * NS_PER_MS,
                             false };
}

struct inquiry inquiry_for_metrics(struct glusterd *glusterd, const struct config *config,
                                   uint64_t until_ns)
{
    const uint64_t left_ms = (until_ns - MIN(until_ns, env_now_ns())) / NS_PER_MS;

    return inquiry_of(glusterd, config, NULL, (unsigned)MIN(left_ms, (uint64_t)METRICS_LIMIT_MS));
}

/* --- one question for each volume ------------------------------------------------------------- */

struct question {
    const struct inquiry *inquiry;
    inquiry_ask_fn *ask;
    const struct volume *volume;
    json_t *answer;
};

static void question_run(void *arg)
{
    struct question *question = arg;

    question->answer = question->ask(question->inquiry, question->volume);
}

json_t *inquiry_volumes(const struct inquiry *inquiry, bool (*is_asked)(const struct volume *),
                        inquiry_ask_fn *ask)
{
    const struct config *config = inquiry->config;
    AUTO_FREE struct question *questions = calloc(config->volume_count + 1, sizeof(*questions));
    struct fgroup group;

    if (!questions)
        return NULL;
    fgroup_init(&group, 0);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if ((inquiry->only && inquiry->only != volume) ||
            (is_asked && (volume->status != VOLUME_STARTED || !is_asked(volume))))
            continue;
        questions[i] = (struct question){ inquiry, ask, volume, NULL };
        if (!is_asked || fgroup_start(&group, "ask a volume", question_run, &questions[i]) < 0)
            question_run(&questions[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    json_t *answers = json_object();
    for (unsigned i = 0; i < config->volume_count; i++)
        if (questions[i].answer)
            field_put(answers, config->volumes[i]->name, questions[i].answer);
    return answers;
}

/* --- the questions of all features ------------------------------------------------------------ */

struct part {
    const struct inquiry *inquiry;
    const struct feature *feature;
    json_t *pool, *volumes;
};

static void pool_ask(void *arg)
{
    struct part *part = arg;

    part->pool = part->feature->ask_pool(part->inquiry);
}

static void volumes_ask(void *arg)
{
    struct part *part = arg;

    part->volumes = inquiry_volumes(part->inquiry, part->feature->is_asked,
                                    part->feature->ask_volume);
}

static void part_merge(json_t *answers, struct part *part)
{
    json_t *volumes = json_object_get(answers, "volumes");

    json_object_update(json_object_get(answers, "pool"), part->pool);
    for (void *at = json_object_iter(part->volumes); at;
         at = json_object_iter_next(part->volumes, at)) {
        const char *name = json_object_iter_key(at);
        if (!field_is_known(volumes, name))
            field_put(volumes, name, json_object());
        json_object_update(json_object_get(volumes, name), json_object_iter_value(at));
    }
    json_decref(part->pool);
    json_decref(part->volumes);
}

/* Returns {pool: {fields}, volumes: {NAME: {fields}}}. */
static json_t *features_ask(void *arg)
{
    struct inquiry inquiry = *(const struct inquiry *)arg;
    struct fgroup group;
    size_t count = 0;

    inquiry.until_ns = env_now_ns() + inquiry.limit_ms * NS_PER_MS;
    while (features[count])
        count++;
    AUTO_FREE struct part *parts = calloc(count + 1, sizeof(*parts));
    if (!parts)
        return NULL;
    fgroup_init(&group, 0);
    for (size_t i = 0; i < count; i++) {
        parts[i] = (struct part){ .inquiry = &inquiry, .feature = features[i] };
        if (features[i]->ask_pool && fgroup_start(&group, "inquiry", pool_ask, &parts[i]) < 0)
            pool_ask(&parts[i]);
        if (features[i]->ask_volume && fgroup_start(&group, "inquiry", volumes_ask, &parts[i]) < 0)
            volumes_ask(&parts[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    json_t *answers = json_pack("{s:i, s:{}, s:{}}", "ret", 0, "pool", "volumes");
    for (size_t i = 0; i < count; i++)
        part_merge(answers, &parts[i]);
    return answers;
}

/* --- sharing the leader's answers ------------------------------------------------------------- */

static json_t *answers_here(struct inquiry *inquiry, uint64_t age_max_ms)
{
    if (inquiry->only || inquiry->config->members.count < HEALTH_SHARING_SERVERS_MIN)
        return features_ask(inquiry);
    return survey_cache_get(&inquiry->glusterd->answers_cache,
                            survey_cache_state(inquiry->glusterd, inquiry->config), age_max_ms,
                            features_ask, inquiry);
}

json_t *health_answers_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const uint64_t limit_ms = MIN((uint64_t)field_number(request, "limit-ms"), LIMIT_MAX_MS);
    struct inquiry inquiry = inquiry_of(glusterd, config, NULL, (unsigned)limit_ms);

    inquiry.is_routine = command_truth(request, "routine");
    if (command_number(request, "index", -1) != (int64_t)config->index || limit_ms == 0)
        return command_error(-1, ESTALE, "This server has another configuration");
    return answers_here(&inquiry, (uint64_t)MAX(field_number(request, "age-max-ms"), 0));
}

/* NULL: there is no leader, or it has not answered. */
static json_t *answers_of_leader(const struct inquiry *inquiry, unsigned age_max_ms)
{
    const struct config *config = inquiry->config;
    const unsigned leader = pool_status(inquiry->glusterd->pool).leader;

    if (leader == 0 || leader > config->members.count)
        return NULL;
    json_t *request = json_pack("{s:s, s:I, s:i, s:i, s:b}", "command", "health-answers", "index",
                                (json_int_t)config->index, "limit-ms", inquiry->limit_ms,
                                "age-max-ms", age_max_ms, "routine", inquiry->is_routine);
    json_auto_t *reply = server_call(inquiry->glusterd, &config->members.list[leader - 1].node,
                                     request, inquiry->until_ns + LEADER_MARGIN_MS * NS_PER_MS);
    return command_number(reply, "ret", -1) == 0 ? TAKE(reply) : NULL;
}

/* --- beside the surveys ----------------------------------------------------------------------- */

struct inquiries {
    struct inquiry inquiry;
    unsigned age_max_ms;
    struct fgroup fiber;
    json_t *answers;
};

static void inquiries_run(void *arg)
{
    struct inquiries *inquiries = arg;

    if (inquiries->age_max_ms > 0)
        inquiries->answers = answers_of_leader(&inquiries->inquiry, inquiries->age_max_ms);
    if (!inquiries->answers)
        inquiries->answers = answers_here(&inquiries->inquiry, 0);
}

struct inquiries *inquiries_start(const struct inquiry *inquiry, unsigned age_max_ms)
{
    struct inquiries *inquiries = malloc(sizeof(*inquiries));

    assert(age_max_ms == 0 || !inquiry->only);
    if (!inquiries)
        return NULL;
    *inquiries = (struct inquiries){ .inquiry = *inquiry, .age_max_ms = age_max_ms };
    fgroup_init(&inquiries->fiber, 0);
    if (fgroup_start(&inquiries->fiber, "inquiries", inquiries_run, inquiries) < 0)
        inquiries_run(inquiries);
    return inquiries;
}

void inquiries_finish(struct inquiries *inquiries, json_t *report)
{
    if (!inquiries)
        return;
    fgroup_wait(&inquiries->fiber, NULL, NULL);
    fgroup_fini(&inquiries->fiber);
    json_auto_t *answers = inquiries->answers;
    json_t *volumes = json_object_get(answers, "volumes");
    json_object_update(report, json_object_get(answers, "pool"));
    for_each_in(row, report, "volumes")
        json_object_update(row, json_object_get(volumes, field_text(row, "name")));
    free(inquiries);
}
