/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include <stdlib.h>
#include <unistd.h>

#include "conformance.h"
#include "core/env.h"

struct linux_config model_config;
static struct linux_mount *mount;
static struct linux_file *files[SLOTS];

static void start(fiber_fn *fn, void *arg)
{
    if (fiber_start("thread", fn, arg) < 0)
        abort();
}

static void init_main(void *unused)
{
    (void)unused;
    if (linux_init(linux_thread_new(mount)) < 0)
        abort();
}

static void modelled_mount(void)
{
    mount = linux_mount_new(&model_config);
    start(init_main, NULL);
}

static size_t modelled_receive(void *buffer, size_t bytes)
{
    env_sleep(NS_PER_MS);
    const ssize_t ret = linux_device_read(mount, &(struct iovec){ buffer, bytes }, 1);
    return (size_t)MAX(ret, 0);
}

static int modelled_send(const struct iovec *iov, int count)
{
    const ssize_t ret = linux_device_write(linux_thread_new(mount), iov, count);

    return (int)MIN(ret, 0);
}

static int call(struct linux_thread *thread, struct step *step)
{
    struct linux_file *file = files[step->slot];
    const uint64_t offset = (uint64_t)step->offset;

    switch (step->action) {
    case DO_OPEN:
        return linux_open(thread, step->name, step->flags, &files[step->slot]);
    case DO_CLOSE:
        return linux_close(thread, file);
    case DO_READ:
        return linux_pread(thread, file, step->data, step->count, offset);
    case DO_SPLICE:
        return linux_splice(thread, file, step->data, step->count, offset);
    case DO_WRITE:
        return linux_pwrite(thread, file, step->data, step->count, offset);
    case DO_PUNCH:
        return linux_punch(thread, file, offset, step->count);
    case DO_FSYNC:
        return linux_fsync(thread, file);
    case DO_TRUNCATE:
        return linux_ftruncate(thread, file, offset);
    case DO_CHMOD:
        return linux_fchmod(thread, file, (uint32_t)step->flags);
    case DO_FSTAT:
        return linux_fstat(thread, file, &step->attr);
    case DO_STAT:
        return linux_stat(thread, step->name, &step->attr);
    case DO_FLOCK:
        return linux_flock(thread, file, F_WRLCK);
    case DO_LOCKF:
        return linux_lockf(thread, file, F_WRLCK);
    case DO_FCNTL:
        return linux_fcntl(thread, file, step->flags, &step->range);
    case DO_LINK:
        return linux_link(thread, step->name, step->other);
    case DO_UNLINK:
        return linux_unlink(thread, step->name);
    case DO_RENAME:
        return linux_rename(thread, step->name, step->other);
    default:
        return notification_send(step, modelled_send);
    }
}

static void step_main(void *arg)
{
    struct step *step = arg;

    step->ret = call(linux_thread_new(mount), step);
    step->is_done = true;
}

static void modelled_start(struct step *step)
{
    start(step_main, step);
}

static int modelled_backing_open(int fd)
{
    return linux_backing_open(mount, fd);
}

const struct system modelled_system = { modelled_mount, modelled_start,        modelled_receive,
                                        modelled_send,  modelled_backing_open, _exit };
