/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The input is what a front end sends, in pieces. Each has a byte that chooses a descriptor, a
 * length byte and the data. The input is also the content of the shared memory. */
#include <errno.h>
#include <sys/mman.h>

#include "core/env_local.h"
#include "vhost/device.h"
#include "vhost_guest.h"

enum {
    MEMORY_BYTES = 64 << 10,
    PIECES_MAX = 64,
};

static void drain(void *arg, struct virtqueue *stopping)
{
    (void)arg;
    assert(!stopping || stopping->is_started);
}

static void suspend(void *device)
{
    assert(!device_is_running(*(struct device **)device));
}

/* false: the device has ended the connection. */
static bool receive_all(struct device *device)
{
    int ret;

    while ((ret = device_receive(device)) == 0)
        for (unsigned i = 0; i < device->queue_count; i++)
            serve_queue(&device->queues[i]);
    return ret == -EAGAIN;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO_FD events = env_events_open();
    AUTO_FD event = env_eventfd_open();
    AUTO_FD memory = memfd_create("memory", 0);
    const int passed[] = { -1, event, memory };
    struct device *device = NULL;
    int pair[2];

    log_fix_level(LOG_NONE);
    assert(write(memory, data, size) >= 0 && ftruncate(memory, MEMORY_BYTES) == 0);
    assert(env_local_pair(pair) == 0);
    device = device_new(pair[0], events, &guest_disk,
                        &(struct device_hooks){ &device, drain, suspend });
    assert(device);
    for (size_t at = 0, pieces = 0; at + 2 < size && pieces < PIECES_MAX; pieces++) {
        const size_t bytes = MIN((size_t)data[at + 1], size - at - 2);
        if (env_local_send(pair[1], data + at + 2, bytes, passed[data[at] % ARRAY_SIZE(passed)],
                           0) < 0 ||
            !receive_all(device))
            break;
        at += 2 + bytes;
    }
    device_free(device);
    close(pair[1]);
    return 0;
}
