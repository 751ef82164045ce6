/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Takes over GlusterFS's snapshots, which are thin LVs described in snaps/ (spec/disk.md 7.5).
 * Their files stay for a return to GlusterFS, until the snapshot is deleted or restored. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/log.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/config/records/served.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/snapshots/commands.h"
#include "mgmt/process/script.h"
#include "mgmt/store/store_text.h"
#include "rpc/json_name.h"

/* Of a volume: its snapshots have been taken over, so one that has no record is gone. */
#define IMPORTED_LINE "mortar-imported-snapshots"

struct survey {
    const char *work_dir;
    const struct config *config;
    struct snapshot *records;     /* to be imported, oldest first */
    char error[STORE_ERROR_SIZE]; /* of a snapshot that cannot be read */
    const char *name, *info;      /* of the one that is being read */
};

static json_t *line_of(const char *text, const char *key)
{
    const size_t bytes = strlen(key);

    for (const char *at = text; at; at = strchr(at, '\n'), at += at != NULL)
        if (strncmp(at, key, bytes) == 0 && at[bytes] == '=') {
            AUTO_FREE char *value = strndup(at + bytes + 1, strcspn(at + bytes + 1, "\n"));
            return value ? name_to_json(value) : NULL;
        }
    return NULL;
}

static int file_get(const char *name, char **ret_text, void *dir)
{
    return dir_read(*(int *)dir, name, ret_text);
}

static void entry_adapt(struct snapshot_entry *entry, const struct volume *volume, unsigned index,
                        const struct volume *origin)
{
    const struct brick *brick = &volume->bricks[index];
    const char *device = brick_line(volume, index, BRICK_DEVICE);

    entry->copy = brick->path;
    for (unsigned i = 0; i < origin->brick_count; i++)
        if (origin->bricks[i].id && strcmp(entry->id, origin->bricks[i].id) == 0)
            entry->path = origin->bricks[i].path;
    if (!device || brick_line(volume, index, "snap-status")) /* it is kept only if it is not 0 */
        return;
    entry->method = METHOD_LVM;
    entry->device = device;
    entry->subdir = brick->mount_dir ?: "/";
}

static struct snapshot *record_make(const struct survey *survey, const struct volume *volume,
                                    const struct volume *origin)
{
    AUTO(snapshot) record = snapshot_new(volume, origin->name, survey->name, &volume->id);

    if (!record)
        return NULL;
    record->state = SNAPSHOT_READY;
    record->uuid = snapshot_keep(record, line_of(survey->info, "snap-id"));
    record->description = snapshot_keep(record, line_of(survey->info, "desc"));
    record->time = (int64_t)store_text_number(survey->info, "time-stamp");
    record->active = answer_of(volume->status == VOLUME_STARTED);
    for (unsigned i = 0; i < volume->brick_count; i++)
        entry_adapt(&record->entries[i], volume, i, origin);
    AUTO_FREE char *text = snapshot_format(record);
    return text ? snapshot_parse(text) : NULL;
}

/* -ECANCELED: the snapshot is gone, and its files can go too. */
static int volume_visit(int dir, const char *name, bool is_directory, void *arg)
{
    struct survey *survey = arg;
    char id[SNAPSHOT_ID_SIZE];
    AUTO(volume) volume = NULL;

    if (!is_directory || strlen(name) != SNAPSHOT_ID_SIZE - 1)
        return 0;
    AUTO_FD fd = dir_open(dir, name, 0);
    int ret = fd < 0 ? fd : store_parse_volume(name, file_get, &fd, &volume, survey->error);
    if (ret < 0)
        return ret;
    const struct volume *origin = config_volume(survey->config,
                                                option_set_get(&volume->others, "parent_volname")
                                                    ?: "");
    if (!origin)
        return -ENOENT;
    if (option_set_get(&origin->others, IMPORTED_LINE)) {
        AUTO(snapshot) known = snapshot_get(survey->config, snapshot_id_format(&volume->id, id));
        return snapshot_is(known, SNAPSHOT_READY) ? 0 : -ECANCELED;
    }
    struct snapshot *record = record_make(survey, volume, origin);
    if (record)
        snapshots_insert(&survey->records, record);
    return record ? 0 : -EBADMSG;
}

static int snapshot_visit(int snaps, const char *name, bool is_directory, void *arg)
{
    struct survey *survey = arg;
    AUTO_FREE char *info = NULL;

    if (!is_directory)
        return 0;
    AUTO_FD dir = dir_open(snaps, name, 0);
    int ret = dir < 0 ? dir : dir_read(dir, "info", &info);
    survey->name = name;
    survey->info = info;
    if (ret == 0)
        ret = dir_each(dir, volume_visit, survey);
    if (ret == -ECANCELED)
        ret = dir_remove(snaps, name);
    if (ret < 0)
        snprintf(survey->error, sizeof(survey->error),
                 "GlusterFS's snapshot in %.200s/snaps/%.100s cannot be taken over: %s",
                 survey->work_dir, name, strerror(-ret));
    return ret;
}

static void survey_run(void *arg)
{
    struct survey *survey = arg;
    AUTO_FD root = dir_open(AT_FDCWD, survey->work_dir, 0);
    AUTO_FD snaps = root < 0 ? root : dir_open(root, "snaps", 0);

    if (snaps >= 0 && dir_each(snaps, snapshot_visit, survey) < 0 && !survey->error[0])
        snprintf(survey->error, sizeof(survey->error), "%.400s/snaps cannot be read",
                 survey->work_dir);
}

static int import_prepare(struct change *change)
{
    AUTO(config) before = config_copy(change->next);
    int ret = before ? 0 : -ENOMEM;

    for (struct snapshot *record = operation_in(change)->record; record && ret == 0;
         record = record->next) {
        const struct volume *origin = config_volume(before, record->volume);
        if (!origin || option_set_get(&origin->others, IMPORTED_LINE))
            continue;
        struct volume *volume = config_edit_volume(change->next, origin->name);
        ret = volume ? option_set_put(&volume->others, IMPORTED_LINE, "yes") : -ENOMEM;
        ret = ret ?: snapshot_put(change->next, record);
    }
    return ret;
}

json_t *snapshots_import(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    OPERATION operation = operation_of(glusterd, NULL);
    struct survey survey = { .work_dir = glusterd->paths.work_dir, .config = config };

    hop(pool_default(), survey_run, &survey);
    operation.record = survey.records;
    if (survey.error[0])
        return json_pack("{s:i, s:i, s:o}", "ret", -1, "errno", ERROR_MANAGEMENT, "message",
                         name_to_json(survey.error));
    if (!operation.record)
        return NULL;
    int ret = change_run(&operation.change, import_prepare);
    if (ret < 0)
        return operation_answer(&operation, ret);
    log_info("snapshot", 0, "took over %zu snapshots of GlusterFS",
             snapshots_length(operation.record));
    return NULL;
}
