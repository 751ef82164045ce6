/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/placement/survey.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/commands/fs_detail.h"
#include "mgmt/commands/servers.h"
#include "mgmt/maintenance/restart_state.h"
#include "mgmt/placement/leader.h"
#include "mgmt/placement/placement.h"
#include "mgmt/placement/shares.h"
#include "mgmt/services/heal_service.h"
#include "mgmt/store_dir.h"
#include "mgmt/task.h"
#include "mgmt/trash/trash.h"
#include "rpc/json_fields.h"

enum {
    FOUND_MAX = 1024
};

/* --- on each server --------------------------------------------------------------------------- */

struct listing {
    const char *directory;
    json_t *found;
};

/* A directory that a command is still preparing has no gfid. */
static int brick_note(int dir, const char *name, bool is_directory, void *arg)
{
    const struct listing *listing = arg;
    AUTO_FD fd = is_directory ? dir_open(dir, name, 0) : -ENOTDIR;

    if (fd >= 0 && json_array_size(listing->found) < FOUND_MAX &&
        env_fgetxattr(fd, "trusted.gfid", NULL, 0) > 0)
        json_array_append_new(listing->found, json_sprintf("%s/%s", listing->directory, name));
    return 0;
}

static json_t *disk_examine(const json_t *directory)
{
    json_auto_t *found = json_array();
    struct listing listing = { json_string_value(directory), found };
    AUTO_FD fd = dir_open(AT_FDCWD, listing.directory, 0);
    struct statvfs fs;

    if (fd < 0 || env_fstatvfs(fd, &fs) < 0 || (fs.f_flag & ST_RDONLY) ||
        dir_each(fd, brick_note, &listing) < 0)
        return json_pack("{s:i}", "state", fd == -ENOENT ? DISK_MISSING : DISK_FAILED);
    const uint64_t size = fs.f_blocks * fs.f_frsize, used = size - fs.f_bfree * fs.f_frsize;
    return json_pack("{s:i, s:I, s:I, s:I, s:O}", "state", DISK_UP, "size", (json_int_t)size,
                     "used", (json_int_t)used, "fsid", (json_int_t)fs.f_fsid, "found", found);
}

/* A disk or daemon that hangs leaves time for the next ones. */
static uint64_t halfway_to(uint64_t until_ns)
{
    return env_now_ns() / 2 + until_ns / 2;
}

static json_t *volume_examine(struct glusterd *glusterd, const struct config *config,
                              const struct volume *volume, bool asks_healer, uint64_t until_ns)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "heal-unfilled");
    struct rebalance_state state;
    struct volume_task task;
    json_t *row = NULL;

    if (!asks_healer || !heal_service_is_wanted(config, volume) ||
        services_ask(glusterd->services, "shd", volume, request, until_ns, &row) < 0)
        row = json_object();
    if (plan_stage_get(volume) > PLAN_ADDED && task_get(volume, &task) &&
        server_has_brick(&config->node, volume)) {
        task_state(&glusterd->paths, volume->name, &task, &state);
        field_put(row, "percent",
                  json_integer(state.status == REBALANCE_COMPLETE ? 100 : state.percent));
    }
    field_put(row, "trash", trash_state_ask(glusterd, volume, until_ns));
    return row;
}

json_t *disk_survey_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    const uint64_t limit_ms = MIN((uint64_t)field_number(request, "limit-ms"), SURVEY_LIMIT_MS);
    const uint64_t until_ns = env_now_ns() + limit_ms * NS_PER_MS;
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    json_auto_t *restart = restart_state_read(glusterd, config);
    json_auto_t *own = json_object(), *volumes = json_object();
    char path[DISK_DIRECTORY_SIZE];
    struct placement_policy policy;

    if (!disks)
        return NULL;
    for_each_disk(disk, disks) {
        pool_disk_directory(disk, path);
        if (gfid_equal(&disk->node, &config->node))
            field_put(own, disk->id,
                      fs_look(path, disk_examine, json_string(path), halfway_to(until_ns)));
    }
    for (unsigned i = 0; i < config->volume_count; i++)
        if (policy_get(config->volumes[i], &policy))
            field_put(volumes, config->volumes[i]->name,
                      volume_examine(glusterd, config, config->volumes[i],
                                     command_truth(request, "bricks"), halfway_to(until_ns)));
    AUTO(config) latest = pool_get(glusterd->pool);
    return json_pack("{s:i, s:I, s:O, s:O, s:b, s:o*}", "ret", 0, "index",
                     (json_int_t)latest->index, "disks", own, "volumes", volumes, "restarting",
                     restart != NULL, "notes", leader_notes());
}

/* --- joined ----------------------------------------------------------------------------------- */

static void reply_read(struct disk_survey *survey, const json_t *reply)
{
    survey->is_restarting |= command_truth(reply, "restarting");
    survey->notes = json_object_get(reply, "notes") ?: survey->notes;
    for (unsigned i = 0; i < survey->disks->count; i++) {
        const json_t *row = json_object_get(json_object_get(reply, "disks"),
                                            survey->disks->all[i].id);
        const long long state = field_number(row, "state");
        if (state >= DISK_UP && state <= DISK_FAILED)
            survey->status[i] = (struct disk_status){ .state = (enum disk_state)state,
                                                      .size = MAX(field_number(row, "size"), 0),
                                                      .used = MAX(field_number(row, "used"), 0),
                                                      .kept = MAX(field_number(row, "used"), 0),
                                                      .fsid = (uint64_t)field_number(row, "fsid"),
                                                      .index = field_number(reply, "index"),
                                                      .found = json_object_get(row, "found") };
    }
}

static void claims_add(struct disk_survey *survey, const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const int disk = survey_brick_disk(survey, &volume->bricks[i]);
        if (disk >= 0 && brick_holds_data(volume, i))
            survey->status[disk].claims += (double)survey_brick_weight(survey, volume, i);
    }
}

static const json_t *volume_row(const struct disk_survey *survey, size_t server,
                                const struct volume *volume)
{
    return json_object_get(json_object_get(json_array_get(survey->replies, server), "volumes"),
                           volume->name);
}

/* The trash is taken to be spread like the volume. What snapshots may hold is not deducted. */
static void trash_deduct(struct disk_survey *survey, const struct volume *volume)
{
    const unsigned fragments = volume->type == VOLUME_DISPERSE
                                   ? volume->disperse - volume->redundancy
                                   : 1;
    double weights = 0, data_bricks = volume_set_size(volume) - volume->arbiter;
    long long bytes = 0;

    for (size_t i = 0; i < json_array_size(survey->replies); i++)
        bytes = MAX(bytes,
                    field_number(json_object_get(volume_row(survey, i, volume), "trash"), "bytes"));
    if (bytes == 0 || trash_snapshot_time(volume))
        return;
    for (unsigned i = 0; i < volume->brick_count; i++)
        weights += brick_holds_data(volume, i) ? (double)survey_brick_weight(survey, volume, i) : 0;
    for (unsigned i = 0; i < volume->brick_count; i++) {
        const int disk = survey_brick_disk(survey, &volume->bricks[i]);
        if (disk < 0 || !brick_holds_data(volume, i) ||
            survey_brick_condition(survey, volume, i) == CONDITION_FILLING)
            continue;
        const double part = MIN(data_bricks * (double)survey_brick_weight(survey, volume, i) /
                                    weights,
                                1.0);
        uint64_t *kept = &survey->status[disk].kept;
        *kept -= MIN(*kept, (uint64_t)((double)bytes * part / fragments));
    }
}

struct disk_survey *disk_survey_take(struct glusterd *glusterd, const struct config *config,
                                     enum survey_scope scope, unsigned limit_ms)
{
    AUTO(disk_survey) survey = calloc(1, sizeof(*survey));
    struct placement_policy policy;

    if (!survey)
        return NULL;
    survey->config = config;
    survey->disks = disk_list_load(config);
    survey->replies = servers_call(glusterd, NULL,
                                   json_pack("{s:s, s:b, s:i}", "command", "disk-survey", "bricks",
                                             scope == SURVEY_BRICKS, "limit-ms", limit_ms * 3 / 4),
                                   env_now_ns() + limit_ms * NS_PER_MS);
    if (!survey->disks || !survey->replies)
        return NULL;
    for (size_t i = 0; i < json_array_size(survey->replies); i++)
        reply_read(survey, json_array_get(survey->replies, i));
    for (unsigned i = 0; i < config->volume_count; i++)
        if (policy_get(config->volumes[i], &policy) && config->volumes[i]->status != VOLUME_CREATED)
            claims_add(survey, config->volumes[i]);
    for (unsigned i = 0; i < config->volume_count; i++)
        trash_deduct(survey, config->volumes[i]);
    return TAKE(survey);
}

void disk_survey_free(struct disk_survey *survey)
{
    if (!survey)
        return;
    free(survey->disks);
    json_decref(survey->replies);
    free(survey);
}

int survey_brick_disk(const struct disk_survey *survey, const struct brick *brick)
{
    return disk_list_locate(survey->disks, &brick->node, brick->path);
}

enum brick_condition survey_brick_condition(const struct disk_survey *survey,
                                            const struct volume *volume, unsigned brick)
{
    const char *id = volume->bricks[brick].id ?: "";
    bool is_reached = false, is_missed = false, is_filling = false;

    for (size_t i = 0; i < json_array_size(survey->replies); i++) {
        const json_t *row = volume_row(survey, i, volume);
        const json_t *connected = json_object_get(json_object_get(row, "connected"), id);
        is_reached |= json_is_true(connected);
        is_missed |= json_is_false(connected);
        is_filling |= field_is_known(json_object_get(row, "unfilled"), id);
    }
    if (is_reached)
        return is_filling ? CONDITION_FILLING : CONDITION_WHOLE;
    return is_missed ? CONDITION_DEAD : CONDITION_UNKNOWN;
}

uint64_t survey_brick_weight(const struct disk_survey *survey, const struct volume *volume,
                             unsigned brick)
{
    const uint64_t share = share_get(volume, brick).bytes;
    const int disk = survey_brick_disk(survey, &volume->bricks[brick]);

    if (share || disk < 0)
        return share ?: 1;
    return survey->status[disk].size / disk_list_bricks(survey->disks, disk, volume) ?: 1;
}

/* A file system does not count by directory, so a disk's use is divided by the weights. The least
 * result has the least of other data in it. */
double survey_set_bytes(const struct disk_survey *survey, const struct volume *volume,
                        unsigned brick)
{
    const unsigned width = volume_set_size(volume), first = brick - brick % width;
    double least = -1;

    for (unsigned i = first; i < first + width - volume->arbiter; i++) {
        const int disk = survey_brick_disk(survey, &volume->bricks[i]);
        const enum brick_condition condition = survey_brick_condition(survey, volume, i);
        if (disk < 0 || survey->status[disk].state != DISK_UP || survey->status[disk].claims == 0 ||
            condition == CONDITION_DEAD || condition == CONDITION_FILLING)
            continue;
        const double bytes = (double)survey->status[disk].kept / survey->status[disk].claims *
                             (double)survey_brick_weight(survey, volume, i);
        least = least < 0 ? bytes : MIN(least, bytes);
    }
    return least;
}

int survey_task_percent(const struct disk_survey *survey, const struct volume *volume)
{
    int64_t least = 100;

    for (size_t i = 0; i < json_array_size(survey->replies); i++)
        least = MIN(least, command_number(volume_row(survey, i, volume), "percent", 100));
    return (int)least;
}
