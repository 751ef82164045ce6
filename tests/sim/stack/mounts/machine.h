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
    bool is_serving;
    uint64_t died_ns;
    unsigned messages_left; /* not 0: it dies just before or after so many on the device */
};

extern struct machine machines[CLIENTS];
extern unsigned machine_count;

/* Creates the volume and mounts it. With has_lags, threads sometimes wait long for a processor. */
void machines_begin(struct shape shape, unsigned count, bool has_lags);

/* All machines share the statics of one real process, such as the table of IDs. So only the first
 * has a ledger, and may replace its process. */
void machine_hand_over(struct machine *machine);
/* Does nothing to a dead one. */
void machine_kill(struct machine *machine);
/* Starts a process that recovers, as the guard does. is_serving tells when it has. */
void machine_recover(struct machine *machine);
