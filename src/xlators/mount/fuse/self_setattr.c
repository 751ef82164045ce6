/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/self_setattr.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "graph/gate.h"
#include "xlators/mount/fuse/ring.h"

enum {
    THREADS_MAX = 8,
    FILEID_INO64_GEN = 0x81, /* the type of FUSE's file handles */
};

/* An atime before the age of the universe identifies the request in any pid namespace. */
#define MARKER_S (-0x4d6f727461722121LL)

struct job {
    const struct fuse *fuse;
    const struct inode *inode;
    int ret;
};

/* Its threads wait for this mount, so the mount must need them for nothing else. */
static struct pool *pool;

static void pool_create(void)
{
    (void)!pool_new("setattr", THREADS_MAX, &pool); /* else it stays NULL */
}

/* By handle, because the lookups of a path would bring the new mtime first. */
static int touch_in_cwd(const struct fuse *fuse, const struct inode *inode)
{
    const struct timespec times[] = { { .tv_sec = MARKER_S }, { .tv_nsec = UTIME_OMIT } };
    const uint64_t nodeid = inode_nodeid(inode);
    uint32_t id[3] = { (uint32_t)(nodeid >> 32), (uint32_t)nodeid };
    union {
        struct file_handle handle;
        char space[sizeof(struct file_handle) + sizeof(id)];
    } file = { .handle = { sizeof(id), FILEID_INO64_GEN } };
    struct statx cwd;

    if (statx(AT_FDCWD, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &cwd) < 0)
        return -errno;
    if (makedev(cwd.stx_dev_major, cwd.stx_dev_minor) != fuse->mount_dev)
        return -EXDEV;
    memcpy(&id[2], &inode->gfid, sizeof(id[2])); /* the generation, as in entry_out_fill */
    memcpy(file.handle.f_handle, id, sizeof(id));
    const int fd = open_by_handle_at(AT_FDCWD, &file.handle, O_PATH | O_CLOEXEC);
    if (fd < 0)
        return -errno;
    const int ret = utimensat(fd, "", times, AT_EMPTY_PATH) < 0 ? -errno : 0;
    close(fd);
    return ret;
}

/* The thread's working directory selects the mount. A descriptor would cost an OPENDIR. */
static void touch_hop(void *arg)
{
    struct job *job = arg;

    if (unshare(CLONE_FS) < 0 || chdir(job->fuse->mountpoint) < 0) {
        job->ret = -errno;
        return;
    }
    job->ret = touch_in_cwd(job->fuse, job->inode);
    if (chdir("/") < 0)
        job->ret = -errno;
}

int self_setattr(struct request *req, const struct inode *inode)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct job job = { req->fuse, inode, 0 };

    pthread_once(&once, pool_create);
    if (!pool)
        return -ENOMEM;
    /* The SETATTR needs a ring entry and an open gate. */
    struct ring_queue *queue = req->entry ? ring_wait_begin(req->entry) : NULL;
    graph_leave(req->fuse->xl->graph);
    hop(pool, touch_hop, &job);
    graph_enter(req->fuse->xl->graph);
    if (queue)
        ring_wait_end(queue);
    return job.ret;
}

bool setattr_is_from_self(const struct fuse_setattr_in *in)
{
    return (in->valid & FATTR_ATIME) && (int64_t)in->atime == MARKER_S;
}
