/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/process/brick_process.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <netinet/in.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <xxhash.h>

#include "core/log.h"
#include "core/pidfd.h"
#include "core/process.h"
#include "mgmt/feature.h"
#include "mgmt/process/bricks/brick_standing.h"
#include "mgmt/base/store_dir.h"
#include "mgmt/config/unsupported.h"
#include "mgmt/config/volume_option.h"
#include "rpc/mgmt.h"

enum {
    START_LIMIT_S = 120, /* a brick on a slow disk, on a host that starts a hundred others */
    END_LIMIT_S = 5,
    LOOK_MS = 200,
    STRAYS_MAX = 8, /* of one brick: more than can come of any accident */
    GLUSTERD_PORT_USUAL = 24007,
};

/* --- files ------------------------------------------------------------------------------------ */

struct directory_job {
    const char *path;
    int ret;
};

static void directory_job(void *arg)
{
    struct directory_job *job = arg;
    char path[PATH_MAX];

    job->ret = 0;
    snprintf(path, sizeof(path), "%s/", job->path);
    for (char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        int ret = env_mkdirat(AT_FDCWD, path, 0755);
        job->ret = ret == -EEXIST ? 0 : ret;
        *slash = '/';
    }
}

int directory_make(const char *path)
{
    struct directory_job job = { .path = path };

    hop(pool_default(), directory_job, &job);
    return job.ret;
}

static char *text_of(const char *format, ...) printf_like(1, 2);
static char *text_of(const char *format, ...)
{
    char *text = NULL;
    va_list args;

    va_start(args, format);
    int bytes = vasprintf(&text, format, args);
    va_end(args);
    return bytes < 0 ? NULL : text;
}

void brick_files_fini(struct brick_files *files)
{
    free(files->pid_file);
    free(files->socket);
    free(files->log);
    *files = (struct brick_files){ 0 };
}

void brick_files_remove(const struct brick_files *files)
{
    const char *const paths[] = { files->pid_file, files->socket };

    for (unsigned i = 0; i < ARRAY_SIZE(paths); i++) {
        int ret = env_unlinkat(AT_FDCWD, paths[i], 0);
        if (ret < 0 && ret != -ENOENT)
            log_warn("management", ret, "%s stays", paths[i]);
    }
}

static char *run_directory(const struct paths *paths, const struct volume *volume)
{
    return text_of("%s/vols/%s", paths->run_dir, volume->name);
}

static int brick_files_name(const struct paths *paths, const struct volume *volume, unsigned index,
                            struct brick_files *ret_files)
{
    const struct brick *brick = &volume->bricks[index];
    AUTO_FREE char *run = run_directory(paths, volume);
    char dashes[PATH_MAX];

    brick_dashes(brick, dashes, sizeof(dashes));
    struct brick_files files = {
        .pid_file = run ? text_of("%s/%s-%s.pid", run, brick->host, dashes) : NULL,
        .log = text_of("%s/bricks/%s.log", paths->log_dir, dashes),
    };
    if (files.pid_file) { /* a hash: names of sockets are short */
        unsigned long long hash = XXH64(files.pid_file, strlen(files.pid_file), 0);
        files.socket = text_of("%s/%016llx.socket", paths->run_dir, hash);
    }
    if (files.socket && files.log) {
        *ret_files = files;
        return 0;
    }
    brick_files_fini(&files);
    return -ENOMEM;
}

int brick_files_make(const struct paths *paths, const struct volume *volume, unsigned index,
                     struct brick_files *ret_files)
{
    AUTO_FREE char *run = run_directory(paths, volume);
    AUTO_FREE char *logs = text_of("%s/bricks", paths->log_dir);
    int ret = run && logs ? directory_make(run) : -ENOMEM;

    if (ret == 0)
        ret = directory_make(logs);
    return ret < 0 ? ret : brick_files_name(paths, volume, index, ret_files);
}

void brick_files_forget(const struct paths *paths, const struct volume *volume)
{
    AUTO_FREE char *run = run_directory(paths, volume);
    struct brick_files files;

    for (unsigned i = 0; i < volume->brick_count; i++) {
        if (brick_files_name(paths, volume, i, &files) < 0)
            return;
        brick_files_remove(&files);
        brick_files_fini(&files);
    }
    int ret = run ? env_unlinkat(AT_FDCWD, run, AT_REMOVEDIR) : -ENOMEM;
    if (ret < 0 && ret != -ENOENT)
        log_warn("management", ret, "%s stays", run ? run : volume->name);
}

/* --- the command line ------------------------------------------------------------------------- */

static void words_add(struct words *words, const char *format, ...) printf_like(2, 3);
static void words_add(struct words *words, const char *format, ...)
{
    char *text = NULL;
    va_list args;

    assert(words->count < BRICK_WORDS_MAX);
    va_start(args, format);
    int bytes = vasprintf(&text, format, args);
    va_end(args);
    words->list[words->count] = bytes < 0 ? NULL : text;
    if (words->list[words->count]) /* else the next one takes its place, and the count tells */
        words->count++;
}

void words_fini(struct words *words)
{
    for (unsigned i = 0; i < words->count; i++)
        free(words->list[i]);
    *words = (struct words){ 0 };
}

int brick_words(const struct paths *paths, const struct volume *volume, unsigned index,
                const struct brick_files *files, uint16_t port, struct words *ret_words)
{
    const struct brick *brick = &volume->bricks[index];
    const bool is_moved = paths->listen_port != GLUSTERD_PORT_USUAL;
    const char *const fixed[][2] = {
        { "-s", brick->host }, { "--volfile-id", NULL }, { "-p", files->pid_file },
        { "-S", files->socket }, { "--brick-name", brick->path }, { "-l", files->log },
    };
    struct words words = { 0 };
    char dashes[PATH_MAX];

    brick_dashes(brick, dashes, sizeof(dashes));
    words_add(&words, "%s/glusterfsd", paths->sbin_dir);
    for (unsigned i = 0; i < ARRAY_SIZE(fixed); i++) {
        words_add(&words, "%s", fixed[i][0]);
        if (fixed[i][1])
            words_add(&words, "%s", fixed[i][1]);
        else
            words_add(&words, "%s.%s.%s", volume->name, brick->host, dashes);
    }
    words_add(&words, "--xlator-option");
    words_add(&words, "*-posix.glusterd-uuid=%s", paths->node);
    words_add(&words, "--process-name");
    words_add(&words, "brick");
    words_add(&words, "--brick-port");
    words_add(&words, "%u", port);
    words_add(&words, "--xlator-option");
    words_add(&words, "%s-server.listen-port=%u", volume->name, port);
    if (is_moved)
        words_add(&words, "--volfile-server-port=%u", paths->listen_port);
    if (words.count < 2 * ARRAY_SIZE(fixed) + 9 + is_moved) {
        words_fini(&words);
        return -ENOMEM;
    }
    *ret_words = words;
    return 0;
}

/* The word after flag, or behind its equals sign. */
static const char *value_of(const char *command, size_t bytes, const char *flag)
{
    size_t length = strlen(flag);

    for (const char *word = command; word < command + bytes; word += strlen(word) + 1) {
        if (strncmp(word, flag, length) != 0)
            continue;
        if (word[length] == '=')
            return word + length + 1;
        if (word[length] == '\0' && word + length + 1 < command + bytes)
            return word + length + 1;
    }
    return NULL;
}

int brick_command_read(const char *command, size_t bytes, const char *brick_path,
                       struct brick_process *ret_process)
{
    int64_t port;

    if (bytes == 0 || command[bytes - 1] != '\0')
        return -ESRCH;
    const char *slash = strrchr(command, '/');
    const char *path = value_of(command, bytes, "--brick-name");
    const char *ports = value_of(command, bytes, "--brick-port");
    const char *socket = value_of(command, bytes, "-S");
    if (strcmp(slash ? slash + 1 : command, "glusterfsd") != 0 || !path ||
        strcmp(path, brick_path) != 0 || !ports || option_parse_int(ports, &port) < 0 ||
        port < 1 || port > UINT16_MAX)
        return -ESRCH;
    char *copy = socket ? strdup(socket) : NULL;
    if (socket && !copy)
        return -ENOMEM;
    *ret_process = (struct brick_process){ .fd = -1, .port = (uint16_t)port, .socket = copy };
    return 0;
}

/* --- a process that runs ---------------------------------------------------------------------- */

void brick_process_fini(struct brick_process *process)
{
    if (process->fd >= 0)
        close(process->fd);
    free(process->socket);
    *process = (struct brick_process){ .fd = -1 };
}

static ssize_t file_read(const char *path, char *text, size_t size, uid_t *ret_owner)
{
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    struct stat stat_buf;

    if (fd < 0)
        return fd;
    if (fstat(fd, &stat_buf) < 0)
        return -errno;
    ssize_t bytes = read(fd, text, size - 1);
    if (bytes < 0)
        return -errno;
    text[bytes] = '\0';
    *ret_owner = stat_buf.st_uid;
    return bytes;
}

static pid_t pid_read(const char *path)
{
    char text[32];
    uid_t owner;
    char *end;

    if (file_read(path, text, sizeof(text), &owner) <= 0)
        return -ESRCH;
    long pid = strtol(text, &end, 10);
    return end == text || pid < 2 || pid > INT32_MAX ? -ESRCH : (pid_t)pid;
}

/* -ESRCH: it is none of this brick's. pid_file: with which it was started; NULL: any. */
static int process_read(pid_t pid, const char *brick_path, const char *pid_file,
                        struct brick_process *ret_process)
{
    AUTO_FREE char *command = malloc(BRICK_COMMAND_BYTES_MAX);
    char path[64];
    uid_t owner;

    if (!command)
        return -ENOMEM;
    AUTO_FD fd = pidfd_open(pid, 0); /* first: the number may pass on to another process */
    if (fd < 0)
        return -ESRCH;
    snprintf(path, sizeof(path), "/proc/%d/cmdline", (int)pid);
    ssize_t bytes = file_read(path, command, BRICK_COMMAND_BYTES_MAX, &owner);
    if (bytes <= 0 || owner != geteuid())
        return -ESRCH;
    int ret = brick_command_read(command, (size_t)bytes, brick_path, ret_process);
    if (ret < 0)
        return ret;
    const char *own = value_of(command, (size_t)bytes, "-p");
    if (pid_file && (!own || strcmp(own, pid_file) != 0)) {
        brick_process_fini(ret_process);
        return -ESRCH;
    }
    ret_process->pid = pid;
    ret_process->fd = TAKE_FD(fd);
    return 0;
}

struct find_job {
    const struct brick_files *files;
    const char *brick_path;
    struct brick_process process;
    int ret;
};

static int other_pid_file_try(int dir, const char *name, bool is_directory, void *arg)
{
    struct find_job *job = arg;
    const char *own = job->files->pid_file;
    AUTO_FREE char *path = text_of("%.*s/%s", (int)(strrchr(own, '/') - own), own, name);
    const pid_t pid = path && !is_directory ? pid_read(path) : -ESRCH;

    (void)dir;
    job->ret = pid < 0 ? -ESRCH : process_read(pid, job->brick_path, path, &job->process);
    return job->ret == 0 ? -EEXIST : 0;
}

/* The pid file of a process from before `pool rename` has the old host name. */
static void renamed_find(struct find_job *job)
{
    const char *own = job->files->pid_file;
    AUTO_FREE char *folder = strndup(own, (size_t)(strrchr(own, '/') - own));
    AUTO_FD dir = folder ? env_openat(AT_FDCWD, folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0) : -1;

    if (dir >= 0)
        (void)dir_each(dir, other_pid_file_try, job); /* the result is in the job */
}

static void find_job(void *arg)
{
    struct find_job *job = arg;
    pid_t pid = pid_read(job->files->pid_file);

    job->ret = pid < 0 ? -ESRCH : process_read(pid, job->brick_path, NULL, &job->process);
    if (job->ret == -ESRCH)
        renamed_find(job);
}

int brick_process_find(const struct brick_files *files, const char *brick_path,
                       struct brick_process *ret_process)
{
    struct find_job job = { .files = files, .brick_path = brick_path };

    hop(pool_default(), find_job, &job);
    if (job.ret == 0)
        *ret_process = job.process;
    return job.ret;
}

void brick_process_signal(const struct brick_process *process, int number)
{
    if (process->fd >= 0)
        (void)pidfd_send_signal(process->fd, number, NULL, 0); /* -ESRCH: it has ended */
}

static int end_wait(int fd, unsigned limit_s)
{
    return env_poll(fd, POLLIN, env_now_ns() + limit_s * NS_PER_S);
}

/* --- strays: processes of the brick that its pid file does not name --------------------------- */

/* In another container the same path may be another directory. */
static bool is_same_directory(pid_t pid, const char *path)
{
    char theirs[PATH_MAX];
    struct stat here, there;

    snprintf(theirs, sizeof(theirs), "/proc/%d/root%s", (int)pid, path);
    return env_fstatat(AT_FDCWD, path, &here, 0) == 0 &&
           env_fstatat(AT_FDCWD, theirs, &there, 0) == 0 && here.st_dev == there.st_dev &&
           here.st_ino == there.st_ino;
}

static void stray_job(void *arg)
{
    struct find_job *job = arg;
    DIR *list = opendir("/proc");

    job->ret = -ESRCH;
    for (struct dirent *entry; list && job->ret < 0 && (entry = readdir(list));) {
        long pid = strtol(entry->d_name, NULL, 10);
        if (pid < 2)
            continue;
        job->ret = process_read((pid_t)pid, job->brick_path, job->files->pid_file, &job->process);
        if (job->ret == 0 && !is_same_directory((pid_t)pid, job->brick_path)) {
            brick_process_fini(&job->process);
            job->ret = -ESRCH;
        }
    }
    if (list)
        closedir(list);
}

static int stray_end(const struct brick_process *stray)
{
    brick_process_signal(stray, SIGTERM);
    if (end_wait(stray->fd, END_LIMIT_S) == 0)
        return 0;
    brick_process_signal(stray, SIGKILL);
    return end_wait(stray->fd, END_LIMIT_S);
}

void brick_strays_end(const struct brick_files *files, const char *brick_path)
{
    int ret = 0;

    for (unsigned i = 0; i < STRAYS_MAX && ret >= 0; i++) {
        struct find_job job = { .files = files, .brick_path = brick_path };
        hop(pool_default(), stray_job, &job);
        if (job.ret < 0)
            return;
        log_warn("management", 0,
                 "brick %s has a process (pid %d) that is not in %s: stopping it",
                 brick_path, (int)job.process.pid, files->pid_file);
        ret = stray_end(&job.process);
        brick_process_fini(&job.process);
    }
}

/* --- starting --------------------------------------------------------------------------------- */

/* Our environment without the socket on which systemd hears of us: a brick is another daemon. And
 * with our address: the name after -s is for who reads the list of processes, and looking it up
 * may take a name server. */
static char **environment_make(char *here)
{
    static const char notify[] = "NOTIFY_SOCKET=", manager[] = MANAGER_VARIABLE "=";
    size_t count = 0, kept = 0;

    while (environ[count])
        count++;
    char **list = calloc(count + 2, sizeof(*list));
    for (size_t i = 0; list && i < count; i++)
        if (strncmp(environ[i], notify, strlen(notify)) != 0 &&
            strncmp(environ[i], manager, strlen(manager)) != 0)
            list[kept++] = environ[i];
    if (list)
        list[kept] = here;
    return list;
}

/* The first line is the reason, what follows its consequences. Log lines lose what is before the
 * text: "[date] E [file.c:1:f] 0-posix: text". */
void brick_reason(char *output, char error[BRICKS_ERROR_SIZE])
{
    char *line = output + strspn(output, "\n");
    char *place, *colon;

    line[strcspn(line, "\n")] = '\0';
    if (line[0] == '[' && (place = strstr(line, "] 0-")) && (colon = strstr(place, ": ")))
        line = colon + 2;
    snprintf(error, BRICKS_ERROR_SIZE, "%s", line);
}

/* Whether text has the word, which may have dots and dashes in it. */
static bool has_word(const char *text, const char *word)
{
    size_t bytes = strlen(word);

    for (const char *at = text; (at = strstr(at, word)); at += bytes) {
        bool begins = at == text || !(isalnum((unsigned char)at[-1]) || at[-1] == '-');
        if (begins && !isalnum((unsigned char)at[bytes]) && at[bytes] != '-')
            return true;
    }
    return false;
}

void brick_option_name(const struct volume *volume, char error[BRICKS_ERROR_SIZE])
{
    for (unsigned i = 0; i < volume->options.count; i++) {
        const char *key = volume->options.pairs[i].key, *value = volume->options.pairs[i].value;
        const struct volume_option *option = volume_option_find(key);
        size_t bytes = strlen(error);
        if (!option || strstr(error, key) || !has_word(error, value) ||
            !has_word(error, option->option + (option->option[0] == '!')))
            continue;
        snprintf(error + bytes, BRICKS_ERROR_SIZE - bytes, " (the volume's option %s)", key);
        return;
    }
}

static void output_read(int fd, char error[BRICKS_ERROR_SIZE])
{
    char output[2048];
    ssize_t bytes = pread(fd, output, sizeof(output) - 1, 0); /* of memory */

    output[MAX(bytes, 0)] = '\0';
    brick_reason(output, error);
}

/* Until the program has ended: it does when its brick serves, or cannot. */
static int start_wait(int fd, const struct brick_start *start)
{
    uint64_t now_ns = env_now_ns(), until_ns = now_ns + START_LIMIT_S * NS_PER_S;
    int ret;

    while ((ret = env_poll(fd, POLLIN, MIN(now_ns + LOOK_MS * NS_PER_MS, until_ns))) ==
           -ETIMEDOUT) {
        now_ns = env_now_ns();
        if (!start->is_wanted(start->arg))
            return -ECANCELED;
        if (now_ns >= until_ns)
            break;
    }
    return ret;
}

/* The status of the process, which is given up when it is late or not wanted. */
static int status_wait(pid_t pid, const struct brick_start *start, int *ret_status)
{
    AUTO_FD fd = pidfd_open(pid, 0);
    int ret = fd < 0 ? -errno : start_wait(fd, start);

    if (ret < 0) {
        kill(pid, SIGTERM); /* passed on to the brick */
        if (fd < 0 || end_wait(fd, END_LIMIT_S) < 0)
            kill(pid, SIGKILL);
        /* Stuck in the kernel it may take for ever: then it is left, and the lane goes on. */
        bool has_ended = fd < 0 || end_wait(fd, END_LIMIT_S) == 0;
        waitpid(pid, ret_status, has_ended ? 0 : WNOHANG);
        return ret;
    }
    return waitpid(pid, ret_status, 0) == pid ? 0 : -ECHILD;
}

/* A brick that hangs does not hear SIGTERM, and would keep the next one from its files. */
static void leftover_kill(const struct brick_files *files, const char *brick_path)
{
    struct brick_process left = { .fd = -1 };

    if (brick_process_find(files, brick_path, &left) < 0)
        return;
    log_warn("management", 0, "brick %s (pid %d) hangs during startup: killing it", brick_path,
             (int)left.pid);
    brick_process_signal(&left, SIGKILL);
    (void)end_wait(left.fd, END_LIMIT_S); /* or later: the signal is on its way */
    brick_process_fini(&left);
}

static int program_run(const struct paths *paths, const struct words *words, int output,
                       pid_t *ret_pid, char error[BRICKS_ERROR_SIZE])
{
    const char *loopback = paths->is_inet6 ? "::1" : "127.0.0.1";
    AUTO_FREE char *here = text_of(MANAGER_VARIABLE "=%s", paths->bind ? paths->bind : loopback);
    AUTO_FREE char **environment = environment_make(here);
    const struct process_program program = {
        .words = words->list,
        .environment = environment,
        .output = output,
        .leads_session = true,
    };
    int ret = here && environment ? process_spawn(&program, ret_pid) : -ENOMEM;

    if (ret < 0)
        snprintf(error, BRICKS_ERROR_SIZE, "cannot run %s: %s", words->list[0], strerror(-ret));
    return ret;
}

int brick_prepare_features(const struct paths *paths, const struct volume *volume, unsigned index,
                           char error[BRICKS_ERROR_SIZE])
{
    int ret = 0;

    for_each_feature(feature)
        if (ret == 0 && feature->prepare_brick)
            ret = feature->prepare_brick(paths, volume, index, error);
    return ret;
}

int brick_process_start(const struct paths *paths, const struct volume *volume, unsigned index,
                        const struct brick_files *files, const struct brick_start *start,
                        char error[BRICKS_ERROR_SIZE])
{
    if (unsupported_check(volume, error, BRICKS_ERROR_SIZE) < 0)
        return -EOPNOTSUPP;
    if (brick_prepare_features(paths, volume, index, error) < 0)
        return -EAGAIN;
    int checked = brick_standing_check(volume, index, error);
    if (checked < 0)
        return checked;
    AUTO_FD output = memfd_create("output", MFD_CLOEXEC);
    struct words words;
    pid_t pid;
    int status = 0;
    int ret = output < 0 ? -errno
                         : brick_words(paths, volume, index, files, start->port, &words);
    if (ret < 0) {
        snprintf(error, BRICKS_ERROR_SIZE, "%s", strerror(-ret));
        return ret;
    }

    ret = program_run(paths, &words, output, &pid, error);
    words_fini(&words);
    if (ret < 0)
        return ret;
    ret = status_wait(pid, start, &status);
    if (ret == 0 && status == 0)
        return 0;
    if (ret < 0)
        leftover_kill(files, volume->bricks[index].path);
    output_read(output, error);
    brick_option_name(volume, error);
    if (ret == -ETIMEDOUT)
        snprintf(error, BRICKS_ERROR_SIZE, "it was not ready within %d s", START_LIMIT_S);
    else if (!error[0])
        snprintf(error, BRICKS_ERROR_SIZE, "it exited with status %d",
                 WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
    return ret < 0 ? ret : -EIO;
}

/* --- ports ------------------------------------------------------------------------------------ */

bool port_is_free(uint16_t port)
{
    struct env_address four = { .bytes = sizeof(struct sockaddr_in) },
                       six = { .bytes = sizeof(struct sockaddr_in6) };

    /* bricks listen on all addresses, of the family that their volume has */
    *(struct sockaddr_in *)&four.sockaddr =
        (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
    *(struct sockaddr_in6 *)&six.sockaddr =
        (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = htons(port) };
    int fd = env_listen(&four, 1);
    if (fd < 0)
        return false;
    env_close(fd);
    fd = env_listen(&six, 1);
    if (fd >= 0)
        env_close(fd);
    return fd != -EADDRINUSE; /* what else fails is for want of IPv6 */
}
