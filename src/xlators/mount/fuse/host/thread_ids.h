/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The file system user and group of a calling thread. Once a connection allows id-mapped mounts,
 * Linux sends them only with requests that create a file, also for the mount that is not mapped.
 *
 *     struct thread_ids ids = thread_ids_get(&fuse->threads, req->in.pid);
 *
 * They are read for every request, because a thread can change them at any time. Only the pidfds
 * are kept, so that this takes one ioctl. Before Linux 6.13 it takes a read of /proc. */
#pragma once

#include <pthread.h>
#include <stdint.h>

#include "core/auto.h"

enum {
    THREADS_CACHED = 32,
};

struct thread_ids {
    uint32_t uid, gid;
};

struct thread_slot {
    pthread_mutex_t mutex;
    uint32_t thread;
    int pidfd; /* -1: none */
};

struct thread_cache {
    bool has_pidfd_info;
    bool sees_kernel_threads;
    struct thread_slot slots[THREADS_CACHED]; /* direct-mapped */
};

void thread_cache_init(struct thread_cache *cache) nowait;
/* Finds out what this host offers, before the first thread_ids_get. */
void thread_cache_probe(struct thread_cache *cache);
/* Closes the pidfds, most of which belong to threads that have ended. */
void thread_cache_empty(struct thread_cache *cache) nowait;
void thread_cache_fini(struct thread_cache *cache) nowait;
/* Both are UID_UNKNOWN for a thread that is gone or outside our pid namespace, and for a kernel
 * thread, which like nfsd's acts for somebody else. */
struct thread_ids thread_ids_get(struct thread_cache *cache, uint32_t thread);
