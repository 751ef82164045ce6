/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/data_state.h"

#include "core/metrics.h"
#include "mgmt/command/ask.h"
#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "rpc/json_fields.h"

json_t *data_state_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    return bricks_ask_all(inquiry->glusterd, volume, ALL_BRICKS,
                          json_pack("{s:s, s:s, s:b}", "command", "ask", "what", "data-state",
                                    "routine", inquiry->is_routine),
                          inquiry->until_ns);
}

const json_t *data_state_part(const json_t *replies, size_t brick, const char *part)
{
    return json_object_get(json_array_get(replies, brick), part);
}

struct own_question {
    const struct inquiry *inquiry;
    const struct volume *volume;
    unsigned index;
    json_t *replies;
};

static void own_brick_ask(void *arg)
{
    const struct own_question *question = arg;
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "data-state");
    json_t *reply = NULL;

    if (bricks_ask(question->inquiry->glusterd->bricks, question->volume, question->index, request,
                   question->inquiry->until_ns, &reply) == 0)
        json_array_set_new(question->replies, question->index, reply);
}

/* As data_state_ask, with null for the bricks of other servers. */
static json_t *own_bricks_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    AUTO_FREE struct own_question *questions = calloc(volume->brick_count, sizeof(*questions));
    json_t *replies = json_array();
    struct fgroup group;

    fgroup_init(&group, 0);
    for (unsigned i = 0; questions && i < volume->brick_count; i++) {
        questions[i] = (struct own_question){ inquiry, volume, i, replies };
        if (json_array_append_new(replies, json_null()) == 0 &&
            gfid_equal(&volume->bricks[i].node, &inquiry->config->node) &&
            fgroup_start(&group, "ask a brick", own_brick_ask, &questions[i]) < 0)
            own_brick_ask(&questions[i]);
    }
    fgroup_wait(&group, NULL, NULL);
    fgroup_fini(&group);
    return replies;
}

static void metric_print(FILE *out, const struct config *config, const json_t *answers,
                         const char *part_name, const struct part_metric *metric)
{
    bool has_family = false;

    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        for (unsigned j = 0; j < volume->brick_count; j++) {
            const struct brick *brick = &volume->bricks[j];
            const json_t *part = data_state_part(json_object_get(answers, volume->name), j,
                                                 part_name);
            if (!part)
                continue;
            if (!has_family)
                metrics_family(out, metric->name, metric->type, metric->help);
            has_family = true;
            fprintf(out, "mortar_%s{volume=\"%s\",brick=\"%s:", metric->name, volume->name,
                    brick->host);
            metrics_label(out, brick->path);
            fprintf(out, "\"} %lld\n", field_number(part, metric->key));
        }
    }
}

void data_state_print(FILE *out, struct glusterd *glusterd, uint64_t until_ns,
                      bool (*is_on)(const struct volume *), const char *part,
                      const struct part_metric *metrics)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct inquiry inquiry = inquiry_for_metrics(glusterd, config, until_ns);
    json_auto_t *answers = inquiry_volumes(&inquiry, is_on, own_bricks_ask);

    for (const struct part_metric *metric = metrics; metric->key; metric++)
        metric_print(out, config, answers, part, metric);
}
