/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Large files that are written and read over links of limited speed. Every byte that is read is
 * checked, and a step that fails ends the seed. */
#pragma once

#include "bulk.h"

enum {
    MIB = 1 << 20,
    LINK_KBIT = 400 * 1000,
};

struct stream {
    struct file *file;
    enum fop op; /* FOP_READV or FOP_WRITEV */
    uint32_t request_bytes;
    unsigned depth;
    uint64_t file_bytes, total_bytes; /* it wraps around at the end of the file */
    uint8_t version;                  /* of the contents */
    uint64_t begun_bytes, done_bytes;
    unsigned running;
};

/* Gives every server and client a link of that speed. */
void links_limit(unsigned kbit_per_s);
/* What all other hosts have sent to one, and got from it. */
uint64_t host_received(unsigned host);
uint64_t host_sent(unsigned host);
/* The sum of a statedump's values with that key. */
uint64_t dumped(const struct program *program, const char *key);
uint64_t dumped_by_bricks(const char *key);

/* One request. Returns its result; a read returns the version of the contents. */
int range_write(struct file *file, uint64_t offset, uint32_t bytes, uint8_t version);
int range_read(struct file *file, uint64_t offset, uint32_t bytes);

/* Writes to a new file of the first client, in requests of 1 MiB at depth 4. */
struct stream stream_new(unsigned name, uint64_t file_bytes);
void stream_start(struct stream *stream, enum fop op, uint64_t total_bytes);
void stream_stop(struct stream *stream);
/* Runs it to its end. Returns its speed in percent of LINK_KBIT. */
uint64_t stream_run(struct stream *stream, enum fop op, uint64_t total_bytes);

void at_least(uint64_t count, uint64_t limit, const char *what);
/* No guard has fired since links_limit, and the bricks hold no payloads and need no heal. */
void expect_undisturbed(void);
