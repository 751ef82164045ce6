/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A thread that invalidates a page or a name waits in the kernel, uninterruptibly, for a lock that
 * an unanswered request may hold. If the process dies then, the thread keeps /dev/fuse open, so the
 * request never fails, and the thread and all users of the mount hang. Only a write to the
 * connection's `abort` file ends that, and after SIGKILL only another process can make it.
 *
 * That process is a shell which waits for the end of a pipe. A stuck thread keeps the process's
 * descriptors open, so the pipe belongs to a thread with a descriptor table of its own. A core dump
 * waits for all threads before any of them closes anything, so a crash signals the shell.
 *
 * If the mount can be recovered, the shell also holds the connection and starts a new process,
 * whose replies free such a thread as well. */
#include "xlators/mount/fuse/host/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

/* $1 is the process. The shell acts only while that is the owner (host/owner.h). It tries again
 * if the new process crashes before it has taken over. A status above 128 of `read` is a signal or
 * a timeout, and not the end of the pipe. */
static const char script[] =
    "trap crashed=1 ABRT; me=$1\n"
    "until [ \"$crashed\" ] || { read line <&3; [ $? -le 128 ]; }; do :; done\n"
    "eval \"set -- $MORTAR_RECOVERY\"; unset MORTAR_RECOVERY\n"
    "look() { owner=${me}e; read owner </proc/self/fd/5; }\n"
    "restore() {\n"
    "mortar_n=0\n"
    "while eval \"mortar_kept=\\$MORTAR_KEPT_$mortar_n\"; [ \"$mortar_kept\" ]; do\n"
    "unset MORTAR_KEPT_$mortar_n; mortar_n=$((mortar_n + 1)); command export \"$mortar_kept\"\n"
    "done\n"
    "}\n"
    "for try in 1 2 3; do\n"
    "look; [ $owner = ${me}r ] || break\n"
    "(restore; exec \"$@\") </dev/null >/dev/null 2>&1\n"
    "case $? in 134|135|137|139) ;; *) break; esac\n"
    "done\n"
    "look; case $owner in $me?) echo 1 >&4; esac";

static const int crash_signals[] = { SIGABRT, SIGBUS, SIGSEGV };

static struct {
    const struct guard_config *config; /* during the start */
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

/* Leaves the thread with the guard's descriptors in their places, and a pipe as 0 and 1. The system
 * calls are direct because sanitizers know only one descriptor table. */
static int descriptors_isolate(void)
{
    const struct guard_config *config = guard.config;
    const int count = 1 + config->fd_count;
    int spare = MAX(guard.abort_fd + 1, GUARD_FD_ABORT + count), ends[2];

    for (int i = 0; i < config->fd_count; i++)
        spare = MAX(spare, config->fds[i] + 1);
    if (syscall(SYS_close_range, spare, ~0U, RANGE_UNSHARE) < 0)
        return -errno;
    for (int i = 0; i < count; i++)
        if (syscall(SYS_dup3, i ? config->fds[i - 1] : guard.abort_fd, spare + i, 0) < 0)
            return -errno;
    syscall(SYS_close_range, 0, spare - 1, 0);
    for (int i = 0; i < count; i++)
        if (syscall(SYS_dup3, spare + i, GUARD_FD_ABORT + i, 0) < 0)
            return -errno;
    if (syscall(SYS_close_range, spare, ~0U, 0) < 0 || syscall(SYS_pipe2, ends, O_CLOEXEC) < 0 ||
        syscall(SYS_dup3, ends[0], GUARD_FD_PIPE, 0) < 0)
        return -errno;
    return 0;
}

/* The command is in the environment, or a search for the mount's process would find the guard. */
static int shell_spawn(char **environment)
{
    char pid[16];
    char *argv[] = { "sh", "-c", (char *)script, "fuse-guard", pid, NULL };
    posix_spawnattr_t attr;
    sigset_t blocked, all;

    snprintf(pid, sizeof(pid), "%07d", getpid());
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGHUP);
    sigaddset(&blocked, SIGINT);
    sigaddset(&blocked, SIGTERM);
    sigfillset(&all);
    posix_spawnattr_init(&attr);
    posix_spawnattr_setsigdefault(&attr, &all);
    posix_spawnattr_setsigmask(&attr, &blocked);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    const int ret = posix_spawn(&guard.shell, "/bin/sh", NULL, &attr, argv, environment);
    posix_spawnattr_destroy(&attr);
    return -ret;
}

/* Shells obey variables such as TMOUT and SHELLOPTS. So the process's own travel under other names,
 * and the script restores them only for the new process. */
static int shell_start(void)
{
    const char *command = guard.config->command;
    size_t count = 0, made = 0;

    while (command && environ[count])
        count++;
    AUTO_FREE char **environment = calloc(count + 2, sizeof(*environment));
    int ret = environment ? asprintf(&environment[0], "MORTAR_RECOVERY=%s", command ?: "") : -1;
    for (; ret >= 0 && made++ < count;)
        ret = asprintf(&environment[made], "MORTAR_KEPT_%zu=%s", made - 1, environ[made - 1]);
    ret = ret < 0 ? -ENOMEM : shell_spawn(environment);
    while (made > 0)
        free(environment[--made]);
    return ret;
}

/* It cannot log: it has none of the process's descriptors. */
static void *guard_thread(void *unused)
{
    siginfo_t info;
    int ret = descriptors_isolate();

    (void)unused;
    guard.ret = ret = ret < 0 ? ret : shell_start();
    syscall(SYS_close_range, GUARD_FD_PIPE, ~0U, 0);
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
    if (guard.shell > 0)
        kill(guard.shell, SIGABRT);
    else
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
    guard.ret = guard.abort_fd = abort_file_open(guard.config->dev);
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

int guard_start(const struct guard_config *config)
{
    assert(!guard.shell);
    guard.config = config;
    hop(pool_default(), guard_start_job, NULL);
    return guard.ret ?: guard.shell;
}

void guard_dismiss(void)
{
    guard.is_dismissed = true;
    if (guard.shell > 0)
        kill(guard.shell, SIGKILL);
}
