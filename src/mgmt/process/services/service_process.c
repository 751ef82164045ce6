/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/services/service_process.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <xxhash.h>

#include "core/pidfd.h"
#include "core/process.h"
#include "mgmt/process/brick_process.h"
#include "rpc/command_watch.h"
#include "rpc/mgmt.h"

enum {
    START_LIMIT_S = 60,
    STOP_LIMIT_S = 10,
    SILENCE_LIMIT_S = 60, /* during a request without a limit */
    COMMAND_LINE_BYTES_MAX = 16 * 1024
};

struct command_line {
    const struct paths *paths;
    const char *volume;
    char **words;
    unsigned count;
    bool has_failed;
};

static const char *variable_value(const struct command_line *line, char name)
{
    if (name == 'v')
        return line->volume;
    if (name == 's')
        return line->paths->socket;
    return name == 'n' ? line->paths->node : line->paths->work_dir;
}

static void pattern_expand(const struct command_line *line, const char *pattern, FILE *out)
{
    for (const char *at = pattern; *at; at++) {
        if (at[0] == '%' && at[1] && strchr("vnsw", at[1]))
            fputs(variable_value(line, *++at), out);
        else
            fputc(*at, out);
    }
}

/* Appends "directory/pattern", or the pattern alone, and returns it. */
static const char *word_add(struct command_line *line, const char *directory, const char *pattern)
{
    assert(line->count + 1 < SERVICE_WORDS_MAX);
    char **word = &line->words[line->count++];
    size_t bytes;
    FILE *out = open_memstream(word, &bytes);

    if (out && directory)
        fprintf(out, "%s/", directory);
    if (out)
        pattern_expand(line, pattern, out);
    line->has_failed |= !out || fclose(out) != 0 || !*word;
    return *word ? *word : "";
}

static const char *flag_add(struct command_line *line, const char *flag, const char *directory,
                            const char *pattern)
{
    word_add(line, NULL, flag);
    return word_add(line, directory, pattern);
}

int service_process_init(struct service_process *process, const struct paths *paths,
                         const struct service_kind *kind, const char *volume)
{
    struct command_line line = { .paths = paths, .volume = volume, .words = process->words };
    char text[32];

    *process = (struct service_process){ .pidfd = -1 };
    word_add(&line, paths->sbin_dir, "glusterfs");
    if (kind->verb)
        word_add(&line, NULL, kind->verb);
    flag_add(&line, "-s", NULL, paths->bind ?: paths->is_inet6 ? "::1" : "localhost");
    process->id = flag_add(&line, "--volfile-id", NULL, kind->volfile_id);
    snprintf(text, sizeof(text), "%u", paths->listen_port);
    flag_add(&line, "--volfile-server-port", NULL, text);
    process->pid_file = flag_add(&line, "-p", paths->run_dir, kind->pid_file);
    flag_add(&line, "-l", paths->log_dir, kind->log_file);
    snprintf(text, sizeof(text), "%016llx.socket", /* a hash, as socket paths must be short */
             (unsigned long long)XXH64(process->pid_file, strlen(process->pid_file), 0));
    process->socket = flag_add(&line, "-S", paths->run_dir, text);
    for (unsigned i = 0; i < SERVICE_ARGUMENTS_MAX && kind->arguments[i]; i++)
        word_add(&line, NULL, kind->arguments[i]);
    return line.has_failed ? -ENOMEM : 0;
}

void service_process_fini(struct service_process *process)
{
    for (unsigned i = 0; i < SERVICE_WORDS_MAX; i++)
        free(process->words[i]);
    if (process->pidfd >= 0)
        close(process->pidfd);
}

/* Returns the number of bytes read; 0 unless the file belongs to our user. */
static size_t own_file_read(const char *path, char *text, size_t size)
{
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    struct stat status;
    ssize_t bytes = 0;

    if (fd >= 0 && env_fstat(fd, &status) == 0 && status.st_uid == geteuid())
        bytes = read(fd, text, size - 1);
    bytes = MAX(bytes, 0);
    text[bytes] = '\0';
    return (size_t)bytes;
}

/* A pid may have been reused, so the command line must name the pid file. */
static void find_job(void *arg)
{
    struct service_process *process = arg;
    AUTO_FREE char *text = malloc(COMMAND_LINE_BYTES_MAX);
    char path[64];

    if (!text || own_file_read(process->pid_file, text, COMMAND_LINE_BYTES_MAX) == 0)
        return;
    long pid = strtol(text, NULL, 10);
    AUTO_FD pidfd = pid > 1 && pid <= INT32_MAX ? pidfd_open((pid_t)pid, 0) : -1;
    snprintf(path, sizeof(path), "/proc/%ld/cmdline", pid);
    size_t bytes = own_file_read(path, text, COMMAND_LINE_BYTES_MAX);
    if (pidfd < 0 || !memmem(text, bytes, process->pid_file, strlen(process->pid_file) + 1))
        return;
    process->pid = (pid_t)pid;
    process->pidfd = TAKE_FD(pidfd);
}

int service_process_find(struct service_process *process)
{
    assert(process->pidfd < 0);
    hop(pool_default(), find_job, process);
    return process->pidfd < 0 ? -ESRCH : 0;
}

static void output_read(int fd, char error[BRICKS_ERROR_SIZE])
{
    char output[2 * BRICKS_ERROR_SIZE];
    const ssize_t bytes = pread(fd, output, sizeof(output) - 1, 0);

    output[MAX(bytes, 0)] = '\0';
    brick_reason(output, error);
}

int service_process_start(struct service_process *process, char error[BRICKS_ERROR_SIZE])
{
    AUTO_FD output = memfd_create("service-output", MFD_CLOEXEC); /* -1: it goes nowhere */
    const struct process_program program = {
        .words = process->words,
        .output = output,
        .leads_session = true,
    };
    pid_t launcher; /* exits when the daemon serves, or has failed */
    int status = 0;
    int ret = process_spawn(&program, &launcher);
    if (ret < 0)
        return ret;

    AUTO_FD pidfd = pidfd_open(launcher, 0);
    ret = pidfd < 0 ? -errno : env_poll(pidfd, POLLIN, env_now_ns() + START_LIMIT_S * NS_PER_S);
    if (ret < 0)
        kill(launcher, SIGKILL);
    if (waitpid(launcher, &status, 0) != launcher || status != 0) {
        output_read(output, error);
        return ret < 0 ? ret : -ESRCH;
    }
    return service_process_find(process);
}

bool service_process_wait(struct service_process *process, uint64_t until_ns)
{
    if (env_poll(process->pidfd, POLLIN, until_ns) < 0)
        return false;
    (void)waitpid(process->pid, NULL, WNOHANG); /* it is our child if we are a container's init */
    close(TAKE_FD(process->pidfd));
    return true;
}

void service_process_stop(struct service_process *process)
{
    static const int signals[] = { SIGTERM, SIGKILL };

    for (unsigned i = 0; i < ARRAY_SIZE(signals); i++) {
        (void)pidfd_send_signal(process->pidfd, signals[i], NULL, 0); /* it may have ended */
        if (service_process_wait(process, env_now_ns() + STOP_LIMIT_S * NS_PER_S))
            return;
    }
    close(TAKE_FD(process->pidfd));
}

void service_process_forget(struct service_process *process)
{
    if (process->pidfd >= 0)
        close(TAKE_FD(process->pidfd));
}

int service_process_stop_former(const struct paths *paths, const struct service_kind *kind,
                                const char *volume)
{
    struct service_kind former = *kind;
    struct service_process process;

    former.pid_file = kind->former_pid_file;
    const int ret = service_process_init(&process, paths, &former, volume);
    if (ret == 0 && service_process_find(&process) == 0)
        service_process_stop(&process);
    service_process_fini(&process);
    return ret;
}

int service_socket_ask(const char *socket, const json_t *request, uint64_t until_ns,
                       json_t **ret_reply)
{
    static const struct command_watch pings = { .probe = "ping",
                                                .silence_ns = SILENCE_LIMIT_S * NS_PER_S };
    AUTO(rpc_client) client = NULL;
    int ret = rpc_client_new(&(struct rpc_client_config){ .name = "management" }, &client);

    if (ret == 0)
        ret = rpc_connect_host(client, socket, 0, AF_UNSPEC, RPC_BIND_ANY,
                               MIN(until_ns, env_now_ns() + pings.silence_ns));
    if (ret == -ENOENT || ret == -ECONNREFUSED)
        return -ENOTCONN;
    if (ret == 0 && until_ns == COMMAND_NO_LIMIT)
        return command_call_watched(client, request, &pings, ret_reply);
    return ret < 0 ? ret : command_call(client, request, until_ns, ret_reply);
}
