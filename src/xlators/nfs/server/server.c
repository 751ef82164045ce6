/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* nfs/server: serves its subvolumes over NFS 3, with MOUNT, NLM, NFSACL and RQUOTA.
 * Promises: data is on the bricks' disks when a stable WRITE or a COMMIT succeeds, and so is every
 *           other change at its reply; the write verifier changes whenever unstable data may be
 *           lost; handles outlive the process.
 * Keeps:    open files, recent replies and lock owners in memory; the lists of mounts and of
 *           clients with locks on disk, and what they have locked in the volume. No file data
 *           and no attributes.
 * Locks:    each part has its own; see their headers. */
#include "xlators/nfs/server/server.h"

#include <limits.h>

#include "core/env_fence.h"
#include "xlators/nfs/server/access/exports_file.h"
#include "xlators/nfs/server/files.h"
#include "xlators/nfs/server/floating.h"
#include "xlators/nfs/server/locks.h"
#include "xlators/nfs/server/reply_cache.h"
#include "xlators/nfs/server/report.h"
#include "xlators/nfs/server/rpcbind.h"
#include "xlators/nfs/server/transport.h"

enum {
    RPCBIND_CHECK_S = 3
};

bool nfs_server_pause(struct nfs_server *server, uint64_t ns)
{
    uint64_t until_ns = env_now_ns() + ns;
    int ret = 0;
    HOLD(&server->mutex);

    while (ret == 0 && !server->is_stopping)
        ret = fcond_wait_until(&server->changed, &server->mutex, "pause", until_ns);
    return !server->is_stopping;
}

static void housekeeping(void *arg)
{
    struct nfs_server *server = arg;
    struct nfs_export *export;

    for (unsigned second = 1; nfs_server_pause(server, NS_PER_S); second++) {
        for (unsigned i = 0; (export = nfs_export_at(server, i)); i++) {
            nfs_files_close_idle(export->files);
            nfs_export_unref(export);
        }
        nfs_monitor_expire(server->monitor);
        if (server->has_exports_file && second % server->refresh_s == 0)
            nfs_exports_file_refresh(server);
        if (second % RPCBIND_CHECK_S == 0 || server->rpcbind_result < 0)
            nfs_rpcbind_update(server);
    }
}

/* Apart from the housekeeping, because it waits for bricks. */
static void moves_watch(void *arg)
{
    struct nfs_server *server = arg;
    struct nfs_export *export;

    while (nfs_server_pause(server, NS_PER_S)) {
        nfs_monitor_find_moved(server->monitor);
        for (unsigned i = 0; (export = nfs_export_at(server, i)); i++) {
            nfs_locks_abandon_moved(export->locks);
            nfs_export_unref(export);
        }
    }
}

static void mounts_open(struct nfs_server *server)
{
    const char *path = option_set_get(&server->xl->options, "nfs.mount-rmtab");
    char usual[PATH_MAX];

    snprintf(usual, sizeof(usual), "%s/rmtab", server->work_dir);
    path = path ? path : usual;
    line_file_open(&server->mounts, strcmp(path, "/-") == 0 ? NULL : path);
}

static void server_fini(struct xlator *xl)
{
    struct nfs_server *server = xl->state;

    nfs_exports_remove_all(server);
    fgroup_wait(&server->fibers, NULL, NULL);
    fgroup_fini(&server->fibers);
    nfs_transport_free(server->transport);
    nfs_monitor_free(server->monitor);
    nfs_reply_cache_free(server->replies);
    line_file_fini(&server->mounts);
    gids_cache_fini(&server->gids);
    fmutex_fini(&server->rpcbind_mutex);
    fmutex_fini(&server->table_loading);
    nfs_table_unref(server->table);
}

static int server_init(struct xlator *xl)
{
    struct nfs_server *server = xl->state;

    server->xl = xl;
    env_fence_connections();
    pthread_mutex_init(&server->mutex, NULL);
    fcond_init(&server->changed);
    TAILQ_INIT(&server->exports);
    fmutex_init(&server->rpcbind_mutex);
    fmutex_init(&server->table_loading);
    fgroup_init(&server->fibers, 0);
    gids_cache_init(&server->gids);
    line_file_init(&server->mounts);
    mounts_open(server);
    if (server->has_exports_file)
        nfs_exports_file_refresh(server);
    server->replies = nfs_reply_cache_new();
    server->monitor = nfs_monitor_new(server);
    if (server->replies && server->monitor)
        return 0;
    server_fini(xl);
    return -ENOMEM;
}

static int server_start(struct xlator *xl)
{
    struct nfs_server *server = xl->state;
    int ret = nfs_transport_start(server);
    if (ret < 0)
        return ret;

    nfs_rpcbind_update(server);
    nfs_monitor_announce(server->monitor);
    nfs_floating_attach(server);
    ret = fgroup_start(&server->fibers, "nfs-housekeeping", housekeeping, server);
    return ret < 0 ? ret : fgroup_start(&server->fibers, "nfs-moves", moves_watch, server);
}

static void server_stop(struct xlator *xl)
{
    struct nfs_server *server = xl->state;

    nfs_floating_attach(NULL);
    {
        HOLD(&server->mutex);
        server->is_stopping = true;
        fcond_wake_all(&server->changed);
    }
    if (!server->transport)
        return;
    nfs_rpcbind_update(server);
    nfs_transport_stop(server->transport);
}

/* The rules are read before they apply, so that admitted clients see no refusal. */
static void server_before_options(struct xlator *xl, const struct option_set *set)
{
    bool is_on;

    if (option_parse_bool(option_set_get(set, "nfs.exports-auth-enable") ?: "off", &is_on) == 0 &&
        is_on)
        nfs_exports_file_refresh(xl->state);
}

static int server_reconfigure(struct xlator *xl, const struct option_set *set)
{
    struct nfs_server *server = xl->state;

    (void)set;
    refusals_forget(&server->refusals, NULL);
    mounts_open(server);
    (void)nfs_transport_reconfigure(server->transport); /* logged; must not hold up the exports */
    nfs_rpcbind_update(server);
    return 0;
}

int nfs_server_edit(struct xlator *xl, const struct volfile *volfile,
                    const struct graph_config *config)
{
    AUTO(volfile) top = NULL;

    if (!nfs_volfile_is_server(volfile) ||
        strcmp(volfile->volumes[volfile->count - 1].name, xl->name) != 0) {
        log_error(xl, 0, "the new volfile does not end with this server");
        return -EINVAL;
    }
    int ret = nfs_volfile_top(volfile, &top);
    if (ret == 0)
        ret = graph_edit(xl->graph, top, config);
    return ret < 0 ? ret : nfs_server_export(xl, volfile, config);
}

static void server_dump(struct xlator *xl, struct dump *dump)
{
    struct nfs_server *server = xl->state;
    struct nfs_export *export;

    dump_value(dump, "blocked-locks", "%u", server->lock_waiters);
    dump_value(dump, "pending-reclaims", "%u", server->reclaims);
    dump_value(dump, "grace-period", "%s", nfs_monitor_in_grace(server->monitor) ? "yes" : "no");
    for (unsigned i = 0; (export = nfs_export_at(server, i)); i++) {
        graph_dump(export->graph, dump);
        nfs_export_unref(export);
    }
}

#define LIVE(type, field, name, fallback_, ...)                                                    \
    OPTION_(struct nfs_server, field, type, name, .fallback = fallback_, .flags = OPTION_LIVE,     \
            __VA_ARGS__)
#define TRANSFER_SIZE(field, name, help_)                                                          \
    LIVE(OPT_SIZE, field, name, "1MB", .min = 4096, .max = NFS_DATA_BYTES_MAX, .help = (help_))

static const struct option server_options[] = {
    OPTION_PATH(struct nfs_server, work_dir, "working-directory",
                .fallback = "/var/lib/glusterd/nfs", .fixed_because = "its files are in use",
                .help = "Where the lists of mounts and of clients with locks are kept."),
    OPTION_ADDRESS(struct nfs_server, bind_address, "transport.socket.bind-address",
                   .fixed_because = "clients are connected",
                   .help = "Listen on this address only."),
    OPTION_STR(struct nfs_server, address_family, "transport.address-family", .fallback = "inet",
               .fixed_because = "clients are connected", .help = "inet6: listen on IPv6 too."),
    LIVE(OPT_INT, port, "nfs.port", "2049", .min = 1, .max = UINT16_MAX, .help = "The TCP port."),
    LIVE(OPT_INT, outstanding_max, "rpc.outstanding-rpc-limit", "16", .max = 65536,
         .help = "Requests of one connection that run at once; 0: no limit."),
    LIVE(OPT_SIZE, lanes, "nfs.event-threads", "2", .min = 1, .max = 32,
         .help = "Threads that serve connections."),
    LIVE(OPT_BOOL, caches_replies, "nfs.drc", "on", .help = "Cache replies for retransmissions."),
    LIVE(OPT_INT, cached_replies_max, "nfs.drc-size", "131072", .max = INT32_MAX,
         .help = "Replies in that cache, which never exceeds 8 MiB."),
    LIVE(OPT_INT, decision_s, "nfs.auth-cache-ttl-sec", "300", .max = INT32_MAX,
         .help = "Seconds until host names in access lists are resolved again."),
    LIVE(OPT_BOOL, has_exports_file, "nfs.exports-auth-enable", "off",
         .help = "Clients need an entry in the working directory's exports file."),
    LIVE(OPT_BOOL, exports_squash_root, "nfs.exports-root-squash", "off",
         .help = "An entry of that file squashes root unless it has no_root_squash."),
    LIVE(OPT_INT, refresh_s, "nfs.auth-refresh-interval-sec", "2", .min = 1, .max = INT32_MAX,
         .help = "Seconds between checks of the exports and netgroups files."),
    OPTION_GLOB(OPT_BOOL, "rpc-auth.addr.namelookup",
                .help = "Host names with wildcards can admit clients."),
    LIVE(OPT_BOOL, has_ino32, "nfs.enable-ino32", "off", .help = "Report 32-bit inode numbers."),
    LIVE(OPT_BOOL, exports_volumes, "nfs3.export-volumes", "on", .help = "Export whole volumes."),
    LIVE(OPT_BOOL, exports_dirs, "nfs3.export-dirs", "on",
         .help = "Any directory below an export can be mounted."),
    LIVE(OPT_BOOL, registers, "rpc.register-with-portmap", "on", .help = "Register with rpcbind."),
    LIVE(OPT_BOOL, has_nlm, "nfs.nlm", "on", .help = "Serve locks."),
    LIVE(OPT_BOOL, has_acl, "nfs.acl", "on", .help = "Serve POSIX ACLs."),
    LIVE(OPT_BOOL, has_mount_udp, "nfs.mount-udp", "off", .help = "Serve MOUNT over UDP too."),
    LIVE(OPT_BOOL, has_readdirplus, "nfs.rdirplus", "on", .help = "Serve READDIRPLUS."),
    LIVE(OPT_BOOL, looks_up_groups, "nfs.server-aux-gids", "off",
         .help = "Look up users' groups on this host. Clients send at most 16."),
    TRANSFER_SIZE(read_bytes, "nfs3.read-size", "The largest READ."),
    TRANSFER_SIZE(write_bytes, "nfs3.write-size", "The largest WRITE."),
    TRANSFER_SIZE(readdir_bytes, "nfs3.readdir-size", "The largest reply to READDIR."),
    OPTION_GLOB(OPT_PATH, "nfs.mount-rmtab", .help = "The list of mounts; /-: in memory only."),
    OPTION_GLOB(OPT_ANY, "nfs3.*.volume-id", .help = "The volume's UUID. Required."),
    OPTION_GLOB(OPT_ANY, "nfs3.*.handle-key", .help = "The secret that signs file handles."),
    OPTION_GLOB(OPT_ANY, "nfs3.*.export-dir", .help = "Exported directories: /a(host|host),/b."),
    OPTION_GLOB(OPT_STR, "nfs3.*.volume-access",
                .values = (const char *const[]){ "read-only", "read-write", NULL },
                .help = "Whether clients may write."),
    OPTION_GLOB(OPT_BOOL, "nfs3.*.sync-metadata",
                .help = "Sync changes of names and attributes before the reply."),
    OPTION_GLOB(OPT_BOOL, "nfs3.*.root-squash", .help = "Map root to the anonymous user."),
    OPTION_GLOB(OPT_BOOL, "nfs3.*.all-squash", .help = "Map everybody to the anonymous user."),
    OPTION_GLOB(OPT_INT, "nfs3.*.anonuid", .help = "The anonymous user."),
    OPTION_GLOB(OPT_INT, "nfs3.*.anongid", .help = "The anonymous user's group."),
    OPTION_GLOB(OPT_BOOL, "nfs.*.disable", .help = "Refuse mounts and make clients wait."),
    OPTION_GLOB(OPT_ANY, "rpc-auth.addr.*.allow", .help = "Clients that may use the volume."),
    OPTION_GLOB(OPT_ANY, "rpc-auth.addr.*.reject", .help = "Clients that may not."),
    OPTION_GLOB(OPT_ANY, "rpc-auth.addr.*.also-reject", .help = "The same, as for a brick."),
    OPTION_GLOB(OPT_BOOL, "rpc-auth.ports.*.insecure", .help = "Accept ports above 1023."),
    OPTION_GLOB(OPT_BOOL, "rpc-auth.auth-unix.*", .help = "Accept AUTH_UNIX."),
    OPTION_GLOB(OPT_BOOL, "rpc-auth.auth-null.*", .help = "Accept AUTH_NULL."),
    OPTION_NONE(OPT_BOOL, "nfs.dynamic-volumes",
                .help = "Exports always change without a restart."),
    OPTION_END,
};

const struct xlator_type xlator_nfs_server = {
    .name = "nfs/server",
    .state_size = sizeof(struct nfs_server),
    .options = server_options,
    .init = server_init,
    .start = server_start,
    .stop = server_stop,
    .fini = server_fini,
    .before_options = server_before_options,
    .reconfigure = server_reconfigure,
    .dump = server_dump,
    .ask = nfs_report_ask,
};
