/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The progress of a rebalance task on one server. The rebalance process writes it to a file, from
 * which it resumes and glusterd reports. */
#pragma once

#include "core/uuid.h"

enum rebalance_kind { /* the first three are the numbers of `--xml` */
    REBALANCE_DATA = 1,
    REBALANCE_LAYOUT = 4,
    REBALANCE_FORCE = 5,
    REBALANCE_REMOVE = 6,
};

enum rebalance_status {
    REBALANCE_RUNNING = 1,
    REBALANCE_STOPPED,
    REBALANCE_COMPLETE,
    REBALANCE_FAILED
};

struct rebalance_state {
    gfid_t task;
    uint64_t status; /* enum rebalance_status */
    uint64_t files, bytes, scanned, failures, skipped;
    uint64_t run_ms;
    uint64_t percent, left_s; /* left_s 0: no estimate */
    char note[1024];          /* the latest problem */
};

/* -EINVAL: malformed. */
must_check int rebalance_state_parse(const char *text, struct rebalance_state *ret_state) nowait;
/* Without a readable file of that task, the task is running and has done nothing yet. */
void rebalance_state_load(const char *path, const gfid_t *task, struct rebalance_state *ret_state);
must_check int rebalance_state_save(const char *path, const struct rebalance_state *state);
