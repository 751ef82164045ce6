/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/survey.h"

#include <errno.h>
#include <stdlib.h>

#include "mgmt/base/fs_detail.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/shares.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/config/task.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/leader.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/features/restart/restart_state.h"
#include "mgmt/features/space/measure.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    FOUND_MAX = 1024,
    MEASURE_WAIT_MS = 200, /* for all disks of a server; a plan waits longer */
};

/* --- on each server --------------------------------------------------------------------------- */

struct listing {
    const char *directory;
    json_t *owners, *found;
    bool is_in_store;
};

/* A directory that a command is still preparing has no gfid. */
static void stray_note(const struct listing *listing, json_t *path)
{
    const char *text = json_string_value(path);

    for (size_t i = 0; i < json_array_size(listing->found); i++)
        if (json_equal(json_array_get(listing->found, i), path))
            return;
    if (text && !json_object_get(listing->owners, text) &&
        json_array_size(listing->found) < FOUND_MAX &&
        env_getxattr(text, "trusted.gfid", NULL, 0, false) > 0)
        json_array_append(listing->found, path);
}

static int brick_note(int dir, const char *name, bool is_directory, void *arg)
{
    const struct listing *listing = arg;
    json_auto_t *path = json_sprintf(listing->is_in_store ? "%s/" SNAPSHOT_STORE "/%s/brick"
                                                          : "%s/%s",
                                     listing->directory, name);

    (void)dir;
    if (is_directory && name[0] != '.')
        stray_note(listing, path);
    return 0;
}

static int directory_list(struct listing listing, int directory)
{
    AUTO_FD store = dir_open(directory, SNAPSHOT_STORE, 0);
    const int ret = dir_each(directory, brick_note, &listing);

    listing.is_in_store = true;
    return ret < 0 || store < 0 ? ret : dir_each(store, brick_note, &listing);
}

/* A disk gets a new directory each time that it is added. */
static int earlier_directory_list(int top, const char *name, bool is_directory, void *arg)
{
    struct listing listing = *(const struct listing *)arg;
    const char *own = strrchr(listing.directory, '/') + 1;

    if (!is_directory || strlen(name) != strlen(own) || strcmp(name, own) == 0 ||
        strncmp(name, own, strlen(own) - (DISK_ID_SIZE - 1)) != 0)
        return 0;
    json_auto_t *path = json_sprintf("%.*s%s", (int)(own - listing.directory), listing.directory,
                                     name);
    AUTO_FD directory = dir_open(top, name, 0);
    listing.directory = json_string_value(path);
    return path && directory >= 0 ? directory_list(listing, directory) : 0;
}

static int trees_list(struct listing *listing, int directory, const json_t *disk)
{
    AUTO_FD top = dir_open(directory, "..", 0);
    json_t *owners = json_object_get(disk, "owners");
    struct stat st;

    for (void *at = json_object_iter(owners); at; at = json_object_iter_next(owners, at))
        if (env_fstatat(AT_FDCWD, json_object_iter_key(at), &st, 0) != -ENOENT)
            json_object_set(listing->owners, json_object_iter_key(at), json_object_iter_value(at));
    for_each_in(former, disk, "formers")
        if (!strstr(field_text(former, "path"), listing->directory))
            stray_note(listing, json_object_get(former, "path"));
    const int ret = directory_list(*listing, directory);
    if (ret == 0 && top >= 0) /* someone may be deleting them, which is no fault of the disk */
        (void)dir_each(top, earlier_directory_list, listing);
    return ret;
}

static json_t *disk_examine(const json_t *disk)
{
    json_auto_t *owners = json_object(), *found = json_array();
    struct listing listing = { field_text(disk, "directory"), owners, found, false };
    AUTO_FD fd = dir_open(AT_FDCWD, listing.directory, 0);
    struct statvfs fs;

    /* An ext4 that has shut down still lists cached directories. */
    if (fd < 0 || env_fgetxattr(fd, "trusted.gfid", NULL, 0) == -EIO || env_fstatvfs(fd, &fs) < 0 ||
        (fs.f_flag & ST_RDONLY) || trees_list(&listing, fd, disk) < 0)
        return json_pack("{s:i}", "state", fd == -ENOENT ? DISK_MISSING : DISK_FAILED);
    const uint64_t size = fs.f_blocks * fs.f_frsize, used = size - fs.f_bfree * fs.f_frsize;
    return json_pack("{s:i, s:I, s:I, s:I, s:I, s:O, s:O}", "state", DISK_UP, "size",
                     (json_int_t)size, "used", (json_int_t)used, "inodes",
                     (json_int_t)(fs.f_files - fs.f_ffree), "fsid", (json_int_t)fs.f_fsid, "owners",
                     owners, "strays", found);
}

static json_t *disk_look(const struct config *config, const struct disk_list *disks, unsigned index,
                         uint64_t until_ns)
{
    char path[DISK_DIRECTORY_SIZE];
    json_t *input = json_pack("{s:s, s:o, s:o}", "directory",
                              pool_disk_directory(&disks->all[index], path), "owners",
                              account_owners(config, disks, index), "formers",
                              formers_list(config, &disks->all[index]));
    json_auto_t *shared = fs_look(path, disk_examine, input, until_ns);

    return json_copy(shared);
}

/* On a draining disk former bricks come first: their blocks have reached the new disk already. */
static void measurement_add(const struct pool_disk *disk, json_t *row, bool is_for_plan,
                            uint64_t until_ns)
{
    json_t *owners = json_object_get(row, "owners"), *strays = json_object_get(row, "strays");
    json_t *trees = disk->is_draining ? json_copy(strays) : json_array();
    json_auto_t *input = json_copy(row);
    char path[DISK_DIRECTORY_SIZE];

    for (void *at = json_object_iter(owners); at; at = json_object_iter_next(owners, at))
        json_array_append_new(trees, json_string(json_object_iter_key(at)));
    if (!disk->is_draining)
        json_array_extend(trees, strays);
    field_put(input, "trees", trees);
    field_put(input, "directory", json_string(pool_disk_directory(disk, path)));
    if (owners)
        field_put(row, "measured", measurement_get(input, is_for_plan, until_ns));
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
    if (move_stage_get(volume) >= MOVE_COPYING)
        field_put(row, "percent", json_integer(receiver_percent(glusterd)));
    field_put(row, "trash",
              trash_service_is_wanted(NULL, volume)
                  ? services_inquire(glusterd->services, TRASH_SERVICE, volume, "trash-state",
                                     until_ns)
                  : NULL);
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
    const bool asks_healers = command_truth(request, "bricks");

    if (!disks)
        return NULL;
    for (unsigned i = 0; !command_truth(request, "no-disks") && i < disks->count; i++)
        if (gfid_equal(&disks->all[i].node, &config->node))
            field_put(own, disks->all[i].id, disk_look(config, disks, i, halfway_to(until_ns)));
    const uint64_t measured_ns = MIN(halfway_to(until_ns),
                                     asks_healers ? until_ns
                                                  : env_now_ns() + MEASURE_WAIT_MS * NS_PER_MS);
    for_each_disk(disk, disks)
        if (field_is_known(own, disk->id))
            measurement_add(disk, json_object_get(own, disk->id), asks_healers, measured_ns);
    for (unsigned i = 0; i < config->volume_count; i++)
        if (volume_is_managed(config->volumes[i]))
            field_put(volumes, config->volumes[i]->name,
                      volume_examine(glusterd, config, config->volumes[i], asks_healers,
                                     halfway_to(until_ns)));
    AUTO(config) latest = pool_get(glusterd->pool);
    return json_pack("{s:i, s:I, s:O, s:O, s:b, s:o*, s:o*}", "ret", 0, "index",
                     latest->index == config->index ? (json_int_t)latest->index : 0, "disks", own,
                     "volumes", volumes, "restarting", restart != NULL, "notes",
                     leader_notes(glusterd), "causes", leader_causes(glusterd));
}

/* --- joined ----------------------------------------------------------------------------------- */

static void reply_read(struct disk_survey *survey, const json_t *reply)
{
    survey->is_restarting |= command_truth(reply, "restarting");
    survey->notes = json_object_get(reply, "notes") ?: survey->notes;
    survey->causes = json_object_get(reply, "causes") ?: survey->causes;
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
                                                      .measured = json_object_get(row, "measured"),
                                                      .owners = json_object_get(row, "owners"),
                                                      .found = json_object_get(row, "strays") };
    }
}

static const json_t *volume_row(const struct disk_survey *survey, size_t server,
                                const struct volume *volume)
{
    return json_object_get(json_object_get(json_array_get(survey->replies, server), "volumes"),
                           volume->name);
}

struct disk_survey *disk_survey_take(struct glusterd *glusterd, const struct config *config,
                                     enum survey_scope scope, unsigned limit_ms)
{
    AUTO(disk_survey) survey = calloc(1, sizeof(*survey));

    if (!survey)
        return NULL;
    survey->config = config;
    survey->disks = disk_list_load(config);
    survey->replies = servers_call(glusterd, NULL,
                                   json_pack("{s:s, s:b, s:b, s:i}", "command", "disk-survey",
                                             "no-disks", scope == SURVEY_CONDITIONS, "bricks",
                                             scope != SURVEY_DISKS, "limit-ms", limit_ms * 3 / 4),
                                   env_now_ns() + limit_ms * NS_PER_MS);
    if (!survey->disks || !survey->replies)
        return NULL;
    for (size_t i = 0; i < json_array_size(survey->replies); i++)
        reply_read(survey, json_array_get(survey->replies, i));
    account_deduct_trash(survey);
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

long long survey_trash_bytes(const struct disk_survey *survey, const struct volume *volume)
{
    long long bytes = 0;

    for (size_t i = 0; i < json_array_size(survey->replies); i++)
        bytes = MAX(bytes,
                    field_number(json_object_get(volume_row(survey, i, volume), "trash"), "bytes"));
    return bytes;
}

int survey_task_percent(const struct disk_survey *survey, const struct volume *volume)
{
    int64_t least = 100;

    for (size_t i = 0; i < json_array_size(survey->replies); i++)
        least = MIN(least, command_number(volume_row(survey, i, volume), "percent", 100));
    return (int)least;
}
