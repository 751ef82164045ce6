/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/nfs3.h"

enum {
    NFS3_IO = 5,
    NFS3_JUKEBOX = 10008
}; /* JUKEBOX: the client retries after a pause */

enum {
    RECLAIM_POLL_MS = 20,
    RECLAIM_POLLS = 75
};

uint32_t nfs3_status(int ret)
{
    static const uint16_t statuses[] = {
        [EPERM] = 1,
        [ENOENT] = 2,
        [ENXIO] = 6,
        [EACCES] = 13,
        [EEXIST] = 17,
        [EXDEV] = 18,
        [ENODEV] = 19,
        [ENOTDIR] = 20,
        [EISDIR] = 21,
        [EINVAL] = 22,
        [EFBIG] = 27,
        [E2BIG] = 27,
        [ENOSPC] = 28,
        [EROFS] = 30,
        [EMLINK] = 31,
        [ENAMETOOLONG] = 63,
        [ENOTEMPTY] = 66,
        [EDQUOT] = 69,
        [ESTALE] = 70,
        [EBADMSG] = 10001,
        [EOPNOTSUPP] = 10004,
        [ENOTCONN] = NFS3_JUKEBOX,
        [EAGAIN] = NFS3_JUKEBOX,
        [ENOMEM] = NFS3_JUKEBOX,
        [ETIMEDOUT] = NFS3_JUKEBOX,
        [EMFILE] = NFS3_JUKEBOX,
        [EBADFD] = NFS3_JUKEBOX,
    };
    uint32_t error = (uint32_t)-ret;

    assert(ret < 0);
    if (error >= NFS3_NOT_SYNC)
        return error;
    return error < ARRAY_SIZE(statuses) && statuses[error] ? statuses[error] : NFS3_IO;
}

static int handler_call(struct nfs_request *req, const struct nfs_procedure *procedure)
{
    int ret = nfs_request_resolve(req, &req->args.handle);
    if (ret < 0)
        return ret;
    if ((procedure->flags & NFS_MODIFIES) && nfs_request_is_read_only(req))
        return -EROFS;
    const bool is_io = req->procedure == NFS3_READ || req->procedure == NFS3_WRITE;
    for (unsigned polls = 0;; polls++) {
        graph_enter(req->export->graph);
        ret = procedure->handler(req);
        graph_leave(req->export->graph);
        if (ret != -EAGAIN || !req->floating || !is_io || polls == RECLAIM_POLLS)
            return ret;
        /* The client is reclaiming its locks. After JUKEBOX, Linux would pause for 5 s. */
        env_sleep(RECLAIM_POLL_MS * NS_PER_MS);
    }
}

bool nfs3_run(struct nfs_request *req, const struct nfs_procedure *procedure)
{
    size_t start = req->reply->used;

    writer_u32(req->reply, 0);
    int ret = handler_call(req, procedure);
    if (ret >= 0)
        return true;
    uint32_t status = nfs3_status(ret);
    log_debug(req->server->xl, 0, "%s fails with status %u (%d)", procedure->name, status, ret);
    req->reply->used = start;
    writer_u32(req->reply, status);
    for (unsigned i = 0; i < procedure->failure_words; i++)
        writer_u32(req->reply, false);
    return status != NFS3_JUKEBOX;
}

enum {
    CHANGE = NFS_MODIFIES | NFS_CACHED
};

static const struct nfs_procedure procedures[] = {
    [0] = { .name = "NULL" },
    [1] = { "GETATTR", nfs3_getattr, CODEC(nfs_fh), 0, 0 },
    [2] = { "SETATTR", nfs3_setattr, CODEC(nfs_setattr_args), CHANGE, 2 },
    [3] = { "LOOKUP", nfs3_lookup, CODEC(nfs_name), 0, 1 },
    [4] = { "ACCESS", nfs3_access, CODEC(nfs_mask_args), 0, 1 },
    [5] = { "READLINK", nfs3_readlink, CODEC(nfs_fh), 0, 1 },
    [NFS3_READ] = { "READ", nfs3_read, CODEC(nfs_range_args), 0, 1 },
    [NFS3_WRITE] = { "WRITE", nfs3_write, CODEC(nfs_write_args), NFS_MODIFIES, 2 },
    [8] = { "CREATE", nfs3_create, CODEC(nfs_create_args), CHANGE, 2 },
    [9] = { "MKDIR", nfs3_mkdir, CODEC(nfs_mkdir_args), CHANGE, 2 },
    [10] = { "SYMLINK", nfs3_symlink, CODEC(nfs_symlink_args), CHANGE, 2 },
    [11] = { "MKNOD", nfs3_mknod, CODEC(nfs_mknod_args), CHANGE, 2 },
    [12] = { "REMOVE", nfs3_remove, CODEC(nfs_name), CHANGE, 2 },
    [13] = { "RMDIR", nfs3_rmdir, CODEC(nfs_name), CHANGE, 2 },
    [14] = { "RENAME", nfs3_rename, CODEC(nfs_rename_args), CHANGE, 4 },
    [15] = { "LINK", nfs3_link, CODEC(nfs_link_args), CHANGE, 3 },
    [NFS3_READDIR] = { "READDIR", nfs3_readdir, CODEC(nfs_readdir_args), 0, 1 },
    [NFS3_READDIRPLUS] = { "READDIRPLUS", nfs3_readdirplus, CODEC(nfs_readdirplus_args), 0, 1 },
    [18] = { "FSSTAT", nfs3_fsstat, CODEC(nfs_fh), 0, 1 },
    [19] = { "FSINFO", nfs3_fsinfo, CODEC(nfs_fh), 0, 1 },
    [20] = { "PATHCONF", nfs3_pathconf, CODEC(nfs_fh), 0, 1 },
    [21] = { "COMMIT", nfs3_commit, CODEC(nfs_range_args), 0, 2 },
};

const struct nfs_program nfs3_program = {
    "NFS", NFS_PROGRAM, NFS_VERSION, procedures, ARRAY_SIZE(procedures), nfs3_run,
};
