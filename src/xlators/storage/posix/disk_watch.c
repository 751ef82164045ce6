/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/disk_watch.h"

#include <fcntl.h>
#include <jansson.h>
#include <stdlib.h>

#include "core/auto.h"
#include "core/env.h"

enum {
    BLOCK_BYTES = 4096,
    HUNG_S = 10,
};

void disk_watch_begin(struct disk_watch *watch)
{
    uint64_t none = 0;

    atomic_compare_exchange_strong(&watch->waiting_since_ns, &none, env_now_ns());
}

/* A direct read first writes the dirty page. Unlike a sync, it waits for nobody else's data. */
void disk_watch_sample(struct disk_watch *watch, int dir, const char *name)
{
    AUTO_FREE void *block = aligned_alloc(BLOCK_BYTES, BLOCK_BYTES);
    AUTO_FD fd = env_openat(dir, name, O_RDONLY | O_DIRECT | O_CLOEXEC | O_NOFOLLOW, 0);
    const uint64_t start_ns = env_now_ns();

    if (block && fd >= 0 && env_preadv(fd, &(struct iovec){ block, BLOCK_BYTES }, 1, 0) > 0)
        watch->latency_ns[watch->count++ % DISK_SAMPLES] = env_now_ns() - start_ns;
}

void disk_watch_end(struct disk_watch *watch)
{
    watch->waiting_since_ns = 0;
}

void disk_watch_report(const struct disk_watch *watch, uint64_t timeout_s, json_t *answer)
{
    const uint64_t since_ns = watch->waiting_since_ns;
    const uint64_t waited_ns = since_ns ? env_now_ns() - since_ns : 0;
    uint64_t least_ns = UINT64_MAX;

    if (waited_ns >= MIN(timeout_s ?: HUNG_S, (uint64_t)HUNG_S) * NS_PER_S)
        json_object_set_new(answer, "hung-ms", json_integer((json_int_t)(waited_ns / NS_PER_MS)));
    for (unsigned i = 0; i < DISK_SAMPLES; i++) {
        const uint64_t ns = watch->latency_ns[i];
        least_ns = MIN(least_ns, ns);
    }
    if (watch->count >= DISK_SAMPLES)
        json_object_set_new(answer, "latency-ms", json_integer((json_int_t)(least_ns / NS_PER_MS)));
}
