/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps recently used files open. NFS has no OPEN, and only an open file gets a descriptor lease.
 * All users share a file, so each one's permission is checked here and remembered for a second.
 *
 *     AUTO(nfs_file) file = NULL;
 *     ret = nfs_file_get(req, NFS_FOR_WRITE, &file);
 */
#pragma once

#include "xlators/nfs/server/request.h"

enum nfs_use {
    NFS_FOR_READ,
    NFS_FOR_WRITE,
    NFS_FOR_STABLE_WRITE, /* opened with O_SYNC, so that a lease can serve it */
    NFS_FOR_COMMIT
};
enum {
    NFS_FILE_GRANTS = 4,
    NFS_FILE_CLAIM_CHECKS = 16
};

struct nfs_grant {
    uint64_t user; /* a hash of the credentials */
    uint64_t generation, until_ns;
};

struct nfs_file {
    _Atomic unsigned refs;
    struct fd *fd;
    uint64_t opened_ns;
    _Atomic bool is_dirty;
    struct fmutex commit_mutex;
    uint64_t retried_session;                             /* under commit_mutex: see sync_file */
    _Atomic uint64_t claim_checks[NFS_FILE_CLAIM_CHECKS]; /* that passed: claims.c */

    LIST_ENTRY(nfs_file) in_bucket; /* this and the rest: under the cache's mutex */
    TAILQ_ENTRY(nfs_file) by_use;
    bool is_cached;
    uint64_t used_ns;
    struct nfs_grant grants[NFS_FILE_GRANTS];
};

struct nfs_files *nfs_files_new(void) nowait;
void nfs_files_free(struct nfs_files *files);
void nfs_files_close_idle(struct nfs_files *files);
/* Permissions have changed, or a file may be gone: forgets what was checked. */
void nfs_files_recheck(struct nfs_files *files) nowait;

/* A reference to req->inode's open file. */
must_check int nfs_file_get(struct nfs_request *req, enum nfs_use use, struct nfs_file **ret_file);
void nfs_file_unref(struct nfs_file *file);
AUTO_DEFINE(nfs_file, nfs_file_unref)
/* The next request opens the file again. */
void nfs_file_evict(struct nfs_files *files, struct nfs_file *file);

/* Around the removal of a name: the last one's file must be closed, or it keeps its space. Returns
 * a null gfid if the file has other names, or if nothing is open. */
gfid_t nfs_files_find_victim(struct nfs_request *req, struct inode *dir, const char *name);
void nfs_files_close(struct nfs_files *files, const gfid_t *gfid);

/* The two halves of nfs_file_get, without the cache. */
must_check int nfs_file_authorize(struct nfs_request *req, enum nfs_use use);
must_check int nfs_file_open(struct nfs_request *req, uint32_t flags, struct fd **ret_fd);
