/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Asks this server's bricks, each on a fiber of its own, so one that hangs costs only its rows. */
#include <errno.h>
#include <stdlib.h>

#include "job/job.h"
#include "mgmt/features/top/top.h"
#include "mgmt/health/health.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "rpc/json_fields.h"
#include "rpc/json_name.h"
#include "rpc/top_wire.h"

enum {
    QUESTIONS_AT_ONCE_MAX = 256
};

struct survey {
    struct glusterd *glusterd;
    json_t *server, *request, *reply;
    uint64_t until_ns;
    struct fgroup questions;
};

struct question {
    struct survey *survey;
    const struct volume *volume;
    unsigned index;
};

static void gap_add(const struct question *question, const char *reason)
{
    const struct brick *brick = &question->volume->bricks[question->index];

    field_append(question->survey->reply, "incomplete",
                 message_to_json("Brick %s:%s is not counted: %s.", brick->host, brick->path,
                                 reason));
}

static void question_ask(const struct question *question)
{
    const struct survey *survey = question->survey;
    const struct volume *volume = question->volume;
    json_auto_t *reply = NULL;
    const int ret = bricks_ask(survey->glusterd->bricks, volume, question->index, survey->request,
                               survey->until_ns, &reply);

    if (ret == -ENOTCONN) {
        gap_add(question, "it is not running");
    } else if (command_truth(reply, "starting")) {
        field_put(survey->reply, "starting", json_true());
        gap_add(question, "it has only begun to count");
    } else if (ret < 0 || !field_is_known(reply, "rows")) {
        gap_add(question, "it did not reply");
    } else {
        field_put(reply, "volume", json_string(volume->name));
        field_put(reply, "server", json_incref(survey->server));
        field_put(reply, "set", json_integer(question->index / volume_set_size(volume)));
        field_put(reply, "fragments", json_integer(volume->disperse - volume->redundancy ?: 1));
        field_append(survey->reply, "sources", TAKE(reply));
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
    if (copy && fgroup_start(&question->survey->questions, "top", question_run, copy) == 0)
        return;
    free(copy);
    question_ask(question);
}

static json_t *own_jobs(const char *only)
{
    json_t *jobs = jobs_list();

    for (size_t i = json_array_size(jobs); only && i-- > 0;)
        if (!field_is(json_array_get(jobs, i), "volume", only))
            json_array_remove(jobs, i);
    return jobs;
}

json_t *top_survey_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *only = command_text(request, "volume", NULL);
    json_auto_t *server = health_server_name(config, &config->node);
    json_auto_t *question = json_pack("{s:s, s:s, s:I}", "command", "ask", "what", TOP_REQUEST,
                                      "rows", field_number(request, "rows"));
    struct survey survey = {
        .glusterd = glusterd,
        .server = server,
        .request = question,
        .reply = json_pack("{s:i, s:[{s:O?, s:o?}], s:[]}", "ret", 0, "sources", "server", server,
                           "jobs", own_jobs(only), "incomplete"),
        .until_ns = env_now_ns() + TOP_BRICK_LIMIT_MS * NS_PER_MS,
    };

    fgroup_init(&survey.questions, QUESTIONS_AT_ONCE_MAX);
    for (unsigned i = 0; question && i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (volume->status != VOLUME_STARTED || (only && strcmp(only, volume->name) != 0))
            continue;
        for (unsigned j = 0; j < volume->brick_count; j++)
            if (gfid_equal(&volume->bricks[j].node, &config->node))
                question_start(&(struct question){ &survey, volume, j });
    }
    fgroup_wait(&survey.questions, NULL, NULL);
    fgroup_fini(&survey.questions);
    return survey.reply;
}
