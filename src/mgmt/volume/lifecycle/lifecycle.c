/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-start, volume-stop, volume-delete (spec/cli.md 5.3, 5.4). A start is a success only when
 * every brick answers; else the volume is again what it was, unless it has redundancy and the start
 * was forced. */
#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/process/brick_process.h"
#include "mgmt/command/brick_dir.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/volume/lifecycle/brick_tls.h"
#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/bricks/rebalance.h"
#include "mgmt/command/recall.h"
#include "mgmt/command/servers.h"

enum {
    START_LIMIT_S = 60, /* until all bricks answer; gluster itself waits for 120 s */
    STOP_LIMIT_S = 60,
};

/* --- start ------------------------------------------------------------------------------------ */

struct starting {
    struct change change;
    struct volume *before; /* as it was */
};

static bool has_brick_out(const struct volume *volume)
{
    for (unsigned i = 0; i < volume->brick_count; i++)
        if (volume->bricks[i].is_out)
            return true;
    return false;
}

static int start_prepare(struct change *change)
{
    struct starting *starting = container_of(change, struct starting, change);
    struct volume *volume = change->volume;
    bool is_forced = command_truth(change->request, "force");

    if (!volume)
        return refuse_unknown_volume(change);
    if (volume->status == VOLUME_STARTED && !is_forced)
        return refuse(change, "Volume %s already started", change->name);
    if (server_quorum_applies(volume) &&
        server_quorum_update(change->glusterd, change->next) != SERVER_QUORUM_MET)
        return refuse(change, "Quorum not met. Volume operation not allowed.");
    volume_unref(starting->before); /* of an attempt before */
    starting->before = volume_copy(volume);
    if (!starting->before)
        return -ENOMEM;
    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (!server_is_connected(change->glusterd, &volume->bricks[i].node))
            continue;
        int ret = brick_dir_check(change, &volume->bricks[i], is_forced);
        if (ret < 0)
            return ret;
        volume->bricks[i].is_out = false;
    }
    volume->status = VOLUME_STARTED;
    return brick_tls_check(change);
}

/* Unless somebody stopped or deleted it since. */
static int unstart_prepare(struct change *change)
{
    const struct volume *before = container_of(change, struct starting, change)->before;
    struct volume *volume = change->volume;

    if (!volume || volume->status != VOLUME_STARTED)
        return 0;
    volume->status = before->status;
    for (unsigned i = 0; i < MIN(volume->brick_count, before->brick_count); i++)
        volume->bricks[i].is_out = before->bricks[i].is_out;
    return 0;
}

static void start_undo(const struct starting *starting)
{
    char error[BRICKS_ERROR_SIZE];
    struct glusterd *glusterd = starting->change.glusterd;
    struct starting undo = { .before = starting->before };

    undo.change = change_of(glusterd, starting->change.request, NULL);
    int ret = change_run(&undo.change, unstart_prepare);
    if (ret == 0 && undo.change.volume)
        ret = servers_wait_bricks(glusterd, undo.change.volume,
                                  env_now_ns() + STOP_LIMIT_S * NS_PER_S, error);
    if (ret < 0)
        log_warn("management", ret, "cannot roll back the failed start of volume %s",
                 starting->change.name);
    change_fini(&undo.change);
}

static int start_settle(struct starting *starting)
{
    char error[BRICKS_ERROR_SIZE] = "";
    struct change *change = &starting->change;
    const struct volume *before = starting->before;

    int ret = servers_wait_volume(change->glusterd, change->volume,
                                  before->status == VOLUME_STARTED,
                                  env_now_ns() + START_LIMIT_S * NS_PER_S, error);
    if (ret == 0)
        return 0;
    if (before->status != VOLUME_STARTED && before->type != VOLUME_DISTRIBUTE &&
        command_truth(change->request, "force"))
        return refuse(change, "%s. The volume has been started with the bricks that work",
                      error[0] ? error : strerror(-ret));
    if (before->status != VOLUME_STARTED || has_brick_out(before))
        start_undo(starting);
    return refuse(change, "%s", error[0] ? error : strerror(-ret));
}

json_t *volume_start(const json_t *request, void *arg)
{
    struct starting starting = { .change = change_of(arg, request, "start") };

    int ret = change_run(&starting.change, start_prepare);
    if (ret == 0)
        ret = start_settle(&starting);
    json_t *reply = change_answer(&starting.change, ret);
    volume_unref(starting.before);
    change_fini(&starting.change);
    return reply;
}

/* --- stop and delete -------------------------------------------------------------------------- */

static int writers_recall(struct change *change)
{
    return leases_recall(change, RECALL_WRITERS);
}

static int stop_prepare(struct change *change)
{
    if (!change->volume)
        return refuse_unknown_volume(change);
    if (change->volume->status != VOLUME_STARTED && !command_truth(change->request, "force"))
        return refuse(change, "Volume %s is not in the started state", change->name);
    if (!command_truth(change->request, "force") &&
        task_status(change->glusterd, change->volume) == REBALANCE_RUNNING)
        return refuse(change, "rebalance session is in progress for the volume '%s'", change->name);
    change->volume->status = VOLUME_STOPPED;
    change->last_step = command_truth(change->request, "force") ? NULL : writers_recall;
    return 0;
}

json_t *volume_stop(const json_t *request, void *arg)
{
    char error[BRICKS_ERROR_SIZE] = "";
    CHANGE change = change_of(arg, request, "stop");

    int ret = change_run(&change, stop_prepare);
    if (ret < 0)
        return change_answer(&change, ret);
    ret = servers_wait_volume(change.glusterd, change.volume, false,
                              env_now_ns() + STOP_LIMIT_S * NS_PER_S, error);
    if (ret < 0)
        ret = refuse(&change, "The volume is stopped, but some of its bricks are still running: %s",
                     error[0] ? error : strerror(-ret));
    return change_answer(&change, ret);
}

struct deleting {
    struct change change;
    struct volume *volume; /* as it was */
};

static int delete_prepare(struct change *change)
{
    struct deleting *deleting = container_of(change, struct deleting, change);

    if (!change->volume)
        return refuse_unknown_volume(change);
    if (change->volume->status == VOLUME_STARTED)
        return refuse(change,
                      "Volume %s has been started.Volume needs to be stopped before deletion.",
                      change->name);
    volume_unref(deleting->volume); /* of an attempt before */
    deleting->volume = volume_ref(change->volume);
    config_drop_volume(change->next, change->name);
    change->volume = NULL;
    return 0;
}

/* Unless there is one of the name again, whose bricks have their files in the same place. */
json_t *volume_forget_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) now = pool_get(glusterd->pool);
    AUTO(volume) volume = NULL;

    if (volume_of_json(json_object_get(request, "deleted"), &volume) == 0 &&
        !config_volume(now, volume->name))
        brick_files_forget(&glusterd->paths, volume);
    return command_ok();
}

static void run_files_remove(const struct deleting *deleting)
{
    struct glusterd *glusterd = deleting->change.glusterd;
    FLOCK(&glusterd->changing);
    json_t *request = json_pack("{s:s, s:o}", "command", "volume-forget", "deleted",
                                volume_to_json(deleting->volume));

    json_decref(servers_call(glusterd, NULL, request, env_now_ns() + STOP_LIMIT_S * NS_PER_S));
}

json_t *volume_delete(const json_t *request, void *arg)
{
    struct deleting deleting = { .change = change_of(arg, request, "delete") };

    int ret = change_run(&deleting.change, delete_prepare);
    if (ret == 0)
        run_files_remove(&deleting);
    json_t *reply = change_answer(&deleting.change, ret);
    volume_unref(deleting.volume);
    change_fini(&deleting.change);
    return reply;
}
