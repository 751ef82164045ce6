/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Tells whether the disk's syncs are slow (docs/spec/mortar-slow-parts.md). Real syncs vary with
 * what they have to write. So after a slow one, the brick times syncs of one block each second,
 * until those are fast. */
#pragma once

#include "core/sync_times.h"

struct json_t;
struct posix;

struct sync_watch {
    struct sync_times tests;
    _Atomic bool is_testing;
    _Atomic uint64_t wanted_until_ns; /* glusterd waits for the disk to recover */
    _Atomic uint64_t slow_since_ns;   /* 0: the latest test was fast */
    _Atomic uint64_t fast_since_ns;   /* since two slow tests in a row; 0: those were the latest */
};

/* Call it every few seconds. Starts the tests if they are due. */
void sync_watch_poll(struct posix *posix);
/* Sets "sync-us", "slow-ms" and "fast-ms". keeps_testing: also while the tests are fast. */
void sync_watch_report(struct sync_watch *watch, bool keeps_testing, struct json_t *answer) nowait;
