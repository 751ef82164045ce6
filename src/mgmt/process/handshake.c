/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps:  for each connection that fetched a volume file, which one, and a hash of its text.
 * Locks:  watchers->mutex, a fiber mutex. It is held from the making of a text until its reply is
 *         queued: a client hears of a change after the file that the change made old. */
#include "mgmt/process/handshake.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "core/address.h"
#include "core/log.h"
#include "mgmt/features/georep/georep_broker.h"
#include "mgmt/process/handshake_request.h"
#include "mgmt/process/local_user.h"
#include "mgmt/features/secure/secure.h"
#include "mgmt/volgen/browse.h"
#include "mgmt/config/records/served.h"
#include "mgmt/store/store.h"
#include "mgmt/volgen/volgen.h"
#include "rpc/dict_wire.h"
#include "rpc/flood.h"
#include "rpc/mgmt.h"

enum { BACKUP_SERVERS_MAX = 16 };

struct watcher {
    TAILQ_ENTRY(watcher) link;
    struct rpc_conn *conn; /* alive while we are in the list */
    char *key;             /* NULL: it never fetched one */
    bool is_trusted;
    bool has_many;         /* it fetched several: told of each change */
    uint64_t hash;         /* of what it has */
    bool is_seen;          /* in this round */
};

struct watchers {
    struct glusterd *glusterd;
    struct fmutex mutex;
    TAILQ_HEAD(, watcher) list;
};

int watchers_new(struct glusterd *glusterd, struct watchers **ret_watchers)
{
    struct watchers *watchers = calloc(1, sizeof(*watchers));
    if (!watchers)
        return -ENOMEM;

    watchers->glusterd = glusterd;
    fmutex_init(&watchers->mutex);
    TAILQ_INIT(&watchers->list);
    *ret_watchers = watchers;
    return 0;
}

static void watcher_drop(struct watchers *watchers, struct watcher *watcher)
{
    TAILQ_REMOVE(&watchers->list, watcher, link);
    free(watcher->key);
    free(watcher);
}

void watchers_free(struct watchers *watchers)
{
    if (!watchers)
        return;
    while (!TAILQ_EMPTY(&watchers->list))
        watcher_drop(watchers, TAILQ_FIRST(&watchers->list));
    fmutex_fini(&watchers->mutex);
    free(watchers);
}

void watcher_disconnected(struct rpc_conn *conn)
{
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(conn));
    FLOCK(&glusterd->watchers->mutex);
    struct watcher *watcher = rpc_conn_user(conn);

    if (!watcher)
        return;
    rpc_conn_set_user(conn, NULL); /* for requests that still run */
    watcher_drop(glusterd->watchers, watcher);
}

/* NULL: no memory, or it has gone: then watcher_disconnected was or will be called without one. */
static struct watcher *watcher_of_locked(struct watchers *watchers, struct rpc_conn *conn)
{
    struct watcher *watcher = rpc_conn_user(conn);

    if (watcher || !rpc_conn_is_open(conn))
        return watcher;
    watcher = calloc(1, sizeof(*watcher));
    if (!watcher)
        return NULL;
    watcher->conn = conn;
    TAILQ_INSERT_TAIL(&watchers->list, watcher, link);
    rpc_conn_set_user(conn, watcher);
    return watcher;
}

void watcher_admit(struct watchers *watchers, struct rpc_conn *conn)
{
    FLOCK(&watchers->mutex);

    (void)watcher_of_locked(watchers, conn); /* without it, the connection ends as a stranger's */
}

void watchers_close_keyless(struct watchers *watchers, const struct env_address *host)
{
    char wanted[INET6_ADDRSTRLEN], text[INET6_ADDRSTRLEN];
    struct watcher *watcher;
    FLOCK(&watchers->mutex);

    address_host(host, wanted);
    TAILQ_FOREACH(watcher, &watchers->list, link) {
        address_host(rpc_conn_address(watcher->conn), text);
        if (watcher->key && !watcher->is_trusted && !rpc_conn_key(watcher->conn) &&
            strcmp(text, wanted) == 0)
            rpc_conn_close(watcher->conn);
    }
}

json_t *watchers_list(struct watchers *watchers)
{
    json_t *list = json_array();
    struct watcher *watcher;
    FLOCK(&watchers->mutex);

    TAILQ_FOREACH(watcher, &watchers->list, link)
        if (watcher->key && !watcher->is_trusted)
            json_array_append_new(list, json_pack("{s:s, s:s, s:s*, s:b}", "hostname",
                                                  rpc_conn_peer(watcher->conn), "id", watcher->key,
                                                  "key", rpc_conn_key(watcher->conn),
                                                  "is-glusterfs",
                                                  !strstr(watcher->key, MORTAR_SUFFIX)));
    return list;
}

/* --- who is told ------------------------------------------------------------------------------ */

static void watcher_fetched_locked(struct watchers *watchers, struct rpc_conn *conn,
                                   const char *key, bool is_trusted, uint64_t hash)
{
    struct watcher *watcher = watcher_of_locked(watchers, conn);

    if (!watcher)
        return;
    if (!watcher->key)
        watcher->key = strdup(key);
    if (!watcher->key || strcmp(watcher->key, key) != 0)
        watcher->has_many = true;
    watcher->is_trusted = is_trusted;
    watcher->hash = hash;
}

static void watcher_tell(struct watcher *watcher)
{
    int ret = rpc_callback(watcher->conn, RPC_CALLBACK_PROGRAM, RPC_CALLBACK_VERSION,
                           RPC_CALLBACK_FETCHSPEC, NULL, 0);

    if (ret == -ENOBUFS) { /* it connects again, and looks then */
        log_warn("management", 0,
                 "client %s is not reading its notifications: closing the connection",
                 rpc_conn_peer(watcher->conn));
        rpc_conn_close(watcher->conn);
    }
}

/* The positions in `now` between which all changed volumes lie. */
struct span {
    unsigned first, end;
};

static struct span changed_span(const struct config *before, const struct config *now)
{
    struct span span = { now->volume_count, 0 };

    for (unsigned i = 0; before && i < now->volume_count; i++)
        if (config_volume(before, now->volumes[i]->name) != now->volumes[i])
            span = (struct span){ MIN(span.first, i), i + 1 };
    return span;
}

/* Whether a change can concern the file of that key: files of several volumes have none in it. */
static bool is_concerned(const char *key, const struct config *before, const struct config *now,
                         struct span changed)
{
    if (strncmp(key, "gluster/", 8) == 0 || !before ||
        before->options_version != now->options_version || before->op_version != now->op_version)
        return true;
    if (!members_equal(&before->members, &now->members)) /* bricks admit the servers */
        return true;
    for (unsigned i = changed.first; i < changed.end; i++)
        if ((strstr(key, now->volumes[i]->name) || snapshots_exist(now->volumes[i])) &&
            config_volume(before, now->volumes[i]->name) != now->volumes[i])
            return true;
    return false;
}

static uint64_t hash_of(const char *text)
{
    return XXH64(text, strlen(text), 0);
}

static int text_make(struct rpc_conn *conn, const struct config *config, const char *key,
                     bool is_trusted, char **ret_text)
{
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(conn));

    return secure_volgen(glusterd, config, key, is_trusted, rpc_conn_key(conn), ret_text);
}

/* All who have the file that first has. */
static void same_file_tell(struct watcher *first, const struct config *now)
{
    AUTO_FREE char *text = NULL;
    struct watcher *watcher = first;
    int ret = text_make(first->conn, now, first->key, first->is_trusted, &text);

    for (; watcher; watcher = TAILQ_NEXT(watcher, link)) {
        if (!watcher->key || watcher->is_trusted != first->is_trusted ||
            strcmp(rpc_conn_key(watcher->conn) ?: "", rpc_conn_key(first->conn) ?: "") != 0 ||
            strcmp(watcher->key, first->key) != 0)
            continue;
        watcher->is_seen = true;
        if (watcher->has_many || (ret == 0 && hash_of(text) != watcher->hash))
            watcher_tell(watcher);
    }
}

void watchers_tell(struct watchers *watchers, const struct config *before, const struct config *now)
{
    const struct span changed = changed_span(before, now);
    struct watcher *watcher;
    FLOCK(&watchers->mutex);

    TAILQ_FOREACH(watcher, &watchers->list, link)
        if (before && before->members.count > now->members.count && now->volume_count == 0 &&
            watcher->key)
            rpc_conn_close(watcher->conn); /* this server has left, so it must ask another */
    TAILQ_FOREACH(watcher, &watchers->list, link)
        if (before && before->options_version != now->options_version && watcher->key &&
            !watcher->is_trusted && secure_refusal(watchers->glusterd, watcher->conn, NULL))
            rpc_conn_close(watcher->conn); /* it comes back with a key, if it has one */
    TAILQ_FOREACH(watcher, &watchers->list, link)
        watcher->is_seen = !watcher->has_many &&
                           (!watcher->key || !is_concerned(watcher->key, before, now, changed));
    TAILQ_FOREACH(watcher, &watchers->list, link)
        if (!watcher->is_seen && watcher->key) {
            same_file_tell(watcher, now);
            if (rpc_conn_key(watcher->conn)) /* each client has a text of its own */
                fiber_yield();
        }
}

/* --- GETSPEC ---------------------------------------------------------------------------------- */

/* The peers, which a client uses when this server is gone. NULL: there are none. The list has no
 * form for IPv6 addresses. */
static struct dict *backup_servers(const struct config *config, uint16_t port)
{
    char text[BACKUP_SERVERS_MAX * (MEMBER_NAME_SIZE + 8)];
    AUTO(dict) dict = dict_new();
    size_t used = 0;

    for (unsigned i = 0; i < config->members.count && i < BACKUP_SERVERS_MAX; i++) {
        const struct member *member = &config->members.list[i];
        if (!gfid_equal(&member->node, &config->node) && !strchr(member->names[0], ':'))
            used += (size_t)snprintf(text + used, sizeof(text) - used, "%s:%u ", member->names[0],
                                     port);
    }
    if (!dict || used == 0 || dict_set_str(dict, "cluster.brick-vol-servers", text) < 0)
        return NULL;
    return TAKE(dict);
}

static void getspec_answer(struct rpc_request *req, int ret, const char *text,
                           const struct dict *xdata)
{
    struct writer *w = rpc_reply_begin(req);

    writer_u32(w, ret < 0 ? (uint32_t)-1 : (uint32_t)strlen(text));
    writer_u32(w, ret < 0 ? (uint32_t)-ret : 0);
    writer_str(w, ret < 0 ? "" : text);
    if (xdata)
        dict_encode_legacy(w, xdata);
    else
        writer_opaque(w, NULL, 0);
    rpc_reply_send(req, NULL);
}

/* Whether who asks can do what the volume of that key needs. */
static bool is_able(const struct config *config, const struct getspec_request *in)
{
    const char *id = in->key + (in->key[0] == '/');
    AUTO_FREE char *name = strndup(id, strcspn(id, "."));
    const struct volume *volume = name ? config_volume(config, name) : NULL;
    int64_t needed = volume ? store_client_op_version(volume) : 0;

    return !volume || (needed >= in->min_op_version && needed <= in->max_op_version);
}

/* The pool's own clients get its password. They are root's, as we are, or a member's of the login
 * group. Another user of this server is a stranger, unless it is the volume's account for
 * geo-replication. */
static bool is_own_client(const struct glusterd *glusterd, struct rpc_conn *conn, const char *key)
{
    const bool asks_locally = rpc_conn_address(conn)->sockaddr.ss_family == AF_UNIX &&
                              strncmp(key, OWN_CLIENT_PREFIX, strlen(OWN_CLIENT_PREFIX)) == 0;

    return (asks_locally && geo_broker_allows(conn, key + strlen(OWN_CLIENT_PREFIX))) ||
           local_user_has_login(glusterd, conn);
}

/* The features see the ID without its prefix, as volgen_by_id does. */
static int caller_admit(struct glusterd *glusterd, struct rpc_conn *conn, const char *key,
                        bool is_glusterfs, bool *ret_is_trusted)
{
    const size_t prefix = strlen(OWN_CLIENT_PREFIX);
    struct volfile_caller caller = {
        .conn = conn,
        .id = strncmp(key, OWN_CLIENT_PREFIX, prefix) == 0 ? key + prefix : key,
        .has_login = is_own_client(glusterd, conn, key),
        .is_glusterfs = is_glusterfs,
    };
    int ret = 0;

    for_each_feature(feature)
        if (ret == 0 && feature->admit)
            ret = feature->admit(glusterd, &caller);
    *ret_is_trusted = caller.has_login;
    return ret;
}

static void serve_getspec(struct rpc_request *req)
{
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(req->conn));
    struct watchers *watchers = glusterd->watchers;
    struct getspec_request in;
    AUTO_FREE char *text = NULL;

    if (getspec_request_read(&req->body, &in) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    bool is_trusted;
    int ret = caller_admit(glusterd, req->conn, in.key, !in.is_mortar, &is_trusted);
    if (ret < 0) {
        getspec_answer(req, ret, NULL, NULL);
        return;
    }
    char key[GETSPEC_KEY_MAX + sizeof(MORTAR_SUFFIX)];
    snprintf(key, sizeof(key), "%s%s", in.key, in.is_mortar ? MORTAR_SUFFIX : "");
    FLOCK(&watchers->mutex);
    AUTO(config) config = pool_get(glusterd->pool);
    ret = is_able(config, &in) ? text_make(req->conn, config, key, is_trusted, &text) : -ENOTSUP;
    if (ret == 0)
        watcher_fetched_locked(watchers, req->conn, key, is_trusted, hash_of(text));
    else if (flood_admits(rpc_conn_peer(req->conn)))
        log_info("management", ret, "%s asks for volume file '%.100s'", rpc_conn_peer(req->conn),
                 in.key);
    /* Another server would not give this server's own processes their password. */
    AUTO(dict) xdata =
        ret < 0 || is_trusted ? NULL : backup_servers(config, glusterd->paths.listen_port);
    getspec_answer(req, ret, text, xdata);
}

/* --- small questions -------------------------------------------------------------------------- */

/* op_ret, op_errno, op_errstr, dict */
static void info_answer(struct rpc_request *req, int ret, const struct dict *dict)
{
    struct writer *w = rpc_reply_begin(req);

    writer_u32(w, ret < 0 ? (uint32_t)-1 : 0);
    writer_u32(w, ret < 0 ? (uint32_t)-ret : 0);
    writer_str(w, "");
    if (dict)
        dict_encode_legacy(w, dict);
    else
        writer_opaque(w, NULL, 0);
    rpc_reply_send(req, NULL);
}

static int volume_id_put(const struct glusterd *glusterd, const char *name, struct dict *dict)
{
    AUTO(config) config = pool_get(glusterd->pool);
    const struct volume *volume = config_volume(config, name);
    char id[UUID_TEXT_SIZE];

    return volume ? dict_set_str(dict, "volume_id", gfid_format(&volume->id, id)) : -EINVAL;
}

static void serve_volume_info(struct rpc_request *req)
{
    AUTO_FREE char *name = NULL;
    AUTO(dict) dict = dict_new();

    if (volume_request_read(&req->body, &name) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    struct glusterd *glusterd = rpc_server_arg(rpc_conn_server(req->conn));
    bool is_trusted;
    int ret = caller_admit(glusterd, req->conn, name, true, &is_trusted);
    if (ret == 0)
        ret = dict ? volume_id_put(glusterd, name, dict) : -ENOMEM;
    info_answer(req, ret, ret < 0 ? NULL : dict);
}

static void serve_snapshot_info(struct rpc_request *req)
{
    AUTO_FREE char *name = NULL;
    AUTO(dict) dict = dict_new();

    if (volume_request_read(&req->body, &name) < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    int ret = dict ? dict_set_int(dict, "snap-count", 0) : -ENOMEM; /* there are none */
    info_answer(req, ret, ret < 0 ? NULL : dict);
}

/* Daemons of a genuine installation tell how far they are; we have none of them. */
static void serve_event(struct rpc_request *req)
{
    struct writer *w = rpc_reply_begin(req);

    writer_u32(w, 0);
    writer_u32(w, 0);
    writer_opaque(w, NULL, 0);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure handshake_procedures[] = {
    [2] = { .name = "GETSPEC", .handler = serve_getspec },
    [5] = { .name = "EVENT_NOTIFY", .handler = serve_event },
    [6] = { .name = "GET_VOLUME_INFO", .handler = serve_volume_info },
    [7] = { .name = "GET_SNAPSHOT_INFO", .handler = serve_snapshot_info },
};
const struct rpc_program handshake_program = {
    .number = RPC_HANDSHAKE_PROGRAM,
    .version = RPC_HANDSHAKE_VERSION,
    .name = "Gluster Handshake",
    .procedures = handshake_procedures,
    .count = ARRAY_SIZE(handshake_procedures),
};
