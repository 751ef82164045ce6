/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/access/exports_file.h"

#include <fcntl.h>
#include <xxhash.h>

#include "rpc/json_name.h"

enum {
    FILE_BYTES_MAX = 16 << 20,
    DECISIONS_MAX = 16384,
    UNCERTAIN_S = 5,
};

struct loading {
    struct nfs_server *server;
    struct nfs_table *table; /* NULL: no new one */
};

/* A missing file is an empty one. */
static int text_read(const char *directory, const char *name, char **ret_text)
{
    char path[PATH_MAX];
    struct stat st = { 0 };

    snprintf(path, sizeof(path), "%s/%s", directory, name);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC | O_NONBLOCK, 0);
    const int ret = fd == -ENOENT ? 0 : fd < 0 ? fd : env_fstat(fd, &st);
    if (ret != 0 || st.st_size > FILE_BYTES_MAX)
        return ret ?: -EFBIG;
    const struct iovec iov = { calloc(1, (size_t)st.st_size + 1), (size_t)st.st_size };
    *ret_text = iov.iov_base;
    if (!*ret_text)
        return -ENOMEM;
    const ssize_t bytes = fd < 0 ? 0 : env_preadv(fd, &iov, 1, 0);
    return bytes < 0 ? (int)bytes : strlen(*ret_text) == iov.iov_len ? 0 : -EBADMSG;
}

static void load(void *arg)
{
    struct loading *loading = arg;
    struct nfs_server *server = loading->server;
    char error[NFS_TABLE_ERROR_SIZE] = "cannot read them";
    AUTO_FREE char *exports = NULL;
    AUTO_FREE char *netgroups = NULL;
    int ret = text_read(server->work_dir, "exports", &exports)
                  ?: text_read(server->work_dir, "netgroups", &netgroups);
    const uint64_t sum = ret != 0 ? (uint64_t)-ret
                                  : XXH64(exports, strlen(exports),
                                          XXH64(netgroups, strlen(netgroups), 0));

    if (sum == server->table_sum)
        return;
    ret = ret ?: nfs_table_parse(exports, netgroups, error, &loading->table);
    /* A start must not shut everybody out for a file that an earlier release has served. */
    const bool is_flawed = ret == 0 && loading->table->is_flawed;
    if (is_flawed && server->table) {
        nfs_table_unref(TAKE(loading->table));
        ret = -EINVAL;
    }
    server->table_sum = ret == -ENOMEM ? 0 : sum;
    snprintf(server->table_error, sizeof(server->table_error), "%s",
             ret != 0 || is_flawed ? error : "");
    if (ret == 0 && is_flawed)
        log_error(server->xl, 0, "an item in %s has no effect: %s", server->work_dir, error);
    if (ret != 0)
        log_error(server->xl, ret, "the access files in %s are not used, so %s: %s",
                  server->work_dir,
                  server->table ? "the previous rules stay" : "no client is admitted", error);
    else
        log_info(server->xl, 0, "%s/exports has %zu entries; the files' checksum is %08x",
                 server->work_dir, loading->table->count, (unsigned)sum);
}

void nfs_exports_file_refresh(struct nfs_server *server)
{
    struct loading loading = { .server = server };
    FLOCK(&server->table_loading);

    hop(pool_default(), load, &loading);
    if (!loading.table)
        return;
    for (size_t i = 0; i < loading.table->count; i++) /* so that they are known in an outage */
        address_list_refresh(loading.table->entries[i].client);
    HOLD(&server->mutex);
    nfs_table_unref(server->table);
    server->table = loading.table;
}

int nfs_exports_file_ask(struct xlator *xl, const char *what, const json_t *request, json_t *answer)
{
    struct nfs_server *server = xl->state;

    (void)request;
    if (strcmp(what, "exports-file") != 0)
        return -EOPNOTSUPP;
    FLOCK(&server->table_loading);
    if (*server->table_error)
        json_object_set_new(answer, "error", name_to_json(server->table_error));
    return 0;
}

static struct nfs_table *table_get(struct nfs_server *server)
{
    HOLD(&server->mutex);

    if (server->table)
        server->table->refs++;
    return server->table;
}

size_t nfs_exports_file_root(const struct nfs_request *req, const char *directory)
{
    AUTO(nfs_table) table = table_get(req->server);
    const char *volume = req->export->name;
    struct nfs_peer peer;

    nfs_peer_init(&peer, req->peer);
    const struct nfs_table_entry *entry = table ? nfs_table_match(table, &peer, volume, directory)
                                                : NULL;
    return entry ? strlen(entry->path) - 1 - strlen(volume) : 0;
}

/* A scope stands for a directory of the exports file or of nfs.export-dir. */
static struct nfs_table_decision decide(const struct nfs_table *table,
                                        const struct nfs_request *req)
{
    const uint32_t scope = req->handle.scope;
    struct nfs_table_decision decision = { .made_ns = env_now_ns() };
    struct nfs_peer peer;

    for (size_t i = 0; scope && !decision.directory && i < table->count; i++) {
        const char *path = nfs_table_directory(&table->entries[i], req->export->name);
        if (path && nfs_scope_of(path, strlen(path)) == scope)
            decision.directory = path;
    }
    const char *directory = scope ? decision.directory : "";
    for (unsigned i = 0; !directory && i < req->rules->directory_count; i++)
        if (req->rules->directories[i].scope == scope)
            directory = req->rules->directories[i].path;
    nfs_peer_init(&peer, req->peer);
    if (directory)
        decision.entry = nfs_table_match(table, &peer, req->export->name, directory);
    decision.lifetime_ns = !directory ? 0 : peer.is_uncertain ? UNCERTAIN_S * NS_PER_S : UINT64_MAX;
    return decision;
}

static struct nfs_table_decision decide_cached(struct nfs_table *table,
                                               const struct nfs_request *req)
{
    const uint64_t cache_ns = (uint64_t)req->server->decision_s * NS_PER_S;
    struct nfs_table_decision *cached;
    struct {
        gfid_t volume;
        uint32_t scope;
        char host[INET6_ADDRSTRLEN + 2]; /* no padding follows */
    } key = { .volume = req->export->id, .scope = req->handle.scope };

    address_host(req->peer, key.host);
    {
        HOLD(&table->mutex);
        cached = map_get(&table->decisions, &key, sizeof(key));
        if (cached && env_now_ns() - cached->made_ns < MIN(cached->lifetime_ns, cache_ns))
            return *cached;
    }
    const struct nfs_table_decision decision = decide(table, req);
    HOLD(&table->mutex);
    if (table->decisions.count == DECISIONS_MAX)
        map_remove(&table->decisions, map_next(&table->decisions, NULL));
    cached = map_put(&table->decisions, &key, sizeof(key));
    if (cached)
        *cached = decision;
    return decision;
}

bool nfs_exports_file_allows(struct nfs_request *req, uint32_t *ret_scope)
{
    AUTO(nfs_table) table = table_get(req->server);
    if (!table)
        return false;
    const struct nfs_table_decision decision = decide_cached(table, req);
    if (!decision.entry)
        return false;

    req->terms = decision.entry->terms;
    req->terms.squashes_root |= !req->terms.names_root_squash && req->server->exports_squash_root;
    *ret_scope = req->handle.scope;
    if (decision.directory) {
        const struct nfs_directory *around = nfs_rules_directory(req->rules, decision.directory);
        *ret_scope = around ? around->scope : 0;
    }
    return !req->terms.needs_low_port || !address_is_unprivileged(req->peer);
}
