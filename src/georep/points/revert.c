/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes a volume equal to one of its recovery points, with a worker and an agent in one process.
 * Its own changes are in the journals too, so it can be killed and run again. */
#include <fcntl.h>
#include <stdlib.h>

#include "fop/geo_mark.h"
#include "georep/files.h"
#include "georep/points/tools.h"
#include "georep/points/undo.h"
#include "georep/secondary/agent.h"
#include "journal/client.h"
#include "rpc/georep.h"
#include "rpc/json_name.h"

struct revert {
    struct volume_client volume, snapshot;
    struct link worker_link, agent_link;
    struct fgroup server;
    struct agent agent;
    struct sync sync;
};

static int64_t token_ask(void *arg)
{
    const struct volume_client *client = arg;
    json_auto_t *reply = glusterd_ask(client->socket,
                                      json_pack("{s:s, s:s}", "command", "geo-settings", "volume",
                                                client->volume));

    return geo_succeeded(reply) ? field_number(reply, "promotion-token") : -ENOTCONN;
}

static void agent_fiber(void *agent)
{
    agent_run(agent);
}

static int sides_connect(struct revert *revert, int64_t token)
{
    int down[2], up[2];

    if (pipe2(down, O_CLOEXEC | O_NONBLOCK) < 0 || pipe2(up, O_CLOEXEC | O_NONBLOCK) < 0)
        return -errno;
    link_init(&revert->worker_link, up[0], down[1]);
    link_init(&revert->agent_link, down[0], up[1]);
    revert->agent.graph = revert->volume.graph;
    revert->agent.link = &revert->agent_link;
    revert->agent.grant = token_ask;
    revert->agent.grant_arg = &revert->volume;
    revert->agent.promotion_token = token;
    revert->sync.graph = revert->snapshot.graph;
    revert->sync.link = &revert->worker_link;
    revert->sync.settings.was_promoted = true; /* an incomplete point has a staging directory */
    sync_init(&revert->sync, NULL);
    fgroup_init(&revert->server, 0);
    return fgroup_start(&revert->server, "agent", agent_fiber, &revert->agent)
               ?: link_start(&revert->worker_link);
}

static int root_xattr_revert(struct revert *revert, const char *name)
{
    AUTO(dict) xattrs = NULL;
    const int ret = geo_file_xattrs(revert->snapshot.graph, &gfid_root, name, &xattrs);
    const struct dict_value *value = dict_get(xattrs, name);

    return ret
               ?: agent_set_xattr(&revert->agent, &gfid_root, name, value ? value->data : NULL,
                                  value ? value->bytes : 0);
}

/* The root's xattrs tell a failback what has arrived, so they go back first. */
static int files_revert(struct revert *revert, const json_t *position)
{
    int ret = undo_plan(&revert->sync, position);

    if (ret < 0)
        return ret;
    ret = root_xattr_revert(revert, POSITION_XATTR) ?: root_xattr_revert(revert, GEO_MARK_XATTR);
    ret = ret ?: sync_overwrite(&revert->sync);
    return ret ?: agent_sync_bricks(&revert->agent) ?: agent_confirm(&revert->agent);
}

/* Lack of space comes first, because glusterd has another way then. */
static json_t *failure_report(const struct sync *sync)
{
    const struct failure *failure = map_next(&sync->failures, NULL), *other;

    map_each(&sync->failures, other)
        failure = other->error == -ENOSPC ? other : failure;
    const struct tree_entry *entry = map_key(&sync->failures, failure);
    return json_pack("{s:i, s:i, s:o}", "ret", -1, "errno", -failure->error, "message",
                     message_to_json("%s%s%s: %s", failure->path,
                                     *entry->name && failure->path[1] ? "/" : "", entry->name,
                                     strerror(-failure->error)));
}

/* The end of the process cleans up. */
json_t *revert_run(const json_t *request, void *arg)
{
    struct revert *revert = calloc(1, sizeof(*revert));
    char error[CLIENT_ERROR_SIZE];
    json_t *position = NULL;

    (void)arg;
    if (!revert)
        return command_error(-1, ENOMEM, "%s", strerror(ENOMEM));
    revert->volume = revert->snapshot = (struct volume_client){
        .kind = "gsyncd", .socket = field_text(request, "socket"), .copies_volume = true
    };
    revert->volume.volume = field_text(request, "volume");
    revert->snapshot.volume = field_text(request, "snapshot");
    if (volume_client_open(&revert->volume, error) < 0 ||
        volume_client_open(&revert->snapshot, error) < 0)
        return command_error(-1, EIO, "%s", error);
    int ret = sides_connect(revert, field_number(request, "token"));
    ret = ret ?: files_revert(revert, json_object_get(request, "position"));
    if (ret < 0)
        return command_error(-1, -ret, "%s", ret == -EHOSTDOWN ? revert->sync.why : strerror(-ret));
    if (revert->sync.failures.count > 0)
        return failure_report(&revert->sync);
    /* Without a position, a failback compares. */
    (void)feed_tell(revert->volume.graph, revert->sync.why, &position);
    return json_pack("{s:i, s:o*}", "ret", 0, "position", position);
}
