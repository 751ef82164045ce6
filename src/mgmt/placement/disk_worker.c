/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/placement/disk_worker.h"

#include <errno.h>
#include <stdlib.h>

#include "core/log.h"
#include "job/job.h"
#include "mgmt/alarm.h"
#include "mgmt/commands/fs_detail.h"
#include "mgmt/placement/records.h"
#include "mgmt/snapshots/tree.h"
#include "mgmt/store_dir.h"
#include "rpc/json_fields.h"

enum {
    SLICE_S = 1,
    IDLE_S = 3600, /* a disk may be mounted late */
};

static struct alarm worker;

static bool has_prefix(const char *name, const char *prefix)
{
    return strncmp(name, prefix, strlen(prefix)) == 0;
}

static int entry_sweep(int dir, const char *name, bool is_directory, void *arg)
{
    const json_t *sweep = arg;

    if (!is_directory || !has_prefix(name, DISCARD_PREFIX))
        return 0;
    const int ret = tree_remove(dir, name, env_now_ns() + SLICE_S * NS_PER_S);
    if (ret < 0 && ret != -EAGAIN)
        log_warn("placement", ret, "cannot delete %s/%s", field_text(sweep, "directory"), name);
    return ret == -EAGAIN ? ret : 0;
}

static json_t *disk_sweep(const json_t *sweep)
{
    AUTO_FD fd = dir_open(AT_FDCWD, field_text(sweep, "directory"), 0);

    return json_pack("{s:b}", "done",
                     fd < 0 || dir_each(fd, entry_sweep, (void *)sweep) != -EAGAIN);
}

/* Returns whether work is left. */
static bool disks_sweep(struct glusterd *glusterd)
{
    AUTO(config) config = pool_get(glusterd->pool);
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    char path[DISK_DIRECTORY_SIZE];
    bool has_work = false;

    for (unsigned i = 0; disks && i < disks->count; i++) {
        if (!gfid_equal(&disks->all[i].node, &config->node))
            continue;
        json_t *sweep = json_pack("{s:s}", "directory", pool_disk_directory(&disks->all[i], path));
        json_auto_t *result = fs_look(path, disk_sweep, sweep,
                                      env_now_ns() + 2 * SLICE_S * NS_PER_S);
        has_work |= !command_truth(result, "done");
    }
    return has_work;
}

static void worker_run(void *arg)
{
    static const struct job_type type = { .name = "delete-former-bricks" };
    JOB job = { 0 };

    do {
        if (!disks_sweep(arg))
            job_end(&job);
        else if (!job_is_active(&job))
            job_begin(&job, &type, &(struct job_target){ 0 });
    } while (
        alarm_wait(&worker, env_now_ns() + (job_is_active(&job) ? SLICE_S : IDLE_S) * NS_PER_S));
}

int disk_worker_start(struct glusterd *glusterd)
{
    return alarm_start(&worker, "disk worker", worker_run, glusterd);
}

void disk_worker_wake(void)
{
    alarm_ring(&worker);
}

void disk_worker_stop(void)
{
    alarm_stop(&worker);
}
