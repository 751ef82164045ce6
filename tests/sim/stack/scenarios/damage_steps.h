/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the scenarios with bad disks share. They work on the file of sectors.h. */
#pragma once

#include "sectors.h"

enum {
    STEPS_MAX = 8,
    BOOT_MS = 12000,
    IDLE_MS = 8000, /* until bursts have ended, and checksums are on the disks */
};

unsigned count_bricks(void);
/* Of one set. */
unsigned count_data_bricks(void);
/* A few reads, writes and syncs. */
void guest_works(void);
/* Also that of the first client. */
void pool_cut_power(void *unused);
void pool_boot_again(void);
/* Starts the heal daemon, and waits until nothing is pending. */
void heal_all(void);
/* Each brick is away in turn, so that no copy can hide behind the others. */
void read_from_every_brick(void);
/* Returns whether the commit is accepted. */
bool first_set_drain(void);
