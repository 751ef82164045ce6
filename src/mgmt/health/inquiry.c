/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/inquiry.h"

#include <stdlib.h>

#include "mgmt/feature.h"
#include "rpc/json_fields.h"

enum {
    METRICS_LIMIT_MS = 1000
};

struct inquiry inquiry_of(struct glusterd *glusterd, const struct config *config,
                          const struct volume *only, unsigned limit_ms)
{
    return (struct inquiry){ glusterd, config, only, limit_ms,
                             env_now_ns() + limit_ms * NS_PER_MS };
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

struct inquiries {
    struct fgroup group;
    size_t count;
    struct part parts[];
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

struct inquiries *inquiries_start(const struct inquiry *inquiry)
{
    size_t count = 0;

    while (features[count])
        count++;
    struct inquiries *inquiries = calloc(1, sizeof(*inquiries) + count * sizeof(struct part));
    if (!inquiries)
        return NULL;
    fgroup_init(&inquiries->group, 0);
    for_each_feature(feature) {
        struct part *part = &inquiries->parts[inquiries->count++];
        *part = (struct part){ .inquiry = inquiry, .feature = feature };
        if (feature->ask_pool && fgroup_start(&inquiries->group, "inquiry", pool_ask, part) < 0)
            pool_ask(part);
        if (feature->ask_volume &&
            fgroup_start(&inquiries->group, "inquiry", volumes_ask, part) < 0)
            volumes_ask(part);
    }
    return inquiries;
}

void inquiries_finish(struct inquiries *inquiries, json_t *report)
{
    if (!inquiries)
        return;
    fgroup_wait(&inquiries->group, NULL, NULL);
    fgroup_fini(&inquiries->group);
    for (struct part *part = inquiries->parts; part < inquiries->parts + inquiries->count; part++) {
        json_object_update(report, part->pool);
        for_each_in(row, report, "volumes")
            json_object_update(row, json_object_get(part->volumes, field_text(row, "name")));
        json_decref(part->pool);
        json_decref(part->volumes);
    }
    free(inquiries);
}
