/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the next process must know about a running guest. It lies in memory that the front end keeps
 * and the guest cannot reach. An upgrade restarts the program under its guest, so later releases
 * must accept this layout. */
#pragma once

#include "vhost/memory.h"

enum {
    QUEUES_MAX = 256,
    QUEUE_SIZE_MAX = 1024,
    BOOTS_MAX = 1024,
};

struct boots { /* see reboots.h */
    uint64_t count;
    struct {
        uint64_t brick, boot;
    } of[BOOTS_MAX];
};

struct disk_record {
    uint64_t inode;      /* of the image; 0: this guest has never locked it */
    uint64_t generation; /* of the image's mark at that time */
    uint8_t is_fenced;   /* another guest may have used the image since */
    uint8_t is_dirty;    /* there are changes that no flush has covered */
    uint8_t has_loss;    /* the guest's next flush must fail */
    uint8_t reserved[5];
    struct boots boots; /* from before those changes */
};

struct queue_record {
    _Atomic uint32_t was_started;
    _Atomic uint16_t retiring;              /* 1 + the head that is being completed, or 0 */
    _Atomic uint16_t retired_index;         /* the used index once it is complete */
    _Atomic uint64_t order[QUEUE_SIZE_MAX]; /* by head: when it was taken; 0: not in flight */
};

struct inflight { /* starts zeroed */
    struct mapping mapping;
    struct disk_record unshared; /* until there is a mapping */
};

/* Returns the descriptor of a new area. */
must_check int inflight_create(unsigned queue_count, uint64_t *ret_bytes);
/* The disk's record outlives a reset of the device, for which the front end replaces the area. */
must_check int inflight_attach(struct inflight *inflight, int fd, uint64_t offset, uint64_t bytes);
struct disk_record *inflight_disk(struct inflight *inflight);
struct queue_record *inflight_queue(const struct inflight *inflight, unsigned index); /* or NULL */
