/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* MOUNT 3: turns "/VOLUME/directory" into a client's first handle, and lists exports and mounts. */
#include "xlators/nfs/server/access/exports_file.h"
#include "xlators/nfs/server/nfs3.h"

enum {
    MOUNT_PATH_MAX = 1024,
    MOUNT_SERVER_FAULT = 10006,
    EXPORT_POLL_MS = 50
};

struct mount {
    char host[INET6_ADDRSTRLEN];
    char path[MOUNT_PATH_MAX + 2];                    /* normalized */
    char line[INET6_ADDRSTRLEN + MOUNT_PATH_MAX + 3]; /* in the list of mounts */
};

static int mount_parse(const struct nfs_request *req, const nfs_text *path, struct mount *mount)
{
    address_host(req->peer, mount->host);
    mount->path[0] = '/'; /* clients may leave it out */
    int ret = nfs_text_copy(path, mount->path + 1, sizeof(mount->path) - 1);
    if (ret == 0)
        ret = nfs_path_normalize(mount->path);
    if (ret == 0)
        snprintf(mount->line, sizeof(mount->line), "%s:%s", mount->host, mount->path);
    return ret;
}

/* Moves req->handle down the path. Symbolic links are not followed: they could leave the export. */
static int walk(struct nfs_request *req, const char *path, size_t export_bytes)
{
    for (size_t at = 0; path[at];) {
        size_t bytes = strcspn(path + at + 1, "/");
        AUTO_FREE char *name = strndup(path + at + 1, bytes);
        struct iatt stat;
        int ret = name ? nfs_look_up(req, &req->handle.gfid, name, &stat) : -ENOMEM;
        if (ret < 0)
            return ret;
        if (!S_ISDIR(stat.mode))
            return -ENOTDIR;
        at += bytes + 1;
        req->handle.gfid = stat.gfid;
        if (at == export_bytes)
            req->handle.root = stat.gfid;
    }
    return 0;
}

static bool is_admitted(const struct nfs_request *req, struct nfs_rules *rules, uint32_t scope)
{
    return nfs_rules_allow_host(rules, req->peer, scope,
                                (uint64_t)req->server->decision_s * NS_PER_S);
}

static int refuse(const struct nfs_request *req, const struct mount *mount)
{
    const char *reason = "see the nfs.export options";
    struct refusal refusal = refusal_from(REFUSAL_NFS_EXPORT, req->export->name, req->peer);

    if (req->server->has_exports_file)
        reason = "see the exports file, and the nfs.export options";
    if (!is_admitted(req, req->rules, 0)) {
        reason = "its address is not admitted. 'gluster health' has the command for that";
        refusal.reason = REFUSAL_NFS_HOST;
    } else if (!req->rules->allows_any_port && address_is_unprivileged(req->peer)) {
        reason = "its port is above 1023, and nfs.ports-insecure is off";
        refusal.reason = REFUSAL_NFS_PORT;
    }
    if (refusals_note(&req->server->refusals, &refusal))
        log_warn(req->server->xl, 0, "%s may not mount volume %s: %s", mount->host,
                 req->export->name, reason);
    return -EACCES;
}

/* `gluster volume start` may return a moment before the new volfile arrives here. */
static int export_await(struct nfs_request *req, const char *name)
{
    uint64_t until_ns = env_now_ns() + NS_PER_S;

    do {
        req->export = nfs_export_find(req->server, NULL, name, &req->rules);
        if (req->export && !req->rules->is_suspended)
            return 0;
        nfs_rules_unref(TAKE(req->rules));
        nfs_export_unref(TAKE(req->export));
    } while (env_now_ns() < until_ns && nfs_server_pause(req->server, EXPORT_POLL_MS * NS_PER_MS));
    return -ENOENT;
}

static const char *path_in_volume(const struct mount *mount)
{
    return strchrnul(mount->path + (mount->path[0] == '/'), '/');
}

/* Returns the length of the exported part of the path. */
static int mount_admit(struct nfs_request *req, const struct mount *mount)
{
    const char *volume = mount->path + (mount->path[0] == '/');
    const char *path = path_in_volume(mount);
    AUTO_FREE char *name = strndup(volume, (size_t)(path - volume));
    int ret = name ? export_await(req, name) : -ENOMEM;
    if (ret < 0)
        return ret;

    const struct nfs_directory *entry = nfs_rules_directory(req->rules, path);
    size_t export_bytes = entry ? strlen(entry->path) : 0;
    req->handle = (struct nfs_handle){
        .volume_id = req->export->id,
        .gfid = gfid_root,
        .root = gfid_root,
        .scope = entry ? entry->scope : 0,
    };
    const size_t file_bytes = req->server->has_exports_file ? nfs_exports_file_root(req, path) : 0;
    if (file_bytes > export_bytes) {
        export_bytes = file_bytes;
        req->handle.scope = nfs_scope_of(path, file_bytes);
    }
    if (!nfs_request_is_allowed(req) || (path[export_bytes] && !req->server->exports_dirs))
        return -EACCES;
    return (int)export_bytes;
}

int nfs_mount_admit(struct nfs_request *req, const nfs_text *path)
{
    struct mount mount;
    const int ret = mount_parse(req, path, &mount) ?: mount_admit(req, &mount);

    return MIN(ret, 0);
}

static int mount_resolve(struct nfs_request *req, const struct mount *mount)
{
    int ret = mount_admit(req, mount);

    if (ret < 0)
        return ret == -EACCES ? refuse(req, mount) : ret;
    req->call = nfs_request_root_call(req);
    nfs_export_await(req->export);
    graph_enter(req->export->graph);
    ret = walk(req, path_in_volume(mount), (size_t)ret);
    graph_leave(req->export->graph);
    return ret;
}

static int mount_add(struct nfs_request *req)
{
    struct mount mount;
    int ret = mount_parse(req, &req->args.path, &mount);

    if (ret == 0)
        ret = mount_resolve(req, &mount);
    if (ret < 0)
        return ret;
    line_file_add(&req->server->mounts, mount.line);
    writer_u32(req->reply, 0);
    nfs_put_handle(req, &req->handle.gfid);
    writer_u32(req->reply, req->rules->allows_auth_unix + req->rules->allows_auth_null);
    if (req->rules->allows_auth_unix)
        writer_u32(req->reply, RPC_AUTH_SYS);
    if (req->rules->allows_auth_null)
        writer_u32(req->reply, RPC_AUTH_NONE);
    return 0;
}

static int mount_remove(struct nfs_request *req)
{
    struct mount mount;

    if (mount_parse(req, &req->args.path, &mount) == 0)
        line_file_remove(&req->server->mounts, mount.line, false);
    return 0;
}

static int mount_remove_all(struct nfs_request *req)
{
    char host[INET6_ADDRSTRLEN], prefix[INET6_ADDRSTRLEN + 2];

    address_host(req->peer, host);
    snprintf(prefix, sizeof(prefix), "%s:/", host);
    line_file_remove(&req->server->mounts, prefix, true);
    return 0;
}

/* The exports that the caller's host may know of, as {NAME: true}. */
static json_t *exports_known(const struct nfs_request *req)
{
    json_t *names = json_object();
    struct nfs_export *listed;

    for (unsigned i = 0; (listed = nfs_export_at(req->server, i)); i++) {
        AUTO(nfs_rules) rules = NULL;
        struct nfs_export *export = nfs_export_find(req->server, &listed->id, NULL, &rules);
        if (export && is_admitted(req, rules, 0))
            json_object_set_new(names, export->name, json_true());
        nfs_export_unref(export);
        nfs_export_unref(listed);
    }
    return names;
}

struct listing {
    struct writer *reply;
    const json_t *known;
};

static void put_mount(const char *line, void *arg)
{
    const struct listing *listing = arg;
    const char *colon = strstr(line, ":/");
    AUTO_FREE char *volume = colon ? strndup(colon + 2, strcspn(colon + 2, "/")) : NULL;

    if (!volume || !json_object_get(listing->known, volume))
        return;
    writer_u32(listing->reply, true);
    writer_opaque(listing->reply, line, (uint32_t)(colon - line));
    writer_str(listing->reply, colon + 1);
}

static int list_mounts(struct nfs_request *req)
{
    json_auto_t *known = exports_known(req);

    line_file_each(&req->server->mounts, put_mount, &(struct listing){ req->reply, known });
    writer_u32(req->reply, false);
    return 0;
}

static void put_export(struct writer *w, const char *volume, const char *path, const char *hosts)
{
    char text[MOUNT_PATH_MAX + 1];

    snprintf(text, sizeof(text), "/%s%s", volume, path);
    writer_u32(w, true);
    writer_str(w, text);
    while (*hosts) {
        size_t bytes = strcspn(hosts, ",|");
        writer_u32(w, true);
        writer_opaque(w, hosts, (uint32_t)bytes);
        hosts += bytes + (hosts[bytes] != '\0');
    }
    writer_u32(w, false);
}

static int list_exports(struct nfs_request *req)
{
    json_auto_t *known = exports_known(req);
    const struct nfs_export *export;
    HOLD(&req->server->mutex);

    TAILQ_FOREACH(export, &req->server->exports, link)
    {
        const struct nfs_rules *rules = export->rules;
        if (rules->is_suspended || !json_object_get(known, export->name))
            continue;
        if (req->server->exports_volumes)
            put_export(req->reply, export->name, "", rules->allow);
        for (unsigned i = 0; i < rules->directory_count; i++)
            put_export(req->reply, export->name, rules->directories[i].path,
                       rules->directories[i].hosts);
    }
    writer_u32(req->reply, false);
    return 0;
}

/* Only MNT can fail. Its statuses are those of NFS. */
static bool mount_run(struct nfs_request *req, const struct nfs_procedure *procedure)
{
    int ret = procedure->handler(req);

    if (ret < 0)
        writer_u32(req->reply, MIN(nfs3_status(ret), MOUNT_SERVER_FAULT));
    return true;
}

static const struct nfs_procedure procedures[] = {
    { .name = "NULL" },
    { "MNT", mount_add, .codec = CODEC(nfs_text) },
    { "DUMP", .handler = list_mounts },
    { "UMNT", mount_remove, .codec = CODEC(nfs_text) },
    { "UMNTALL", .handler = mount_remove_all },
    { "EXPORT", .handler = list_exports },
};

const struct nfs_program mount_program = {
    "MOUNT", MOUNT_PROGRAM, NFS_VERSION, procedures, ARRAY_SIZE(procedures), mount_run,
};
