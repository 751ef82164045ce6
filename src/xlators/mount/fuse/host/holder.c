/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Without the write-back cache, Linux dirties a FUSE inode in one case only: a direct write finds
 * the size below its own end after it has invalidated the pages. An arming brings that about.
 *
 * The file has 2 pages, and a page is locked while its READ is held.
 *
 *     writer thread             main thread                 mount
 *     writes 3 pages, direct                                holds the WRITE
 *                               caches page 0, reads page 1 holds that READ, replies to the WRITE
 *     drops page 0, awaits 1    sees that, reads page 0     holds that READ too
 *   * size 3; awaits page 0     sees size 2                 replies to the READ of page 1
 *                               sees size 3, reads page 2   replies with 0 bytes: size 2
 *                               sees size 2                 replies to all
 *     the inode is dirty
 *
 * (*) Only on the newest kernels, which invalidate both before and after they raise the size.
 *
 * A bell stays open until it has rung. Its close writes the inode, so Linux never has to evict a
 * dirty one, however the holder ends. */
#include "xlators/mount/fuse/host/holder.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "xlators/mount/fuse/host/mount.h"

#define NAME "fuse-sync"

enum {
    CHANNEL = STDIN_FILENO,
    TREE_CLONE = 1, /* of open_tree(2), which glibc declares only since 2.36 */
    BELLS_MAX = 8,
    STACK_BYTES = 256 * 1024,
    POLL_NS = 20000,
    POLLS_MAX = 200000,
    BLOCK_IDLE_S = 1, /* a program that syncs in a loop keeps the loop device */
};

struct held_bell {
    uint32_t number; /* 0: none */
    int reader, writer;
};

static struct held_bell bells[BELLS_MAX];

int holder_spawn(int channel)
{
    char *argv[] = { NAME, HOLDER_VERB, NULL };
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attr;
    sigset_t blocked;
    pid_t pid;

    sigemptyset(&blocked); /* it ends with the mount */
    sigaddset(&blocked, SIGHUP);
    sigaddset(&blocked, SIGINT);
    sigaddset(&blocked, SIGTERM);
    sigaddset(&blocked, SIGPIPE);
    posix_spawnattr_init(&attr);
    posix_spawnattr_setsigmask(&attr, &blocked);
    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_init(&actions);
    const int ret = posix_spawn_file_actions_adddup2(&actions, channel, CHANNEL)
                        ?: posix_spawn(&pid, "/proc/self/exe", &actions, &attr, argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attr);
    return ret ? -ret : pid;
}

static int thread_create(pthread_t *ret_thread, void *(*fn)(void *), void *arg)
{
    pthread_attr_t attr;

    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, STACK_BYTES);
    const int ret = pthread_create(ret_thread, &attr, fn, arg);
    pthread_attr_destroy(&attr);
    return -ret;
}

int holder_thread_start(void *(*fn)(void *), void *arg)
{
    pthread_t thread;

    return thread_create(&thread, fn, arg) ?: -pthread_detach(thread);
}

int holder_ask(const struct holder *holder, const char *name)
{
    struct stat st;

    return fstatat(holder->directory, name, &st, 0) == 0 || errno == ENOENT ? 0 : -errno;
}

/* --- files ------------------------------------------------------------------------------------ */

static int file_open(const struct holder *holder, uint32_t number, int flags)
{
    char name[HOLDER_NAME_SIZE];

    snprintf(name, sizeof(name), "%u", number);
    const int fd = openat(holder->directory, name, flags);
    return fd < 0 ? -errno : fd;
}

static int64_t cached_size(int fd)
{
    struct statx st;

    if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, &st) < 0)
        return -errno;
    return (int64_t)st.stx_size;
}

/* Fails once the channel is closed. The mount then holds no request any more, so an arming would
 * wait in vain, and keep the unmounted file system meanwhile. */
static int poll_pause(unsigned *polls)
{
    struct pollfd channel = { .fd = CHANNEL, .events = POLLRDHUP };

    if (++*polls >= POLLS_MAX)
        return -ETIMEDOUT;
    return ppoll(&channel, 1, &(struct timespec){ .tv_nsec = POLL_NS }, NULL) > 0 ? -EPIPE : 0;
}

static int cached_size_await(int fd, int64_t awaited)
{
    int ret = 0;

    for (unsigned polls = 0; ret == 0; ret = poll_pause(&polls)) {
        const int64_t size = cached_size(fd);
        if (size < 0 || size == awaited)
            return (int)MIN(size, 0);
    }
    return ret;
}

struct direct_write {
    int fd, ret;
};

static void *direct_write_run(void *arg)
{
    struct direct_write *job = arg;
    const size_t bytes = (BELL_PAGES + 1) * (size_t)getpagesize();
    void *zeros = mmap(NULL, bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    job->ret = zeros == MAP_FAILED || pwrite(job->fd, zeros, bytes, 0) < 0 ? -errno : 0;
    if (zeros != MAP_FAILED)
        munmap(zeros, bytes);
    return NULL;
}

static int page_read_ahead(int fd, size_t index)
{
    const size_t page = (size_t)getpagesize();

    return readahead(fd, (off_t)(index * page), page) < 0 ? -errno : 0;
}

static int residence_await(void *page, bool is_cached)
{
    unsigned char state;
    int ret = 0;

    for (unsigned polls = 0; ret == 0; ret = poll_pause(&polls)) {
        if (mincore(page, 1, &state) < 0)
            return -errno;
        if ((state & 1) == is_cached)
            return 0;
    }
    return ret;
}

/* Ends when the writer waits for page 1. The mapping must be gone before the inode is dirty. */
static int writer_catch(const struct holder *holder, int fd)
{
    const size_t bytes = (size_t)getpagesize();
    void *first = mmap(NULL, bytes, PROT_READ, MAP_PRIVATE, fd, 0);

    if (first == MAP_FAILED)
        return -errno;
    int ret = holder_ask(holder, ASK_WRITE_HELD) ?: page_read_ahead(fd, 0);
    ret = ret ?: residence_await(first, true) ?: page_read_ahead(fd, 1);
    ret = ret ?: residence_await(first, false);
    munmap(first, bytes);
    return ret;
}

static int size_lower(const struct holder *holder, int fd)
{
    const int64_t page = getpagesize();
    int ret = page_read_ahead(fd, 0);

    if (ret == 0 && cached_size(fd) == BELL_PAGES * page)
        ret = holder_ask(holder, ASK_ADVANCE);
    ret = ret ?: cached_size_await(fd, (BELL_PAGES + 1) * page) ?: page_read_ahead(fd, BELL_PAGES);
    return ret ?: cached_size_await(fd, BELL_PAGES * page);
}

static int bell_dirty(const struct holder *holder, const struct held_bell *bell)
{
    struct direct_write job = { bell->writer, 0 };
    pthread_t writer;
    int ret = thread_create(&writer, direct_write_run, &job);

    if (ret < 0)
        return ret;
    if (!holder->start.has_write_back_cache) /* with it, a new mtime dirties the inode */
        ret = writer_catch(holder, bell->reader) ?: size_lower(holder, bell->reader);
    const int released = holder_ask(holder, ASK_RELEASE);
    pthread_join(writer, NULL);
    return ret ?: released ?: job.ret;
}

static struct held_bell *bell_find(uint32_t number)
{
    for (struct held_bell *bell = bells; bell < bells + BELLS_MAX; bell++)
        if (bell->number == number)
            return bell;
    return NULL;
}

static int bell_arm(struct holder *holder, uint32_t number)
{
    struct held_bell *bell = bell_find(0);

    if (!bell)
        return -EMFILE;
    holder->bell_count++;
    *bell = (struct held_bell){ number, file_open(holder, number, O_RDONLY),
                                file_open(holder, number, O_WRONLY | O_DIRECT) };
    const int ret = MIN(bell->reader, 0) ?: MIN(bell->writer, 0) ?: bell_dirty(holder, bell);
    if (bell->writer >= 0 && !holder->start.keeps_writer) /* it would bar a read-only remount */
        close(TAKE_FD(bell->writer));
    return ret;
}

/* The lookup of a former file fails, which frees its inode. */
static void file_drop(struct holder *holder, uint32_t number)
{
    struct held_bell *bell = bell_find(number);

    if (bell) {
        close(bell->writer);
        close(bell->reader);
        bell->number = 0;
        holder->bell_count--;
    }
    close(file_open(holder, number, O_PATH));
}

/* Linux drops the error of a ring. A page whose write-back fails makes the next syncfs fail. */
static int alarm_raise(const struct holder *holder, uint32_t number)
{
    const size_t bytes = (size_t)getpagesize();
    const int fd = file_open(holder, number, O_RDWR);

    if (fd < 0)
        return fd;
    char *page = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    int ret = page == MAP_FAILED ? -errno : 0;
    if (ret == 0) {
        page[0] = 1;
        ret = msync(page, bytes, MS_SYNC) < 0 ? 0 : -EPROTO;
        munmap(page, bytes);
    }
    close(fd);
    return ret;
}

/* The mount answers this open by itself (sync/bell_files.c). */
static int pages_write_back(const struct holder *holder, const struct holder_command *command)
{
    AUTO_FD fd = mount_open_node(holder->directory, command->nodeid, command->number, O_RDONLY);

    if (fd < 0)
        return fd;
    (void)sync_file_range(fd, 0, 0,
                          SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                              SYNC_FILE_RANGE_WAIT_AFTER); /* the mount sees a failure */
    return 0;
}

static void *test_run(void *arg)
{
    const struct holder *holder = arg;
    char name[HOLDER_NAME_SIZE];

    snprintf(name, sizeof(name), ASK_TESTED "%d", syncfs(holder->directory) < 0 ? errno : 0);
    holder_ask(holder, name);
    return NULL;
}

/* --- the process ------------------------------------------------------------------------------ */

static uint64_t mount_id_of(const struct holder_start *start)
{
    enum {
        UNIQUE_MOUNT_ID = 0x4000
    };
    struct statx st;

    return statx(AT_FDCWD, start->mountpoint,
                 AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT | AT_SYMLINK_NOFOLLOW, UNIQUE_MOUNT_ID,
                 &st) == 0 &&
                   (st.stx_mask & UNIQUE_MOUNT_ID) &&
                   makedev(st.stx_dev_major, st.stx_dev_minor) == start->dev
               ? st.stx_mnt_id
               : 0;
}

/* Through a detached copy of the mount, so that umount does not find it busy. It stays open: a
 * later lookup in the root would wait for the lock of a change that waits for a bell. */
static int directory_open(struct holder *holder)
{
    const struct holder_start *start = &holder->start;
    const int copy = (int)syscall(SYS_open_tree, AT_FDCWD, start->mountpoint,
                                  TREE_CLONE | AT_NO_AUTOMOUNT | AT_SYMLINK_NOFOLLOW);
    char path[2 * HOLDER_NAME_SIZE];
    struct statx st;

    if (copy < 0 || statx(copy, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) < 0)
        return -errno;
    if (makedev(st.stx_dev_major, st.stx_dev_minor) != start->dev)
        return -EXDEV;
    holder->mount_id = mount_id_of(start);
    snprintf(path, sizeof(path), ".meta/%s", start->directory);
    holder->directory = openat(copy, path, O_RDONLY | O_DIRECTORY);
    const int ret = holder->directory < 0 ? -errno : 0;
    close(copy);
    return ret;
}

static bool receive(void *message, size_t bytes)
{
    for (size_t done = 0; done < bytes;) {
        const ssize_t ret = read(CHANNEL, (char *)message + done, bytes - done);
        if (ret <= 0)
            return false;
        done += (size_t)ret;
    }
    return true;
}

static void reply(int32_t ret)
{
    (void)!write(CHANNEL, &ret, sizeof(ret)); /* the next read fails too */
}

static void command_run(struct holder *holder, const struct holder_command *command)
{
    if (command->verb == HOLDER_BLOCK)
        reply(holder_block_start(holder));
    else if (command->verb == HOLDER_ARM)
        reply(bell_arm(holder, command->number));
    else if (command->verb == HOLDER_ALARM)
        reply(alarm_raise(holder, command->number));
    else if (command->verb == HOLDER_TEST)
        reply(holder_thread_start(test_run, holder));
    else if (command->verb == HOLDER_WRITE_BACK)
        reply(pages_write_back(holder, command));
    else
        file_drop(holder, command->number);
}

int holder_main(void)
{
    static struct holder holder;

    prctl(PR_SET_NAME, NAME);
    holder.mount_process = getppid();
    /* Not the mount's output either: its starter may wait for the end of that. */
    dup2(open("/dev/null", O_WRONLY), STDOUT_FILENO);
    dup2(STDOUT_FILENO, STDERR_FILENO);
    if (close_range(STDERR_FILENO + 1, ~0U, 0) < 0 || fcntl(CHANNEL, F_SETFL, 0) < 0 ||
        chdir("/") < 0 || !receive(&holder.start, sizeof(holder.start)))
        _exit(1);
    const int ret = directory_open(&holder) ?: holder_watch_start(&holder, CHANNEL);
    reply(ret);
    if (ret < 0)
        _exit(1);
    for (struct holder_command command; receive(&command, sizeof(command));) {
        command_run(&holder, &command);
        if (holder.has_block && holder.bell_count == 0 && command.verb != HOLDER_BLOCK &&
            ppoll(&(struct pollfd){ .fd = CHANNEL, .events = POLLIN }, 1,
                  &(struct timespec){ .tv_sec = BLOCK_IDLE_S }, NULL) == 0)
            holder_block_stop(&holder);
    }
    holder_ask(&holder, ASK_LEAVE);
    for (const struct held_bell *bell = bells; bell < bells + BELLS_MAX; bell++)
        if (bell->number) /* while the other threads still serve */
            file_drop(&holder, bell->number);
    _exit(0);
}
