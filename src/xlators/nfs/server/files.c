/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/nfs/server/files.h"

#include <xxhash.h>

#include "graph/set_id.h"
#include "xlators/nfs/server/nfs3.h"

enum {
    FILES_MAX = 256, /* of an export */
    GRANT_S = 1,
    IDLE_S = 2,        /* a file that others remove keeps its blocks for so long */
    DIRTY_IDLE_S = 60, /* only an open file is sure to report a writeback error to COMMIT */
};

static const uint32_t open_flags[] = {
    [NFS_FOR_READ] = O_RDONLY,
    [NFS_FOR_WRITE] = O_RDWR,
    [NFS_FOR_STABLE_WRITE] = O_RDWR | O_SYNC,
    [NFS_FOR_COMMIT] = O_RDWR,
};

struct nfs_files {
    _Atomic uint64_t generation;
    pthread_mutex_t mutex;
    unsigned count;
    TAILQ_HEAD(, nfs_file) by_use; /* least recent first */
    LIST_HEAD(, nfs_file) buckets[FILES_MAX];
};

/* --- checking and opening --------------------------------------------------------------------- */

/* The owner may always read and write, and who may execute may read (RFC 1813, 4.4). */
int nfs_file_authorize(struct nfs_request *req, enum nfs_use use)
{
    struct iatt stat;
    int ret = nfs_stat(req, &stat);
    if (ret < 0)
        return ret;
    if (!S_ISREG(stat.mode))
        return S_ISDIR(stat.mode) ? -EISDIR : -EINVAL;
    if (req->call.uid == 0 || use == NFS_FOR_COMMIT)
        return 0;
    if (req->call.uid != stat.uid)
        ret = nfs_check_access(req, use == NFS_FOR_READ ? R_OK : W_OK);
    if (ret == -EACCES && use == NFS_FOR_READ)
        ret = nfs_check_access(req, X_OK);
    if (ret < 0 || use == NFS_FOR_READ)
        return ret;
    return set_id_clear(nfs_top(req), &req->call, req->inode, NULL, &stat);
}

static int open_as(struct nfs_request *req, struct call *call, uint32_t flags, struct fd **ret_fd)
{
    AUTO(fd) fd = fd_new(req->inode, flags, call->pid);
    const struct open_args in = { .inode = req->inode, .fd = fd, .flags = flags };
    REPLY(open) out = { 0 };
    int ret = fd ? fop_open(nfs_top(req), call, &in, &out) : -ENOMEM;
    if (ret < 0)
        return ret == -ENOENT ? -ESTALE : ret;
    *ret_fd = TAKE(fd);
    return 0;
}

int nfs_file_open(struct nfs_request *req, uint32_t flags, struct fd **ret_fd)
{
    struct call root = nfs_request_root_call(req);

    /* The pid that passes root squashing passes features.read-only too: it is the last resort. */
    int ret = root.pid < 0 ? open_as(req, &req->call, flags, ret_fd) : -EACCES;
    return ret == -EACCES ? open_as(req, &root, flags, ret_fd) : ret;
}

/* --- the cache -------------------------------------------------------------------------------- */

struct nfs_files *nfs_files_new(void)
{
    struct nfs_files *files = calloc(1, sizeof(*files));
    if (!files)
        return NULL;
    pthread_mutex_init(&files->mutex, NULL);
    TAILQ_INIT(&files->by_use);
    return files;
}

void nfs_files_recheck(struct nfs_files *files)
{
    files->generation++;
}

void nfs_file_unref(struct nfs_file *file)
{
    if (!file || --file->refs > 0)
        return;
    assert(!file->is_cached);
    fd_unref(file->fd);
    fmutex_fini(&file->commit_mutex);
    free(file);
}

/* The caller inherits the cache's reference. */
static struct nfs_file *remove_locked(struct nfs_files *files, struct nfs_file *file)
{
    LIST_REMOVE(file, in_bucket);
    TAILQ_REMOVE(&files->by_use, file, by_use);
    file->is_cached = false;
    files->count--;
    return file;
}

void nfs_file_evict(struct nfs_files *files, struct nfs_file *file)
{
    AUTO(nfs_file) removed = NULL;
    HOLD(&files->mutex);

    if (file->is_cached)
        removed = remove_locked(files, file);
}

static struct nfs_file *take_idle(struct nfs_files *files, uint64_t now_ns)
{
    struct nfs_file *file;
    HOLD(&files->mutex);

    TAILQ_FOREACH(file, &files->by_use, by_use)
    if (file->used_ns + (file->is_dirty ? DIRTY_IDLE_S : IDLE_S) * NS_PER_S <= now_ns)
        return remove_locked(files, file);
    return NULL;
}

static void close_idle(struct nfs_files *files, uint64_t now_ns)
{
    for (struct nfs_file *file; (file = take_idle(files, now_ns));)
        nfs_file_unref(file);
}

void nfs_files_close_idle(struct nfs_files *files)
{
    close_idle(files, env_now_ns());
}

void nfs_files_free(struct nfs_files *files)
{
    if (files)
        close_idle(files, UINT64_MAX);
    free(files);
}

static unsigned bucket_of(const struct inode *inode)
{
    return gfid_ino(&inode->gfid) % FILES_MAX;
}

static struct nfs_file *take_of(struct nfs_files *files, const gfid_t *gfid)
{
    struct nfs_file *file;
    HOLD(&files->mutex);

    LIST_FOREACH(file, &files->buckets[gfid_ino(gfid) % FILES_MAX], in_bucket)
    {
        if (gfid_equal(fd_gfid(file->fd), gfid))
            return remove_locked(files, file);
    }
    return NULL;
}

void nfs_files_close(struct nfs_files *files, const gfid_t *gfid)
{
    for (struct nfs_file *file; (file = take_of(files, gfid));)
        nfs_file_unref(file);
}

static bool is_empty(struct nfs_files *files)
{
    HOLD(&files->mutex);
    return files->count == 0;
}

gfid_t nfs_files_find_victim(struct nfs_request *req, struct inode *dir, const char *name)
{
    struct iatt stat;

    if (is_empty(req->export->files) || nfs_look_up(req, &dir->gfid, name, &stat) < 0)
        return gfid_null;
    return stat.nlink == 1 ? stat.gfid : gfid_null;
}

static struct nfs_file *use_locked(struct nfs_files *files, const struct inode *inode,
                                   uint32_t flags, uint64_t now_ns)
{
    struct nfs_file *file;

    LIST_FOREACH(file, &files->buckets[bucket_of(inode)], in_bucket)
    {
        if (file->fd->inode != inode || file->fd->flags != flags)
            continue;
        TAILQ_REMOVE(&files->by_use, file, by_use);
        TAILQ_INSERT_TAIL(&files->by_use, file, by_use);
        file->used_ns = now_ns;
        file->refs++;
        break;
    }
    return file;
}

static int file_add(struct nfs_request *req, uint32_t flags, struct nfs_file **ret_file)
{
    struct nfs_files *files = req->export->files;
    AUTO(nfs_file) oldest = NULL;
    AUTO(fd) fd = NULL;
    int ret = nfs_file_open(req, flags, &fd);
    if (ret < 0)
        return ret;

    uint64_t now_ns = env_now_ns();
    HOLD(&files->mutex);
    *ret_file = use_locked(files, req->inode, flags, now_ns); /* another request was faster */
    if (*ret_file)
        return 0;
    struct nfs_file *file = *ret_file = malloc(sizeof(*file));
    if (!file)
        return -ENOMEM;
    *file = (struct nfs_file){ .refs = 2, .fd = TAKE(fd), .is_cached = true, .used_ns = now_ns };
    file->opened_ns = now_ns;
    fmutex_init(&file->commit_mutex);
    LIST_INSERT_HEAD(&files->buckets[bucket_of(req->inode)], file, in_bucket);
    TAILQ_INSERT_TAIL(&files->by_use, file, by_use);
    if (++files->count > FILES_MAX)
        oldest = remove_locked(files, TAILQ_FIRST(&files->by_use));
    return 0;
}

static bool is_granted_locked(const struct nfs_file *file, const struct nfs_grant *wanted,
                              uint64_t now_ns)
{
    const struct nfs_grant *grant = &file->grants[wanted->user % NFS_FILE_GRANTS];
    return grant->user == wanted->user && grant->generation == wanted->generation &&
           now_ns < grant->until_ns;
}

int nfs_file_get(struct nfs_request *req, enum nfs_use use, struct nfs_file **ret_file)
{
    struct nfs_files *files = req->export->files;
    const struct call *call = &req->call;
    uint32_t flags = open_flags[use];
    uint64_t now_ns = env_now_ns();
    const struct nfs_grant grant = {
        .user = XXH64(call->groups, call->group_count * sizeof(*call->groups),
                      (uint64_t)call->uid << 32 | call->gid),
        .generation = files->generation,
        .until_ns = now_ns + GRANT_S * NS_PER_S,
    };
    AUTO(nfs_file) file = NULL;
    {
        HOLD(&files->mutex);
        file = use_locked(files, req->inode, flags, now_ns);
        if (file && is_granted_locked(file, &grant, now_ns)) {
            *ret_file = TAKE(file);
            return 0;
        }
    }
    int ret = nfs_file_authorize(req, use);
    if (ret == 0 && !file)
        ret = file_add(req, flags, &file);
    if (ret < 0)
        return ret;
    HOLD(&files->mutex);
    if (use != NFS_FOR_COMMIT) /* which needs no permission */
        file->grants[grant.user % NFS_FILE_GRANTS] = grant;
    *ret_file = TAKE(file);
    return 0;
}
