/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Crashes of the first machine's mount, some during a recovery, with hand-overs between them. Any
 * request that stays unanswered fails the seed. */
#pragma once

#include "../machine.h"

enum storm_kind { /* bits: what may come with a crash */
    STORM_CALM = 0,
    STORM_LATE = 1,    /* the guard starts the new process up to 15 s later */
    STORM_BARRIER = 2, /* the bricks hold their replies to syncs */
    STORM_LAGS = 4,    /* the dead process's last requests reach some bricks or disks late */
    STORM_POWER = 8,   /* servers lose power */
    STORM_KINDS = 16,
};

/* Mounts a replicated, sharded or dispersed volume, or one of one brick. */
void storm_begin(unsigned count);
void storm_begin_dispersed(unsigned count);
void storm_start(unsigned kinds);
/* The mount serves then, and all servers run. */
bool storm_is_over(void);
/* Whether the mount has been down for longer than its locks are promised, since that time. */
bool storm_was_late(uint64_t since_ns);

/* Starts a program, which must end soon after the storm. storm_await waits for all of them. */
void storm_spawn(fiber_fn *fn, void *arg);
void storm_await(void);
/* Between a program's steps. */
void storm_pause(void);
