/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/request.h"

#include "xlators/nfs/server/access/exports_file.h"
#include "xlators/nfs/server/reply_cache.h"

enum {
    GROUPS_CACHE_S = 300
};

static void groups_look_up(struct nfs_request *req)
{
    req->gids = gids_of(&req->server->gids, req->call.uid, GROUPS_CACHE_S * NS_PER_S);
    if (!req->gids)
        return; /* an unknown user keeps the groups that the client sent */
    req->call.groups = req->gids->list;
    req->call.group_count = req->gids->count;
}

static bool has_root_group(const struct rpc_cred *cred)
{
    for (uint32_t i = 0; i < cred->group_count; i++)
        if (cred->groups[i] == 0)
            return true;
    return cred->gid == 0;
}

int nfs_request_map_user(struct nfs_request *req)
{
    const struct nfs_rules *rules = req->rules;
    const struct rpc_cred *cred = req->cred;
    bool is_named = cred->flavor == RPC_AUTH_SYS;
    const bool squashes_root = rules->squashes_root || req->terms.squashes_root;
    const bool squashes_all = rules->squashes_all || req->terms.squashes_all;
    struct call *call = &req->call;

    if (!(is_named ? rules->allows_auth_unix : rules->allows_auth_null))
        return -EACCES;
    call->pid = NFS_PID;
    call->uid = req->terms.has_uid ? req->terms.anonymous_uid : rules->anonymous_uid;
    call->gid = req->terms.has_gid ? req->terms.anonymous_gid : rules->anonymous_gid;
    /* To system calls an ID of -1 means "unchanged", which on a brick is root. */
    if (!is_named || squashes_all || cred->uid == UINT32_MAX || cred->gid == UINT32_MAX)
        return 0;
    if (cred->uid != 0 || !squashes_root)
        call->uid = cred->uid;
    if (cred->gid != 0 || !squashes_root)
        call->gid = cred->gid;
    if (squashes_root && (cred->uid == 0 || has_root_group(cred)))
        return 0;
    call->groups = cred->groups;
    call->group_count = cred->group_count;
    if (req->server->looks_up_groups && call->uid != 0)
        groups_look_up(req);
    return 0;
}

struct call nfs_request_root_call(const struct nfs_request *req)
{
    bool squashes = req->rules->squashes_root || req->rules->squashes_all;
    return (struct call){ .pid = squashes ? PID_NO_ROOT_SQUASH : NFS_PID };
}

bool nfs_request_is_allowed(struct nfs_request *req)
{
    uint64_t cache_ns = (uint64_t)req->server->decision_s * NS_PER_S;
    uint32_t scope = req->handle.scope;

    if (req->server->has_exports_file && !nfs_exports_file_allows(req, &scope))
        return false;
    return (scope != 0 || req->server->exports_volumes) &&
           nfs_rules_allow(req->rules, req->peer, scope, cache_ns);
}

int nfs_request_resolve(struct nfs_request *req, const nfs_fh *fh)
{
    assert(!req->export);
    int ret = nfs_handle_parse(fh->data.data_val, fh->data.data_len, &req->handle);
    if (ret < 0)
        return ret;
    req->export = nfs_export_find(req->server, &req->handle.volume_id, NULL, &req->rules);
    if (!req->export)
        return -ESTALE;
    ret = nfs_handle_verify(&req->handle, req->export->key);
    if (ret < 0)
        return ret;
    if (!nfs_request_is_allowed(req))
        return -EACCES;
    if (req->rules->is_suspended && !req->needs_no_bricks)
        return -ENOTCONN;
    if (!req->needs_no_bricks)
        nfs_export_await(req->export);
    req->inode = nfs_inode(req, &req->handle.gfid);
    return req->inode ? nfs_request_map_user(req) : -ENOMEM;
}

void nfs_put_handle(struct nfs_request *req, const gfid_t *gfid)
{
    struct nfs_handle handle = req->handle;

    handle.gfid = *gfid;
    if (nfs_handle_sign(&handle, req->export->key) < 0)
        req->reply->failed = true;
    ENCODE(req->reply, nfs_fh, OPAQUE(&handle, sizeof(handle)));
}

static void run_cached(struct nfs_request *req, const struct nfs_program *program,
                       const struct nfs_procedure *procedure)
{
    struct nfs_server *server = req->server;
    struct nfs_reply_key key = {
        .xid = req->xid,
        .program = program->number,
        .procedure = req->procedure,
        .uid = req->cred->uid,
    };
    struct nfs_cached_reply *entry;
    size_t start = req->reply->used;

    address_host(req->peer, key.host);
    if (nfs_reply_cache_begin(server->replies, &key, req->body, req->reply, &entry))
        return;
    bool is_final = program->run(req, procedure) && writer_ok(req->reply);
    nfs_reply_cache_end(server->replies, entry, req->reply->data + start,
                        is_final ? req->reply->used - start : 0,
                        (uint64_t)server->cached_replies_max);
}

static void request_run(struct nfs_request *req, const struct nfs_program *program,
                        const struct nfs_procedure *procedure)
{
    if ((procedure->flags & NFS_CACHED) && req->server->caches_replies)
        run_cached(req, program, procedure);
    else
        program->run(req, procedure);
    inode_unref(req->inode);
    gids_unref(req->gids);
    nfs_rules_unref(req->rules);
    nfs_export_unref(req->export);
}

enum rpc_accept nfs_request_serve(struct nfs_request *req, const struct nfs_program *program)
{
    if ((program == &nlm_program && !req->server->has_nlm) ||
        (program == &nfsacl_program && !req->server->has_acl))
        return RPC_PROG_UNAVAIL;
    if (req->procedure >= program->count || !program->procedures[req->procedure].name)
        return RPC_PROC_UNAVAIL;

    const struct nfs_procedure *procedure = &program->procedures[req->procedure];
    struct reader body = req->body;
    memset(&req->args, 0, sizeof(req->args));
    int ret = procedure->codec ? nfs_decode(&body, procedure->codec, &req->args) : 0;
    if (ret == 0 && procedure->handler)
        request_run(req, program, procedure);
    if (procedure->codec)
        xdr_free(procedure->codec, &req->args);
    if (ret < 0)
        return RPC_GARBAGE_ARGS;
    return writer_ok(req->reply) ? RPC_SUCCESS : RPC_SYSTEM_ERR;
}
