/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Collects the jobs of this server's glusterd, bricks and daemons. Each process is asked on a fiber
 * of its own, so one that hangs costs only its own rows. */
#include <stdlib.h>

#include "job/job.h"
#include "mgmt/features/jobs/jobs.h"
#include "mgmt/health/health.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"

enum {
    QUESTIONS_AT_ONCE_MAX = 256
};

struct survey {
    struct glusterd *glusterd;
    const char *server;
    json_t *reply;
    uint64_t until_ns;
    struct fgroup questions;
};

struct question {
    struct survey *survey;
    const struct volume *volume;
    const char *daemon; /* NULL: a brick */
    unsigned brick;
};

static void row_add(const struct survey *survey, json_t *row)
{
    field_put(row, "server", json_string(survey->server));
    field_append(survey->reply, "jobs", json_incref(row));
}

static void question_ask(const struct question *question)
{
    const struct survey *survey = question->survey;
    const struct volume *volume = question->volume;
    const char *path = question->daemon ? NULL : volume->bricks[question->brick].path;
    json_auto_t *request = json_pack("{s:s}", "command", "jobs"), *reply = NULL;
    const int ret = path ? bricks_ask(survey->glusterd->bricks, volume, question->brick, request,
                                      survey->until_ns, &reply)
                         : services_ask(survey->glusterd->services, question->daemon, volume,
                                        request, survey->until_ns, &reply);

    if (ret < 0 || !field_is_known(reply, "jobs"))
        field_append(survey->reply, "incomplete",
                     path ? message_to_json("Brick %s:%s did not list its jobs.", survey->server,
                                            path)
                          : message_to_json("The %s daemon of %s on %s did not list its jobs.",
                                            question->daemon, volume->name, survey->server));
    for_each_in(row, reply, "jobs") {
        field_put(row, "volume", json_string(volume->name));
        if (path && !field_is_known(row, "subject"))
            field_put(row, "subject", name_to_json(path));
        row_add(survey, row);
    }
}

static void question_run(void *arg)
{
    AUTO_FREE struct question *question = arg;

    question_ask(question);
}

static void question_start(const struct question *question)
{
    struct question *copy = malloc(sizeof(*copy));

    if (copy)
        *copy = *question;
    if (copy && fgroup_start(&question->survey->questions, "jobs", question_run, copy) == 0)
        return;
    free(copy);
    question_ask(question);
}

static void volume_survey(struct survey *survey, const struct config *config,
                          const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (gfid_equal(&volume->bricks[i].node, &config->node))
            question_start(&(struct question){ survey, volume, .brick = i });
    for_each_service_kind(kind)
        if (kind->is_per_volume && kind->is_wanted(config, volume) &&
            !(kind->is_finished && kind->is_finished(&survey->glusterd->paths, volume)))
            question_start(&(struct question){ survey, volume, .daemon = kind->name });
}

json_t *jobs_survey_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *only = command_text(request, "volume", NULL);
    json_auto_t *server = health_server_name(config, &config->node);
    json_auto_t *own = jobs_serve(request, NULL);
    struct survey survey = { glusterd, json_string_value(server) ?: "",
                             json_pack("{s:i, s:[], s:[]}", "ret", 0, "jobs", "incomplete"),
                             .until_ns = env_now_ns() + JOBS_SURVEY_MS * NS_PER_MS };

    for_each_in(row, own, "jobs")
        if (!only || field_is(row, "volume", only))
            row_add(&survey, row);
    fgroup_init(&survey.questions, QUESTIONS_AT_ONCE_MAX);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (volume->status == VOLUME_STARTED && (!only || strcmp(only, volume->name) == 0))
            volume_survey(&survey, config, volume);
    }
    fgroup_wait(&survey.questions, NULL, NULL);
    fgroup_fini(&survey.questions);
    return survey.reply;
}
