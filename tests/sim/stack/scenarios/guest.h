/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A sharded image with one counter in each block, for scenarios about warm bursts. A step that
 * fails ends the seed. */
#pragma once

#include "bulk.h"
#include "image.h"

enum {
    GUEST_BLOCKS_MAX = 512,
    GUEST_IDLE_MS = 4000, /* after which every burst that is not warm has ended */
};

struct guest {
    struct file *file;
    unsigned blocks;
    uint32_t written[GUEST_BLOCKS_MAX], synced[GUEST_BLOCKS_MAX];
};

extern uint64_t guest_block_bytes;
extern uint64_t guest_offset; /* of the counter in its block */

/* Starts a sharded volume without a heal daemon. */
void guests_begin(struct shape shape);
/* An open image whose blocks are holes; and one whose blocks exist and have no burst. */
struct guest *guest_thin(struct app *app, unsigned name, unsigned blocks);
struct guest *guest_cold(struct app *app, unsigned name, unsigned blocks);
/* guests_begin, and an image on the first client with every block warm. */
struct guest *guest_begin_warm(struct shape shape, unsigned blocks);

int guest_try_write(struct guest *guest, unsigned block);
void guest_write(struct guest *guest, unsigned block);
void guest_write_all(struct guest *guest);
/* Writes enough of the block to count as a stream, and pauses for the rest. */
void guest_stream(struct guest *guest, unsigned block);
int guest_sync(struct guest *guest);
/* Each counter must be one that was written, and none before the synced one. */
void guest_check(struct guest *guest);
/* Closes it, starts whatever is down, heals, compares the bricks and checks it on a new mount. */
void guest_verify(struct guest *guest);

/* The entries in a brick's dirty index. */
unsigned marked_on(unsigned brick);
void expect_marked(unsigned count);
uint64_t ms_since(uint64_t began_ns);
