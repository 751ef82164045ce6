/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/top/file_users.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/file_users.h"
#include "fop/path_restore.h"
#include "graph/bypass.h"
#include "graph/client_label.h"
#include "graph/graph.h"
#include "rpc/json_fields.h"
#include "xlators/protocol/server/session.h"

struct opening { /* a key, so it is zeroed first */
    gfid_t gfid;
    struct client_label client;
    uint32_t uid;
    int32_t pid;
};

/* Leaves out the pool's own work. false: the map is full. */
static bool session_add(struct session *session, bool only_writers, struct map *openings)
{
    struct opening key;
    HOLD(&session->fds.mutex);

    memset(&key, 0, sizeof(key));
    key.client = client_label_of(session->client);
    for (uint32_t i = 0; i < session->fds.room; i++) {
        const struct fd *fd = session->fds.fds[i];
        if (!fd || !fd->inode || (fd->pid < 0 && fd->pid != PID_NO_ROOT_SQUASH))
            continue;
        const unsigned rights = bypass_of_open(fd->flags);
        if (only_writers && (fd->is_dir || !(rights & BYPASS_WRITE)))
            continue;
        key.gfid = fd->inode->gfid;
        key.uid = fd->uid;
        key.pid = MAX(fd->pid, 0);
        unsigned *uses = openings->count < FILE_USERS_MAX ? map_put(openings, &key, sizeof(key))
                                                          : NULL;
        if (!uses)
            return false;
        if (!fd->is_dir)
            *uses |= (rights & BYPASS_READ ? USE_READ : 0) |
                     (rights & BYPASS_WRITE ? USE_WRITE : 0);
    }
    return true;
}

/* It would keep its successor from the files that it was replacing. */
static bool is_lost_restore(const struct client *client)
{
    return client->is_away && strcmp(client->kind, "gfapi." PATH_RESTORE_PROGRAM) == 0;
}

/* Any other client that is between two connections still has its files. */
static bool sessions_add(struct server *server, bool only_writers, struct map *openings)
{
    struct session *session;
    HOLD(&server->kept.mutex);

    LIST_FOREACH(session, &server->kept.every, of_server)
    {
        if (!is_lost_restore(session->client) && !session_add(session, only_writers, openings))
            return false;
    }
    return true;
}

static int openings_put(const struct map *openings, json_t *files)
{
    char gfid[UUID_TEXT_SIZE];
    struct opening key;
    const unsigned *uses;

    map_each(openings, uses) {
        memcpy(&key, map_key(openings, uses), sizeof(key));
        if (!json_object_get(files, gfid_format(&key.gfid, gfid)))
            json_object_set_new(files, gfid, json_pack("{s:[]}", "users"));
        json_t *row = json_pack("{s:o, s:I, s:i, s:i}", "client", client_label_json(&key.client),
                                "uid", (json_int_t)key.uid, "pid", key.pid, "uses", (int)*uses);
        if (json_array_append_new(json_object_get(json_object_get(files, gfid), "users"), row) < 0)
            return -ENOMEM;
    }
    return 0;
}

static void paths_put(struct xlator *server, json_t *files)
{
    struct top_paths paths;
    const char *text;
    json_t *file;
    gfid_t gfid;

    top_paths_init(&paths, server);
    json_object_foreach(files, text, file)
    {
        if (gfid_parse(text, &gfid) == 0)
            top_paths_want(&paths, &gfid, false);
    }
    top_paths_find(&paths, env_now_ns() + FILE_USERS_SEARCH_S * NS_PER_S);
    top_paths_stop(&paths);
    json_object_foreach(files, text, file)
    {
        if (gfid_parse(text, &gfid) == 0)
            field_put(file, "path", top_paths_file(&paths, &gfid));
    }
    top_paths_fini(&paths);
}

int file_users_report(struct xlator *server, const json_t *request, json_t *answer)
{
    const bool only_writers = command_truth(request, "writers");
    struct map openings = map_of(sizeof(unsigned));
    json_auto_t *files = json_object();
    const bool is_whole = sessions_add(server->state, only_writers, &openings);
    int ret = files ? openings_put(&openings, files) : -ENOMEM;

    map_clear(&openings, NULL);
    if (ret < 0 || json_object_set(answer, "files", files) < 0)
        return -ENOMEM;
    field_put(answer, "cut", json_boolean(!is_whole));
    if (only_writers)
        return 0;
    ret = graph_ask(server->graph, GRANTED_LOCKS_REQUEST, request, answer);
    paths_put(server, files);
    return ret == -EOPNOTSUPP ? 0 : ret;
}
