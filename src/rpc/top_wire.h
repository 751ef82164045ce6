/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What bricks and glusterd share of `gluster top` (docs/spec/mortar-monitoring.md). */
#pragma once

#define TOP_REQUEST "load"

/* A client sends a "copied" request to every brick of a set, and a "single" one to one replica. */
enum top_counter {
    TOP_COPIED_OPERATIONS,
    TOP_WRITTEN_BYTES,
    TOP_COPIED_WAIT_US,
    TOP_SINGLE_OPERATIONS,
    TOP_READ_BYTES,
    TOP_SINGLE_WAIT_US,
    TOP_COUNTERS
};

enum {
    TOP_SEVERAL = -1, /* as a uid or pid; a pid of 0 is unknown */
    TOP_WINDOW_MS = 1000,
    TOP_ROWS_MIN = 32, /* in a brick's reply */
    TOP_ROWS_MAX = 512,
    TOP_LOCKS_MAX = 100,
    TOP_PATH_SIZE = 1024, /* a longer or deeper directory is replaced by an ancestor */
    TOP_DEPTH_MAX = 16,
    TOP_BYTES_PER_OPERATION = 64 << 10, /* that count as much load as one operation */
};
