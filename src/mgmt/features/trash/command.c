/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* volume-trash, which this server's trash daemon carries out. */
#include <errno.h>

#include "mgmt/command/progress.h"
#include "mgmt/config/records/georep.h"
#include "mgmt/features/trash/trash.h"
#include "mgmt/process/services/services.h"
#include "rpc/json_fields.h"

enum {
    REPLY_LIMIT_S = 60,
    CONNECT_LIMIT_S = 15,
    CONNECT_POLL_MS = 50,
};

/* Replaces *reply. */
static int keeper_ask(struct glusterd *glusterd, const struct volume *volume, const char *what,
                      json_t *request, json_t **reply)
{
    json_decref(TAKE(*reply));
    field_put(request, "command", json_string("ask"));
    field_put(request, "what", json_string(what));
    const int ret = services_ask(glusterd->services, TRASH_SERVICE, volume, request,
                                 env_now_ns() + REPLY_LIMIT_S * NS_PER_S, reply);
    if (ret < 0)
        return -ESRCH;
    return command_number(*reply, "ret", -1) < 0 ? -(int)(field_number(*reply, "errno") ?: EIO) : 0;
}

/* Collects the successors with each poll, so that they outlast a failure. */
static int job_run(struct glusterd *glusterd, const struct volume *volume, json_t *request,
                   json_t *successors, json_t **reply)
{
    const uint64_t until_ns = env_now_ns() + CONNECT_LIMIT_S * NS_PER_S;
    long long steps = 0;
    int ret;

    while ((ret = keeper_ask(glusterd, volume, "trash-start", request, reply)) == -EAGAIN &&
           env_now_ns() < until_ns)
        env_sleep(CONNECT_POLL_MS * NS_PER_MS);
    json_object_del(request, "limited");
    field_put(request, "job", json_integer(field_number(*reply, "job")));
    while (ret == 0 && !json_object_get(*reply, "entries")) {
        ret = keeper_ask(glusterd, volume, "trash-poll", request, reply);
        json_object_update(successors, json_object_get(*reply, "successors"));
        if (ret == 0 && field_number(*reply, "steps") > steps) {
            steps = field_number(*reply, "steps");
            ret = progress_note("Working on the trash: %lld steps", steps);
        }
    }
    return ret;
}

static const char *failure_text(int ret)
{
    switch (-ret) {
    case EINVAL:
        return "Give paths from the volume's root, as 'trash list' shows them";
    case ENOENT:
        return "The trash has nothing for that path";
    case EALREADY:
        return "That path is already being restored. See 'gluster jobs'";
    case EROFS:
        return "The volume is read-only";
    case ESRCH:
    case ECANCELED:
        return "This server's trash daemon has stopped. See 'gluster health', and try again";
    case ENOTCONN:
    case EAGAIN:
        return "Too many bricks are down. Repeat the command when they are back";
    default:
        return strerror(-ret);
    }
}

json_t *volume_trash(const json_t *request, void *arg)
{
    struct glusterd *glusterd = arg;
    AUTO(config) config = pool_get(glusterd->pool);
    const char *name = field_text(request, "volume");
    const struct volume *volume = config_volume(config, name);
    json_auto_t *job = json_deep_copy(request), *successors = json_object(), *reply = NULL;

    if (!volume)
        return command_error(-1, ERROR_NO_VOLUME, "Volume %s does not exist", name);
    if (volume->status != VOLUME_STARTED)
        return command_error(-1, ERROR_NOT_STARTED, "Volume %s is not started", name);
    if (!trash_is_on(volume))
        return command_error(-1, EINVAL, "Volume %s has features.trash off", name);
    if (!successors || json_object_set_new(job, "limited", trash_limits_list(volume)) < 0)
        return NULL;
    /* A secondary is read-only for the sake of its copy, and its trash is no part of that. */
    field_put(job, "may-purge",
              json_boolean(geo_primary_of(volume) && !volume_has(volume, "features.worm")));
    const int ret = job_run(glusterd, volume, job, successors, &reply);
    const int moved = trash_limits_move(glusterd, volume, successors);
    if (moved < 0)
        return command_error(-1, -moved,
                             "Directories were restored without their quota limits, because "
                             "the configuration cannot be changed. Set the limits again");
    return ret < 0 ? command_error(-1, -ret, "%s", failure_text(ret)) : json_incref(reply);
}
