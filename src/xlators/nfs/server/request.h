/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A request to any of the server's programs, independent of the transport that brought it. */
#pragma once

#include <netinet/in.h>

#include "graph/gate.h"
#include "rpc/cred.h"
#include "xlators/nfs/server/access/table.h"
#include "xlators/nfs/server/codec.h"
#include "xlators/nfs/server/exports.h"

/* Declares the reply of an operation, and frees it at the end of the block. */
#define REPLY(op) __attribute__((cleanup(op##_reply_fini))) struct op##_reply

enum {
    NFS_PID = 1
}; /* by which bricks know an NFS server */

union nfs_args {
    nfs_fh handle;
    nfs_text path;
    nfs_name name;
    nfs_mask_args mask;
    nfs_range_args range;
    nfs_setattr_args setattr;
    nfs_write_args write;
    nfs_create_args create;
    nfs_mkdir_args mkdir;
    nfs_symlink_args symlink;
    nfs_mknod_args mknod;
    nfs_rename_args rename;
    nfs_link_args link;
    nfs_readdir_args readdir;
    nfs_readdirplus_args readdirplus;
    nfs_setacl_args setacl;
    rquota_user_args user_quota;
    rquota_args quota;
    nlm_test_args test;
    nlm_lock_args lock;
    nlm_cancel_args cancel;
    nlm_unlock_args unlock;
    nlm_share_args share;
    nsm_change free_all;
    nsm_callback_args reboot;
};

struct nfs_request {
    /* From the transport. */
    struct nfs_server *server;
    const struct env_address *peer;
    struct rpc_conn *conn;                /* NULL over UDP */
    char local_address[INET6_ADDRSTRLEN]; /* of NLM: which the client called; "": unknown */
    struct nfs_address_lease *floating;   /* NULL: that is no floating address */
    const struct rpc_cred *cred;
    uint32_t xid, procedure;
    struct reader body;
    struct payload *data; /* of WRITE; then of READ's reply. NULL over UDP */
    struct writer *reply;

    union nfs_args args;
    bool needs_no_bricks; /* nfs_request_resolve neither waits for them nor refuses */

    /* From nfs_request_resolve. */
    struct nfs_export *export;
    struct nfs_rules *rules;
    struct nfs_terms terms;
    struct nfs_handle handle;
    struct inode *inode;
    struct gids *gids;
    struct call call;
};

static inline bool nfs_request_is_read_only(const struct nfs_request *req)
{
    return req->rules->is_read_only || req->terms.is_read_only;
}

enum nfs_procedure_flags {
    NFS_MODIFIES = 1,
    NFS_CACHED = 2, /* not idempotent: a retransmission gets the first reply */
};

typedef int nfs_handler_fn(struct nfs_request *req);

struct nfs_procedure {
    const char *name;        /* NULL: a hole in the table */
    nfs_handler_fn *handler; /* NULL: the reply is empty */
    xdrproc_t codec;         /* of the arguments, or NULL */
    unsigned flags;
    unsigned failure_words; /* optional attributes that follow an error's status */
};

struct nfs_program {
    const char *name;
    uint32_t number, version;
    const struct nfs_procedure *procedures;
    uint32_t count;
    /* Calls the handler and completes the reply. false: a retransmission should run again. */
    bool (*run)(struct nfs_request *req, const struct nfs_procedure *procedure);
};

extern const struct nfs_program nfs3_program, nfsacl_program, mount_program, nlm_program;
extern const struct nfs_program rquota1_program, rquota2_program;

/* Writes the reply's body if the result is RPC_SUCCESS. */
enum rpc_accept nfs_request_serve(struct nfs_request *req, const struct nfs_program *program);
/* Finds the export and the inode, admits the client and maps its user. -EBADMSG: a forged handle.
 * -ESTALE: the volume is not exported. -EACCES. -ENOTCONN: the volume is stopped. */
must_check int nfs_request_resolve(struct nfs_request *req, const nfs_fh *fh);
/* Whether the rules let the client use req->handle's scope. */
bool nfs_request_is_allowed(struct nfs_request *req);
/* Fills req->call from the credential, as the export's rules say. -EACCES. */
must_check int nfs_request_map_user(struct nfs_request *req);
/* mount.c: finds the export of a path that the client could mount. -ENOENT. -EACCES. */
must_check int nfs_mount_admit(struct nfs_request *req, const nfs_text *path);
/* For what the server does in its own name, after it has checked permissions itself. */
struct call nfs_request_root_call(const struct nfs_request *req) nowait;
/* Writes a handle for another file of the same export. */
void nfs_put_handle(struct nfs_request *req, const gfid_t *gfid) nowait;

/* Valid between graph_enter and graph_leave. */
static inline struct xlator *nfs_top(const struct nfs_request *req)
{
    return req->export->graph->top;
}

static inline struct inode *nfs_inode(const struct nfs_request *req, const gfid_t *gfid)
{
    return inode_get(req->export->graph->inodes, gfid);
}
