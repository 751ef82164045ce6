/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes of names and attributes are on disk before their reply, as RFC 1813 requires. Clients
 * rely on it: they send nothing for fsync(2) of a directory, or of a file without new data. */
#include "fop/cluster_keys.h"
#include "xlators/nfs/server/nfs3.h"

enum {
    RETRY_MS = 100,
    RETRY_LIMIT_S = 30
};

static int directory_sync_once(struct nfs_request *req, struct inode *dir)
{
    struct call root = nfs_request_root_call(req); /* the user may not be allowed to list it */
    AUTO(fd) fd = fd_anonymous(dir);
    AUTO(dict) xdata = dict_new();
    if (!fd || !xdata || dict_set_int(xdata, OWN_CHANGES_KEY, 1) < 0)
        return -ENOMEM;

    const struct fsyncdir_args args = { .fd = fd, .xdata = xdata };
    REPLY(fsyncdir) synced = { 0 };
    fd->is_dir = true;
    const int ret = fop_fsyncdir(nfs_top(req), &root, &args, &synced);
    return ret == -ESTALE || ret == -ENOENT ? 0 : MIN(ret, 0); /* removed meanwhile */
}

/* The change is made already. If the client had to repeat it, it would fail. */
int nfs_sync_directory(struct nfs_request *req, struct inode *dir)
{
    const uint64_t until_ns = env_now_ns() + RETRY_LIMIT_S * NS_PER_S;

    if (!req->rules->syncs_metadata)
        return 0;
    for (;;) {
        int ret = directory_sync_once(req, dir);
        if ((ret != -ENOTCONN && ret != -EBADFD) || env_now_ns() >= until_ns)
            return ret;
        graph_leave(req->export->graph);
        bool goes_on = nfs_server_pause(req->server, RETRY_MS * NS_PER_MS);
        graph_enter(req->export->graph);
        if (!goes_on)
            return ret;
    }
}

int nfs_sync_attributes(struct nfs_request *req, uint32_t mode)
{
    if (S_ISDIR(mode))
        return nfs_sync_directory(req, req->inode);
    /* Bricks cannot open other kinds of files, and have synced their SETATTR. */
    return S_ISREG(mode) && req->rules->syncs_metadata ? nfs_sync_file(req) : 0;
}
