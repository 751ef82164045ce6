/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: what pool_log_append returned 0 for is there after any crash, loss of power included.
 * Keeps:    files of libraft in one directory, of bounded size; a lock on it; a thread with libuv's
 *           loop, on which everything of libraft happens.
 * Locks:    the mutex, over what fibers leave for the thread. */
#include "mgmt/log.h"

#include <errno.h>
#include <raft.h>
#include <raft/uv.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

#include "core/env.h"
#include "core/log.h"

enum {
    /* A server that is alone elects itself at once, whatever these say; its clock need not tick. */
    ELECTION_MS = 60 * 1000,
    HEARTBEAT_MS = 20 * 1000,
    ENTRY_ALIGN = 8, /* libraft's */
    RESERVE_BYTES = 64 << 10,
    LOCK_WAIT_MS = 2000,
    LOCK_RETRY_MS = 10,
};

struct pool_log {
    struct pool_machine machine;
    char *dir;
    int lock_fd;
    pthread_t thread;
    uv_loop_t loop;
    uv_async_t knock;
    struct raft_uv_transport transport;
    struct raft_io io;
    struct raft_fsm fsm;
    struct raft raft;
    struct fiber *opener; /* waits for the thread's word that all was read, or why not */
    int opened;
    char *error;

    pthread_mutex_t mutex;
    struct append *asked; /* or NULL */
    bool is_ending;
    bool is_running; /* the thread, with all that was read */
};

struct append {
    struct raft_apply apply;
    struct raft_buffer entry;
    struct fiber *fiber;
    int ret, applied;
};

static int error_of_raft(int status)
{
    switch (status) {
    case 0:
        return 0;
    case RAFT_NOMEM:
        return -ENOMEM;
    case RAFT_NOSPACE:
        return -ENOSPC;
    case RAFT_TOOBIG:
        return -E2BIG;
    case RAFT_UNAUTHORIZED:
        return -EACCES;
    case RAFT_CORRUPT:
    case RAFT_MALFORMED:
        return -EBADMSG;
    default:
        return -EIO;
    }
}

/* --- no peers: nobody is called, and nobody calls --------------------------------------------- */

static int alone_init(struct raft_uv_transport *transport, raft_id id, const char *address)
{
    (void)transport;
    (void)id;
    (void)address;
    return 0;
}

static int alone_listen(struct raft_uv_transport *transport, raft_uv_accept_cb accepted)
{
    (void)transport;
    (void)accepted;
    return 0;
}

static int alone_connect(struct raft_uv_transport *transport, struct raft_uv_connect *request,
                         raft_id id, const char *address, raft_uv_connect_cb connected)
{
    (void)transport;
    (void)request;
    (void)id;
    (void)address;
    (void)connected;
    return RAFT_NOCONNECTION;
}

static void alone_close(struct raft_uv_transport *transport, raft_uv_transport_close_cb closed)
{
    closed(transport);
}

/* --- the machine, as libraft calls it --------------------------------------------------------- */

static int fsm_apply(struct raft_fsm *fsm, const struct raft_buffer *entry, void **ret_result)
{
    struct pool_log *log = fsm->data;
    int ret = log->machine.apply(entry->base, entry->len, log->machine.arg);

    *ret_result = (void *)(intptr_t)ret;
    return 0;
}

static int fsm_snapshot(struct raft_fsm *fsm, struct raft_buffer *ret_buffers[],
                        unsigned *ret_count)
{
    struct pool_log *log = fsm->data;
    struct raft_buffer *buffer = raft_malloc(sizeof(*buffer));
    char *text = log->machine.snapshot(log->machine.arg);

    if (!buffer || !text) {
        free(buffer);
        free(text);
        return RAFT_NOMEM;
    }
    *buffer = (struct raft_buffer){ .base = text, .len = strlen(text) };
    *ret_buffers = buffer;
    *ret_count = 1;
    return 0;
}

static int fsm_restore(struct raft_fsm *fsm, struct raft_buffer *buffer)
{
    struct pool_log *log = fsm->data;
    int ret = log->machine.restore(buffer->base, buffer->len, log->machine.arg);

    if (ret < 0)
        return ret == -ENOMEM ? RAFT_NOMEM : RAFT_CORRUPT;
    raft_free(buffer->base);
    return 0;
}

/* --- appending -------------------------------------------------------------------------------- */

static void append_end(struct append *append, int ret)
{
    append->ret = ret;
    fiber_wake(append->fiber); /* append is gone */
}

static void append_applied(struct raft_apply *apply, int status, void *result)
{
    struct append *append = apply->data;

    append->applied = (int)(intptr_t)result;
    append_end(append, error_of_raft(status));
}

static void append_begin(struct pool_log *log, struct append *append)
{
    append->apply.data = append;
    int status = raft_apply(&log->raft, &append->apply, &append->entry, 1, append_applied);
    if (status != 0) {
        raft_free(append->entry.base);
        append_end(append, error_of_raft(status));
    }
}

static void raft_closed(struct raft *raft)
{
    struct pool_log *log = raft->data;

    raft_uv_close(&log->io);
    uv_close((uv_handle_t *)&log->knock, NULL);
}

static void knocked(uv_async_t *knock)
{
    struct pool_log *log = knock->data;
    struct append *append;
    bool is_ending;
    {
        HOLD(&log->mutex);
        append = TAKE(log->asked);
        is_ending = log->is_ending;
    }
    if (append)
        append_begin(log, append);
    if (is_ending)
        raft_close(&log->raft, raft_closed);
}

int pool_log_append(struct pool_log *log, const char *text, int *ret_applied)
{
    size_t bytes = strlen(text);
    size_t padded = (bytes + ENTRY_ALIGN - 1) / ENTRY_ALIGN * ENTRY_ALIGN;
    char *copy = raft_malloc(padded); /* copy: libraft keeps it, and wants its length even */

    if (!copy)
        return -ENOMEM;
    memcpy(copy, text, bytes);
    memset(copy + bytes, ' ', padded - bytes);
    struct append append = {
        .entry = { .base = copy, .len = padded },
        .fiber = fiber_self(),
    };
    {
        HOLD(&log->mutex);
        assert(!log->asked && !log->is_ending);
        log->asked = &append;
    }
    uv_async_send(&log->knock);
    fiber_park("pool's log");
    *ret_applied = append.applied;
    return append.ret;
}

/* --- opening and closing ---------------------------------------------------------------------- */

static int found(struct pool_log *log, int status, const char *what)
{
    const char *why = raft_errmsg(&log->raft);

    if (status != 0)
        snprintf(log->error, POOL_LOG_ERROR_SIZE, "%s: cannot %s: %s", log->dir, what,
                 *why ? why : raft_strerror(status));
    return status;
}

/* The first start makes this server the pool. */
static int bootstrap(struct pool_log *log)
{
    struct raft_configuration pool;

    raft_configuration_init(&pool);
    int status = raft_configuration_add(&pool, POOL_LOG_SERVER, log->raft.address, RAFT_VOTER);
    if (status == 0)
        status = raft_bootstrap(&log->raft, &pool);
    raft_configuration_close(&pool);
    return status == RAFT_CANTBOOTSTRAP ? 0 : status;
}

static int raft_begin(struct pool_log *log)
{
    raft_set_election_timeout(&log->raft, ELECTION_MS);
    raft_set_heartbeat_timeout(&log->raft, HEARTBEAT_MS);
    raft_set_capacity_threshold(&log->raft, 0); /* the default exceeds our prepared segments */
    raft_set_snapshot_threshold(&log->raft, POOL_LOG_ENTRIES_MAX);
    raft_set_snapshot_trailing(&log->raft, POOL_LOG_ENTRIES_KEPT);
    int status = found(log, bootstrap(log), "begin the log");
    if (status == 0)
        status = found(log, raft_start(&log->raft), "read the log");
    return error_of_raft(status);
}

static int raft_prepare(struct pool_log *log)
{
    log->transport = (struct raft_uv_transport){
        .version = 1,
        .init = alone_init,
        .listen = alone_listen,
        .connect = alone_connect,
        .close = alone_close,
    };
    log->fsm = (struct raft_fsm){
        .version = 1,
        .data = log,
        .apply = fsm_apply,
        .snapshot = fsm_snapshot,
        .restore = fsm_restore,
    };
    int status = raft_uv_init(&log->io, &log->loop, log->dir, &log->transport);
    if (status != 0) {
        snprintf(log->error, POOL_LOG_ERROR_SIZE, "%s: %s", log->dir, raft_strerror(status));
        return error_of_raft(status);
    }
    raft_uv_set_segment_size(&log->io, POOL_LOG_SEGMENT_BYTES);
    raft_uv_set_auto_recovery(&log->io, false); /* it would drop entries, and say nothing */
    /* Buffers for it would stay with each of libuv's workers: 1 MiB for texts of some KiB. */
    status = raft_uv_set_snapshot_compression(&log->io, false);
    assert(status == 0); /* only switching it on can fail */
    status = raft_init(&log->raft, &log->io, &log->fsm, POOL_LOG_SERVER, "1");
    if (status != 0) {
        found(log, status, "use the directory");
        raft_uv_close(&log->io);
        return error_of_raft(status);
    }
    log->raft.data = log;
    return 0;
}

static void *log_thread(void *arg)
{
    struct pool_log *log = arg;

    int ret = raft_prepare(log);
    if (ret < 0) {
        uv_close((uv_handle_t *)&log->knock, NULL);
    } else {
        ret = raft_begin(log);
        if (ret < 0)
            raft_close(&log->raft, raft_closed);
    }
    log->opened = ret;
    if (ret == 0)
        fiber_wake(log->opener);
    uv_run(&log->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&log->loop); /* a failed raft_init may have left a handle: nothing runs */
    if (ret < 0)
        fiber_wake(log->opener);
    return NULL;
}

/* The last file that a new log gets: without it the server was killed while it made the log, and
 * nothing was ever appended. Its bytes are what a start on a full disk lives on. */
static const char reserve[] = "reserve";

struct directory {
    struct pool_log *log;
    bool is_new;
    int ret;
};

static int directory_empty(int dir)
{
    int ret = 0, copy = env_openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    DIR *list = copy < 0 ? NULL : fdopendir(copy);

    if (!list) {
        if (copy >= 0)
            env_close(copy);
        return copy < 0 ? copy : -ENOMEM;
    }
    for (struct dirent *entry; ret == 0 && (entry = readdir(list));)
        if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
            ret = env_unlinkat(dir, entry->d_name, 0);
    closedir(list);
    return ret;
}

/* Whoever was killed, or asked to end, a moment ago may still be at it. */
static int directory_lock(int dir)
{
    const uint64_t until_ns = env_now_ns() + LOCK_WAIT_MS * NS_PER_MS;
    int ret;

    while ((ret = env_flock(dir, LOCK_EX | LOCK_NB)) == -EWOULDBLOCK && env_now_ns() < until_ns)
        env_sleep(LOCK_RETRY_MS * NS_PER_MS);
    return ret == -EWOULDBLOCK ? -EBUSY : ret;
}

/* The library's first file holds the term, and a pool of one server has always the first. Where it
 * is empty or gone after a crash, the library would begin a new log over this one, and fail. */
static int term_mend(const struct pool_log *log)
{
    static const uint64_t first[] = { 1, 1, 1, 0 }; /* format, version, term, nobody's vote */
    struct stat found = { .st_size = 0 };

    if (env_faccessat(log->lock_fd, "metadata2", F_OK, 0) == 0)
        return 0; /* not a pool of one: the library knows which of both counts */
    int ret = env_fstatat(log->lock_fd, "metadata1", &found, 0);
    if ((ret < 0 && ret != -ENOENT) || found.st_size > 0)
        return ret;
    log_warn("mgmt", 0, "%s/metadata1 is empty, as a crash can leave it: it is written again",
             log->dir);
    AUTO_FD file = env_openat(log->lock_fd, "metadata1", O_CREAT | O_WRONLY | O_CLOEXEC, 0600);
    if (file < 0)
        return file;
    const struct iovec part = { (void *)(uintptr_t)first, sizeof(first) };
    ssize_t bytes = env_pwritev(file, &part, 1, 0, 0);
    if (bytes != (ssize_t)sizeof(first))
        return bytes < 0 ? (int)bytes : -EIO;
    ret = env_fsync(file, false);
    return ret < 0 ? ret : env_fsync(log->lock_fd, false);
}

static int directory_open(struct directory *directory)
{
    struct pool_log *log = directory->log;
    int ret = env_mkdirat(AT_FDCWD, log->dir, 0700);

    if (ret < 0 && ret != -EEXIST)
        return ret;
    log->lock_fd = env_openat(AT_FDCWD, log->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (log->lock_fd < 0)
        return log->lock_fd;
    ret = directory_lock(log->lock_fd);
    if (ret < 0)
        return ret;
    ret = env_faccessat(log->lock_fd, reserve, F_OK, 0);
    directory->is_new = ret == -ENOENT;
    if (directory->is_new)
        return directory_empty(log->lock_fd);
    return ret < 0 ? ret : term_mend(log);
}

static void directory_open_hop(void *arg)
{
    struct directory *directory = arg;
    directory->ret = directory_open(directory);
}

static void reserve_take_hop(void *arg)
{
    struct directory *directory = arg;
    int dir = directory->log->lock_fd;
    AUTO_FD file = env_openat(dir, reserve, O_CREAT | O_WRONLY | O_CLOEXEC, 0600);

    int ret = file < 0 ? file : env_fallocate(file, 0, 0, RESERVE_BYTES);
    if (file >= 0 && ret < 0)
        log_info("mgmt", ret, "%s: no room can be kept for a start on a full disk",
                 directory->log->dir);
    if (file >= 0)
        ret = directory->is_new ? env_fsync(dir, false) : 0;
    directory->ret = ret;
}

static void reserve_give_hop(void *arg)
{
    struct directory *directory = arg;
    AUTO_FD file = env_openat(directory->log->lock_fd, reserve, O_WRONLY | O_CLOEXEC, 0);

    directory->ret = file < 0 ? file : env_ftruncate(file, 0);
}

static int thread_start(struct pool_log *log)
{
    sigset_t all, old;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int ret = -pthread_create(&log->thread, NULL, log_thread, log);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return ret;
}

/* Reads the log, on its thread. */
static int log_begin(struct pool_log *log)
{
    int ret = uv_loop_init(&log->loop);
    if (ret < 0)
        return ret;
    ret = uv_async_init(&log->loop, &log->knock, knocked);
    log->knock.data = log;
    log->opener = fiber_self();
    if (ret == 0)
        ret = thread_start(log);
    if (ret < 0)
        return ret; /* out of threads or descriptors: the loop's own are lost */
    fiber_park("pool's log: reading");
    if (log->opened < 0)
        pthread_join(log->thread, NULL); /* it is at its end */
    log->is_running = log->opened == 0;
    return log->opened;
}

static void log_free(struct pool_log *log)
{
    if (log->lock_fd >= 0)
        env_close(log->lock_fd);
    pthread_mutex_destroy(&log->mutex);
    free(log->dir);
    free(log);
}

static struct pool_log *log_alloc(const char *dir, const struct pool_machine *machine, char *error)
{
    struct pool_log *log = calloc(1, sizeof(*log));

    if (!log)
        return NULL;
    pthread_mutex_init(&log->mutex, NULL);
    log->machine = *machine;
    log->error = error;
    log->lock_fd = -1;
    log->dir = strdup(dir);
    if (log->dir)
        return log;
    log_free(log);
    return NULL;
}

static int directory_begin(struct directory *directory)
{
    hop(pool_default(), directory_open_hop, directory);
    if (directory->ret < 0)
        return directory->ret;
    int ret = log_begin(directory->log);
    if (ret == -ENOSPC && !directory->is_new) {
        hop(pool_default(), reserve_give_hop, directory);
        ret = log_begin(directory->log);
    }
    if (ret < 0)
        return ret;
    hop(pool_default(), reserve_take_hop, directory);
    return directory->ret;
}

int pool_log_open(const char *dir, const struct pool_machine *machine, struct pool_log **ret_log,
                  char error[POOL_LOG_ERROR_SIZE])
{
    struct pool_log *log = log_alloc(dir, machine, error);
    struct directory directory = { .log = log };

    error[0] = '\0';
    int ret = log ? directory_begin(&directory) : -ENOMEM;
    if (ret == 0) {
        *ret_log = log;
        return 0;
    }
    if (!error[0])
        snprintf(error, POOL_LOG_ERROR_SIZE, "%s: %s", dir,
                 ret == -EBUSY ? "another process uses it" : strerror(-ret));
    if (log && log->is_running)
        pool_log_close(log);
    else if (log)
        log_free(log);
    return ret;
}

static void join_hop(void *arg)
{
    struct pool_log *log = arg;
    pthread_join(log->thread, NULL);
}

void pool_log_close(struct pool_log *log)
{
    if (!log)
        return;
    {
        HOLD(&log->mutex);
        log->is_ending = true;
    }
    uv_async_send(&log->knock);
    hop(pool_default(), join_hop, log);
    log_free(log);
}
