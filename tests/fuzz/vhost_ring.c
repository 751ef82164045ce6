/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The input is a guest's memory, in two regions on the heap so that ASan guards their ends. The
 * queue is served, and then once more with a record of requests in flight. */
#include <stdlib.h>

#include "vhost_guest.h"

enum {
    REGION_BYTES = 1024,
    RING_SIZE = 16,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct memory memory;
    static struct queue_record record;
    AUTO_FREE uint8_t *low = calloc(1, REGION_BYTES);
    AUTO_FREE uint8_t *high = calloc(1, REGION_BYTES);
    uint8_t log = 0;
    struct virtqueue queue = {
        .memory = &memory,
        .record = &record,
        .rings = { .flags = 1, .available = 0, .descriptors = 48, .used = 304, .log = 304 },
        .size = RING_SIZE,
        .call_fd = -1,
        .error_fd = -1,
        .is_enabled = true,
        .has_event_index = size % 2,
    };

    log_fix_level(LOG_NONE);
    assert(low && high);
    memcpy(low, data, MIN(size, (size_t)REGION_BYTES));
    if (size > REGION_BYTES)
        memcpy(high, data + REGION_BYTES, MIN(size - REGION_BYTES, (size_t)REGION_BYTES));
    memset(&record, 0, sizeof(record));
    memory = (struct memory){
        .count = 2,
        .is_logging = true,
        .log = { .data = &log, .bytes = 1 },
        .regions = { { 0, 0, { .data = low, .bytes = REGION_BYTES } },
                     { REGION_BYTES, REGION_BYTES, { .data = high, .bytes = REGION_BYTES } } },
    };
    for (unsigned start = 0; start < 2; start++) {
        virtqueue_start(&queue);
        serve_queue(&queue);
        virtqueue_stop(&queue);
        for (unsigned head = 0; head < RING_SIZE; head++)
            record.order[head] = high[head];
        record.retiring = high[RING_SIZE];
    }
    memory.log.data = NULL;
    return 0;
}
