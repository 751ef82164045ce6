/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Locks of ranges, owned by what glfs_fd_set_lkowner says; without that by all who use the same
 * glfs_t. */
#include "api/lock.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/sha.h>
#include <string.h>

#include "api/api.h"
#include "api/place.h"
#include "fop/lock_keys.h"
#include "graph/gate.h"

enum { CMD_GET = 0, CMD_SET = 1, CMD_SET_WAIT = 2 }; /* lk_args.cmd */

int glfs_fd_set_lkowner(glfs_fd_t *glfd, void *data, int len)
{
    unsigned char digest[SHA256_DIGEST_LENGTH];
    struct guest guest;
    int ret = guest_enter_file(&guest, glfd);

    if (ret == 0 && (!data || len < 1 || len > GFAPI_MAX_LOCK_OWNER_LEN))
        ret = -EINVAL;
    if (ret == 0 && len > (int)sizeof(digest)) { /* a call has little room, shared with groups */
        data = SHA256(data, (size_t)len, digest);
        len = sizeof(digest);
        ret = data ? 0 : -ENOMEM;
    }
    if (ret == 0) {
        HOLD(&guest.file->mutex);
        guest.file->owner.bytes = (uint32_t)len;
        memcpy(guest.file->owner.data, data, (size_t)len);
    }
    return (int)guest_answer(&guest, ret);
}

/* Where l_start counts from. */
static int64_t base_of(struct guest *guest, int whence)
{
    const struct spot spot = { .fd = guest->file->fd };
    struct iatt stat;

    if (whence == SEEK_SET)
        return 0;
    if (whence == SEEK_CUR)
        return (int64_t)guest->file->offset;
    if (whence != SEEK_END)
        return -EINVAL;
    graph_enter(guest->volume->graph);
    int ret = spot_stat(guest, &spot, &stat);
    graph_leave(guest->volume->graph);
    return ret < 0 ? ret : (int64_t)stat.size;
}

static int range_of(struct guest *guest, const struct flock *flock, struct lock *ret_lock)
{
    int64_t start = base_of(guest, flock->l_whence), len = flock->l_len;

    if (start < 0)
        return (int)start;
    if (ckd_add(&start, start, flock->l_start) ||
        (len < 0 && ckd_add(&start, start, len)))
        return -EOVERFLOW;
    if (start < 0 || flock->l_type < F_RDLCK || flock->l_type > F_UNLCK)
        return -EINVAL;
    *ret_lock = (struct lock){
        .type = (uint32_t)flock->l_type, .whence = SEEK_SET, .start = (uint64_t)start,
        .len = (uint64_t)(len < 0 ? -len : len), .pid = (uint32_t)guest->call.pid,
        .owner = guest->call.owner,
    };
    return 0;
}

/* l_pid is another client's: 0, as ever, unless a brick knows it. */
static void found_fill(const struct lock *lock, struct flock *ret_flock)
{
    ret_flock->l_type = (short)lock->type;
    if (lock->type == F_UNLCK)
        return;
    ret_flock->l_whence = SEEK_SET;
    ret_flock->l_start = (off_t)lock->start;
    ret_flock->l_len = (off_t)lock->len;
    ret_flock->l_pid = (pid_t)lock->pid;
}

static bool is_closed(const struct file *file)
{
    if (!place_enter(PLACE_FILE, file->handle))
        return true;
    place_leave(file->handle);
    return false;
}

/* Granted after another thread closed the file: as Linux, we give it back. */
static int lock_undo(struct guest *guest, struct lk_args args)
{
    struct lk_reply out = { 0 };

    args.cmd = CMD_SET;
    args.type = args.lock.type = F_UNLCK;
    int ret = graph_call(guest->volume->graph, &guest->top, &guest->call, FOP_LK, &args, &out);
    lk_reply_fini(&out);
    return ret < 0 ? ret : -EBADF;
}

static int lock_do(struct guest *guest, uint32_t cmd, struct flock *flock, struct dict *xdata)
{
    struct lk_args args = { .fd = guest->file->fd, .cmd = cmd, .xdata = xdata };
    struct lk_reply out = { 0 };
    int ret = range_of(guest, flock, &args.lock);

    if (ret < 0)
        return ret;
    args.type = args.lock.type;
    if (cmd != CMD_GET && args.lock.type != F_UNLCK &&
        !atomic_exchange(&guest->file->has_locks, true))
        guest->volume->locked_files++;
    if (cmd == CMD_SET_WAIT && args.lock.type == F_UNLCK)
        args.cmd = CMD_SET;
    ret = graph_call(guest->volume->graph, &guest->top, &guest->call, FOP_LK, &args, &out);
    if (ret >= 0 && cmd == CMD_GET)
        found_fill(&out.lock, flock);
    lk_reply_fini(&out);
    if (ret >= 0 && cmd != CMD_GET && args.type != F_UNLCK && is_closed(guest->file))
        return lock_undo(guest, args);
    return MIN(ret, 0);
}

static int cmd_of(int cmd)
{
    return cmd == F_GETLK ? CMD_GET : cmd == F_SETLK ? CMD_SET : cmd == F_SETLKW ? CMD_SET_WAIT
                                                                                 : -EINVAL;
}

/* *ret_xdata is the caller's, also after a failure; an advisory lock has none. */
static int mode_xdata(glfs_lock_mode_t mode, struct dict **ret_xdata)
{
    if (mode != GLFS_LK_MANDATORY)
        return mode == GLFS_LK_ADVISORY ? 0 : -EINVAL;
    *ret_xdata = dict_new();
    return *ret_xdata ? dict_set_uint(*ret_xdata, MANDATORY_KEY, 1) : -ENOMEM;
}

int glfs_file_lock(glfs_fd_t *fd, int cmd, struct flock *flock, glfs_lock_mode_t lk_mode)
{
    AUTO(dict) xdata = NULL;
    struct guest guest;
    int ret = guest_enter_file(&guest, fd);

    if (ret == 0)
        ret = mode_xdata(lk_mode, &xdata);
    if (ret == 0)
        ret = flock ? cmd_of(cmd) : -EINVAL;
    if (ret >= 0) {
        caller_fill_file(guest.file, &guest.call);
        caller_set_owner(&guest.call, guest.file->owner);
        ret = lock_do(&guest, (uint32_t)ret, flock, xdata);
    }
    return (int)guest_answer(&guest, ret);
}

int glfs_posix_lock(glfs_fd_t *fd, int cmd, struct flock *flock)
{
    return glfs_file_lock(fd, cmd, flock, GLFS_LK_ADVISORY);
}

int file_try_flock(glfs_fd_t *fd)
{
    AUTO(dict) xdata = NULL;
    struct guest guest;
    int ret = guest_enter_file(&guest, fd);

    if (ret == 0)
        ret = (xdata = dict_new()) ? dict_set_int(xdata, FLOCK_KEY, 1) : -ENOMEM;
    if (ret == 0) {
        caller_fill_file(guest.file, &guest.call);
        caller_set_owner(&guest.call, guest.file->owner);
        ret = lock_do(&guest, CMD_SET, &(struct flock){ .l_type = F_WRLCK }, xdata);
    }
    return (int)guest_answer(&guest, ret);
}
