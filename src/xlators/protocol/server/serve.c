/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The fop program: a request becomes an operation on the exported translator and its answer a
 * reply. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

#include "fop/batch.h"
#include "fop/compressed.h"
#include "fop/file_users.h"
#include "fop/first_try.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "graph/gate.h"
#include "graph/ipc.h"
#include "graph/set_id.h"
#include "rpc/dict_wire.h"
#include "xlators/protocol/server/auth.h"
#include "xlators/protocol/server/internal_work.h"
#include "xlators/protocol/server/secure/confinement.h"
#include "xlators/protocol/server/secure/rights.h"
#include "xlators/protocol/server/session.h"
#include "xlators/protocol/server/trash_guard.h"

enum { FD_ANONYMOUS = -2, PROC_NULL = 0, PROC_RELEASE = 41, PROC_RELEASEDIR = 42 };
enum { SIZE_AT = 32 /* 16 gfid + 8 fd + 8 offset */, ENTRY_UNLOCK = 1 /* a command */ };

/* What a request holds while it runs. */
struct serving {
    struct session *session;
    struct rpc_request *req;
    enum fop op;
    struct call call;
    struct call_place place;
    struct gids *gids; /* the call's groups, where they are not the request's */
    struct fop_refs refs;
    struct inode *inodes[3];
    struct fd *fds[2];
    struct fd *opened;
    bool has_place; /* reserved in the table of fds */
    struct top_meter *meter; /* NULL: it was refused before it could count */
    uint64_t began_ns;       /* from top_meter_begin */
    union fop_args args;
    union fop_reply reply;
};

/* --- names of the wire to inodes and fds ----------------------------------------------------- */
static int resolve_inodes(struct serving *serving)
{
    struct session *session = serving->session;

    for (uint32_t i = 0; i < serving->refs.gfids; i++) {
        const gfid_t *gfid = &serving->refs.gfid[i];
        if (gfid_is_null(gfid))
            continue;
        if (session->subdir && gfid_is_root(gfid))
            gfid = &session->subdir->gfid;
        serving->inodes[i] = inode_get(session->server->graph->inodes, gfid);
        if (!serving->inodes[i])
            return -ENOMEM;
    }
    return 0;
}

/* What a file still serves whose locks went to others: its owner tidies up. */
static bool is_giving_back(const struct serving *serving)
{
    return serving->op == FOP_FLUSH ||
           (serving->op == FOP_LK && serving->args.lk.lock.type == RANGE_UNLOCK);
}

static int resolve_fd(struct serving *serving, uint32_t i)
{
    struct session *session = serving->session;
    const gfid_t *gfid = &serving->refs.fd_gfid[i];

    if (serving->refs.fd[i] != FD_ANONYMOUS) {
        serving->fds[i] = fdtable_get(&session->fds, serving->refs.fd[i]);
        if (!serving->fds[i])
            return -EBADF;
        return serving->fds[i]->is_void && !is_giving_back(serving) ? -EBADFD : 0;
    }
    if (gfid_is_null(gfid))
        return -EINVAL;
    if (session->subdir && gfid_is_root(gfid))
        gfid = &session->subdir->gfid;
    AUTO(inode) inode = inode_get(session->server->graph->inodes, gfid);
    serving->fds[i] = inode ? fd_anonymous(inode) : NULL;
    if (!serving->fds[i])
        return -ENOMEM;
    serving->fds[i]->client = session->client;
    return 0;
}

static void report_greed(struct session *session)
{
    if (fdtable_is_news(&session->fds))
        log_warn(session->server, 0, "client %s (%s) has %u files open and gets no more (EMFILE): "
                 "this process can have %u open at once, of which the clients of one host share a "
                 "quarter", session->client->address, session->client->uid, session->fds.files,
                 env_files_max());
}

/* A file that rebalance has open gets no leases. A client that follows a migration uses its pid
 * too, but says that it reopens an application's file. */
static int32_t opener_pid(const struct serving *serving)
{
    const bool follows = serving->op == FOP_OPEN && serving->call.pid == PID_REBALANCE &&
                         dict_get(serving->args.open.xdata, OPEN_AGAIN_KEY);

    return follows ? PID_NO_ROOT_SQUASH : serving->call.pid;
}

/* The fd that the operation is to open. */
static int make_fd(struct serving *serving, struct fd **at)
{
    uint32_t flags = 0;

    serving->has_place = fdtable_reserve(&serving->session->fds);
    if (!serving->has_place) {
        report_greed(serving->session);
        return -EMFILE;
    }
    if (serving->op == FOP_OPEN)
        flags = serving->args.open.flags;
    else if (serving->op == FOP_CREATE) {
        if (serving->args.create.flags == 0) /* NFS-Ganesha, which then writes */
            serving->args.create.flags = O_RDWR;
        flags = serving->args.create.flags;
    }
    struct inode *inode = serving->op == FOP_CREATE ? NULL : serving->inodes[0];
    *at = serving->opened = fd_new(inode, flags, opener_pid(serving));
    if (!*at)
        return -ENOMEM;
    (*at)->client = serving->session->client;
    (*at)->is_dir = serving->op == FOP_OPENDIR;
    (*at)->is_for_user = serving->call.uid != 0;
    (*at)->uid = serving->call.uid;
    int64_t opener;
    if (serving->op == FOP_OPEN && serving->call.pid == 0 && serving->call.uid == 0 &&
        dict_get_int(serving->args.open.xdata, OPEN_AGAIN_KEY, &opener) == 0)
        opener_unpack(opener, &(*at)->uid, &(*at)->pid);
    return 0;
}

/* The door's checks, which nothing behind it repeats: an operation that needs an inode has one,
 * names are names, offsets are offsets. */
static int check_name(const char *name)
{
    if (!name || name[0] == '\0')
        return -EINVAL;
    if (strchr(name, '/'))
        return -EPERM; /* as the genuine brick answers */
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return -EEXIST;
    return strlen(name) > 255 ? -ENAMETOOLONG : 0;
}

static int check_entry(const struct serving *serving)
{
    const union fop_args *args = &serving->args;
    int ret = 0;

    switch (serving->op) {
    case FOP_LOOKUP:
        if (!args->lookup.name[0])
            return args->lookup.inode ? 0 : -EINVAL;
        if (!args->lookup.parent)
            return -EINVAL;
        if (strchr(args->lookup.name, '/'))
            return -EPERM;
        return strlen(args->lookup.name) > 255 ? -ENAMETOOLONG : 0;
    case FOP_RENAME:
        ret = check_name(args->rename.oldname);
        return ret < 0 ? ret : check_name(args->rename.newname);
    case FOP_LINK:
        return check_name(args->link.newname);
    default:
        return check_name(fop_subject_name(serving->op, args));
    }
}

static int check_range(uint64_t offset, uint64_t size)
{
    uint64_t end;
    return ckd_add(&end, offset, size) || end > INT64_MAX ? -EINVAL : 0;
}

static int check_data(const struct serving *serving)
{
    const union fop_args *args = &serving->args;
    int ret;

    switch (serving->op) {
    case FOP_READV:
        return check_range(args->readv.offset, args->readv.size);
    case FOP_WRITEV:
        if (payload_is_compressed(args->writev.xdata)) {
            log_warn(serving->session->server, 0, "client %s sends compressed data, which is "
                     "refused: mount it again from a server that runs Mortar",
                     serving->session->client->address);
            return -EOPNOTSUPP;
        }
        if (args->writev.offset == BATCH_OFFSET && !client_is_glusterfs(serving->session->client))
            return 0; /* its stage checks each write */
        return check_range(args->writev.offset, args->writev.payload.bytes);
    case FOP_FALLOCATE:
        return check_range(args->fallocate.offset, args->fallocate.size);
    case FOP_DISCARD:
        return check_range(args->discard.offset, args->discard.size);
    case FOP_ZEROFILL:
        return check_range(args->zerofill.offset, args->zerofill.size);
    case FOP_RCHECKSUM:
        return check_range(args->rchecksum.offset, args->rchecksum.size);
    case FOP_TRUNCATE:
        return check_range(args->truncate.offset, 0);
    case FOP_FTRUNCATE:
        return check_range(args->ftruncate.offset, 0);
    case FOP_COPY_FILE_RANGE:
        ret = check_range(args->copy_file_range.in_offset, args->copy_file_range.size);
        return ret < 0 ? ret : check_range(args->copy_file_range.out_offset,
                                           args->copy_file_range.size);
    default:
        return 0;
    }
}

static int check(const struct serving *serving)
{
    if (serving->op == FOP_IPC && ipc_is_internal(serving->args.ipc.op))
        return -EOPNOTSUPP; /* translators of the brick among themselves */
    if (serving->op != FOP_LOOKUP && serving->op != FOP_IPC)
        for (uint32_t i = 0; i < serving->refs.gfids; i++)
            if (!serving->inodes[i])
                return -EINVAL;
    if (fop_info[serving->op].class_ == CLASS_ENTRY)
        return check_entry(serving);
    return check_data(serving);
}

/* --- a subdirectory mount: its directory is the client's root -------------------------------- */
static bool is_subdir(const struct session *session, const struct inode *inode)
{
    return session->subdir && inode && gfid_equal(&inode->gfid, &session->subdir->gfid);
}

/* ".." of the root is the root: above the brick's lies its host. */
static void stay_inside(struct serving *serving)
{
    struct lookup_args *in = &serving->args.lookup;

    if (serving->op == FOP_LOOKUP && in->name && strcmp(in->name, "..") == 0 &&
        (gfid_is_root(&in->parent->gfid) || is_subdir(serving->session, in->parent))) {
        in->inode = in->parent;
        in->parent = NULL;
        in->name = "";
    }
}

/* A name fence carries a directory's gfid in the request's xdata. */
static int map_name_fence(struct serving *serving)
{
    struct dict *xdata = *fop_args_xdata(serving->op, &serving->args);
    const struct dict_value *fence = dict_get(xdata, NAME_FENCE_KEY);
    uint8_t value[sizeof(gfid_t) + sizeof(serving->call.owner.data)];

    if (!fence || !fence->data || fence->bytes < sizeof(gfid_t) || fence->bytes > sizeof(value) ||
        memcmp(fence->data, &gfid_root, sizeof(gfid_t)) != 0)
        return 0;
    memcpy(value, fence->data, fence->bytes);
    memcpy(value, &serving->session->subdir->gfid, sizeof(gfid_t));
    return dict_set_bytes(xdata, NAME_FENCE_KEY, value, fence->bytes);
}

static int resolve(struct serving *serving)
{
    struct fd **at = fop_new_fd(serving->op, &serving->args);
    int ret = resolve_inodes(serving);

    for (uint32_t i = 0; i < serving->refs.fds && ret == 0; i++)
        ret = resolve_fd(serving, i);
    if (ret == 0 && at)
        ret = make_fd(serving, at);
    fop_bind(serving->op, &serving->args, serving->inodes, serving->fds);
    if (ret == 0)
        ret = check(serving);
    if (ret == 0)
        stay_inside(serving);
    if (ret == 0 && serving->session->subdir)
        ret = map_name_fence(serving);
    return ret;
}

static void show_as_root(struct iatt *iatt, void *arg)
{
    const struct session *session = arg;
    if (gfid_equal(&iatt->gfid, &session->subdir->gfid)) {
        iatt->gfid = gfid_root;
        iatt->ino = 1;
    } else if (gfid_is_root(&iatt->gfid)) { /* ".." of /.shard would pass for the mount's root */
        *iatt = (struct iatt){ 0 };
    }
}

/* What the disk says of ".." is outside; an entry without attributes is looked up. */
static void hide_parent(struct dirents *entries)
{
    const struct dirent_entry *self = NULL;

    for (struct dirent_entry *e = entries->first; e; e = e->next) {
        if (strcmp(e->name, ".") == 0)
            self = e;
        if (strcmp(e->name, "..") == 0) {
            *e->stat = self ? *self->stat : (struct iatt){ 0 };
            dict_unref(e->dict); /* a client would cache these xattrs as its root's */
            e->dict = self && self->dict ? dict_ref(self->dict) : NULL;
            e->ino = 1;
        }
    }
}

static void map_reply(struct serving *serving)
{
    struct session *session = serving->session;

    if (!session->subdir)
        return;
    if (session->confinement)
        confinement_note_reply(session, serving->op, &serving->args, &serving->reply);
    if (serving->op == FOP_READDIRP && is_subdir(session, serving->args.readdirp.fd->inode))
        hide_parent(&serving->reply.readdirp.entries);
    fop_reply_each_iatt(serving->op, &serving->reply, show_as_root, session);
}

/* --- one request ----------------------------------------------------------------------------- */
static void serving_fini(struct serving *serving)
{
    for (int i = 0; i < 3; i++)
        inode_unref(serving->inodes[i]);
    for (int i = 0; i < 2; i++)
        fd_unref(serving->fds[i]);
    fd_unref(serving->opened);
    if (serving->has_place)
        fdtable_unreserve(&serving->session->fds);
    fop_args_fini(serving->op, &serving->args);
    gids_unref(serving->gids);
    session_unref(serving->session);
}

/* An fd that was opened gets its number; it ends with the session when nobody releases it. */
static int keep_fd(struct serving *serving)
{
    int64_t number = fdtable_add(&serving->session->fds, serving->opened);
    if (number < 0)
        return (int)number;
    serving->opened = NULL;
    switch (serving->op) {
    case FOP_OPEN:
        serving->reply.open.fd = number;
        break;
    case FOP_OPENDIR:
        serving->reply.opendir.fd = number;
        break;
    default:
        serving->reply.create.fd = number;
        break;
    }
    return 0;
}

static void meter_count(const struct serving *serving, int ret)
{
    if (serving->meter && top_meter_is_on(serving->meter))
        top_meter_count(serving->meter, &(struct top_request){ &serving->call, serving->op,
                                                               &serving->args, serving->began_ns,
                                                               ret });
}

static void answer(struct rpc_request *req, struct serving *serving, int ret)
{
    meter_count(serving, ret);
    if (ret >= 0)
        map_reply(serving);
    fop_encode_reply(serving->op, ret, &serving->reply, rpc_reply_begin(req));
    rpc_reply_send(req, ret < 0 ? NULL : fop_reply_payload(serving->op, &serving->reply));
    fop_reply_fini(serving->op, &serving->reply);
}

static void leave_place(struct call_place *place)
{
    rpc_request_step_aside(container_of(place, struct serving, place)->req);
}

/* Root may do everything anyway. */
static void groups_manage(struct serving *serving)
{
    struct server *server = serving->session->server->state;
    struct call *call = &serving->call;
    uint64_t lifetime_ns = (uint64_t)server->gid_timeout_s * NS_PER_S;

    if (!server->manage_gids || call->uid == 0)
        return;
    if (!gids_find(&server->gids, call->uid, lifetime_ns, &serving->gids)) {
        call_step_aside(call); /* a slow name service holds up nobody else */
        serving->gids = gids_of(&server->gids, call->uid, lifetime_ns);
    }
    call->groups = serving->gids ? serving->gids->list : NULL;
    call->group_count = serving->gids ? serving->gids->count : 0;
}

/* The rules have changed since the client was accepted: they count for it, too. */
static int rights_renew(struct serving *serving, struct rpc_request *req)
{
    struct session *session = serving->session;
    struct server *server = session->server->state;
    uint32_t rules = server->rules;
    const struct auth_request request = {
        .brick = session->brick,
        .subdir = session->subdir_path ? session->subdir_path : "/",
        .peer = rpc_conn_address(req->conn),
        .tls_name = rpc_conn_tls_name(req->conn),
        .allow_insecure = server->allow_insecure,
        .has_key = keyring_knows(&server->keyring, req->conn),
    };

    if (session->rules == rules || (!server->dynamic_auth && !session->login.is_revoked))
        return 0;
    if (session->unresolved_rules == rules && env_now_ns() < session->resolve_again_ns)
        return 0;
    const enum auth_answer answer = auth_stays(session->server, &request, session->client->trusted);
    if (answer == AUTH_UNRESOLVED && !session->login.is_revoked) { /* it stays for now */
        session->resolve_again_ns = env_now_ns() + NS_PER_S;
        session->unresolved_rules = rules;
        return 0;
    }
    if (answer != AUTH_ACCEPT) {
        if (rpc_conn_is_open(req->conn))
            log_info(session->server, 0, "client %s may no longer use %s",
                     rpc_conn_peer(req->conn), request.brick);
        rpc_conn_close(req->conn);
        return -EACCES;
    }
    if (!session->login.user || session->login.rules == rules) /* else it changed meanwhile */
        session->rules = rules;
    return 0;
}

/* For a client of a secured pool. Its numbered descriptors were checked when it opened them. */
static int check_grant(struct serving *serving)
{
    struct session *session = serving->session;
    const enum fop op = serving->op;
    int ret = rights_check(&session->rights, op, &serving->args);

    if (!session->confinement)
        return ret;
    for (uint32_t i = 0; i < serving->refs.gfids && ret == 0; i++)
        if (serving->inodes[i])
            ret = confinement_check_inode(session, serving->inodes[i], op, &serving->args);
    for (uint32_t i = 0; i < serving->refs.fds && ret == 0; i++)
        if (serving->fds[i]->anonymous)
            ret = confinement_check_inode(session, serving->fds[i]->inode, op, &serving->args);
    return ret ?: confinement_check_request(session, op, &serving->args);
}

/* The wire has it among the extra data. */
static void take_lease_id(struct serving *serving)
{
    struct dict **xdata = fop_args_xdata(serving->op, &serving->args);
    const struct dict_value *id = xdata ? dict_get(*xdata, "lease-id") : NULL;

    if (id && id->data && id->bytes == LEASE_ID_BYTES)
        memcpy(serving->call.lease_id, id->data, LEASE_ID_BYTES);
}

/* A change that depends on a lock elsewhere may have waited in the network until that has ended. */
static int check_arrival(struct serving *serving)
{
    struct dict **xdata = fop_args_xdata(serving->op, &serving->args);
    int64_t before_ns;

    if (!xdata || dict_get_int(*xdata, ARRIVE_BEFORE_KEY, &before_ns) < 0)
        return 0;
    dict_remove(*xdata, ARRIVE_BEFORE_KEY); /* it means nothing to the bricks behind a proxy */
    return (int64_t)env_now_ns() < before_ns ? 0 : -ETIME;
}

/* false: it was refused. Else *ret_result is what is wrong with it, or 0. */
static bool serving_init(struct serving *serving, struct rpc_request *req, int *ret_result)
{
    struct session *session = rpc_conn_user(req->conn);

    memset(serving, 0, offsetof(struct serving, args));
    serving->op = fop_of_procedure(req->procedure);
    if (!session || serving->op == FOP_COUNT) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS); /* before a handshake nothing is served */
        return false;
    }
    int ret = fop_decode_args(serving->op, &req->body, &req->payload, &serving->args,
                              &serving->refs);
    if (ret < 0) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return false;
    }
    serving->session = session_ref(session);
    memset(&serving->reply, 0, fop_info[serving->op].reply_size);
    bool is_squashed = session_call(session, req, &serving->call);
    serving->req = req;
    serving->place.leave = leave_place;
    serving->call.place = &serving->place;
    take_lease_id(serving);
    count_add(&((struct server *)session->server->state)->requests, 1);
    /* first of what may wait: a RELEASE that follows at once may not overtake it */
    *ret_result = resolve(serving);
    if (*ret_result == 0) {
        serving->meter = &((struct server *)session->server->state)->top;
        serving->began_ns = top_meter_begin(serving->meter);
    }
    if (*ret_result == 0)
        *ret_result = rights_renew(serving, req);
    if (*ret_result == 0 && session->rights.is_client)
        *ret_result = check_grant(serving);
    if (*ret_result == 0 && is_squashed && req->cred.uid == 0 &&
        internal_work_keeps_shards(serving->op, &serving->args))
        serving->call.uid = serving->call.gid = 0;
    if (*ret_result == 0 && is_squashed && serving->op == FOP_ACCESS &&
        !session->rights.is_read_only)
        internal_work_repair(&serving->args.access);
    if (*ret_result == 0 && is_squashed && serving->call.uid != 0 && serving->op == FOP_ACCESS &&
        dict_get(serving->args.access.xdata, UNSQUASHED_KEY))
        *ret_result = -EACCES;
    if (*ret_result == 0)
        *ret_result = trash_guard_check(&serving->call, serving->op, &serving->args);
    if (*ret_result == 0 && !is_squashed)
        groups_manage(serving);
    if (*ret_result == 0)
        *ret_result = check_arrival(serving);
    return true;
}

static int serving_call(struct serving *serving)
{
    if (serving->op == FOP_READV)
        return server_bulk_read(serving->session, serving->req->conn, &serving->call,
                                &serving->args.readv, &serving->reply.readv);
    if (serving->op == FOP_WRITEV)
        return server_bulk_write(serving->session, &serving->call, &serving->args.writev,
                                 &serving->reply.writev);
    if (serving->op == FOP_INODELK && dict_get(serving->args.inodelk.xdata, CLOCK_KEY)) {
        struct dict *clock = serving->reply.inodelk.xdata = dict_new();
        return clock ? dict_set_uint(clock, CLOCK_KEY, env_now_ns()) : -ENOMEM;
    }
    return busy_time_call(serving->session, &serving->call, serving->op, &serving->args,
                          &serving->reply);
}

/* --- what was done and is asked for again ----------------------------------------------------- */
static void fill_iatt(struct iatt *iatt, void *stat)
{
    *iatt = *(const struct iatt *)stat;
}

static struct inode *changed_inode(const struct serving *serving)
{
    struct fd *fd = serving->op == FOP_COPY_FILE_RANGE
                        ? serving->args.copy_file_range.out
                        : fop_subject_fd(serving->op, &serving->args);
    return fd ? fd->inode : fop_subject(serving->op, &serving->args);
}

/* The result of then; the attributes are those of now, or of a file that has gone since. */
static int answer_again(struct serving *serving, int result)
{
    struct session *session = serving->session;
    const struct stat_args in = { .inode = changed_inode(serving) };
    struct stat_reply out = {};

    if (result < 0)
        return result;
    if (graph_call(session->server->graph, &session->export_, &serving->call, FOP_STAT, &in,
                   &out) < 0)
        out.stat = (struct iatt){ .gfid = in.inode->gfid,
                                  .mode = in.inode->type ? in.inode->type : S_IFREG };
    fop_reply_each_iatt(serving->op, &serving->reply, fill_iatt, &out.stat);
    stat_reply_fini(&out);
    return result;
}

/* Whether the name still is the file's that the request made. */
static bool is_still_there(struct serving *serving)
{
    struct session *session = serving->session;
    const struct create_args *create = &serving->args.create;
    const struct lookup_args in = { .parent = create->parent, .name = create->name };
    struct lookup_reply out = {};
    gfid_t gfid;

    bool is_there = dict_get_gfid(create->xdata, "gfid-req", &gfid) == 0 &&
                    graph_call(session->server->graph, &session->export_, &serving->call,
                               FOP_LOOKUP, &in, &out) >= 0 &&
                    gfid_equal(&gfid, &out.stat.gfid);
    lookup_reply_fini(&out);
    return is_there;
}

/* The file was emptied then, and is to be opened now. */
static void keep_contents(struct serving *serving)
{
    if (serving->op == FOP_OPEN)
        serving->args.open.flags &= ~(uint32_t)O_TRUNC;
    else if (is_still_there(serving))
        serving->args.create.flags &= ~(uint32_t)O_TRUNC;
}

static int serving_call_once(struct serving *serving, uint32_t xid)
{
    struct answers *answers = &serving->session->answers;
    struct dict **xdata = fop_args_xdata(serving->op, &serving->args);
    int64_t first = xid;
    int result;

    if (*xdata && dict_get_int(*xdata, FIRST_TRY_KEY, &first) == 0 &&
        answers_find(answers, (uint32_t)first, &result)) {
        if (serving->op != FOP_OPEN && serving->op != FOP_CREATE)
            return answer_again(serving, result);
        if (result >= 0)
            keep_contents(serving);
    }
    result = stage_next(STAGE_REPLY_CACHE, serving->session, &serving->call, serving->op,
                        &serving->args, &serving->reply);
    if (result != -FOP_OUTDATED)
        answers_add(answers, (uint32_t)first, result);
    return result;
}

int reply_cache_stage(struct session *session, struct call *call, enum fop op, const void *args,
                      void *reply)
{
    struct serving *serving = container_of(call, struct serving, call);

    assert(args == &serving->args); /* no earlier stage issues operations of its own */
    return is_remembered(op, args) ? serving_call_once(serving, serving->req->xid)
                                   : stage_next(STAGE_REPLY_CACHE, session, call, op, args, reply);
}

static void serve_fop(struct rpc_request *req)
{
    struct serving serving;
    int ret;

    if (!serving_init(&serving, req, &ret))
        return;
    if (ret >= 0)
        ret = serving_call(&serving);
    if (ret >= 0 && serving.opened) {
        int kept = keep_fd(&serving);
        ret = kept < 0 ? kept : ret;
    }
    answer(req, &serving, ret);
    serving_fini(&serving);
}

/* --- locks: who waits for one holds no fiber -------------------------------------------------- */
struct locking {
    struct later later;
    struct serving serving;
};

static void locking_end(struct later *later, int ret)
{
    struct locking *locking = container_of(later, struct locking, later);
    struct rpc_request *req = later->req;

    answer(req, &locking->serving, ret);
    later_end(later);
    serving_fini(&locking->serving);
    free(locking);
    rpc_request_drop(req);
}

static void locking_count(struct later *later)
{
    meter_count(&container_of(later, struct locking, later)->serving, -FOP_LATER);
}

void serve_count_waiting(struct xlator *xl)
{
    later_each(((struct server *)xl->state)->later, locking_count);
}

/* Who only unlocks has nothing that others wait for, and need not be heard. */
static void note_lock(const struct serving *serving)
{
    struct session *session = serving->session;

    if (serving->op == FOP_LK && serving->args.lk.lock.type != RANGE_UNLOCK && !session->has_locked)
        sessions_watch(session->server, session);
    if (serving->op != FOP_LK)
        sessions_watch_internal(session->server, session);
}

/* Clients go on without a brick whose disk hangs. A heal would hang on it too, and keep the file
 * locked on the other bricks meanwhile. */
static bool would_stall_heal(const struct serving *serving)
{
    const struct session *session = serving->session;
    const bool takes_lock =
        (serving->op == FOP_INODELK && serving->args.inodelk.type != RANGE_UNLOCK) ||
        (serving->op == FOP_ENTRYLK && serving->args.entrylk.cmd != ENTRY_UNLOCK);

    return takes_lock && strcmp(session->client->kind, "glustershd") == 0 &&
           !client_is_glusterfs(session->client) &&
           sessions_are_stuck(session->server, session->export_);
}

static void serve_lock(struct rpc_request *req)
{
    struct locking *locking = malloc(sizeof(*locking));
    int ret;

    if (!locking) {
        rpc_reply_error(req, RPC_SYSTEM_ERR);
        return;
    }
    if (!serving_init(&locking->serving, req, &ret)) {
        free(locking);
        return;
    }
    struct server *server = locking->serving.session->server->state;
    note_lock(&locking->serving);
    if (ret >= 0 && would_stall_heal(&locking->serving))
        ret = -ETIME;
    rpc_request_keep(req);
    later_begin(&locking->later, server->later, req, locking_end);
    locking->serving.call.later = &locking->later.call;
    locking->serving.call.cancel = &locking->later.cancel;
    if (ret >= 0)
        ret = serving_call(&locking->serving);
    if (!later_keeps(&locking->later, &ret))
        locking_end(&locking->later, ret);
}

/* A lock that would have to wait, and too many do. */
void serve_refused(struct rpc_request *req)
{
    union fop_reply reply;
    enum fop op = fop_of_procedure(req->procedure);

    memset(&reply, 0, fop_info[op].reply_size);
    fop_encode_reply(op, -ENOLCK, &reply, rpc_reply_begin(req));
    rpc_reply_send(req, NULL);
}

/* --- what is no operation -------------------------------------------------------------------- */
static void serve_null(struct rpc_request *req)
{
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    writer_u32(w, 0);
    rpc_reply_send(req, NULL);
}

/* The number goes at once; the fd ends when the requests that use it have. */
static void serve_release(struct rpc_request *req)
{
    struct session *session = rpc_conn_user(req->conn);
    gfid_t gfid;
    int64_t number;
    struct dict *xdata = NULL;
    int ret = reader_gfid(&req->body, &gfid);

    if (ret == 0)
        ret = reader_i64(&req->body, &number);
    if (ret == 0)
        ret = dict_decode(&req->body, &xdata);
    dict_unref(xdata);
    if (ret < 0 || !session) {
        rpc_reply_error(req, RPC_GARBAGE_ARGS);
        return;
    }
    AUTO(session) held = session_ref(session);
    fd_unref(fdtable_take(&held->fds, number)); /* an unknown number is fine (spec/wire.md 4.1) */
    struct writer *w = rpc_reply_begin(req);
    writer_u32(w, 0);
    writer_u32(w, 0);
    dict_encode(w, NULL);
    rpc_reply_send(req, NULL);
}

/* COMPOUND (49) ended with 7.0; PUT is not served by 10.x bricks; NAMELINK neither, here. */
#define FOP(procedure_, name_, ...)                                                                \
    [procedure_] = { .name = name_, .handler = serve_fop, ##__VA_ARGS__ }
/* Where the type or the command is, and the one that unlocks. */
#define LOCK(procedure_, name_, at_, word_)                                                        \
    [procedure_] = { .name = name_, .handler = serve_lock, .flags = RPC_BLOCKING,                  \
                     .gives_back_at = at_, .gives_back_if = word_ }

static const struct rpc_procedure procedures[] = {
    [PROC_NULL] = { .name = "NULL", .handler = serve_null },
    FOP(1, "STAT"), FOP(2, "READLINK"), FOP(3, "MKNOD"), FOP(4, "MKDIR"), FOP(5, "UNLINK"),
    FOP(6, "RMDIR"), FOP(7, "SYMLINK"), FOP(8, "RENAME"), FOP(9, "LINK"), FOP(10, "TRUNCATE"),
    FOP(11, "OPEN"), FOP(12, "READ", .reply_size_at = SIZE_AT),
    /* payload: 16 gfid + 8 fd + 8 offset + 4 size + 4 flag + 12 of the dict's head */
    FOP(13, "WRITE", .payload_fixed = 52, .payload_size_at = 40),
    FOP(14, "STATFS"), FOP(15, "FLUSH", .flags = RPC_GIVES_BACK), FOP(16, "FSYNC"),
    FOP(17, "SETXATTR"),
    FOP(18, "GETXATTR"), FOP(19, "REMOVEXATTR"), FOP(20, "OPENDIR"), FOP(21, "FSYNCDIR"),
    FOP(22, "ACCESS"), FOP(23, "CREATE"), FOP(24, "FTRUNCATE"), FOP(25, "FSTAT"),
    LOCK(26, "LK", 28, RANGE_UNLOCK), FOP(27, "LOOKUP"),
    FOP(28, "READDIR", .reply_size_at = SIZE_AT),
    LOCK(29, "INODELK", 20, RANGE_UNLOCK), LOCK(30, "FINODELK", 28, RANGE_UNLOCK),
    LOCK(31, "ENTRYLK", 16, ENTRY_UNLOCK), LOCK(32, "FENTRYLK", 24, ENTRY_UNLOCK),
    FOP(33, "XATTROP"), FOP(34, "FXATTROP"), FOP(35, "FGETXATTR"), FOP(36, "FSETXATTR"),
    FOP(37, "RCHECKSUM"), FOP(38, "SETATTR"), FOP(39, "FSETATTR"),
    FOP(40, "READDIRP", .reply_size_at = SIZE_AT),
    [PROC_RELEASE] = { .name = "RELEASE", .handler = serve_release,
                       .flags = RPC_GIVES_BACK | RPC_LINGERS },
    [PROC_RELEASEDIR] = { .name = "RELEASEDIR", .handler = serve_release,
                          .flags = RPC_GIVES_BACK | RPC_LINGERS },
    FOP(43, "FREMOVEXATTR"), FOP(44, "FALLOCATE"), FOP(45, "DISCARD"), FOP(46, "ZEROFILL"),
    FOP(47, "IPC"), FOP(48, "SEEK"), FOP(49, "COMPOUND"),
    FOP(50, "LEASE", .gives_back_at = 16, .gives_back_if = LEASE_UNLOCK),
    FOP(51, "GETACTIVELK"), FOP(52, "SETACTIVELK"), FOP(53, "ICREATE"), FOP(54, "NAMELINK"),
    FOP(56, "COPY_FILE_RANGE"),
};

const struct rpc_program server_fop_program = {
    .number = 1298437,
    .version = 400,
    .name = "GlusterFS 4.x v1",
    .procedures = procedures,
    .count = ARRAY_SIZE(procedures),
};
