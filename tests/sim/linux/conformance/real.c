/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The running kernel. The process mounts in a namespace of its own, which ends with it. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "conformance.h"

#define MOUNT_POINT "/dev/shm"

static int device, root, files[SLOTS];

/* An exit flushes the open files, and would wait for this process's own replies. */
static void real_end(int status)
{
    close(device);
    _exit(status);
}

static void real_mount(void)
{
    char options[128];

    device = open("/dev/fuse", O_RDWR | O_NONBLOCK | O_CLOEXEC);
    snprintf(options, sizeof(options),
             "fd=%d,rootmode=40000,user_id=0,group_id=0,default_permissions", device);
    if (device < 0 || unshare(CLONE_NEWNS) < 0 ||
        mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0 ||
        mount("conformance", MOUNT_POINT, "fuse", MS_NOATIME, options) < 0 ||
        (root = open(MOUNT_POINT, O_PATH | O_CLOEXEC)) < 0) {
        perror("cannot mount");
        exit(1);
    }
    signal(SIGABRT, real_end);
    signal(SIGSEGV, real_end);
}

static size_t real_receive(void *buffer, size_t bytes)
{
    poll(&(struct pollfd){ device, POLLIN, 0 }, 1, 1);
    const ssize_t ret = read(device, buffer, bytes);
    return (size_t)MAX(ret, 0);
}

static int real_send(const struct iovec *iov, int count)
{
    return writev(device, iov, count) < 0 ? -errno : 0;
}

/* The advice turns reading ahead off, which the model does not predict. */
static ssize_t open_file(const struct step *step)
{
    files[step->slot] = openat(root, step->name, step->flags | O_CLOEXEC, 0644);
    return files[step->slot] < 0 ? -1 : posix_fadvise(files[step->slot], 0, 0, POSIX_FADV_RANDOM);
}

static ssize_t splice_file(struct step *step)
{
    off_t offset = step->offset;
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) < 0)
        return -1;
    const ssize_t ret = splice(files[step->slot], &offset, ends[1], NULL, step->count, 0);
    return ret > 0 ? read(ends[0], step->data, step->count) : ret;
}

static ssize_t stat_file(struct step *step)
{
    struct stat st;

    if ((step->name ? fstatat(root, step->name, &st, 0) : fstat(files[step->slot], &st)) < 0)
        return -1;
    step->attr = (struct fuse_attr){ .size = (uint64_t)st.st_size,
                                     .mtime = (uint64_t)st.st_mtime,
                                     .mode = st.st_mode };
    return 0;
}

static ssize_t call(struct step *step)
{
    const int fd = files[step->slot];

    switch (step->action) {
    case DO_OPEN:
        return open_file(step);
    case DO_CLOSE:
        return close(fd);
    case DO_READ:
        return pread(fd, step->data, step->count, step->offset);
    case DO_SPLICE:
        return splice_file(step);
    case DO_WRITE:
        return pwrite(fd, step->data, step->count, step->offset);
    case DO_PUNCH:
        return fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, step->offset, step->count);
    case DO_FSYNC:
        return fsync(fd);
    case DO_TRUNCATE:
        return ftruncate(fd, step->offset);
    case DO_CHMOD:
        return fchmod(fd, (mode_t)step->flags);
    case DO_FSTAT:
    case DO_STAT:
        return stat_file(step);
    case DO_FLOCK:
        return flock(fd, LOCK_EX);
    case DO_LOCKF:
        return lockf(fd, F_LOCK, 0);
    case DO_FCNTL:
        return fcntl(fd, step->flags, &step->range);
    case DO_LINK:
        return linkat(root, step->name, root, step->other, 0);
    case DO_UNLINK:
        return unlinkat(root, step->name, 0);
    case DO_RENAME:
        return renameat(root, step->name, root, step->other);
    default:
        return notification_send(step, real_send);
    }
}

static void *step_main(void *arg)
{
    struct step *step = arg;
    const ssize_t ret = call(step);

    step->ret = ret < 0 ? -errno : (int)ret;
    step->is_done = true;
    return NULL;
}

static void real_start(struct step *step)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, step_main, step) != 0 || pthread_detach(thread) != 0)
        abort();
}

static int real_backing_open(int fd)
{
    struct {
        int32_t fd;
        uint32_t flags;
        uint64_t padding;
    } map = { .fd = fd };

    return ioctl(device, _IOW(FUSE_DEV_IOC_MAGIC, 1, map), &map);
}

const struct system real_system = { real_mount, real_start,        real_receive,
                                    real_send,  real_backing_open, real_end };
