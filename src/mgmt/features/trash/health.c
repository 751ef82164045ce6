/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash in the health report. */
#include "mgmt/features/trash/trash.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

static void keeper_ask(const struct survey_question *question)
{
    const struct survey *survey = question->survey;

    field_put(question->result, "trash",
              services_inquire(survey->glusterd->services, TRASH_SERVICE, question->volume,
                               "trash-state", survey->until_ns));
}

void trash_survey(struct survey *survey, json_t *reply)
{
    for (unsigned i = 0; i < survey->config->volume_count; i++) {
        const struct volume *volume = survey->config->volumes[i];
        json_t *part = json_object_get(json_object_get(reply, "volumes"), volume->name);
        if (part && trash_service_is_wanted(survey->config, volume))
            survey_ask(&(struct survey_question){ .survey = survey,
                                                  .volume = volume,
                                                  .result = part },
                       keeper_ask);
    }
}

/* Only the daemon that expires the trash has figures. */
static json_t *figures_sum(json_t *surveys, const char *volume)
{
    static const char *const keys[] = { "bytes", "early", "bypassed" };
    json_t *row = json_pack("{s:n, s:n, s:n, s:b}", "bytes", "early", "bypassed", "full", false);

    for (void *at = json_object_iter(surveys); at; at = json_object_iter_next(surveys, at)) {
        const json_t *volumes = json_object_get(json_object_iter_value(at), "volumes");
        const json_t *own = json_object_get(json_object_get(volumes, volume), "trash");
        for (unsigned i = 0; i < ARRAY_SIZE(keys); i++)
            if (field_number(own, keys[i]) > field_number(row, keys[i]))
                field_put(row, keys[i], json_integer(field_number(own, keys[i])));
        if (command_truth(own, "full"))
            field_put(row, "full", json_true());
    }
    return row;
}

void trash_report(const struct inquiry *inquiry, json_t *surveys, json_t *report)
{
    for_each_in(row, report, "volumes")
        if (trash_is_on(config_volume(inquiry->config, field_text(row, "name"))))
            field_put(row, "trash", figures_sum(surveys, field_text(row, "name")));
}
