/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One large file with known contents, and what its heal costs. The heal daemon runs only inside
 * image_heal. A step that fails ends the seed. */
#pragma once

#include "../trace.h"
#include "steps.h"

enum {
    PAGE = 4096,
    MIB = 1 << 20,
    STALE_BRICK = 1,
};

struct heal_cost {
    unsigned requests, data_requests;
    uint64_t bytes_read; /* for checksums too */
    uint64_t bytes_written;
};

/* What self-heal has asked of all bricks about files since image_heal began. */
extern struct heal_cost heal_cost;
/* Serves the requests inside the counting, if it is set. */
extern request_fn *image_hook;
extern struct file *image;
extern uint64_t image_size;

void image_begin(struct shape shape, uint64_t size);
bool image_is_dispersed(void);
/* Waits until all bursts have ended. */
void image_rest(void);
/* Opens it on the second client, after the first has crashed. */
void image_reopen(void);

/* Writes other bytes each time. */
void image_write(uint64_t offset, uint32_t bytes);
/* In the background. It may fail, so the contents there are unknown. */
void image_try_write(uint64_t offset);
void image_sync(void);
void image_truncate(uint64_t size);
/* op: FOP_DISCARD, FOP_ZEROFILL or FOP_FALLOCATE. */
void image_change_space(enum fop op, uint64_t offset, uint64_t bytes);
void image_copy(uint64_t from, uint64_t to, uint32_t bytes);

/* Of the brick's copy or fragment; valid until the next call. */
const char *image_disk_path(unsigned brick);
/* Changes a byte that no scenario writes, behind the brick's back. Only a full heal repairs it. */
void image_spoil(unsigned brick);

/* Starts every brick and the heal daemon, and waits until nothing is pending. */
void image_heal_unchecked(void);
/* The file must read as it was written. */
void image_check(void);
/* Both, and the bricks must agree byte for byte, and in what they have allocated. */
void image_heal(void);
/* How many heals of data the daemon has counted. reason: NULL for the partial ones. */
unsigned image_heals(const char *reason);
/* image_heal, by partial heals only, which read at most so much. */
void image_expect_partial(uint64_t bytes_max);
void image_expect_full(const char *reason);
