/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The first reads of an image, as checksums. They show whether another writer has changed what a
 * guest or QEMU has cached. A read of the header after a pause begins the list again.
 *
 *     image_reads_note(reads, &deed, bytes);          // after each read
 *     ret = image_reads_verify(reads, file);          // with the image's lock */
#pragma once

#include "api/data.h"

enum {
    IMAGE_READS_MAX = 256,
    IMAGE_READ_BYTES_MAX = 32 << 20, /* of all */
};

struct image_reads {
    pthread_mutex_t mutex;
    struct iatt_time mtime; /* at the first */
    unsigned count;
    unsigned replaceable; /* so many were read before the header's latest read */
    uint64_t bytes, latest_ns;
    struct image_read {
        uint64_t offset, bytes, checksum;
    } list[IMAGE_READS_MAX];
};

void image_reads_note(struct image_reads *reads, const struct deed *deed, long bytes) nowait;
/* Outside the gate. -ESTALE: one of them would now return other data. */
must_check int image_reads_verify(struct image_reads *reads, struct file *file);
