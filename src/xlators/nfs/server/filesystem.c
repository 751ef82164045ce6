/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* FSSTAT, FSINFO and PATHCONF: what clients ask about the volume as a whole. */
#include "xlators/nfs/server/nfs3.h"

enum {
    BLOCK_BYTES = 4096,
    LINKS_MAX = 100, /* the default of storage.max-hardlinks */
    HAS_LINKS = 1,
    HAS_SYMLINKS = 2,
    IS_HOMOGENEOUS = 8,
    CAN_SET_TIMES = 16,
};

static int put_own_attr(struct nfs_request *req)
{
    struct iatt stat;
    int ret = nfs_stat(req, &stat);

    if (ret == 0)
        nfs_put_attr(req, &stat);
    return ret;
}

int nfs3_fsstat(struct nfs_request *req)
{
    REPLY(statfs) out = { 0 };
    const struct fsstat *fs = &out.statfs;
    int ret = put_own_attr(req);

    if (ret == 0)
        ret = fop_statfs(nfs_top(req), &req->call, &(struct statfs_args){ .inode = req->inode },
                         &out);
    ENCODE(req->reply, nfs_fsstat_result, .bytes = fs->blocks * fs->frsize,
           .free_bytes = fs->bfree * fs->frsize, .available_bytes = fs->bavail * fs->frsize,
           .files = fs->files, .free_files = fs->ffree, .available_files = fs->favail);
    return ret;
}

static nfs_transfer_sizes sizes_of(uint64_t bytes)
{
    return (nfs_transfer_sizes){ (u_int)bytes, (u_int)bytes, BLOCK_BYTES };
}

int nfs3_fsinfo(struct nfs_request *req)
{
    const struct nfs_server *server = req->server;
    int ret = put_own_attr(req);

    ENCODE(req->reply, nfs_fsinfo_result, .reads = sizes_of(server->read_bytes),
           .writes = sizes_of(server->write_bytes), .readdir_bytes = (u_int)server->readdir_bytes,
           .file_bytes_max = INT64_MAX, .resolution = { .nsec = 1 },
           .properties = HAS_LINKS | HAS_SYMLINKS | IS_HOMOGENEOUS | CAN_SET_TIMES);
    return ret;
}

int nfs3_pathconf(struct nfs_request *req)
{
    int ret = put_own_attr(req);

    ENCODE(req->reply, nfs_pathconf_result, .links_max = LINKS_MAX, .name_max = NAME_MAX,
           .refuses_long_names = true, .restricts_chown = true, .preserves_case = true);
    return ret;
}
