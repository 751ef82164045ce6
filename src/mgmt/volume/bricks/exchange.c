/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-replace-brick, volume-reset-brick (spec/cli.md 8.3). A reset takes a brick out of a volume
 * that goes on, so that its disk can be worked on, and puts it in again, under another name of its
 * server if that has changed. In a replicated volume, self-heal fills the new or emptied brick. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/log.h"
#include "mgmt/command/brick_dir.h"
#include "mgmt/config/volume.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "mgmt/command/brick_name.h"
#include "mgmt/command/brick_steps.h"
#include "mgmt/command/change.h"
#include "mgmt/volume/commands.h"
#include "mgmt/volume/bricks/brick_room.h"
#include "mgmt/volume/bricks/dispersed_member.h"
#include "rpc/json_fields.h"
#include "mgmt/command/recall.h"
#include "mgmt/volume/bricks/replica_member.h"
#include "mgmt/volume/bricks/replica_standing.h"
#include "mgmt/command/servers.h"
#include "mgmt/features/placement/placement.h"
#include "mgmt/process/services/heal_service.h"

enum {
    EXCHANGE_LIMIT_S = 60
};

/* The brick that the request names, in a volume that runs. */
static int brick_asked(struct change *change, struct brick **ret_brick)
{
    const char *name = command_text(change->request, "brick", "");
    const struct volume *volume = change->volume;

    change->error = 0; /* in the words: --xml shows no number */
    if (!volume)
        return refuse_unknown_volume(change);
    if (volume->status != VOLUME_STARTED)
        return refuse(change, "volume: %s is not started", change->name);
    int index = brick_name_find(change->glusterd, volume, name);
    if (index < 0)
        return refuse(change, "brick: %s does not exist in volume: %s", name, change->name);
    *ret_brick = &volume->bricks[index];
    return 0;
}

/* The new brick inherits the id, and with it what the other bricks have pending for the old one. */
static int brick_swap(struct change *change, unsigned index)
{
    struct volume *volume = change->volume;
    unsigned last = volume->brick_count;
    json_auto_t *ids = json_pack("[o]", heal_brick_id(volume, index));
    const char *name = command_text(change->request, "new-brick", "");

    /* The check restricts the old brick while it runs, so a mistyped name is refused first. */
    int ret = ids ? brick_list_append(change, volume, name) : -ENOMEM;
    if (ret < 0)
        return ret;
    volume_drop_brick(volume, last);
    ret = member_check_dispensable(change, ids, DEPARTURE_REPLACE);
    if (ret == 0 && volume->type == VOLUME_DISPERSE)
        ret = dispersed_check_leaving(change, index);
    if (ret == 0)
        ret = placement_confirm_repair(change, volume, index);
    if (ret == 0)
        ret = brick_list_append(change, volume, name);
    if (ret == 0)
        ret = brick_list_prepare(change, volume, last);
    if (ret == 0)
        ret = member_check_empty(change, &volume->bricks[last]);
    if (ret < 0)
        return ret;
    struct brick fresh = volume->bricks[last];
    free(fresh.id);
    fresh.id = strdup(json_string_value(json_array_get(ids, 0)));
    fresh.is_decommissioned = volume->bricks[index].is_decommissioned;
    volume->bricks[last] = volume->bricks[index];
    volume->bricks[index] = fresh;
    volume_drop_brick(volume, last);
    if (!fresh.id)
        return -ENOMEM;
    /* A repair has made its own account, in which the trash gives way. */
    ret = field_is_known(change->request, "repair")
              ? brick_room_check_start(change, &volume->bricks[index])
              : brick_room_check_one(change, index);
    if (ret < 0 || volume->type != VOLUME_REPLICATE)
        return ret;
    return standing_enlist_brick(change, &volume->bricks[index]) ?: member_accuse(change, index, 1);
}

static int replace_prepare(struct change *change)
{
    struct brick *brick;

    int ret = brick_asked(change, &brick);
    if (ret < 0)
        return ret;
    if (change->volume->type == VOLUME_DISTRIBUTE)
        return refuse(change, "replace-brick is not permitted on distribute only volumes. Please "
                              "use add-brick and remove-brick operations instead.");
    change->error = ERROR_MANAGEMENT;
    return brick_swap(change, (unsigned)(brick - change->volume->bricks));
}

json_t *volume_replace_brick(const json_t *request, void *arg)
{
    CHANGE change = change_of(arg, request, NULL);
    int ret = change_run(&change, replace_prepare);

    if (ret < 0 && ret != -EINPROGRESS)
        members_stay(&change);
    if (ret == 0)
        ret = members_await(&change, brick_name_find(change.glusterd, change.volume,
                                                     command_text(request, "new-brick", "")));
    return change_answer(&change, ret);
}

/* --- reset ------------------------------------------------------------------------------------ */

struct resetting {
    struct change change;
    char *host, *path; /* of the brick, as it was */
    gfid_t node;
    unsigned index;
};

static int out_prepare(struct change *change)
{
    struct brick *brick;

    int ret = brick_asked(change, &brick);
    if (ret == 0 && change->volume->type == VOLUME_DISTRIBUTE)
        ret = leases_recall(change, RECALL_WRITERS);
    if (ret == 0 && heal_service_supports(change->volume) && !brick->is_out)
        ret = member_check_resettable(change, (unsigned)(brick - change->volume->bricks));
    if (ret == 0 && change->volume->type == VOLUME_DISPERSE && !brick->is_out)
        ret = dispersed_check_leaving(change, (unsigned)(brick - change->volume->bricks));
    if (ret < 0)
        return ret;
    brick->is_out = true;
    container_of(change, struct resetting, change)->index = (unsigned)(brick -
                                                                       change->volume->bricks);
    return 0;
}

/* Bricks listen to one family of addresses, and clients look for them in it. */
static int family_check(struct change *change, const char *host)
{
    const char *family = volume_option(change->volume, "transport.address-family");
    bool is_six = family && strcmp(family, "inet6") == 0;
    struct env_address found;

    if (env_resolve(host, 0, is_six ? AF_INET6 : AF_INET, &found, 1) > 0 ||
        env_resolve(host, 0, is_six ? AF_INET : AF_INET6, &found, 1) <= 0)
        return 0;
    return refuse(change,
                  "%s has no address that clients of volume %s can use: its "
                  "transport.address-family is %s",
                  host, change->name, is_six ? "inet6" : "inet");
}

/* Checks the name under which it comes back. */
static int new_name_take(struct change *change, struct brick *brick)
{
    AUTO_FREE char *host = NULL, *path = NULL;

    int ret = brick_name_parse(change, command_text(change->request, "new-brick", ""), &host,
                               &path);
    if (ret < 0)
        return ret;
    if (!brick->is_out)
        return refuse(change, "Source brick must be stopped. Please use gluster volume reset-brick "
                              "<volname> <dst-brick> start.");
    if (strcmp(path, brick->path) != 0)
        return refuse(change, "When destination brick is new, please use gluster volume "
                              "replace-brick <volname> <src-brick> <dst-brick> commit force");
    if (!command_truth(change->request, "force") &&
        (!heal_service_supports(change->volume) || member_check_empty(change, brick) < 0))
        return refuse(change, "Brick not available.It may be containing or be contained by an "
                              "existing brick.Use 'force' option to override this.");
    ret = brick_name_check(change, host, path);
    if (ret == 0)
        ret = family_check(change, host);
    if (ret < 0)
        return ret;
    gfid_t node;
    if (server_of_host(change->glusterd, host, &node) < 0 || !gfid_equal(&node, &brick->node))
        return refuse(change, "%s is not the brick's server: use replace-brick", host);
    free(brick->host);
    brick->host = TAKE(host);
    return 0;
}

static int in_prepare(struct change *change)
{
    struct resetting *resetting = container_of(change, struct resetting, change);
    struct brick *brick;

    int ret = brick_asked(change, &brick);
    if (ret < 0)
        return ret;
    free(resetting->host);
    free(resetting->path);
    resetting->node = brick->node;
    resetting->index = (unsigned)(brick - change->volume->bricks);
    resetting->host = strdup(brick->host);
    resetting->path = strdup(brick->path);
    if (!resetting->host || !resetting->path)
        return -ENOMEM;
    ret = new_name_take(change, brick);
    if (ret == 0)
        ret = brick_dir_check(change, brick, true);
    if (ret == 0 && member_is_empty(change, brick)) /* one that has its files needs no room */
        ret = brick_room_check_one(change, resetting->index);
    if (ret == 0 && change->volume->type == VOLUME_REPLICATE)
        ret = standing_enlist_brick(change, brick);
    if (ret == 0)
        brick->is_out = false;
    return ret;
}

/* It could not start: it is out again, under its old name. */
static int undo_prepare(struct change *change)
{
    struct resetting *resetting = container_of(change, struct resetting, change);
    struct volume *volume = change->volume;

    for (unsigned i = 0; volume && i < volume->brick_count; i++) {
        struct brick *brick = &volume->bricks[i];
        if (strcmp(brick->path, resetting->path) != 0 ||
            !gfid_equal(&brick->node, &resetting->node))
            continue;
        free(brick->host);
        brick->host = strdup(resetting->host);
        if (!brick->host)
            return -ENOMEM;
        brick->is_out = true;
    }
    return 0;
}

static void in_undo(struct resetting *resetting)
{
    struct resetting undo = { .host = TAKE(resetting->host), .path = TAKE(resetting->path) };

    undo.node = resetting->node;
    undo.change = change_of(resetting->change.glusterd, resetting->change.request, NULL);
    int ret = change_run(&undo.change, undo_prepare);
    if (ret < 0)
        log_warn("management", ret,
                 "cannot take brick %s of volume %s offline after its failed start", undo.path,
                 undo.change.name);
    change_fini(&undo.change);
    free(undo.host);
    free(undo.path);
}

/* For its process to answer, or to be gone. */
static int brick_await(struct change *change, unsigned index, bool is_start)
{
    char error[BRICKS_ERROR_SIZE] = "";

    int ret = servers_wait_brick(change->glusterd, change->volume, index,
                                 env_now_ns() + EXCHANGE_LIMIT_S * NS_PER_S, error);
    return ret < 0 ? refuse(change, "%s%s",
                            is_start ? "The brick was taken offline, but its process has not "
                                       "exited yet: "
                                     : "",
                            error[0] ? error : strerror(-ret))
                   : 0;
}

json_t *volume_reset_brick(const json_t *request, void *arg)
{
    struct resetting resetting = { .change = change_of(arg, request, NULL) };
    struct change *change = &resetting.change;
    bool is_start = strcmp(command_text(request, "verb", ""), "start") == 0;

    int ret = change_run(change, is_start ? out_prepare : in_prepare);
    if (ret < 0 && ret != -EINPROGRESS)
        members_stay(change);
    if (ret == 0) {
        ret = brick_await(change, resetting.index, is_start);
        if (ret < 0 && !is_start)
            in_undo(&resetting);
    }
    json_t *reply = change_answer(change, ret);
    change_fini(change);
    free(resetting.host);
    free(resetting.path);
    return reply;
}
