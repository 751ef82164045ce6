/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "core/process.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/env.h"
#include "core/env_datagram.h"
#include "core/fiber.h"
#include "core/small_file.h"

enum { FILES_WANTED = 1048576, FILES_NEEDED = 65536 };
enum { PID_FILE_WAIT_MS = 2000, PID_FILE_RETRY_MS = 20 };
enum { LOG_FLUSH_S = 10, SOCKET_LIMIT_S = 1 };

static int report_fd = -1;
static char *pid_path;
static int pid_fd = -1; /* open: it holds the lock */

/* --- the command line ------------------------------------------------------------------------- */

char *process_command_line(int argc, char **argv)
{
    char *line = NULL;
    size_t bytes;
    FILE *out = open_memstream(&line, &bytes);

    for (int i = 0; out && i < argc; i++)
        fprintf(out, "%s%s", i ? " " : "", argv[i]);
    if (out && fclose(out) == 0)
        return line;
    free(line);
    return NULL;
}

char *process_path(const char *path)
{
    char here[PATH_MAX];
    char *text;

    if (path[0] == '/' || !getcwd(here, sizeof(here)))
        return strdup(path);
    return asprintf(&text, "%s/%s", here, path) < 0 ? NULL : text;
}

/* --- the log ---------------------------------------------------------------------------------- */

static int directories_make(const char *path)
{
    char *copy = strdup(path);
    int ret = 0;

    for (char *slash = copy ? strchr(copy + 1, '/') : NULL; slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (mkdir(copy, 0755) < 0 && errno != EEXIST) {
            ret = -errno;
            break;
        }
        *slash = '/';
    }
    free(copy);
    return ret;
}

/* A disk that takes no new file must not stop a file system. */
static int log_open_elsewhere(const struct log_config *config, const char *name, int reason)
{
    struct log_config other = *config;

    fprintf(stderr, "%s: cannot write to %s (%s): logging to syslog\n", name, config->path,
            strerror(-reason));
    other.to_syslog = true;
    return log_open(&other);
}

int process_text_write(const char *path, const char *text, size_t bytes)
{
    AUTO_FREE char *temporary = NULL;

    if (asprintf(&temporary, "%s.part", path) < 0) {
        temporary = NULL;
        return -ENOMEM;
    }
    const struct small_file file = { AT_FDCWD, path, text, bytes, .draft = temporary,
                                     .skips_sync = true };
    const int ret = small_file_replace(&file);
    if (ret != -ENOENT)
        return ret;
    directories_make(path);
    return small_file_replace(&file);
}

int process_log_open(const struct log_config *config, const char *name, const char *command_line)
{
    int ret = log_open(config);

    if (ret == -ENOENT && config->path) {
        ret = directories_make(config->path);
        if (ret == 0)
            ret = log_open(config);
    }
    if (ret == -ENOSPC || ret == -EDQUOT || ret == -EROFS)
        ret = log_open_elsewhere(config, name, ret);
    if (ret < 0) {
        fprintf(stderr, "%s: failed to open logfile \"%s\" (%s)\n", name, config->path,
                strerror(-ret));
        return ret;
    }
    if (!config->path || strcmp(config->path, "/dev/stderr") != 0)
        log_to_stderr(LOG_ERROR); /* until the service is ready */
    LOG_(LOG_INFO, name, 100030, 0,
         "Started running version [{arg=%s}, {version=10.3}, {cmdlinestr=%s}] ", name,
         command_line);
    return 0;
}

static void log_flush_run(void *arg)
{
    (void)arg;
    for (;;) {
        env_sleep(LOG_FLUSH_S * NS_PER_S);
        log_flush(false);
    }
}

int process_log_watch(void)
{
    return fiber_start("log flush", log_flush_run, NULL);
}

void process_log_rotated(void)
{
    int ret = log_reopen();

    if (ret < 0)
        log_error(program_invocation_short_name, ret,
                  "cannot reopen %s: still writing to the old file", log_get_path());
}

/* --- limits ----------------------------------------------------------------------------------- */

static void files_limit_raise(void)
{
    static const rlim_t wanted[] = { FILES_WANTED, FILES_NEEDED };
    struct rlimit limit;

    for (unsigned i = 0; i < ARRAY_SIZE(wanted); i++) {
        limit = (struct rlimit){ wanted[i], wanted[i] };
        if (setrlimit(RLIMIT_NOFILE, &limit) == 0)
            return;
    }
    if (getrlimit(RLIMIT_NOFILE, &limit) < 0)
        return;
    limit.rlim_cur = limit.rlim_max; /* what an unprivileged user may have */
    if (setrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_max < FILES_NEEDED)
        log_warn(program_invocation_short_name, 0, "the limit on open files is only %llu",
                 (unsigned long long)limit.rlim_max);
}

void process_reserve_files(void)
{
    enum { FILES_RESERVED = 1024 };
    int low = open("/", O_PATH | O_CLOEXEC);
    int high = low < 0 ? -1 : fcntl(low, F_DUPFD_CLOEXEC, FILES_RESERVED - 1);

    if (high >= 0) /* else the table grows on demand */
        close(high);
    if (low >= 0)
        close(low);
}

void process_set_oom_score(int score)
{
    FILE *file = fopen("/proc/self/oom_score_adj", "w");
    bool is_written = file && fprintf(file, "%d", score) > 0;

    if (file && fclose(file) != 0)
        is_written = false;
    if (!is_written)
        log_warn(program_invocation_short_name, -errno, "cannot set oom_score_adj to %d", score);
}

/* Whoever rotates logs sends it to every process of our name. It waits until there is a fiber that
 * opens the log anew; one that only waits for its child never needs it. */
static void hangup_block(void)
{
    sigset_t hangup;

    sigemptyset(&hangup);
    sigaddset(&hangup, SIGHUP);
    sigprocmask(SIG_BLOCK, &hangup, NULL);
}

void process_prepare(const char *name)
{
    hangup_block();
    umask(0);
    signal(SIGPIPE, SIG_IGN);
    signal(SIGCHLD, SIG_DFL); /* a parent's SIG_IGN is inherited, and makes waitpid fail */
    prctl(PR_SET_NAME, name);
    files_limit_raise();
}

/* --- into the background ---------------------------------------------------------------------- */

static volatile pid_t child_pid;

static void forward(int signal_number)
{
    if (child_pid > 0)
        kill(child_pid, signal_number);
}

static int child_status(void)
{
    int status;

    while (waitpid(child_pid, &status, 0) < 0)
        if (errno != EINTR)
            return 1;
    if (WIFEXITED(status))
        return WEXITSTATUS(status) ? WEXITSTATUS(status) : 1;
    fprintf(stderr, "%s: killed by signal %d before it was ready\n", program_invocation_short_name,
            WTERMSIG(status));
    return 1;
}

static void parent_wait(int fd, const sigset_t *mask)
{
    struct sigaction action = { .sa_handler = forward };
    char ready;
    ssize_t got;

    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
    sigprocmask(SIG_SETMASK, mask, NULL);
    do
        got = read(fd, &ready, 1);
    while (got < 0 && errno == EINTR);
    _exit(got == 1 ? 0 : child_status());
}

static void stdin_drop(void)
{
    int fd = open("/dev/null", O_RDWR);

    if (fd < 0)
        return;
    dup2(fd, STDIN_FILENO);
    if (fd > STDERR_FILENO)
        close(fd);
}

void process_daemonize(enum process_detach detach)
{
    sigset_t ends, mask;
    int fds[2];

    sigemptyset(&ends);
    sigaddset(&ends, SIGINT);
    sigaddset(&ends, SIGTERM);
    sigprocmask(SIG_BLOCK, &ends, &mask); /* until there is somebody to pass them on to */
    if (pipe2(fds, O_CLOEXEC) < 0 || (child_pid = fork()) < 0) {
        fprintf(stderr, "%s: cannot run in the background: %s\n", program_invocation_short_name,
                strerror(errno));
        exit(1);
    }
    if (child_pid > 0) {
        close(fds[1]);
        parent_wait(fds[0], &mask);
    }
    sigprocmask(SIG_SETMASK, &mask, NULL);
    close(fds[0]);
    report_fd = fds[1];
    if (detach == DETACH_AT_ONCE)
        setsid();
    stdin_drop();
    if (chdir("/") < 0)
        log_warn(program_invocation_short_name, -errno, "cannot change the working directory");
}

static void terminal_drop(void)
{
    int fd = open("/dev/null", O_RDWR);

    if (fd < 0)
        return;
    dup2(fd, STDOUT_FILENO);
    dup2(fd, STDERR_FILENO);
    if (fd > STDERR_FILENO)
        close(fd);
}

bool process_ready(void)
{
    if (report_fd < 0)
        return true;
    setsid(); /* fails if it has been done at once */
    bool is_heard = write(report_fd, "", 1) == 1;
    close(report_fd);
    report_fd = -1;
    terminal_drop();
    return is_heard;
}

/* --- the pid file ----------------------------------------------------------------------------- */

/* A process that was killed just now keeps its lock until the kernel is through with it. */
static int pid_file_lock(int fd)
{
    for (int ms = 0;; ms += PID_FILE_RETRY_MS) {
        if (lockf(fd, F_TLOCK, 0) == 0)
            return 0;
        if ((errno != EACCES && errno != EAGAIN) || ms >= PID_FILE_WAIT_MS)
            return errno == EACCES ? -EAGAIN : -errno;
        env_sleep(PID_FILE_RETRY_MS * NS_PER_MS);
    }
}

static bool is_at(int fd, const char *path)
{
    struct stat ours, there;

    return fstat(fd, &ours) == 0 && stat(path, &there) == 0 && ours.st_dev == there.st_dev &&
           ours.st_ino == there.st_ino;
}

/* The former process deletes its file as it ends: a lock of that one keeps nobody out. */
static int pid_file_open(const char *path)
{
    for (;;) {
        int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
        if (fd < 0)
            return -errno;
        int ret = pid_file_lock(fd);
        if (ret == 0 && is_at(fd, path))
            return fd;
        close(fd);
        if (ret < 0)
            return ret;
    }
}

static int pid_file_write(const char *path)
{
    char text[16];
    int bytes = snprintf(text, sizeof(text), "%d\n", (int)getpid());
    int fd = pid_file_open(path);
    if (fd < 0)
        return fd;

    if (ftruncate(fd, 0) < 0 || write(fd, text, bytes) != bytes) {
        int ret = -errno;
        close(fd);
        return ret;
    }
    pid_path = strdup(path);
    pid_fd = fd;
    return 0;
}

int process_pid_file(const char *path)
{
    int ret = pid_file_write(path);

    if (ret == -ENOENT) { /* below /run, which each boot begins empty */
        directories_make(path);
        ret = pid_file_write(path);
    }
    if (ret == -EAGAIN)
        log_error(program_invocation_short_name, 0,
                  "pidfile %s lock failed: another process holds it", path);
    else if (ret < 0)
        log_error(program_invocation_short_name, ret, "cannot write pidfile %s", path);
    return ret;
}

void process_pid_file_remove(void)
{
    if (pid_path && is_at(pid_fd, pid_path)) /* else it is another process's by now */
        unlink(pid_path);
}

/* --- a socket --------------------------------------------------------------------------------- */

int process_socket_clear(const char *path)
{
    struct env_address address;
    struct stat st;
    int ret = env_fstatat(AT_FDCWD, path, &st, AT_SYMLINK_NOFOLLOW);

    if (ret == -ENOENT)
        return 0;
    if (ret == 0 && !S_ISSOCK(st.st_mode))
        ret = -EEXIST;
    if (ret == 0)
        ret = env_address_unix(path, &address);
    if (ret < 0)
        return ret;
    AUTO_FD fd = env_connect(&address, NULL, env_now_ns() + SOCKET_LIMIT_S * NS_PER_S);
    return fd == -ECONNREFUSED ? env_unlinkat(AT_FDCWD, path, 0) : -EADDRINUSE;
}

/* --- the end ---------------------------------------------------------------------------------- */

static void *end_run(void *arg)
{
    env_sleep((uintptr_t)arg * NS_PER_S); /* a thread of its own: no lane's hanging hinders it */
    _exit(1);
    return NULL;
}

void process_end_within(unsigned seconds)
{
    pthread_attr_t attr;
    pthread_t thread;

    pthread_attr_init(&attr);
    pthread_attr_setdetachstate(&attr, PTHREAD_CREATE_DETACHED);
    if (pthread_create(&thread, &attr, end_run, (void *)(uintptr_t)seconds) != 0)
        log_warn(program_invocation_short_name, 0,
                 "cannot start the shutdown watchdog: shutdown has no time limit");
    pthread_attr_destroy(&attr);
}

void process_notify(const char *state)
{
    const char *path = env_variable("NOTIFY_SOCKET");
    int ret = path && *path ? env_send_text(path, state) : 0;

    if (ret < 0)
        log_warn(program_invocation_short_name, ret, "cannot notify systemd of %s", state);
}

/* --- other programs --------------------------------------------------------------------------- */

struct spawning {
    const struct process_program *program;
    pid_t pid;
    int ret;
};

static void spawn_job(void *arg)
{
    struct spawning *spawning = arg;
    const struct process_program *program = spawning->program;
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attr;
    sigset_t none, all;

    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attr);
    posix_spawnattr_setsigmask(&attr, &none);
    posix_spawnattr_setsigdefault(&attr, &all);
    posix_spawnattr_setflags(&attr, (short)(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                            (program->leads_session ? POSIX_SPAWN_SETSID : 0)));
    posix_spawn_file_actions_init(&files);
    int ret = posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO && ret == 0; fd++)
        ret = program->output < 0
                  ? posix_spawn_file_actions_addopen(&files, fd, "/dev/null", O_WRONLY, 0)
                  : posix_spawn_file_actions_adddup2(&files, program->output, fd);
    if (ret == 0 && program->input > 0)
        ret = posix_spawn_file_actions_adddup2(&files, program->input, STDIN_FILENO);
    if (ret == 0 && program->errors > 0)
        ret = posix_spawn_file_actions_adddup2(&files, program->errors, STDERR_FILENO);
    if (ret == 0)
        ret = posix_spawn(&spawning->pid, program->words[0], &files, &attr, program->words,
                          program->environment ? program->environment : environ);
    spawning->ret = -ret;
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attr);
}

int process_spawn(const struct process_program *program, pid_t *ret_pid)
{
    struct spawning spawning = { .program = program };

    hop(pool_default(), spawn_job, &spawning);
    *ret_pid = spawning.pid;
    return spawning.ret;
}
