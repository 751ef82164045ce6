/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The handshake program of a brick (spec/wire.md 2.1, 5): a connection says who it is and what it
 * wants, and from then on the fop program serves it. */
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "core/version.h"
#include "fop/keys.h"
#include "fop/peer_release.h"
#include "fop/previous_release.h"
#include "graph/gate.h"
#include "rpc/admission.h"
#include "rpc/dict_wire.h"
#include "rpc/flood.h"
#include "xlators/protocol/server/auth.h"
#include "xlators/protocol/server/compat/omission.h"
#include "xlators/protocol/server/describe.h"
#include "xlators/protocol/server/secure/confinement.h"
#include "xlators/protocol/server/session.h"
#include "xlators/protocol/server/subdir_root.h"

enum { SETVOLUME_BYTES_MAX = 1 << 20, SPEC_BYTES_MAX = 1 << 20 };
#define FOPS_PROGRAM_TEXT "1298437"

struct handshake { /* one SETVOLUME */
    struct xlator *xl;
    struct rpc_request *req;
    struct dict *in, *out;
    struct session *session; /* made or claimed, not yet the connection's */
    bool is_resumed;         /* the client finds in it what it left */
    uint32_t rules;          /* before they were looked at */
    struct rights rights;
    gfid_t bound;            /* the subdirectory that the client has on other bricks, or null */
};

/* Keys by which a client that can come back says so; a genuine brick passes over them. The answer
 * is SESSION_KEY = "resumed" or "new", and BOOT_KEY. */
#define SESSION_KEY "mortar.session" /* its uuid, for its whole life */
#define TURN_KEY "mortar.turn"       /* its connections count up */
#define LIFE_KEY "mortar.life"       /* the turn in which the session it wants back was new */
#define FILES_KEY "mortar.files"     /* a bit for each file that it has open there */
#define BOOT_KEY "mortar.boot"       /* changes when this host's memory, and what was in it, goes */

/* --- refusing with a reason ------------------------------------------------------------------- */
static int refuse(struct handshake *shake, int ret, const char *format, ...) printf_like(3, 4);

static int refuse(struct handshake *shake, int ret, const char *format, ...)
{
    char text[512];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof(text), format, args);
    va_end(args);
    const char *peer = rpc_conn_peer(shake->req->conn);
    if (flood_admits(peer))
        log_error(shake->xl, ret, "%s may not use this brick: %s", peer, text);
    (void)dict_set_str(shake->out, "ERROR", text); /* without memory the errno alone must do */
    return ret;
}

/* --- its steps ------------------------------------------------------------------------------- */
static int check_volume_id(struct handshake *shake, const struct xlator *export_)
{
    const char *theirs = dict_get_str(shake->in, "volume-id");
    bool is_other;
    int ret = 0;
    {
        HOLD(&export_->graph->shown);
        const char *ours = option_set_get(&export_->options, "volume-id");
        is_other = ours && theirs && strcasecmp(theirs, ours) != 0;
        if (ours && !is_other)
            ret = dict_set_str(shake->out, "volume-id", ours);
    }
    if (is_other)
        return refuse(shake, -EINVAL, "Volume-ID different, possible case of same brick re-used "
                                      "in another volume");
    return ret;
}

/* Before the checks whose failure ends a mount: the client has only come to the wrong address. */
static int check_identity(struct handshake *shake, const struct xlator *export_)
{
    char why[IDENTITY_WHY_SIZE];
    const char *peer = rpc_conn_peer(shake->req->conn);
    const int ret = brick_identity_check(shake->xl, export_, shake->in, peer, why);

    return ret < 0 ? refuse(shake, ret, "%s", why) : 0;
}

static int refuse_unknown(struct handshake *shake, enum refusal_reason reason)
{
    struct server *server = shake->xl->state;
    struct refusal refusal;
    char text[REFUSAL_TEXT_SIZE] = "Authentication failed: ";
    const size_t used = strlen(text);

    {
        HOLD(&shake->xl->graph->shown);
        refusal = refusal_from(reason, option_set_get(&shake->xl->options, ADMISSION_VOLUME_OPTION),
                             rpc_conn_address(shake->req->conn));
    }
    refusal_explain(&refusal, text + used, sizeof(text) - used);
    if (refusals_note(&server->refusals, &refusal))
        log_error(shake->xl, 0, "%s", text);
    (void)dict_set_str(shake->out, "ERROR", text); /* without memory the errno alone must do */
    return -EACCES;
}

static int authenticate(struct handshake *shake, const char *brick, bool *ret_trusted)
{
    struct server *server = shake->xl->state;
    const char *subdir = dict_get_str(shake->in, "subdir-mount");
    const struct auth_request request = {
        .brick = brick,
        .subdir = subdir ? subdir : "/",
        .user = dict_get_str(shake->in, "username"),
        .password = dict_get_str(shake->in, "password"),
        .peer = rpc_conn_address(shake->req->conn),
        .tls_name = rpc_conn_tls_name(shake->req->conn),
        .allow_insecure = server->allow_insecure,
        .has_key = keyring_knows(&server->keyring, shake->req->conn),
        .strict_accept = server->strict_auth_accept,
    };
    const enum auth_answer answer = auth_decide(shake->xl, &request, ret_trusted);
    if (answer == AUTH_UNRESOLVED)
        return refuse(shake, -EAGAIN,
                      "no name server answers for a host in auth.allow or auth.reject");
    if (answer == AUTH_UNKNOWN_HOST || answer == AUTH_UNKNOWN_USER)
        return refuse_unknown(shake, answer == AUTH_UNKNOWN_HOST ? REFUSAL_HOST : REFUSAL_USER);
    if (answer != AUTH_ACCEPT)
        return refuse(shake, -EACCES, "Authentication failed%s%s",
                      request.tls_name ? " for certificate name " : "",
                      request.tls_name ? request.tls_name : "");
    if (!server->admits_glusterfs && !peer_is_mortar(shake->in))
        return refuse_unknown(shake, REFUSAL_GLUSTERFS);
    return 0;
}

/* Comes first, so that strangers learn nothing about the brick. */
static int check_key(struct handshake *shake)
{
    struct server *server = shake->xl->state;
    const char *refusal = keyring_admit(&server->keyring, shake->req->conn,
                                        dict_get_str(shake->in, "subdir-mount") ?: "/",
                                        &shake->rights);

    if (rights_are_restricted(&shake->rights)) /* no login lifts them */
        dict_remove(shake->in, "password");
    return refusal ? refuse(shake, -EACCES, "Authentication failed: %s", refusal) : 0;
}

/* A mount keeps the directory that it has bound. Once that is renamed, the client needs the right
 * to mount its new path too, because it could name any gfid. */
static int follow_subdir(struct handshake *shake, struct xlator *export_, const char *brick,
                         bool *ret_trusted)
{
    const char *subdir = dict_get_str(shake->in, "subdir-mount");
    const char *bound = dict_get_str(shake->in, SUBDIR_GFID_KEY);
    AUTO_FREE char *path = NULL;

    if (!subdir || !bound)
        return 0;
    if (gfid_parse(bound, &shake->bound) < 0)
        return refuse(shake, -EINVAL, "the mounted directory's gfid is malformed");
    int ret = subdir_root_trace(export_, subdir, &shake->bound, &path);
    if (ret < 0)
        return refuse(shake, ret, "the directory that was mounted as \"%s\" is not found. If it "
                                  "was deleted, mount again", subdir);
    if (!path)
        return 0;
    ret = dict_set_str(shake->in, "subdir-mount", path);
    if (ret == 0 && (check_key(shake) < 0 || authenticate(shake, brick, ret_trusted) < 0))
        return refuse(shake, -ESTALE, "the mounted directory has been renamed to a path that this "
                                      "client may not use: mount again");
    return ret;
}

static int bind_subdir(struct handshake *shake, struct xlator *export_, struct inode **ret_inode)
{
    const char *subdir = dict_get_str(shake->in, "subdir-mount");
    AUTO(inode) dir = NULL;
    char text[UUID_TEXT_SIZE];

    int ret = subdir ? subdir_root_find(export_, subdir, &dir) : 0;
    if (ret < 0)
        return refuse(shake, ret == -ENOTDIR ? -ENOENT : ret,
                      "subdirectory for mount \"%s\" is not found", subdir);
    if (!gfid_is_null(&shake->bound) && (!dir || !gfid_equal(&dir->gfid, &shake->bound)))
        return refuse(shake, -EAGAIN, "the mounted directory is being renamed");
    ret = dir ? dict_set_str(shake->out, SUBDIR_GFID_KEY, gfid_format(&dir->gfid, text)) : 0;
    if (ret == 0)
        *ret_inode = TAKE(dir);
    return ret;
}

/* The brick looks at its own root, so that one that cannot serve says so now. */
static int check_root(struct handshake *shake, struct xlator *export_)
{
    struct call call = {};
    struct lookup_reply reply = {};
    AUTO(inode) root = inode_get(export_->graph->inodes, &gfid_root);

    if (!root)
        return -ENOMEM;
    int ret = fop_lookup(export_, &call, &(struct lookup_args){ .inode = root, .name = "" },
                         &reply);
    lookup_reply_fini(&reply);
    return ret < 0 ? refuse(shake, ret, "the brick's root cannot be looked up") : 0;
}

/* Leaves it without a uuid when the client says none: then it cannot come back. */
static void read_identity(const struct handshake *shake, struct session *session)
{
    struct identity *identity = &session->identity;
    const char *uuid = dict_get_str(shake->in, SESSION_KEY);
    int64_t turn;
    gfid_t name;
    if (!uuid || gfid_parse(uuid, &name) < 0 || dict_get_int(shake->in, TURN_KEY, &turn) < 0)
        return;
    gfid_format(&name, identity->uuid);
    identity->host = *rpc_conn_address(shake->req->conn);
    if (gfid_parse(dict_get_str(shake->in, RESUME_TOKEN_KEY) ?: "", &identity->token) < 0)
        identity->token = gfid_null;
    identity->turn = session->life = (uint64_t)turn;
    session->client->session = gfid_format(&name, session->client->session_text);
}

static void read_lineage(const struct dict *in, struct client *client)
{
    int64_t generation;
    gfid_t secret;

    if (!client->session || gfid_parse(dict_get_str(in, LINEAGE_KEY) ?: "", &secret) < 0 ||
        previous_release_is_probe(in) || gfid_is_null(&secret) ||
        dict_get_int(in, GENERATION_KEY, &generation) < 0 || generation < 0 ||
        generation > UINT32_MAX)
        return;
    client->lineage = secret;
    client->generation = (uint32_t)generation;
}

/* What the client says it is, for people to read: letters, digits and the like. */
static void word_copy(char *to, size_t size, const char *word)
{
    for (size_t length = 0; word && *word && length + 1 < size; word++)
        to[length++] = *word > ' ' && *word < 127 ? *word : '?';
}

static void recoveries_note(struct session *session, const struct dict *in)
{
    const int64_t shown_ns = 24 * 3600 * (int64_t)NS_PER_S;
    int64_t count, age_ns;

    if (dict_get_int(in, RECOVERIES_KEY, &count) < 0 ||
        dict_get_int(in, RECOVERED_KEY, &age_ns) < 0 || age_ns < 0 || age_ns >= shown_ns)
        return;
    session->recoveries = (uint32_t)count;
    session->recovery_shown_ns = env_now_ns() + (uint64_t)(shown_ns - age_ns);
}

static void note_client(const struct handshake *shake, struct client *client)
{
    const char *version = dict_get_str(shake->in, "opversion");
    const char *pid = strstr(dict_get_str(shake->in, "process-uuid") ?: "", "-PID:");

    shake->session->pid = pid ? strtoll(pid + strlen("-PID:"), NULL, 10) : 0;
    client->op_version = version ? atoi(version) : 0;
    word_copy(client->kind, sizeof(client->kind), dict_get_str(shake->in, "process-name"));
    word_copy(shake->session->version, sizeof(shake->session->version),
              dict_get_str(shake->in, VERSION_KEY));
    recoveries_note(shake->session, shake->in);
    if (dict_get_int(shake->in, USER_KEY, &shake->session->uid) < 0)
        shake->session->uid = -1;
}

static int login_keep(const struct handshake *shake, struct session_login *login)
{
    const char *user = dict_get_str(shake->in, "username");
    const char *password = dict_get_str(shake->in, "password");

    if (!user || !password)
        return 0;
    *login = (struct session_login){ .user = strdup(user), .password = strdup(password),
                                     .rules = shake->rules };
    return login->user && login->password ? 0 : -ENOMEM;
}

static int make_session(struct handshake *shake, struct xlator *export_, const char *uid,
                        bool trusted)
{
    struct inode *subdir = NULL;
    int ret = check_root(shake, export_);
    if (ret == 0)
        ret = bind_subdir(shake, export_, &subdir);
    if (ret < 0)
        return ret;

    struct client *client = client_new(uid, rpc_conn_peer(shake->req->conn));
    shake->session = client ? session_new(shake->xl, export_, client, subdir) : NULL;
    if (!shake->session) {
        client_unref(client);
        inode_unref(subdir);
        return -ENOMEM;
    }
    client->trusted = trusted;
    client->has_subdir = subdir != NULL;
    note_client(shake, client);
    shake->session->rules = shake->rules;
    shake->session->rights = shake->rights;
    if (shake->rights.is_confined &&
        (!subdir || !(shake->session->confinement = confinement_new())))
        return subdir ? -ENOMEM : -EACCES;
    if (subdir) {
        shake->session->subdir_path = strdup(dict_get_str(shake->in, "subdir-mount"));
        if (!shake->session->subdir_path)
            return -ENOMEM;
    }
    read_identity(shake, shake->session);
    read_lineage(shake->in, client);
    client_describe(client);
    routes_init(&shake->session->routes, client);
    ret = client_is_glusterfs(client) ? placement_join(shake->session) : 0;
    return ret < 0 ? ret : login_keep(shake, &shake->session->login);
}

/* --- who was here before ---------------------------------------------------------------------- */
static bool is_same_root(const struct session *a, const struct session *b)
{
    return a->subdir == b->subdir; /* inodes are unique, and both are referenced */
}

/* Whether the client finds its locks and files in the session as it left them. If not, it has to
 * ask for all of them again: the files that are open there are closed. */
static bool resume(const struct handshake *shake, struct session *session,
                   const struct session *fresh)
{
    int64_t life;
    const struct dict_value *files = dict_get(shake->in, FILES_KEY);
    bool is_known = dict_get_int(shake->in, LIFE_KEY, &life) == 0 && files && files->data &&
                    (uint64_t)life == session->life && is_same_root(session, fresh);
    return fdtable_keep(&session->fds, is_known ? files->data : NULL,
                        is_known ? files->bytes : 0) && is_known;
}

static void begin_anew(struct session *session, struct session *fresh)
{
    struct inode *subdir = session->subdir;
    char *subdir_path = session->subdir_path;
    session->subdir = fresh->subdir;
    session->subdir_path = fresh->subdir_path;
    session->client->has_subdir = session->subdir != NULL;
    fresh->subdir = subdir;
    fresh->subdir_path = subdir_path;
    session->life = fresh->identity.turn;
}

/* One session takes the other's place: the former one goes on, or the client has none here. */
static int find_former(struct handshake *shake)
{
    struct session *fresh = shake->session;
    if (client_is_glusterfs(fresh->client))
        return 0;
    graph_leave(shake->xl->graph); /* what the former connection has in flight may have to enter */
    int ret = sessions_succeed(shake->xl, fresh);
    struct session *session = ret < 0 ? NULL : sessions_claim(shake->xl, fresh);
    graph_enter(shake->xl->graph);
    if (ret < 0)
        return refuse(shake, ret, "requests of the mount's crashed process are still running");
    if (!session)
        return refuse(shake, -ESTALE, "this client already has a newer connection");
    if (session != fresh) {
        shake->is_resumed = resume(shake, session, fresh);
        session->client->trusted = fresh->client->trusted;
        memcpy(session->version, fresh->version, sizeof(fresh->version)); /* after a hand-over */
        session->uid = fresh->uid;
        session->pid = fresh->pid;
        session->rules = fresh->rules;
        session->rights = fresh->rights;
        free(session->confinement);
        session->confinement = TAKE(fresh->confinement);
        struct session_login former = session->login;
        session->login = fresh->login;
        fresh->login = former;
        if (!shake->is_resumed)
            begin_anew(session, fresh);
        if (session->silence == SILENT)
            xlator_client_back(session->export_, session->client);
        session_unref(fresh);
        shake->session = session;
    }
    if (session->client->gone)
        return refuse(shake, -ENOTCONN, "the brick is no longer exported");
    if (session->client->has_successor)
        return refuse(shake, -ESTALE, "another process has taken this mount over");
    struct server *server = shake->xl->state;
    count_add(&server->resumed, shake->is_resumed);
    char token[UUID_TEXT_SIZE];
    ret = dict_set_str(shake->out, BOOT_KEY, server->boot);
    if (ret == 0)
        ret = dict_set_str(shake->out, VERSION_KEY, MORTAR_VERSION);
    if (ret == 0)
        ret = dict_set_str(shake->out, RESUME_TOKEN_KEY,
                           gfid_format(&session->identity.token, token));
    if (ret == 0)
        ret = dict_set_uint(shake->out, CLOCK_KEY, env_now_ns());
    if (ret == 0)
        ret = cache_holders_announce(session, shake->out);
    if (ret == 0)
        ret = dict_set_uint(shake->out, MAPPING_MARKS_KEY, 1);
    if (ret == 0)
        ret = dict_set_str(shake->out, VOUCHING_KEY,
                           session_honours_vouching(session) ? "honoured" : "ignored");
    return ret < 0 ? ret : dict_set_str(shake->out, SESSION_KEY,
                                        shake->is_resumed ? "resumed" : "new");
}

static int check_epoch(struct handshake *shake, bool is_trusted)
{
    int64_t needed;
    int ret = epoch_check(shake->xl, shake->in, is_trusted, &needed);

    if (ret < 0)
        return refuse(shake, ret, "the volume's bricks have changed, and the client needs a volume "
                                  "file with option " TOPOLOGY_OPTION " %lld", (long long)needed);
    return 0;
}

static int shake_hands(struct handshake *shake)
{
    struct server *server = shake->xl->state;
    const char *brick = dict_get_str(shake->in, "remote-subvolume");
    const char *uid = dict_get_str(shake->in, "process-uuid");
    const char *fops = dict_get_str(shake->in, "fops-version");
    bool trusted = false;

    shake->rules = server->rules;
    if (rpc_conn_user(shake->req->conn))
        return refuse(shake, -EINVAL, "this connection has already completed a handshake");
    if (!brick)
        return refuse(shake, -EINVAL, "No remote-subvolume option specified");
    if (!uid)
        return refuse(shake, -EINVAL, "UUID not specified");
    if (!fops || strcmp(fops, FOPS_PROGRAM_TEXT) != 0)
        return refuse(shake, -EINVAL, "version mismatch: client(%s) - client-mgmt(none)",
                      fops ? fops : "none");
    if (check_key(shake) < 0)
        return -EACCES;
    if (peer_is_too_old(shake->in)) /* not EACCES, which would end a mount with all that it holds */
        return refuse(shake, -EPROTONOSUPPORT,
                      "the client runs Mortar before " PEER_RELEASE_MIN ", and the brick "
                      MORTAR_VERSION ": stop the client, upgrade it, and start it again. "
                      PEER_UPGRADE_RULE);
    struct xlator *export_ = server_export(shake->xl, brick);
    if (!export_)
        return refuse(shake, -ENOENT, "Brick not found");
    if (!server->child_is_up)
        return refuse(shake, -EAGAIN, "Not received child_up for this xlator");
    int ret = check_identity(shake, export_);
    if (ret == 0)
        ret = check_volume_id(shake, export_);
    if (ret == 0)
        ret = authenticate(shake, brick, &trusted);
    if (ret == 0)
        ret = follow_subdir(shake, export_, brick, &trusted);
    if (ret == 0 && standing_admit(export_, shake->in) < 0)
        ret = refuse(shake, -EAGAIN, "the brick serves GlusterFS once self-heal has filled it");
    if (ret == 0)
        ret = check_epoch(shake, trusted);
    if (ret == 0)
        ret = standing_announce_mount(export_, shake->out);
    if (ret == 0)
        ret = make_session(shake, export_, uid, trusted);
    if (ret == 0)
        ret = find_former(shake);
    return ret < 0 ? ret : epoch_join(shake->session, shake->is_resumed, shake->in);
}

/* --- replies --------------------------------------------------------------------------------- */
static int fill_reply(struct handshake *shake, int ret)
{
    struct server *server = shake->xl->state;
    int failed = 0;

    if (ret == 0)
        failed = dict_set_str(shake->out, "ERROR", "Success");
    if (failed == 0)
        failed = dict_set_str(shake->out, "process-uuid", shake->xl->graph->uuid);
    if (failed == 0)
        failed = dict_set_str(shake->out, "child_up", server->child_is_up ? "1" : "0");
    return failed < 0 ? failed : dict_set_str(shake->out, "clnt-lk-version", "0");
}

static void reply_result(struct rpc_request *req, int ret, const struct dict *dict)
{
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, ret < 0 ? (uint32_t)-1 : 0);
    writer_u32(w, ret < 0 ? (uint32_t)-ret : 0);
    dict_encode_legacy(w, dict);
    rpc_reply_send(req, NULL);
}

/* Without memory the client does without a bulk connection. */
static void issue_ticket(struct handshake *shake, struct session *session)
{
    struct bulk_store *store = &((struct server *)shake->xl->state)->bulk.store;
    char text[UUID_TEXT_SIZE];

    session->ticket = gfid_null;
    if (!dict_get(shake->in, BULK_TICKET_KEY))
        return;
    gfid_generate(&session->ticket);
    if (bulk_inbox_open(store, &session->ticket, shake->req->conn) == 0)
        (void)dict_set_str(shake->out, BULK_TICKET_KEY, gfid_format(&session->ticket, text));
}

/* From here on the session is the connection's. */
static void begin_serving(struct handshake *shake)
{
    struct session *session = TAKE(shake->session);
    struct rpc_conn *conn = shake->req->conn;

    count_add(&((struct server *)shake->xl->state)->sessions, 1);
    if (flood_admits(rpc_conn_peer(conn)))
        log_info(shake->xl, 0, "accepted client from %s (%s)%s", rpc_conn_peer(conn),
                 session->client->uid, shake->is_resumed ? ": session resumed" : "");
    issue_ticket(shake, session);
    if (!client_is_glusterfs(session->client))
        sessions_settle(shake->xl, session, conn);
    rpc_conn_set_user(conn, session);
}

/* It did not become the connection's. */
static void give_up_session(struct handshake *shake)
{
    struct session *session = TAKE(shake->session);

    if (session && session->is_claimed) {
        sessions_settle(shake->xl, session, NULL);
        return;
    }
    if (session)
        session_end(session);
    session_unref(session);
}

static void serve_setvolume(struct rpc_request *req)
{
    struct handshake shake = { .xl = rpc_server_arg(rpc_conn_server(req->conn)), .req = req };
    uint8_t *bytes;
    uint32_t count;
    int ret = reader_opaque(&req->body, SETVOLUME_BYTES_MAX, &bytes, &count);

    if (ret == 0)
        ret = dict_decode_legacy(bytes, count, &shake.in);
    if (ret < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    const char *directory = dict_get_str(shake.in, POOL_CHECK_KEY);
    if (directory) {
        struct keyring *keyring = &((struct server *)shake.xl->state)->keyring;
        ret = keyring_admit(keyring, req->conn, directory, &shake.rights) ? -EACCES : 0;
        reply_result(req, ret, NULL);
        dict_unref(shake.in);
        return;
    }
    shake.out = dict_new();
    graph_enter(shake.xl->graph); /* until the session is known: its export may not go before */
    ret = shake.out ? shake_hands(&shake) : -ENOMEM;
    int filled = fill_reply(&shake, ret);
    if (ret == 0)
        ret = filled;
    if (ret == 0 && !rpc_conn_is_open(req->conn))
        ret = -ENOTCONN; /* the client went while we looked; its end has passed */
    if (ret == 0 && rpc_conn_user(req->conn)) /* another handshake was faster while we looked */
        ret = refuse(&shake, -EINVAL, "this connection has already completed a handshake");
    if (ret == 0 && omission_admit(shake.session) < 0)
        ret = refuse(&shake, -EAGAIN, "the brick is sidelined, so it does not serve GlusterFS");
    if (ret == 0)
        begin_serving(&shake);
    graph_leave(shake.xl->graph);
    give_up_session(&shake);
    reply_result(req, ret, shake.out);
    dict_unref(shake.in);
    dict_unref(shake.out);
}

/* Old clients ask a server for their volfile (spec/volfile.md 4.1): the one that
 * client-volume-filename names, under any key. */
static ssize_t read_spec(const char *path, char *spec, size_t size)
{
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd < 0)
        return fd;
    struct iovec iov = { spec, size };
    return env_preadv(fd, &iov, 1, 0);
}

/* A copy: it may change while it is used. NULL: there is none. */
static char *spec_path(const struct xlator *xl)
{
    HOLD(&xl->graph->shown);
    const char *option = option_set_get(&xl->options, "client-volume-filename");

    return option ? strdup(option) : NULL;
}

static void serve_getspec(struct rpc_request *req)
{
    struct xlator *xl = rpc_server_arg(rpc_conn_server(req->conn));
    AUTO_FREE char *path = spec_path(xl);
    AUTO_FREE char *spec = calloc(1, SPEC_BYTES_MAX + 1);
    ssize_t ret = -ENOSYS;

    if (path && spec) {
        ret = read_spec(path, spec, SPEC_BYTES_MAX);
        if (ret < 0)
            log_error(xl, (int)ret, "cannot read client-volume-filename %s", path);
    }
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, ret < 0 ? (uint32_t)-1 : (uint32_t)strlen(spec));
    writer_u32(w, ret < 0 ? (uint32_t)-ret : 0);
    writer_str(w, ret < 0 ? "" : spec);
    writer_opaque(w, NULL, 0);
    rpc_reply_send(req, NULL);
}

static void serve_ping(struct rpc_request *req)
{
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    writer_opaque(w, NULL, 0);
    rpc_reply_send(req, NULL);
}

/* Nothing to a genuine client; one that can come back says so that it has asked again for all its
 * locks, or for those of its predecessors. */
static void serve_set_lk_ver(struct rpc_request *req)
{
    struct session *session = rpc_conn_user(req->conn);
    char *uid;
    uint32_t version = 0;
    int ret = reader_str(&req->body, 4096, &uid);

    if (ret == 0)
        ret = reader_u32(&req->body, &version);
    if (ret < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    if (session && session->client->generation && version == LINEAGE_SETTLED) {
        AUTO(session) heir = session_ref(session);
        sessions_end_predecessors(heir->server, heir);
    } else if (session && !client_is_glusterfs(session->client)) {
        AUTO(session) held = session_ref(session);
        held->epoch.is_reclaiming = false;
        xlator_client_reclaimed(held->export_, held->client);
    }
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    writer_u32(w, version);
    rpc_reply_send(req, NULL);
}

static void serve_null(struct rpc_request *req)
{
    (void)rpc_reply_begin(req);
    rpc_reply_send(req, NULL);
}

static const struct rpc_procedure procedures[] = {
    { .name = "NULL", .handler = serve_null },
    { .name = "SETVOLUME", .handler = serve_setvolume },
    { .name = "GETSPEC", .handler = serve_getspec },
    { .name = "PING", .handler = serve_ping, .flags = RPC_INLINE },
    { .name = "SET_LK_VER", .handler = serve_set_lk_ver },
};

const struct rpc_program server_handshake_program = {
    .number = 14398633,
    .version = 2,
    .name = "GlusterFS Handshake",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};
