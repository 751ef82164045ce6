/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/placement/disk_worker.h"

#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "job/job.h"
#include "job/pacer.h"
#include "mgmt/base/fs_detail.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/config/records/move.h"
#include "mgmt/config/records/placement.h"
#include "mgmt/features/placement/move/move.h"
#include "mgmt/features/placement/work.h"
#include "mgmt/features/snapshots/tree.h"
#include "rpc/json_fields.h"

enum {
    SLICE_S = 1,
    WORK_PERCENT = 50, /* of the time */
    RETRY_MS = 100,    /* a disk may not respond */
    IDLE_S = 3600,     /* a disk may be mounted late */
};

static bool has_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

/* The blocks from a disk serve all moves of a drain. */
static bool is_finished_move(struct glusterd *glusterd, const char *id)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    struct move move;

    for (unsigned i = 0; i < config->volume_count; i++)
        if (plan_stage_get(config->volumes[i]) >= PLAN_QUEUED &&
            move_stage_get(config->volumes[i]) != MOVE_FAILED &&
            (!disks || disk_list_find(disks, id)))
            return false;
    return !move_find(config, &move) || strcmp(move.id, id) != 0;
}

static int name_note(int dir, const char *name, bool is_directory, void *arg)
{
    (void)dir;
    if (is_directory && (has_prefix(name, DISCARD_PREFIX) || has_prefix(name, MOVE_PREFIX)))
        field_append(arg, "names", json_string(name));
    return 0;
}

static json_t *names_list(const json_t *directory)
{
    AUTO_FD fd = dir_open(AT_FDCWD, json_string_value(directory), 0);
    json_t *listing = json_pack("{s:[]}", "names");

    if (fd >= 0)
        (void)dir_each(fd, name_note, listing); /* health reports such a disk */
    return listing;
}

static json_t *slice_delete(const json_t *tree)
{
    const char *directory = field_text(tree, "directory"), *name = field_text(tree, "name");

    assert(has_prefix(name, DISCARD_PREFIX) || has_prefix(name, MOVE_PREFIX));
    AUTO_FD fd = dir_open(AT_FDCWD, directory, 0);
    const int ret = fd < 0 ? fd : tree_remove(fd, name, env_now_ns() + SLICE_S * NS_PER_S);

    if (ret < 0 && ret != -EAGAIN)
        log_warn("placement", ret, "cannot delete %s/%s", directory, name);
    return json_pack("{s:b}", "done", ret != -EAGAIN);
}

/* It lists first, so that the configuration knows every move that it finds. */
static bool disk_sweep(struct glusterd *glusterd, const char *directory)
{
    const uint64_t until_ns = env_now_ns() + 2 * SLICE_S * NS_PER_S;
    json_auto_t *listing = fs_look(directory, names_list, json_string(directory), until_ns);

    for_each_in(item, listing, "names") {
        const char *name = json_string_value(item);
        if (has_prefix(name, MOVE_PREFIX) &&
            !is_finished_move(glusterd, name + strlen(MOVE_PREFIX)))
            continue;
        json_auto_t *key = json_sprintf("%s/%s", directory, name);
        json_auto_t *result = fs_look(json_string_value(key) ?: name, slice_delete,
                                      json_pack("{s:s, s:s}", "directory", directory, "name", name),
                                      until_ns);
        if (!command_truth(result, "done"))
            return true;
    }
    return !field_is_known(listing, "names");
}

/* Returns whether work is left. */
static bool disks_sweep(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    char path[DISK_DIRECTORY_SIZE];
    bool has_work = false;

    for (unsigned i = 0; disks && i < disks->count; i++)
        if (gfid_equal(&disks->all[i].node, &config->node))
            has_work |= disk_sweep(glusterd, pool_disk_directory(&disks->all[i], path));
    return has_work;
}

static bool must_end(void *arg)
{
    const struct alarm *alarm = arg;

    return alarm->is_stopped;
}

static void worker_run(void *arg)
{
    static const struct job_type type = { .name = "delete-former-bricks" };
    struct glusterd *glusterd = arg;
    struct alarm *alarm = &glusterd->placement->disk_worker;
    struct pacer pacer;
    uint64_t rest_ns;
    JOB job = { 0 };

    pacer_init(&pacer);
    do {
        if (disks_sweep(glusterd)) {
            if (!job_is_active(&job))
                job_begin(&job, &type, &(struct job_target){ 0 });
            pacer_pause(&pacer, &(struct pace){ .share_percent = WORK_PERCENT,
                                                .must_end = must_end,
                                                .arg = alarm });
            rest_ns = RETRY_MS * NS_PER_MS;
        } else {
            job_end(&job);
            pacer_restart(&pacer);
            rest_ns = IDLE_S * NS_PER_S;
        }
    } while (alarm_wait(alarm, env_now_ns() + rest_ns));
    pacer_fini(&pacer);
}

int disk_worker_start(struct glusterd *glusterd)
{
    return alarm_start(&glusterd->placement->disk_worker, "disk worker", worker_run, glusterd);
}
