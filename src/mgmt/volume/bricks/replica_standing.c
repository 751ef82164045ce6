/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volume/bricks/replica_standing.h"

#include <errno.h>
#include <string.h>

#include "brick/standing_file.h"
#include "mgmt/command/ask.h"
#include "mgmt/command/servers.h"
#include "mgmt/config/volume.h"
#include "mgmt/process/services/heal_service.h"
#include "mgmt/volume/lifecycle/brick_list.h"
#include "rpc/heal_host.h"

enum {
    STATUS_LIMIT_S = 1
};

/* --- on the brick's server -------------------------------------------------------------------- */

struct step {
    const json_t *request;
    int ret;
};

static void step_job(void *arg)
{
    struct step *step = arg;
    AUTO_FD fd = brick_dir_open_labelled(command_text(step->request, "path", ""),
                                         uuid_field(step->request, "id"));

    step->ret = MIN(fd, 0);
    if (step->ret == 0 && !command_truth(step->request, "enlist"))
        step->ret = standing_check_blame(fd, command_text(step->request, "volume", ""));
    if (step->ret == 0)
        step->ret = command_truth(step->request, "enlist") ? standing_enlist(fd)
                                                           : standing_found(fd);
}

json_t *brick_standing_here(const json_t *request, void *arg)
{
    struct step step = { .request = request };

    (void)arg;
    hop(pool_default(), step_job, &step);
    if (step.ret < 0)
        return command_error(-1, -step.ret, "%s", strerror(-step.ret));
    return json_pack("{s:i, s:b}", "ret", 0, "has-contents", step.ret > 0);
}

/* --- on the server that runs the command ------------------------------------------------------ */

/* Returns whether a founder has contents. A directory that does not exist keeps its brick from
 * starting. */
static int step_run(struct change *change, const struct brick *brick, bool enlists)
{
    json_t *request = json_pack("{s:s, s:s, s:o, s:b, s:s}", "command", "brick-standing", "path",
                                brick->path, "id", uuid_to_json(&change->id), "enlist", enlists,
                                "volume", change->name);
    json_auto_t *reply = server_call(change->glusterd, &brick->node, request,
                                     env_now_ns() + ASK_LIMIT_S * NS_PER_S);
    const int64_t error = command_number(reply, "errno", 0);

    if (command_number(reply, "ret", -1) == 0)
        return command_truth(reply, "has-contents");
    if (error == ENOENT)
        return 0;
    if (error == EUCLEAN)
        return refuse(change,
                      "Brick %s:%s has pending heals from a volume of another name. Create the "
                      "volume under that name, and let it heal first",
                      brick->host, brick->path);
    return refuse(change, "Cannot prepare brick %s:%s: %s", brick->host, brick->path,
                  command_text(reply, "message", strerror(ENOMEM)));
}

int standing_enlist_brick(struct change *change, const struct brick *brick)
{
    return MIN(step_run(change, brick, true), 0);
}

static int set_found(struct change *change, const struct volume *volume, unsigned start)
{
    bool has_contents[REPLICA_COUNT_MAX] = { false }, has_data = false;
    int ret = 0;

    for (unsigned i = 0; i < volume->replica && ret >= 0; i++) {
        ret = step_run(change, &volume->bricks[start + i], false);
        has_contents[i] = ret > 0;
        has_data |= ret > 0 && i < volume->replica - volume->arbiter;
    }
    for (unsigned i = 0; i < volume->replica && ret >= 0 && has_data; i++)
        if (!has_contents[i])
            ret = standing_enlist_brick(change, &volume->bricks[start + i]);
    return MIN(ret, 0);
}

int standings_found_sets(struct change *change, const struct volume *volume, unsigned first)
{
    int ret = 0;

    if (volume->type != VOLUME_REPLICATE || volume->replica > REPLICA_COUNT_MAX)
        return 0;
    assert(first % volume->replica == 0 && volume->brick_count % volume->replica == 0);
    for (unsigned start = first; start < volume->brick_count && ret == 0; start += volume->replica)
        ret = set_found(change, volume, start);
    return ret;
}

int standings_check_clients(struct change *change)
{
    if (change->volume->status != VOLUME_STARTED)
        return 0;
    json_auto_t *replies = bricks_ask_all(change->glusterd, change->volume, ALL_BRICKS,
                                          json_pack("{s:s, s:s}", "command", "ask", "what",
                                                    "clients"),
                                          env_now_ns() + ASK_LIMIT_S * NS_PER_S);

    for (size_t i = 0; i < json_array_size(replies); i++) {
        const json_t *clients = json_object_get(json_array_get(replies, i), "clients");
        for (size_t j = 0; j < json_array_size(clients); j++)
            if (!command_truth(json_array_get(clients, j), "obeys-standing"))
                return refuse(change,
                              "Client %s runs GlusterFS, and would have no "
                              "quorum until the new bricks are filled. Upgrade or unmount it, or "
                              "add one replica at a time and wait for self-heal in between",
                              command_text(json_array_get(clients, j), "hostname", ""));
    }
    return replies ? 0 : -ENOMEM;
}

/* By brick ID. Other servers report the sets that this one does not heal. */
static json_t *unfilled_collect(struct glusterd *glusterd, const struct volume *volume)
{
    AUTO(config) config = pool_get(glusterd->pool);
    json_auto_t *replies = NULL;
    json_t *unfilled = json_object();

    if (heal_service_sets(config, volume) == HEAL_ALL_SETS)
        replies = json_pack("[o]", heal_service_ask_own(glusterd, volume, "heal-unfilled",
                                                        json_object(), STATUS_LIMIT_S));
    else
        replies = servers_call(glusterd, volume,
                               json_pack("{s:s, s:s, s:s, s:i}", "command", "heal-ask", "volume",
                                         volume->name, "what", "heal-unfilled", "limit-s",
                                         STATUS_LIMIT_S),
                               env_now_ns() + STATUS_LIMIT_S * NS_PER_S);
    for (size_t i = 0; i < json_array_size(replies); i++)
        json_object_update_missing(unfilled,
                                   json_object_get(json_array_get(replies, i), "unfilled"));
    return unfilled;
}

json_t *standings_list_unfilled(struct glusterd *glusterd, const struct volume *volume)
{
    json_t *list = json_array();

    if (volume->type != VOLUME_REPLICATE)
        return list;
    json_auto_t *unfilled = unfilled_collect(glusterd, volume);
    for (unsigned i = 0; i < volume->brick_count; i++) {
        json_auto_t *id = heal_brick_id(volume, i);
        json_t *report = json_object_get(unfilled, json_string_value(id));
        if (!report)
            continue;
        json_object_set_new(report, "name",
                            json_pack("s++", volume->bricks[i].host, ":", volume->bricks[i].path));
        json_array_append(list, report);
    }
    return list;
}
