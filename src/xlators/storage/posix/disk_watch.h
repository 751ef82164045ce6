/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How long the brick's disk takes for the health checks, for `gluster health`. */
#pragma once

#include <stdatomic.h>
#include <stdint.h>

struct json_t;

enum {
    DISK_SAMPLES = 5
};

struct disk_watch {
    _Atomic uint64_t waiting_since_ns; /* 0: no check is running */
    _Atomic uint64_t latency_ns[DISK_SAMPLES];
    _Atomic unsigned count;
};

void disk_watch_begin(struct disk_watch *watch);
/* Inside hop. Has the disk write and read the check's file, past the page cache. */
void disk_watch_sample(struct disk_watch *watch, int dir, const char *name);
void disk_watch_end(struct disk_watch *watch);
/* Sets "hung-ms" if a check has waited too long, and "latency-ms" to the best of the latest. */
void disk_watch_report(const struct disk_watch *watch, uint64_t timeout_s, struct json_t *answer);
