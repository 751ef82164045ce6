/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The rules that can be switched off, and the size of the search.
 *
 *     -DOLD_RULES      all of them off: the protocol before bricks had a standing
 *     -DNO_VOTE=0      one of them off */
#ifdef OLD_RULES
#define RULE 0
#else
#define RULE 1
#endif

#ifndef NO_VOTE /* a brick that is not filled counts in no quorum */
#define NO_VOTE RULE
#endif
#ifndef DISTRUST /* the copy on a new or restored brick is demoted */
#define DISTRUST RULE
#endif
#ifndef CONFIRM /* an acknowledgement under a reduced quorum reads the standings again */
#define CONFIRM RULE
#endif
#ifndef ONE_AT_A_TIME /* one audit gives one brick its vote */
#define ONE_AT_A_TIME RULE
#endif
#ifndef AUDIT_BLAME /* no brick gets its vote while a filled brick is blamed */
#define AUDIT_BLAME RULE
#endif
#ifndef AUDIT_DIRTY /* nor while a dirty mark would be on less than a quorum */
#define AUDIT_DIRTY RULE
#endif
#ifndef LAST_COPY /* no command drops the last complete copy */
#define LAST_COPY RULE
#endif
#ifndef EPOCH /* bricks refuse a client with an outdated graph */
#define EPOCH RULE
#endif
#ifndef FENCE_SET /* a lock's holder changes nothing unless a quorum still has the lock */
#define FENCE_SET RULE
#endif
#ifndef LOCK_QUORUM /* also if no brick has taken the lock away */
#define LOCK_QUORUM RULE
#endif
#ifndef LOCK_MAJORITY /* a reduced quorum grants a lock only if a majority has heard of it */
#define LOCK_MAJORITY RULE
#endif
#ifndef LOCK_BURST /* taking a lock on a dirty file blames the bricks that are away */
#define LOCK_BURST RULE
#endif
#ifndef SAME_CONNECTION /* a shared sync counts only on the connections of the burst */
#define SAME_CONNECTION 1
#endif
#ifndef FSYNC_BURST /* so does fsync, whoever made the file dirty */
#define FSYNC_BURST RULE
#endif
#ifndef LIFT_ON_LOSS /* a sidelined brick is used while another one is away */
#define LIFT_ON_LOSS 1
#endif
#ifndef LIFT_ON_NEED /* and if the others have no source */
#define LIFT_ON_NEED 1
#endif
#ifndef SIDELINE_LOCKS /* it gets applications' locks */
#define SIDELINE_LOCKS 1
#endif
#ifndef RANK /* copies on rebooted bricks rank lower; size and ctime do not overrule a majority */
#define RANK RULE
#endif
#ifndef ADOPT /* a burst on a dirty file demotes the copies that readers do not use */
#define ADOPT RULE
#endif
#ifndef ADOPT_BLAME /* also those that are blamed, since that blame may be on one brick only */
#define ADOPT_BLAME RULE
#endif
#ifndef FILLED_FIRST /* a copy on a brick that is not filled never outranks one on a filled brick */
#define FILLED_FIRST RULE
#endif
#ifndef ONE_SURVIVOR /* if only copies on rebooted bricks are left, all use the first of them */
#define ONE_SURVIVOR RULE
#endif
#ifndef HEAL_DEMOTES /* self-heal demotes the lower ranks before it overwrites them */
#define HEAL_DEMOTES RULE
#endif
#ifndef RESUME_PINNED /* a suspended burst resumes only on the connections that took its lock */
#define RESUME_PINNED 1
#endif
#ifndef RESUME_READS /* and finds its sources again */
#define RESUME_READS 1
#endif
#ifndef RANGES_OLD_COPY /* records of changed ranges count only if no copy is demoted or unfilled */
#define RANGES_OLD_COPY 1
#endif
#ifndef RANGES_FINISHED /* a sink may lack its record only if the others have finished their bursts */
#define RANGES_FINISHED 1
#endif
#ifndef RANGES_HEAD /* and then the range of early writes is compared too */
#define RANGES_HEAD 1
#endif
#ifndef RANGES_CUT /* an fsync shortens the records only if the burst's copies are equal */
#define RANGES_CUT 1
#endif
#ifndef REGIONS_FIRST /* a region is in the map before a change there can reach the disk */
#define REGIONS_FIRST 1
#endif
#ifndef REGIONS_EPOCH /* the maps end when other software serves the brick */
#define REGIONS_EPOCH 1
#endif

/* How many of each event a run may have. */
#ifndef WRITES
#define WRITES 2
#endif
#ifndef FAULTS /* rounds that miss a brick, and bursts and heals that are cut short */
#define FAULTS 2
#endif
#ifndef SIDELINE
#define SIDELINE 0
#endif
#ifndef SUSPENSIONS
#define SUSPENSIONS 0
#endif
#ifndef POWER_LOSSES
#define POWER_LOSSES 0
#endif
#ifndef REPLACEMENTS
#define REPLACEMENTS 0
#endif
#ifndef LOCKS /* 1: client 0 writes under a lock, and client 1 may take it away */
#define LOCKS 0
#endif
#ifndef RANGES /* 1: bricks record changed ranges, and clients write early */
#define RANGES 0
#endif
#ifndef REGIONS /* 1: with RANGES, the file is large enough for region maps */
#define REGIONS 0
#endif
#ifndef OTHER_SERVERS /* 1: with REGIONS, a brick may come back under GlusterFS or an older release */
#define OTHER_SERVERS 0
#endif
#ifndef GROWN /* 1: the run begins right after one replica has become three */
#define GROWN 0
#endif
#ifndef OLD_CLIENT /* 1: and a client has not heard of it */
#define OLD_CLIENT 0
#endif
