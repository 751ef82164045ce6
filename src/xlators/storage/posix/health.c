/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/health.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "xlators/storage/posix/appends.h"
#include "xlators/storage/posix/entry.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/xattr.h"

enum { RESERVE_PERIOD_S = 5, HEALTH_TEXT_SIZE = 64, HEALTH_GRACE_S = 30, PROBES_MAX = 256 };

/* Ends a long pause slightly early, so that the periodic fibers wake the process together. */
static bool period_pause(struct posix *posix, uint64_t ns, const char *why)
{
    const uint64_t early_ns = ns >= RESERVE_PERIOD_S * NS_PER_S ? env_now_ns() % (NS_PER_S / 4) : 0;

    return posix_pause(posix, ns - early_ns, why);
}

/* --- the reserve (spec/disk.md 1.9) ----------------------------------------------------------- */
#define AMPLE_BYTES (64 << 20)
#define AMPLE_NS (50 * NS_PER_MS)

double reserve_bytes(struct posix *posix, const struct statvfs *vfs)
{
    HOLD(&posix->mutex);
    return (double)posix->room.withheld_bytes +
           (posix->reserve.is_percent
                ? (double)vfs->f_blocks * (double)vfs->f_bsize * posix->reserve.percent / 100
                : (double)posix->reserve.bytes);
}

void reserve_check(struct posix *posix)
{
    struct statvfs vfs;

    if (env_fstatvfs(posix->root_fd, &vfs) < 0)
        return;
    posix->is_short = vfs.f_bfree < vfs.f_blocks / 100 + 1;
    double free_bytes = (double)vfs.f_bfree * (double)vfs.f_bsize;
    double kept = reserve_bytes(posix, &vfs);
    bool is_full = kept > 0 && free_bytes <= kept;
    if (is_full && !posix->is_full)
        log_warn(posix->xl, 0, "brick directory %s: free space is down to the reserve; new data is "
                 "refused (ENOSPC) until something is deleted, or storage.reserve lowered",
                 posix->directory);
    if (!is_full && posix->is_full)
        log_info(posix->xl, 0, "brick directory %s: free space is above the reserve again",
                 posix->directory);
    posix->is_full = is_full;
}

bool reserve_is_spared(struct posix *posix, uint64_t bytes)
{
    struct statvfs vfs;

    return env_fstatvfs(posix->root_fd, &vfs) < 0 ||
           (double)vfs.f_bfree * (double)vfs.f_bsize >= reserve_bytes(posix, &vfs) + (double)bytes;
}

bool reserve_is_far(struct posix *posix)
{
    const uint64_t now_ns = env_now_ns();
    struct statvfs vfs;

    if (posix->is_short || posix->is_full)
        return false;
    if (now_ns < posix->ample_until_ns)
        return true;
    if (env_fstatvfs(posix->root_fd, &vfs) < 0 ||
        (double)vfs.f_bavail * (double)vfs.f_bsize < reserve_bytes(posix, &vfs) + AMPLE_BYTES)
        return false;
    posix->ample_until_ns = now_ns + AMPLE_NS;
    return true;
}

static void reserve_hop(void *arg)
{
    quarantine_trim(arg, 0);
    reserve_check(arg);
    room_review(arg);
    appends_rest(arg);
    ageing_save(arg);
}

static void reserve_fiber(void *arg)
{
    struct posix *posix = arg;
    while (period_pause(posix, RESERVE_PERIOD_S * NS_PER_S, "next look at the free space")) {
        sync_watch_poll(posix);
        hop(pool_default(), reserve_hop, posix);
    }
    posix_fiber_ends(posix);
}

/* --- health (spec/disk.md 1.10) --------------------------------------------------------------- */
/* One check, in memory of its own: it may hang in a dead disk long after we stopped waiting. */
struct probe {
    struct posix *posix;
    _Atomic uint32_t refs;
    _Atomic bool is_done;
    _Atomic pid_t thread;
    int ret;
    const char *step;
};

static void probe_unref(struct probe *probe)
{
    if (--probe->refs == 0)
        free(probe);
}

/* Who makes, mounts or backs up something by the path would not meet us. */
static int probe_path(struct probe *probe)
{
    const struct posix *posix = probe->posix;
    struct stat st;

    probe->step = "its path (was it renamed, or its disk unmounted?)";
    int ret = env_fstatat(AT_FDCWD, posix->root_path, &st, 0);
    if (ret < 0)
        return ret;
    return st.st_dev == posix->root_dev && st.st_ino == posix->root_ino ? 0 : -ESTALE;
}

static int probe_file(struct probe *probe)
{
    static const char name[] = "health_check";
    struct timespec now = env_wallclock();
    char text[HEALTH_TEXT_SIZE], back[HEALTH_TEXT_SIZE];
    struct tm utc;

    gmtime_r(&now.tv_sec, &utc);
    size_t bytes = strftime(text, sizeof(text), "%Y-%m-%d %H:%M:%S +0000", &utc);
    probe->step = "open";
    AUTO_FD fd = env_openat(probe->posix->handle_fd, name,
                            O_CREAT | O_TRUNC | O_RDWR | O_CLOEXEC | O_NOFOLLOW, 0644);
    if (fd < 0)
        return fd;
    probe->step = "write";
    struct iovec out = { text, bytes }, in = { back, sizeof(back) };
    ssize_t ret = env_pwritev(fd, &out, 1, 0, 0);
    if (ret >= 0 && (size_t)ret != bytes)
        ret = -EIO;
    if (ret < 0)
        return (int)ret;
    probe->step = "read"; /* not by name: a file that somebody removes says nothing of the disk */
    ret = env_preadv(fd, &in, 1, 0);
    if (ret < 0)
        return (int)ret;
    probe->step = "compare";
    return (size_t)ret == bytes && memcmp(text, back, bytes) == 0 ? 0 : -EIO;
}

static void probe_hop(void *arg)
{
    struct probe *probe = arg;
    probe->thread = env_thread_id();
    disk_watch_begin(&probe->posix->disk_watch);
    probe->ret = probe_path(probe);
    if (probe->ret == 0)
        probe->ret = probe_file(probe);
    probe->is_done = true; /* a disk that is only slow does not stop the brick */
    if (probe->ret == 0 && env_kind() != ENV_SIM)
        disk_watch_sample(&probe->posix->disk_watch, probe->posix->handle_fd, "health_check");
    disk_watch_end(&probe->posix->disk_watch);
}

static struct pool *probers;

static void probers_new(void)
{
    if (pool_new("health", PROBES_MAX, &probers) < 0)
        probers = pool_default();
}

/* Each probe has a thread of its own: workers that others keep busy, or another brick's dead disk,
 * say nothing about this one. */
static struct pool *pool_probers(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, probers_new);
    return probers;
}

static void probe_fiber(void *arg)
{
    struct probe *probe = arg;
    struct posix *posix = probe->posix;

    hop(pool_probers(), probe_hop, probe);
    {
        HOLD(&posix->mutex);
        fcond_wake_all(&posix->wake);
    }
    probe_unref(probe);
    posix_fiber_ends(posix);
}

static int probe_wait(struct posix *posix, const struct probe *probe)
{
    uint64_t timeout_s = (uint64_t)posix->health_timeout_s;
    uint64_t until_ns = timeout_s ? env_now_ns() + timeout_s * NS_PER_S : UINT64_MAX;
    int ret = 0;

    HOLD(&posix->mutex);
    while (ret == 0 && !probe->is_done && !posix->stopping)
        ret = fcond_wait_until(&posix->wake, &posix->mutex, "health check", until_ns);
    return ret;
}

/* 0, the check's failure, or -ETIMEDOUT. */
static int health_check(struct posix *posix, const char **ret_step)
{
    struct probe *probe = calloc(1, sizeof(*probe));
    if (!probe)
        return 0; /* memory is not the disk's fault */
    *probe = (struct probe){ .posix = posix, .refs = 2, .step = "start" };
    if (posix_fiber_start(posix, "posix-probe", probe_fiber, probe) < 0) {
        free(probe);
        return 0;
    }
    int ret = probe_wait(posix, probe);
    if (ret == -ETIMEDOUT && env_thread_awaits_thaw(probe->thread)) {
        log_warn(posix->xl, 0, "the file system of brick directory %s is frozen: changes wait "
                 "until it is thawed", posix->directory);
        while (env_thread_awaits_thaw(probe->thread) && posix_pause(posix, NS_PER_S, "thaw"))
            ;
        ret = 0; /* the next check tests the disk */
    }
    if (probe->is_done)
        ret = probe->ret;
    *ret_step = probe->step;
    probe_unref(probe);
    return ret;
}

/* The brick is worth nothing without its disk: clients turn to its peers, the process ends. */
static void brick_failed(struct posix *posix, int ret, const char *step)
{
    posix->is_down = true;
    log_critical(posix->xl, ret,
                 "health check of brick directory %s failed at %s: stopping the brick; check its "
                 "disk (dmesg), then start it again", posix->directory, step);
    xlator_notify(posix->xl, EVENT_CHILD_DOWN, NULL);
    if (posix_pause(posix, HEALTH_GRACE_S * NS_PER_S, "grace after a failed health check"))
        raise(SIGTERM);
    if (posix_pause(posix, HEALTH_GRACE_S * NS_PER_S, "grace after SIGTERM"))
        raise(SIGKILL);
}

/* A disk that is full or read-only answers what it is asked, and so does its brick. */
static bool is_answer(struct posix *posix, int ret)
{
    bool is_read_only = ret == -EROFS;

    if (is_read_only && !posix->is_read_only)
        log_warn(posix->xl, ret,
                 "the file system of brick directory %s is read-only: changes are refused; find "
                 "out why (dmesg), then remount it read-write",
                 posix->directory);
    if (!is_read_only && posix->is_read_only)
        log_info(posix->xl, 0, "the file system of brick directory %s is writable again",
                 posix->directory);
    posix->is_read_only = is_read_only;
    return is_read_only || ret == -ENOSPC || ret == -EDQUOT || ret == -EAGAIN || ret == 0;
}

/* XFS fails every call once it has given up on its disk. This one needs no I/O. */
static bool is_shut_down(const struct posix *posix, uint64_t passed_ns)
{
    struct stat st;

    return passed_ns > NS_PER_S && env_fstat(posix->root_fd, &st) == -EIO;
}

/* The interval may become shorter meanwhile. false: the brick stops. */
static bool health_pause(struct posix *posix)
{
    uint64_t since_ns = env_now_ns();

    for (;;) {
        uint64_t interval_ns = (uint64_t)posix->health_interval_s * NS_PER_S;
        uint64_t passed_ns = env_now_ns() - since_ns;
        if (interval_ns > 0 && (passed_ns >= interval_ns || is_shut_down(posix, passed_ns)))
            return true;
        uint64_t rest_ns = interval_ns > 0 ? interval_ns - passed_ns : UINT64_MAX;
        if (!period_pause(posix, MIN(rest_ns, 5 * NS_PER_S), "next health check"))
            return false;
    }
}

static void health_fiber(void *arg)
{
    struct posix *posix = arg;
    const char *step = "";

    while (health_pause(posix)) {
        int ret = health_check(posix, &step);
        if (!is_answer(posix, ret) && !posix->stopping) {
            brick_failed(posix, ret, step);
            break;
        }
    }
    posix_fiber_ends(posix);
}

/* --- the landfill ----------------------------------------------------------------------------- */
/* Heal may have built the removed tree again elsewhere, with the same gfids and names. Its handles
 * and gfid2path entries then look like those of the old tree, and must stay. */
static void forget_directory(struct posix *posix, const gfid_t *gfid, const gfid_t *parent,
                             const char *name)
{
    AUTO(inode) inode = inode_find(posix->xl->graph->inodes, gfid);
    STRIPES_HELD held = inodes_lock(posix, gfid, NULL);
    struct node *node = inode ? node_find(posix, inode) : NULL;

    if (handle_dir_lives(posix, gfid))
        return;
    handle_unlink_dir(posix, gfid, parent, name);
    if (node)
        node_reset(posix, node);
}

static int purge_file(struct posix *posix, int dir, const gfid_t *parent, const char *name,
                      const struct stat *st)
{
    int ret = entry_remove_file(posix, dir, parent, name);
    if (ret < 0 || st->st_nlink <= 2 || gfid_is_null(parent))
        return ret;

    AUTO(inode) inode = inode_get(posix->xl->graph->inodes, parent);
    AUTO(desc) rebuilt = NULL;
    if (!inode || dir_get(posix, inode, &rebuilt) < 0)
        return 0;
    STRIPES_HELD held = names_lock(posix, parent, name);
    const struct object twin = object_at(rebuilt->fd, name);
    struct stat now;
    if (object_stat(&twin, &now) == 0 && now.st_ino == st->st_ino)
        gfid2path_add(posix, &twin, parent, name);
    return 0;
}

/* A tree is taken apart without recursion: directories in it move up into the landfill and have
 * their turn there; what a crash leaves is such a directory. */
static int raise_directory(struct posix *posix, int dir, const gfid_t *parent, const char *name)
{
    struct object object = object_at(dir, name);
    char fresh_name[UUID_TEXT_SIZE];
    gfid_t gfid, fresh;

    if (object_gfid(&object, &gfid) == 0)
        forget_directory(posix, &gfid, parent, name);
    quarantine_note_origin(posix, &(struct call){ .pid = PID_TRASH },
                           &(struct quarantine_place){ dir, parent, name }, NULL);
    gfid_generate(&fresh);
    return env_renameat2(dir, name, posix->landfill_fd, gfid_format(&fresh, fresh_name), 0);
}

static int purge_entry(struct posix *posix, int dir, const gfid_t *parent,
                       const struct dirent64 *entry)
{
    const char *name = entry->d_name;
    struct stat st;

    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return 0;
    int ret = env_fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW);
    if (ret < 0)
        return ret;
    posix->purges++;
    return S_ISDIR(st.st_mode) ? raise_directory(posix, dir, parent, name)
                               : purge_file(posix, dir, parent, name, &st);
}

typedef int entry_fn(struct posix *posix, int dir, const gfid_t *parent,
                     const struct dirent64 *entry);

static int each_entry(struct posix *posix, int dir, const gfid_t *parent, entry_fn *fn)
{
    union {
        struct dirent64 alignment;
        char bytes[8192];
    } buffer;
    ssize_t got;
    int ret = 0;

    while ((got = env_getdents(dir, buffer.bytes, sizeof(buffer.bytes))) > 0)
        for (ssize_t at = 0; at < got && !posix->stopping;) {
            struct dirent64 *entry = (struct dirent64 *)(void *)(buffer.bytes + at);
            int one = fn(posix, dir, parent, entry);
            if (one < 0)
                ret = one;
            at += entry->d_reclen;
        }
    return got < 0 ? (int)got : ret;
}

static int purge_tree(struct posix *posix, int dir, const gfid_t *parent,
                      const struct dirent64 *entry)
{
    const char *name = entry->d_name;
    gfid_t gfid = gfid_null;

    (void)parent;
    if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0)
        return 0;
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (fd < 0)
        return fd == -ENOTDIR ? env_unlinkat(dir, name, 0) : fd;
    struct object object = object_fd(fd);
    /* unlabelled: its children's handles name no parent */
    best_effort(object_gfid(&object, &gfid));
    int ret = each_entry(posix, fd, &gfid, purge_entry);
    return ret < 0 ? ret : env_unlinkat(dir, name, AT_REMOVEDIR);
}

static void purge_hop(void *arg)
{
    struct posix *posix = arg;
    AUTO_FD fd = env_openat(posix->landfill_fd, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    if (fd < 0)
        return;
    int ret = each_entry(posix, fd, &gfid_null, purge_tree);
    if (ret < 0 && ret != -ENOENT)
        log_debug(posix->xl, ret, "cannot empty the landfill directory of %s", posix->directory);
}

static void janitor_fiber(void *arg)
{
    struct posix *posix = arg;
    while (period_pause(posix, (uint64_t)posix->janitor_s * NS_PER_S, "next turn of the janitor"))
        if (!posix->disable_landfill_purge)
            hop(pool_default(), purge_hop, posix);
    posix_fiber_ends(posix);
}

int health_start(struct posix *posix)
{
    int ret = posix_fiber_start(posix, "posix-reserve", reserve_fiber, posix);
    if (ret == 0)
        ret = posix_fiber_start(posix, "posix-health", health_fiber, posix);
    if (ret == 0)
        ret = posix_fiber_start(posix, "posix-janitor", janitor_fiber, posix);
    return ret;
}
