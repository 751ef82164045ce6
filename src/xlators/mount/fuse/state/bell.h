/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The state of sync/bell.h. What is not atomic is under fuse.mutex, and fuse.changed announces it.
 * `talking` comes before that mutex. */
#pragma once

#include <stdint.h>

#include "core/sync.h"

enum bell_state {
    BELL_OFF,      /* the mount needs none */
    BELL_STARTING, /* this process's first holder */
    BELL_WORKING,
    BELL_READ_ONLY,
    BELL_FAILED,
};

enum arming_step {
    ARMING_BEGUN,
    ARMING_HOLDS_WRITE,
    ARMING_HOLDS_READ,
    ARMING_ADVANCED,
    ARMING_OVER,
};

struct bell {
    _Atomic enum bell_state state;
    _Atomic bool is_covered;  /* a sync that begins now would wait */
    _Atomic uint32_t changes; /* requests that rely on that */
    _Atomic uint32_t write_backs;
    _Atomic uint64_t written_back_ns, rings;

    uint64_t newest, older; /* the node IDs of the dirty bells; or 0 */
    uint64_t armed_ns;      /* of the newest */
    uint64_t rung_ns;       /* when the latest ring ended */
    uint32_t ringing;

    struct fmutex talking;               /* one command at a time; also covers the next three */
    int channel;                         /* to the holder; or -1 */
    _Atomic int32_t holder;              /* its process ID; or 0 */
    uint32_t number;                     /* of the latest file */
    _Atomic uint64_t directory, subject; /* node IDs: the holder's, and its command's file */
    _Atomic int alarm_error;
    enum arming_step step;
    bool has_subject_rung;

    uint64_t tested; /* the bell that the test's syncfs must wait for; 0: no test runs */
    bool has_tested_rung, is_new_mount;
    bool is_hopeless;         /* another holder would fail too */
    _Atomic bool misses_sync; /* only syncfs rings it */
    uint64_t retry_at_ns, retry_pause_ns;

    bool has_reported; /* timed_sync.c's own, as the next */
    uint64_t reported_sessions;
};
