/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/server/top/paths.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/env.h"
#include "fop/path_xattrs.h"
#include "fop/shard_block_name.h"
#include "fop/shard_names.h"
#include "graph/gate.h"
#include "graph/graph.h"
#include "rpc/json_name.h"
#include "rpc/top_wire.h"

#define SHARD_DIR "/" SHARD_DIR_NAME

struct found {
    char *path; /* NULL: not found */
    bool is_directory;
};

static void found_fini(void *found)
{
    free(((struct found *)found)->path);
}

void top_paths_init(struct top_paths *paths, struct xlator *server)
{
    *paths = (struct top_paths){ .server = server, .wanted = map_of(sizeof(struct found)) };
    pthread_mutex_init(&paths->mutex, NULL);
    fcond_init(&paths->finished);
}

void top_paths_stop(struct top_paths *paths)
{
    HOLD(&paths->mutex);

    while (paths->is_searching)
        fcond_wait(&paths->finished, &paths->mutex, "the search for paths");
}

void top_paths_fini(struct top_paths *paths)
{
    assert(!paths->is_searching);
    map_clear(&paths->wanted, found_fini);
}

void top_paths_forget(struct top_paths *paths)
{
    HOLD(&paths->mutex);

    if (!paths->is_searching)
        map_clear(&paths->wanted, found_fini);
}

void top_paths_want(struct top_paths *paths, const gfid_t *gfid, bool is_directory)
{
    HOLD(&paths->mutex);

    if (paths->is_searching || gfid_is_null(gfid))
        return;
    struct found *found = map_put(&paths->wanted, gfid, sizeof(*gfid));
    if (found)
        found->is_directory |= is_directory;
}

/* --- the search ------------------------------------------------------------------------------- */

static struct found look_up(struct xlator *server, const gfid_t *gfid, bool is_directory)
{
    AUTO(inode) inode = inode_get(server->graph->inodes, gfid);
    const struct getxattr_args in = { .inode = inode, .name = GFID_PATH_XATTR };
    struct getxattr_reply out = { 0 };
    struct stat_reply stat = { 0 };
    struct call call = { 0 };
    struct found found = { .is_directory = is_directory || (inode && S_ISDIR(inode->type)) };

    if (!inode)
        return found;
    graph_enter(server->graph);
    const char *path = fop_getxattr(first_child(server), &call, &in, &out) < 0
                           ? NULL
                           : dict_get_str(out.dict, GFID_PATH_XATTR);
    if (path && !found.is_directory && !inode->type &&
        fop_stat(first_child(server), &call, &(struct stat_args){ .inode = inode }, &stat) >= 0)
        found.is_directory = S_ISDIR(stat.stat.mode);
    graph_leave(server->graph);
    found.path = path && path[0] == '/' ? strndup(path, TOP_PATH_SIZE) : NULL;
    getxattr_reply_fini(&out);
    stat_reply_fini(&stat);
    return found;
}

static bool is_among_shards(const char *path)
{
    const size_t bytes = strlen(SHARD_DIR);

    return path && strncmp(path, SHARD_DIR, bytes) == 0 && (!path[bytes] || path[bytes] == '/');
}

/* A block stands for its file, which is found only if this brick has it too. */
static struct found search_one(struct xlator *server, const gfid_t *gfid, bool is_directory)
{
    const struct found found = look_up(server, gfid, is_directory);
    uint64_t number;
    gfid_t file;

    if (!is_among_shards(found.path))
        return found;
    const bool is_block = shard_block_name_parse(strrchr(found.path, '/') + 1, &file, &number);
    free(found.path);
    return is_block ? look_up(server, &file, false) : (struct found){ 0 };
}

static void search(void *arg)
{
    struct top_paths *paths = arg;
    struct found *wanted;

    map_each(&paths->wanted, wanted) {
        if (env_now_ns() >= paths->until_ns)
            break;
        const struct found found = search_one(paths->server, map_key(&paths->wanted, wanted),
                                              wanted->is_directory);
        HOLD(&paths->mutex);
        free(wanted->path);
        *wanted = found;
    }
    HOLD(&paths->mutex);
    paths->is_searching = false;
    fcond_wake_all(&paths->finished);
}

void top_paths_find(struct top_paths *paths, uint64_t until_ns)
{
    HOLD(&paths->mutex);

    if (paths->is_searching || paths->wanted.count == 0)
        return;
    paths->until_ns = until_ns;
    paths->is_searching = fiber_start("top paths", search, paths) == 0;
    while (paths->is_searching &&
           fcond_wait_until(&paths->finished, &paths->mutex, "paths", until_ns) == 0) {
    }
}

/* --- results ---------------------------------------------------------------------------------- */

json_t *top_paths_file(struct top_paths *paths, const gfid_t *gfid)
{
    HOLD(&paths->mutex);
    const struct found *found = map_get(&paths->wanted, gfid, sizeof(*gfid));

    if (!found || !found->path)
        return NULL;
    return message_to_json("%s%s", found->path, strlen(found->path) < TOP_PATH_SIZE ? "" : "...");
}

json_t *top_paths_directory(struct top_paths *paths, const gfid_t *gfid)
{
    HOLD(&paths->mutex);
    const struct found *found = map_get(&paths->wanted, gfid, sizeof(*gfid));
    size_t bytes = 1;

    if (!found || !found->path)
        return NULL;
    for (size_t i = 1, depth = 0; i < TOP_PATH_SIZE && depth < TOP_DEPTH_MAX; i++) {
        if (found->path[i] == '/' || (!found->path[i] && found->is_directory)) {
            bytes = i;
            depth++;
        }
        if (!found->path[i])
            break;
    }
    return message_to_json("%.*s", (int)bytes, found->path);
}
