/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Runs in which every server has its health monitor, and the leader acts by itself. */
#pragma once

#include "admin.h"
#include "mgmt/config/records/placement.h"
#include "scenarios/scenarios.h"

enum {
    REPAIR_AFTER_MAX_S = 8
};

/* run.c */
void pool_run(void);

/* jobs.c */
/* Creates NEIGHBOUR on the disks of VOLUME, and gives both a random policy. */
void pool_prepare(void);
/* One random job of the administrator. false: not now. */
bool pool_administer(void);
/* One that takes away the reason for what the leader may be doing. */
void pool_interfere(void);

/* snapshots.c */
extern bool pool_has_snapshots;
void pool_snapshots_begin(void);
void pool_snapshots_administer(void);
void pool_snapshots_repair(void);
/* Before each commit. Fails the seed if the leader deletes one that is to be kept. */
void pool_snapshots_audit(const struct config *next);
void pool_snapshots_unschedule(void);
/* On the healthy pool: reads each snapshot. Then it may restore one, amid faults. */
void pool_snapshots_verify(void);

/* interference.c */
extern const struct scenario interference_scenarios[];

/* moves.c */
extern const struct scenario brick_move_scenarios[];

/* definitions.c. On the healthy pool: each brick stores its volume's present definition. */
void definitions_verify(void);

/* audit.c: fails the seed at any automatic change that breaks a promise. */
void audit_begin(void);
/* A hold that the administrator has been granted; 0 before asking for another one. */
void audit_note_hold(uint64_t until_ns);

/* advice.c. Both need applications to have been idle for some seconds. */
/* Asks a random server. If it says HEALTHY, checks that this is true. */
void health_verify(void);
/* Does what the findings say, and nothing else, until the pool is HEALTHY. */
void health_follow_advice(void);
