/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* `pool clean` removes the former bricks that are provably not needed. Each is renamed in one step,
 * and its server's disk worker deletes it. */
#include <errno.h>
#include <stdlib.h>
#include <sys/file.h>

#include "brick/contents.h"
#include "core/log.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/command/brick_dir.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/records/snapshot.h"
#include "mgmt/config/volume.h"
#include "mgmt/features/placement/account.h"
#include "mgmt/features/placement/disk_worker.h"
#include "mgmt/features/placement/formers.h"
#include "mgmt/features/placement/messages.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/health/health.h"
#include "rpc/human.h"

enum {
    DISCARD_LIMIT_S = 30,
    ENDING_S = 10, /* a removed brick serves its clients a little longer */
};

/* --- on the disk's server --------------------------------------------------------------------- */

struct discard {
    const char *path;
    char directory[DISK_DIRECTORY_SIZE];
    gfid_t label;
    const struct config *config;
    int ret;
};

/* Leaves the descriptor in `ret`. A brick process and a restore take the same lock. */
static void discard_lock(void *arg)
{
    struct discard *discard = arg;
    AUTO_FD root = brick_folder_open(AT_FDCWD, discard->path);

    discard->ret = root < 0 ? root : env_flock(root, LOCK_EX | LOCK_NB);
    discard->ret = discard->ret ?: brick_dir_label(root, &discard->label) ?: TAKE_FD(root);
}

static void discard_rename(void *arg)
{
    struct discard *discard = arg;
    AUTO_FD directory = dir_open(AT_FDCWD, discard->directory, 0);
    char name[sizeof(DISCARD_PREFIX) + DISK_ID_SIZE];

    if (brick_dir_is_taken(discard->config, discard->path)) {
        discard->ret = -EBUSY;
        return;
    }
    assert(discard->directory[0] == '/');
    placement_id_generate(stpcpy(name, DISCARD_PREFIX));
    discard->ret = directory < 0 ? directory
                                 : env_renameat2(AT_FDCWD, discard->path, directory, name, 0);
    discard->ret = discard->ret ?: dir_sync(directory);
}

/* A directory with the label of another volume has been used again since. */
static int discard_check(const struct config *config, struct discard *discard)
{
    AUTO_FREE struct disk_list *disks = disk_list_load(config);
    const int disk = disks ? disk_list_locate(disks, &config->node, discard->path) : -ENOMEM;
    char id[SNAPSHOT_ID_SIZE];

    if (disk < 0)
        return disk;
    json_auto_t *owners = account_owners(config, disks, (unsigned)disk);
    json_auto_t *formers = json_pack("{s:o}", "all", formers_list(config, &disks->all[disk]));
    if (!owners)
        return -ENOMEM;
    for (void *at = json_object_iter(owners); at; at = json_object_iter_next(owners, at))
        if (path_holds(discard->path, json_object_iter_key(at)))
            return -EBUSY;
    pool_disk_directory(&disks->all[disk], discard->directory);
    for_each_in(former, formers, "all")
        if (field_is(former, "path", discard->path) &&
            (gfid_equal(&discard->label,
                        &config_volume(config, field_text(former, "volume"))->id) ||
             strstr(discard->path, snapshot_id_format(&discard->label, id))))
            return 0;
    return -EBUSY;
}

json_t *disk_discard_here(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    struct discard discard = { 0 };

    if (discard_request_parse(request, &discard.path) < 0)
        return command_error(-1, EBADMSG, "the request names no directory");
    hop(pool_default(), discard_lock, &discard);
    for (unsigned waited_s = 0; discard.ret == -EAGAIN && waited_s < ENDING_S; waited_s++) {
        env_sleep(NS_PER_S);
        hop(pool_default(), discard_lock, &discard);
    }
    AUTO_FD lock = discard.ret;
    AUTO(config) config = pool_get(glusterd->pool);
    discard.config = config;
    discard.ret = lock < 0 ? lock : discard_check(config, &discard);
    if (discard.ret == 0)
        hop(pool_default(), discard_rename, &discard);
    if (discard.ret < 0)
        return command_error(-1, -discard.ret, "%s",
                             discard.ret == -EAGAIN || discard.ret == -EBUSY
                                 ? "it is in use"
                                 : strerror(-discard.ret));
    log_info("placement", 0, "deleting the former brick %s", discard.path);
    placement_wake(glusterd);
    return command_ok();
}

/* --- the command ------------------------------------------------------------------------------ */

struct cleaning {
    struct change change;
    json_t *report;
    long long removed;
};

static void former_remove(struct cleaning *cleaning, const struct pool_disk *disk, json_t *former)
{
    struct change *change = &cleaning->change;
    struct former_brick brick;

    if (former_brick_parse(former, &brick) < 0) {
        change_note(change, "A former brick on %s:%s stays: its record is invalid.", disk->host,
                    disk->path);
        return;
    }
    const char *path = brick.path, *name = brick.volume;
    if (!former_is_removable(former, cleaning->report)) {
        change_note(change, "%s:%s stays until volume %s is started and healed.", disk->host, path,
                    name);
        return;
    }
    if (!command_truth(former, "removed")) { /* by an earlier attempt to commit */
        json_auto_t *reply = server_call(change->glusterd, &disk->node,
                                         json_pack("{s:s, s:s}", "command", "disk-discard", "path",
                                                   path),
                                         env_now_ns() + DISCARD_LIMIT_S * NS_PER_S);
        if (command_number(reply, "ret", -1) != 0) {
            change_note(change, "%s:%s stays: %s.", disk->host, path, field_text(reply, "message"));
            return;
        }
        field_put(former, "removed", json_true());
        cleaning->removed++;
    }
    struct volume *volume = config_edit_volume(change->next, name);
    if (volume)
        former_drop(volume, disk, path);
}

static int clean_prepare(struct change *change)
{
    struct cleaning *cleaning = container_of(change, struct cleaning, change);
    AUTO_FREE struct disk_list *disks = disk_list_load(change->next);

    if (!disks || disks->count == 0)
        return disks ? refuse(change, "The pool has no disks") : -ENOMEM;
    for_each_disk(disk, disks) {
        json_auto_t *name = json_sprintf("%s:%s", disk->host, disk->path);
        for_each_in(row, json_object_get(cleaning->report, "placement"), "disks")
            if (json_equal(name, json_object_get(row, "name")))
                for_each_in(former, row, "unneeded")
                    former_remove(cleaning, disk, former);
    }
    change_note(change, "Deleting %s.",
                human_count(cleaning->removed, "former brick", "former bricks").text);
    return 0;
}

json_t *pool_clean(const json_t *request, void *arg)
{
    json_auto_t *everything = json_object();
    json_auto_t *report = health_command(everything, arg);
    struct cleaning cleaning = { change_of(arg, request, NULL), report, 0 };

    cleaning.change.name = ""; /* it concerns all volumes */
    json_t *reply = change_answer(&cleaning.change, change_run(&cleaning.change, clean_prepare));
    change_fini(&cleaning.change);
    return reply;
}
