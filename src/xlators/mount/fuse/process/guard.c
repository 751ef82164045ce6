/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A thread that invalidates a page or a name waits in the kernel, uninterruptibly, for a lock that
 * an unanswered request may hold. If the process dies then, the thread keeps /dev/fuse open, so the
 * request never fails, and the thread and all users of the mount hang. Only a write to the
 * connection's `abort` file ends that, and after SIGKILL only another process can make it.
 *
 * That process is a shell which waits for the end of a pipe. A stuck thread keeps the process's
 * descriptors open, so the pipe belongs to a thread with a descriptor table of its own. A core dump
 * waits for all threads before any of them closes anything, so a crash writes the file itself. */
#include "xlators/mount/fuse/process/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/env.h"
#include "core/fiber.h"

/* Of fsopen(2), fsmount(2) and close_range(2), which glibc declares only since 2.36. */
enum {
    NEW_MOUNT_CLOEXEC = 1,
    CONFIG_CREATE = 6,
    RANGE_UNSHARE = 2
};

enum {
    KERNEL_MINOR_BITS = 20
};

static const int crash_signals[] = { SIGABRT, SIGBUS, SIGSEGV };

static struct {
    uint64_t dev;
    int abort_fd, ret;
    pid_t shell;
    _Atomic bool is_dismissed;
    sem_t started;
    struct sigaction replaced[ARRAY_SIZE(crash_signals)];
} guard;

/* A private mount also works in a container, and keeps nothing busy. Only root can make one. */
static int connections_open(void)
{
    AUTO_FD context = (int)syscall(SYS_fsopen, "fusectl", NEW_MOUNT_CLOEXEC);

    if (context >= 0 && syscall(SYS_fsconfig, context, CONFIG_CREATE, NULL, NULL, 0) == 0)
        return (int)syscall(SYS_fsmount, context, NEW_MOUNT_CLOEXEC, 0);
    return open("/sys/fs/fuse/connections", O_PATH | O_CLOEXEC);
}

static int abort_file_open(uint64_t dev)
{
    AUTO_FD connections = connections_open();
    char path[32];

    snprintf(path, sizeof(path), "%u/abort", major(dev) << KERNEL_MINOR_BITS | minor(dev));
    int fd = connections < 0 ? -1 : openat(connections, path, O_WRONLY | O_CLOEXEC);
    return fd < 0 ? -errno : fd;
}

static void connection_abort(void)
{
    if (!guard.is_dismissed)
        (void)!write(guard.abort_fd, "1", 1); /* nothing else could be tried */
}

/* Leaves the thread with the abort file as descriptor 0 and a pipe as 1 and 2. The system calls
 * are direct because sanitizers know only one descriptor table. */
static int descriptors_isolate(void)
{
    int ends[2];

    if (syscall(SYS_close_range, guard.abort_fd + 1, ~0U, RANGE_UNSHARE) < 0 ||
        (guard.abort_fd > 0 && syscall(SYS_dup3, guard.abort_fd, 0, O_CLOEXEC) < 0) ||
        syscall(SYS_close_range, 1, ~0U, 0) < 0 || syscall(SYS_pipe2, ends, O_CLOEXEC) < 0)
        return -errno;
    return 0;
}

static int shell_start(void)
{
    char *argv[] = { "sh", "-c", "read line <&3; echo 1 >&4", "fuse-guard", NULL };
    posix_spawn_file_actions_t actions;

    posix_spawn_file_actions_init(&actions);
    int ret = posix_spawn_file_actions_adddup2(&actions, 1, 3);
    if (ret == 0)
        ret = posix_spawn_file_actions_adddup2(&actions, 0, 4);
    if (ret == 0)
        ret = posix_spawn(&guard.shell, "/bin/sh", &actions, NULL, argv, (char *[]){ NULL });
    posix_spawn_file_actions_destroy(&actions);
    return -ret;
}

/* It cannot log: it has none of the process's descriptors. */
static void *guard_thread(void *unused)
{
    siginfo_t info;
    int ret = descriptors_isolate();

    (void)unused;
    guard.ret = ret = ret < 0 ? ret : shell_start();
    sem_post(&guard.started);
    while (ret == 0 && waitid(P_PID, (id_t)guard.shell, &info, WEXITED | WNOWAIT) < 0 &&
           errno == EINTR)
        ;
    return NULL;
}

/* A fault happens again under the earlier handler. A signal that was sent ends the process. */
static void on_crash(int signal, siginfo_t *info, void *context)
{
    static const struct sigaction fatal = { .sa_handler = SIG_DFL };

    (void)context;
    connection_abort();
    for (unsigned i = 0; i < ARRAY_SIZE(crash_signals); i++)
        if (crash_signals[i] == signal)
            sigaction(signal, info->si_code > 0 ? &guard.replaced[i] : &fatal, NULL);
    if (info->si_code <= 0)
        raise(signal);
}

static void on_exit_normally(void)
{
    connection_abort();
    kill(guard.shell, SIGKILL);
    waitpid(guard.shell, NULL, 0);
}

static void guard_start_job(void *unused)
{
    const struct sigaction action = { .sa_sigaction = on_crash,
                                      .sa_flags = SA_SIGINFO | SA_ONSTACK };
    pthread_t thread;

    (void)unused;
    guard.ret = guard.abort_fd = abort_file_open(guard.dev);
    if (guard.ret < 0)
        return;
    for (unsigned i = 0; i < ARRAY_SIZE(crash_signals); i++)
        sigaction(crash_signals[i], &action, &guard.replaced[i]);
    sem_init(&guard.started, 0, 0);
    int ret = lane_thread_create(&thread, "guard", LANE_THREAD_STACK_BYTES, guard_thread, NULL);
    if (ret < 0) {
        guard.ret = ret;
        return;
    }
    pthread_detach(thread);
    while (sem_wait(&guard.started) < 0)
        ;
    if (guard.ret == 0)
        (void)atexit(on_exit_normally); /* else the shell ends just after the process */
}

int guard_start(uint64_t dev)
{
    assert(!guard.shell);
    guard.dev = dev;
    hop(pool_default(), guard_start_job, NULL);
    return guard.ret;
}

void guard_dismiss(void)
{
    guard.is_dismissed = true;
    if (guard.shell > 0)
        kill(guard.shell, SIGKILL);
}

void guard_abort(void)
{
    guard.is_dismissed = false;
    connection_abort();
}
