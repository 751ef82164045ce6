/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A trash gives way as its disk fills, but one large allocation by another volume fills nothing.
 * The leader passes such a failure on, so that the next attempt fits. */
#include <stdlib.h>

#include "fop/space_limits.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/placement/survey.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    LIMIT_S = 2,
    RECENT_S = 60,
};

json_t *trash_yield_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, field_text(request, "volume"));
    json_auto_t *demand = json_deep_copy(request), *reply = NULL;

    field_put(demand, "command", json_string("ask"));
    field_put(demand, "what", json_string("trash-yield"));
    if (volume && demand) /* another failed allocation repeats it */
        (void)services_ask(glusterd->services, TRASH_SERVICE, volume, demand,
                           env_now_ns() + LIMIT_S * NS_PER_S, &reply);
    return command_ok();
}

static bool can_yield(const struct volume *volume, const struct volume *needy)
{
    return volume != needy && volume_is_managed(volume) && trash_service_is_wanted(NULL, volume);
}

/* Nothing is deleted if it fits by now, or would not fit without any trash. */
static void demand_pass_on(struct glusterd *glusterd, const struct disk_survey *survey,
                           const struct volume *needy, int disk, uint64_t bytes)
{
    const struct disk_status *status = &survey->status[disk];

    if (status->used + bytes <= status->size / 100 * SPACE_TRASH_NONE_PERCENT ||
        status->kept + bytes > status->size / 100 * SPACE_RESERVE_PERCENT)
        return;
    for (unsigned i = 0; i < survey->config->volume_count; i++) {
        const struct volume *volume = survey->config->volumes[i];
        json_auto_t *demand = json_pack(
            "{s:s, s:s, s:i, s:[]}", "command", "trash-yield", "volume", volume->name, "ppm",
            (int)((double)bytes / (double)status->size * SHARE_WHOLE_PPM), "sets");
        for (unsigned j = 0; can_yield(volume, needy) && j < volume->brick_count; j++)
            if (survey_brick_disk(survey, &volume->bricks[j]) == disk &&
                brick_holds_data(volume, j))
                field_append(demand, "sets", json_integer(j / volume_set_size(volume)));
        if (field_count(demand, "sets") > 0)
            json_decref(
                servers_call(glusterd, volume, TAKE(demand), env_now_ns() + LIMIT_S * NS_PER_S));
    }
}

static void volume_serve(struct glusterd *glusterd, const struct config *config,
                         const struct volume *needy)
{
    json_auto_t *replies = bricks_ask_all(glusterd, needy, ALL_BRICKS,
                                          json_pack("{s:s, s:s}", "command", "ask", "what",
                                                    "refused-allocation"),
                                          env_now_ns() + LIMIT_S * NS_PER_S);
    AUTO(disk_survey) survey = NULL;

    for (unsigned i = 0; i < needy->brick_count; i++) {
        const json_t *reply = json_array_get(replies, i);
        if (field_number(reply, "bytes") <= 0 || field_number(reply, "age-s") > RECENT_S)
            continue;
        survey = survey ?: disk_survey_take(glusterd, config, SURVEY_DISKS, SURVEY_LIMIT_MS);
        const int disk = survey ? survey_brick_disk(survey, &needy->bricks[i]) : -1;
        if (disk >= 0)
            demand_pass_on(glusterd, survey, needy, disk, (uint64_t)field_number(reply, "bytes"));
    }
}

void shared_trash_round(struct glusterd *glusterd, const struct config *config)
{
    unsigned trashes = 0;

    for (unsigned i = 0; i < config->volume_count; i++)
        trashes += can_yield(config->volumes[i], NULL);
    for (unsigned i = 0; i < config->volume_count; i++) {
        const struct volume *volume = config->volumes[i];
        if (trashes > can_yield(volume, NULL) && volume->status == VOLUME_STARTED &&
            volume_is_managed(volume))
            volume_serve(glusterd, config, volume);
    }
}
