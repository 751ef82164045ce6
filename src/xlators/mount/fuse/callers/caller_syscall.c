/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/callers/caller_syscall.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>

#define ASLEEP_POLL_NS NS_PER_MS

enum {
    ASLEEP_POLLS_MAX = 1000,
    PROGRESS_TICKS = 3,   /* of user and system time, which are rounded separately */
    USER_TIME_FIELD = 12, /* after the name, in /proc/PID/stat */
    ARGUMENTS_READ = 4,
    QUICK_READS_MAX = 3,
    CALL_BYTES_MAX = 1 << 30, /* Linux shortens calls at twice as much */
    NOT_READ = -2,            /* -1 is a thread outside any call */
};

struct caller_state {
    uint32_t pid;
    const char *file;
    char text[256];
};

static void caller_read_hop(void *arg)
{
    struct caller_state *caller = arg;
    const struct iovec iov = { caller->text, sizeof(caller->text) - 1 };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%u/task/%u/%s", caller->pid, caller->pid, caller->file);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    ssize_t bytes = fd < 0 ? fd : env_preadv(fd, &iov, 1, 0);
    caller->text[MAX(bytes, 0)] = '\0';
}

static long call_parse(const char *text, unsigned long ret_arguments[ARGUMENTS_READ])
{
    char *end;
    const long number = strtol(text, &end, 10);

    if (end == text)
        return NOT_READ;
    for (unsigned i = 0; i < ARGUMENTS_READ; i++)
        ret_arguments[i] = strtoul(end, &end, 16);
    return number;
}

/* The caller may not have gone to sleep yet. */
static long syscall_of(const struct request *req, unsigned long ret_arguments[ARGUMENTS_READ])
{
    struct caller_state caller = { .pid = req->in.pid, .file = "syscall" };

    for (unsigned i = 0; i < ASLEEP_POLLS_MAX; i++) {
        hop(pool_default(), caller_read_hop, &caller);
        if (caller.text[0] != 'r')
            break;
        env_sleep(ASLEEP_POLL_NS);
    }
    return call_parse(caller.text, ret_arguments);
}

/* The CPU time of a thread that runs or waits for a CPU; otherwise -1. */
static long ticks_if_runnable(uint32_t pid)
{
    struct caller_state caller = { .pid = pid, .file = "stat" };

    hop(pool_default(), caller_read_hop, &caller);
    char *field = strrchr(caller.text, ')');
    if (!field || strncmp(field, ") R", strlen(") R")) != 0)
        return -1;
    for (unsigned i = 0; field && i < USER_TIME_FIELD; i++)
        field = strchr(field + 1, ' ');
    if (!field)
        return -1;
    const long user = strtol(field, &field, 10);
    return user + strtol(field, NULL, 10);
}

bool thread_is_runnable(uint32_t pid)
{
    return ticks_if_runnable(pid) >= 0;
}

void caller_await_progress(uint32_t pid, uint64_t until_ns)
{
    const long first = ticks_if_runnable(pid);
    long ticks = first;

    while (ticks >= 0 && ticks < first + PROGRESS_TICKS && env_now_ns() < until_ns) {
        env_sleep(ASLEEP_POLL_NS);
        ticks = ticks_if_runnable(pid);
    }
}

/* The argument that has the path to create, or -1. */
static int new_path_argument(long number)
{
    switch (number) {
#ifdef SYS_mkdir
    case SYS_mkdir:
    case SYS_mknod:
        return 0;
    case SYS_link:
    case SYS_symlink:
#endif
    case SYS_mkdirat:
    case SYS_mknodat:
        return 1;
    case SYS_symlinkat:
        return 2;
    case SYS_linkat:
        return 3;
    default:
        return -1;
    }
}

struct caller_path {
    uint32_t pid;
    unsigned long address;
    char text[PATH_MAX + 1]; /* begins as zeros */
};

static void path_read_hop(void *arg)
{
    struct caller_path *caller = arg;
    const struct iovec iov = { caller->text, PATH_MAX };
    char path[64];

    snprintf(path, sizeof(path), "/proc/%u/mem", caller->pid);
    AUTO_FD fd = env_openat(AT_FDCWD, path, O_RDONLY | O_CLOEXEC, 0);
    if (fd >= 0 && env_preadv(fd, &iov, 1, (off_t)caller->address) < 0)
        caller->text[0] = '\0';
}

bool caller_creates_name(const struct request *req, const char *name)
{
    unsigned long arguments[ARGUMENTS_READ] = { 0 };
    const int index = new_path_argument(syscall_of(req, arguments));
    AUTO_FREE struct caller_path *caller = index < 0 ? NULL : calloc(1, sizeof(*caller));

    if (!caller)
        return false;
    caller->pid = req->in.pid;
    caller->address = arguments[index];
    hop(pool_default(), path_read_hop, caller);
    for (size_t end = strlen(caller->text); end > 0 && caller->text[end - 1] == '/'; end--)
        caller->text[end - 1] = '\0';
    const char *slash = strrchr(caller->text, '/');
    return strcmp(slash ? slash + 1 : caller->text, name) == 0;
}

/* None of these numbers is that of a stat call in a 32-bit program. */
static bool only_walks(long number)
{
    switch (number) {
#ifdef SYS_open
    case SYS_open:
    case SYS_creat:
    case SYS_unlink:
    case SYS_rename:
#endif
#ifdef SYS_renameat
    case SYS_renameat:
#endif
#ifdef SYS_openat2
    case SYS_openat2:
#endif
    case SYS_openat:
    case SYS_unlinkat:
    case SYS_renameat2:
        return true;
    default:
        return new_path_argument(number) >= 0;
    }
}

/* A pause would cost more than a request on a fast network. A worker of io_uring shows the call
 * during which it was started, but no program counter, which is the last field. */
static long syscall_at_once(const struct request *req, unsigned long ret_arguments[ARGUMENTS_READ])
{
    struct caller_state caller = { .pid = req->in.pid, .file = "syscall", .text = "running" };

    for (unsigned i = 0; i < QUICK_READS_MAX && caller.text[0] == 'r'; i++)
        hop(pool_default(), caller_read_hop, &caller);
    const char *last = strrchr(caller.text, ' ');
    return last && strtoul(last, NULL, 16) != 0 ? call_parse(caller.text, ret_arguments) : NOT_READ;
}

bool caller_only_walks(const struct request *req)
{
    unsigned long arguments[ARGUMENTS_READ];

    return only_walks(syscall_at_once(req, arguments));
}

/* A descriptor's position moves only when the call returns. */
static bool position_read(const struct request *req, unsigned long fd, uint64_t *ret_position)
{
    static const char label[] = "pos:";
    char file[32];
    struct caller_state caller = { .pid = req->in.pid, .file = file };

    snprintf(file, sizeof(file), "fdinfo/%u", (unsigned)fd);
    hop(pool_default(), caller_read_hop, &caller);
    if (strncmp(caller.text, label, strlen(label)) != 0)
        return false;
    *ret_position = strtoull(caller.text + strlen(label), NULL, 10);
    return true;
}

/* A 32-bit program has other calls under these numbers, none of which reads a file. */
bool caller_reads_range(const struct request *req, uint64_t *ret_start, uint64_t *ret_end)
{
    const struct fuse_read_in *in = request_in(req);
    unsigned long arguments[ARGUMENTS_READ] = { 0 };
    const long number = syscall_at_once(req, arguments);

    *ret_start = number == SYS_pread64 ? arguments[3] : in->offset;
    if (number == SYS_read && arguments[2] > in->size &&
        !position_read(req, arguments[0], ret_start))
        return false;
    *ret_end = *ret_start + MIN(arguments[2], (unsigned long)CALL_BYTES_MAX);
    return number == SYS_read || number == SYS_pread64;
}

bool caller_checks_path(const struct request *req)
{
    unsigned long arguments[ARGUMENTS_READ];

    switch (syscall_of(req, arguments)) {
#ifdef SYS_access
    case SYS_access:
#endif
#ifdef SYS_faccessat2
    case SYS_faccessat2:
#endif
    case SYS_faccessat:
        return true;
    default:
        return caller_only_walks(req);
    }
}

struct caller_file {
    const struct request *req;
    int fd;
    uint64_t ino;
    uint32_t gid;
};

/* With AT_STATX_DONT_SYNC the kernel sends this mount no request. */
static void group_read_hop(void *arg)
{
    struct caller_file *caller = arg;
    const char *mount_point = caller->req->fuse->mountpoint;
    struct statx file, root;
    char path[64];

    snprintf(path, sizeof(path), "/proc/%u/fd/%d", caller->req->in.pid, caller->fd);
    if (env_statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_GID | STATX_INO, &file) == 0 &&
        env_statx(AT_FDCWD, mount_point, AT_STATX_DONT_SYNC, 0, &root) == 0 &&
        file.stx_dev_major == root.stx_dev_major && file.stx_dev_minor == root.stx_dev_minor &&
        file.stx_ino == caller->ino)
        caller->gid = file.stx_gid;
}

uint32_t caller_mapped_group(const struct request *req, const struct iatt *stat)
{
    unsigned long arguments[ARGUMENTS_READ] = { 0 };

    if (!(req->fuse->flags & WIRE_INIT_ALLOW_IDMAP) || syscall_of(req, arguments) < 0)
        return stat->gid;
    struct caller_file caller = { req, (int)arguments[0], attr_ino(req->fuse, stat), stat->gid };
    hop(pool_default(), group_read_hop, &caller);
    return caller.gid;
}

enum caller_syscall caller_syscall(const struct request *req)
{
    unsigned long arguments[ARGUMENTS_READ] = { 0 };

    switch (syscall_of(req, arguments)) {
#ifdef SYS_fstat
    case SYS_fstat:
        return CALLER_STATS_DESCRIPTOR;
#endif
#ifdef SYS_newfstatat
    case SYS_newfstatat:
        return arguments[3] & AT_EMPTY_PATH ? CALLER_STATS_DESCRIPTOR : CALLER_OTHER;
#endif
    case SYS_statx:
        return arguments[2] & AT_EMPTY_PATH ? CALLER_STATS_DESCRIPTOR : CALLER_OTHER;
#ifdef SYS_rename
    case SYS_rename:
#endif
#ifdef SYS_renameat
    case SYS_renameat:
#endif
    case SYS_renameat2:
        return CALLER_RENAMES;
    case SYS_lseek:
        return CALLER_SEEKS;
    case SYS_sync:
        return CALLER_SYNCS_HOST;
    case SYS_ftruncate:
        return CALLER_TRUNCATES;
    case SYS_write:
    case SYS_pwrite64:
    case SYS_writev:
    case SYS_pwritev:
    case SYS_pwritev2:
    case SYS_io_submit:
        return CALLER_WRITES;
    case NOT_READ:
        return CALLER_HIDDEN;
    default:
        return CALLER_OTHER;
    }
}
