/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/host/thread_ids.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/pidfd.h"
#include "fop/call.h"
#include "xlators/mount/fuse/host/groups.h"

/* The first version of struct pidfd_info (Linux 6.13). */
struct thread_info {
    uint64_t mask, cgroup;
    uint32_t thread, process, parent;
    uint32_t ruid, rgid, euid, egid, suid, sgid, fsuid, fsgid;
    uint32_t unused;
};
#define GET_THREAD_INFO _IOWR(0xFF, 11, struct thread_info)
#define OPEN_THREAD O_EXCL /* PIDFD_THREAD */
#define INITIAL_PID_NAMESPACE 0xEFFFFFFCU

enum {
    KTHREADD = 2 /* the parent of all kernel threads */
};

static void slot_close(struct thread_slot *slot)
{
    if (slot->pidfd >= 0)
        close(TAKE_FD(slot->pidfd));
}

/* The pidfd of an earlier thread with the same ID gives ESRCH. */
static bool info_read(struct thread_cache *cache, uint32_t thread, struct thread_info *info)
{
    struct thread_slot *slot = &cache->slots[thread % THREADS_CACHED];

    HOLD(&slot->mutex);
    if (slot->thread == thread && ioctl(slot->pidfd, GET_THREAD_INFO, info) == 0)
        return true;
    slot_close(slot);
    slot->thread = thread;
    slot->pidfd = pidfd_open((pid_t)thread, OPEN_THREAD);
    return slot->pidfd >= 0 && ioctl(slot->pidfd, GET_THREAD_INFO, info) == 0;
}

void thread_cache_init(struct thread_cache *cache)
{
    for (int i = 0; i < THREADS_CACHED; i++) {
        pthread_mutex_init(&cache->slots[i].mutex, NULL);
        cache->slots[i].pidfd = -1;
    }
}

void thread_cache_probe(struct thread_cache *cache)
{
    struct thread_info info = {};
    struct stat st;

    cache->has_pidfd_info = info_read(cache, (uint32_t)gettid(), &info);
    cache->sees_kernel_threads = stat("/proc/self/ns/pid", &st) == 0 &&
                                 st.st_ino == INITIAL_PID_NAMESPACE;
}

void thread_cache_empty(struct thread_cache *cache)
{
    for (int i = 0; i < THREADS_CACHED; i++) {
        HOLD(&cache->slots[i].mutex);
        slot_close(&cache->slots[i]);
        cache->slots[i].thread = 0;
    }
}

void thread_cache_fini(struct thread_cache *cache)
{
    for (int i = 0; i < THREADS_CACHED; i++) {
        slot_close(&cache->slots[i]);
        pthread_mutex_destroy(&cache->slots[i].mutex);
    }
}

struct thread_ids thread_ids_get(struct thread_cache *cache, uint32_t thread)
{
    struct thread_info info = {};
    const bool is_found = thread && ((cache->has_pidfd_info && info_read(cache, thread, &info)) ||
                                     process_ids_read((int32_t)thread, &info.fsuid, &info.fsgid,
                                                      &info.parent));

    if (!is_found || (cache->sees_kernel_threads && info.parent == KTHREADD))
        return (struct thread_ids){ UID_UNKNOWN, UID_UNKNOWN };
    return (struct thread_ids){ info.fsuid, info.fsgid };
}
