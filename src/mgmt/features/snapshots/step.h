/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One step of steps.h, as the server that runs it sees it. */
#pragma once

#include "mgmt/features/snapshots/slot.h"
#include "mgmt/process/script.h"

struct step {
    struct glusterd *glusterd;
    const struct config *config;
    struct slot slot;
    size_t index;
    json_t *reply;                    /* of a success */
    char message[SCRIPT_OUTPUT_SIZE]; /* of a failure; empty: the errno says it */
};
typedef int step_fn(struct step *step);

/* Sets the message, and returns ret. */
must_check int step_fail(struct step *step, int ret, const char *message) nowait;
/* Mounts or unmounts the entry's device, if it has one. */
must_check int step_mount(struct step *step, bool is_wanted);

/* retire.c: before a copy is removed. -EAGAIN: its brick still runs. */
step_fn step_retire;
/* repair/steps.c */
step_fn step_measure, step_check_space, step_make_blank, step_heal_state, step_share;
