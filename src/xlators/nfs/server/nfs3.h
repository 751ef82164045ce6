/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The procedures of NFS 3. A handler runs inside the graph with req->inode resolved. It writes what
 * follows the status and returns 0, or returns -errno, and what it wrote is discarded. */
#pragma once

#include <limits.h>

#include "xlators/nfs/server/request.h"

enum {
    NFS3_READ = 6,
    NFS3_WRITE = 7,
    NFS3_READDIR = 16,
    NFS3_READDIRPLUS = 17
};

/* Statuses that no errno stands for. Handlers return them negated. */
enum {
    NFS3_NOT_SYNC = 10002,
    NFS3_TOO_SMALL = 10005,
    NFS3_BAD_TYPE = 10007
};

bool nfs3_run(struct nfs_request *req, const struct nfs_procedure *procedure);
uint32_t nfs3_status(int ret) nowait;

/* attr.c */
nfs_handler_fn nfs3_getattr, nfs3_setattr, nfs3_access, nfs3_readlink;
uint32_t nfs_type_mode(nfs_type type) nowait;
uint64_t nfs_fileid(const struct nfs_request *req, const gfid_t *gfid) nowait;
/* Optional attributes: they are left out if the mode is 0. */
void nfs_put_attr(struct nfs_request *req, const struct iatt *stat) nowait;
void nfs_put_change(struct nfs_request *req, const struct iatt *before, const struct iatt *after)
    nowait;
/* Without the attributes before, which a brick does not read in one step with the change. A client
 * whose cache matched them would miss what others changed in between. */
void nfs_put_after(struct nfs_request *req, const struct iatt *after) nowait;
/* Makes a directory's ctime change whenever that of any brick does. xdata: of the same reply. */
void nfs_stamp_directory(struct iatt *stat, const struct dict *xdata) nowait;
/* Of req->inode. */
must_check int nfs_stat(struct nfs_request *req, struct iatt *ret_stat);
must_check int nfs_check_access(struct nfs_request *req, uint32_t mask);
/* `stat` holds the current attributes, and is updated. */
must_check int nfs_set_attributes(struct nfs_request *req, const nfs_set_attr *attr,
                                  struct iatt *stat);

/* create.c */
nfs_handler_fn nfs3_create, nfs3_mkdir, nfs3_symlink, nfs3_mknod;

/* data.c */
nfs_handler_fn nfs3_read, nfs3_write, nfs3_commit;
must_check int nfs_truncate(struct nfs_request *req, uint64_t size, struct iatt *ret_stat);
/* Syncs req->inode like a COMMIT, without a reply. */
must_check int nfs_sync_file(struct nfs_request *req);

/* dir.c */
nfs_handler_fn nfs3_readdir, nfs3_readdirplus;

/* entry.c */
nfs_handler_fn nfs3_lookup, nfs3_remove, nfs3_rmdir, nfs3_rename, nfs3_link;
/* dots: the result for "." and "..". */
must_check int nfs_name_copy(const nfs_name *from, int dots, char name[NAME_MAX + 1]) nowait;
must_check int nfs_look_up(struct nfs_request *req, const gfid_t *dir, const char *name,
                           struct iatt *ret_stat);

/* filesystem.c */
nfs_handler_fn nfs3_fsstat, nfs3_fsinfo, nfs3_pathconf;

/* sync.c: they do nothing if nfs.sync-metadata is off. */
must_check int nfs_sync_directory(struct nfs_request *req, struct inode *dir);
/* Of req->inode, whose type is that of `mode`. */
must_check int nfs_sync_attributes(struct nfs_request *req, uint32_t mode);
