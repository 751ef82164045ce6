/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client with a FUSE mount: the real bridge and volfile, under the model of Linux. The model's
 * threads are fibers of SIM_WORLD, so the kernel outlives the mount's process. */
#pragma once

#include "../../linux/linux.h"
#include "../admin.h"

struct machine {
    unsigned index, host;
    struct linux_mount *kernel;
    int device; /* stands for /dev/fuse */
    struct graph *graph;
    bool may_fail; /* it has been cut off */
};

extern struct machine machines[CLIENTS];
extern unsigned machine_count;

/* Creates the volume and mounts it. With has_lags, threads sometimes wait long for a processor. */
void machines_begin(struct shape shape, unsigned count, bool has_lags);
/* Moves the mount to a new process. Processes share the table of IDs here, so only one machine of
 * a seed may do that. */
void machine_hand_over(struct machine *machine);
