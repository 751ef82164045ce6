/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/health/data_state.h"

#include "core/metrics.h"
#include "mgmt/command/support.h"
#include "rpc/json_fields.h"

json_t *data_state_ask(const struct inquiry *inquiry, const struct volume *volume)
{
    return data_bricks_ask(inquiry->glusterd, volume, "data-state", inquiry->until_ns);
}

const json_t *data_state_part(const json_t *replies, size_t brick, const char *part)
{
    return json_object_get(json_array_get(replies, brick), part);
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
            if (!part || !gfid_equal(&brick->node, &config->node))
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
    json_auto_t *answers = inquiry_volumes(&inquiry, is_on, data_state_ask);

    for (const struct part_metric *metric = metrics; metric->key; metric++)
        metric_print(out, config, answers, part, metric);
}
