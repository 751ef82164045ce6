/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The verbs of `gluster snapshot`, and what they share. */
#pragma once

#include "mgmt/features/snapshots/steps.h"

enum { /* what --xml shows */
    ERROR_BRICK_DOWN = 30803,
    ERROR_HARD_LIMIT = 30805,
    ERROR_REBALANCING = 30808,
    ERROR_STARTED = 30809,
    ERROR_VOLUME_EXISTS = 30811,
    ERROR_SNAPSHOT_EXISTS = 30812,
    ERROR_NO_METHOD = 30815,
};

struct operation {
    struct change change;
    const json_t *request;
    struct snapshot *record; /* the one that the command is about, or a list; owned */
};
struct operation operation_of(struct glusterd *glusterd, const json_t *request) nowait;
void operation_fini(struct operation *operation);
#define OPERATION __attribute__((cleanup(operation_fini))) struct operation
#define operation_in(change_) container_of(change_, struct operation, change)
/* In a prepare function: sets `record` to the snapshot that the request names, or refuses. */
must_check int operation_find(struct operation *operation, const char *missing_suffix) nowait;
/* Sets `record` to the list of the ready snapshots of that volume, or with NULL of all. */
must_check int operation_list(struct operation *operation, const char *volume) nowait;
/* Runs `edit`, unless that is NULL. Then gets the configuration, and refuses a request's "volume"
 * that it lacks. *ret_only is that volume, or NULL for all. */
must_check int operation_edit_and_view(struct operation *operation, change_fn *edit,
                                       struct config **ret_config, const struct volume **ret_only);
/* The reply, with the record's name and UUID. */
json_t *operation_answer(struct operation *operation, int ret);
must_check int refuse_as(struct change *change, int error, int ret) nowait;

command_fn snapshot_create, snapshot_clone;               /* create.c */
command_fn snapshot_activate, snapshot_deactivate;        /* activate.c */
command_fn snapshot_delete;                               /* delete.c */
command_fn snapshot_restore;                              /* restore.c */
command_fn snapshot_restore_path;                         /* restore_path.c */
command_fn snapshot_list, snapshot_info, snapshot_status; /* view.c */
command_fn snapshot_config;                               /* limits.c */
command_fn snapshot_schedule;                             /* schedule.c */

/* create.c: completes a snapshot or clone that has a basis, or gives it up. */
void snapshot_resume(struct glusterd *glusterd, const char *id);

/* finish.c */
bool entry_is_captured(const struct snapshot_entry *entry) nowait;
must_check int copies_finish(struct operation *operation);

/* quorum.c: refuses unless the entries with a copy hold every acknowledged change. */
must_check int quorum_check(struct change *change, const struct snapshot *record) nowait;
/* Takes from a step's reply which replicas the copy knows to be stale, and its root's version. */
void entry_note_findings(struct snapshot_entry *entry, const json_t *reply) nowait;
/* Whether, by those, no copy of the set knows that entry to lack something. None: a server has not
 * looked. */
enum answer quorum_is_whole(const struct snapshot *record, size_t index) nowait;
/* Self-heal demotes the other copies of a file that was being written, and makes them equal to one.
 * If that one is lost meanwhile, the whole copies must count again: they have all that was
 * synced. */
struct inventory;
void quorum_reinstate(struct glusterd *glusterd, const struct inventory *inventory);
/* After the copies are finished. */
must_check int quorum_check_sources(struct change *change, const struct snapshot *record);
/* If entries are dropped, drops as many from each set, and lowers the record's replica count. */
must_check int quorum_narrow(struct change *change, struct snapshot *record) nowait;
/* The index of the volume's brick that has the entry's ID, or -ENOENT. */
int brick_with_id(const struct volume *volume, const struct snapshot_entry *entry) nowait;
/* Whether, by the standings in the bricks' replies, this one is filled and not rolled back. */
bool quorum_has_vote(const struct snapshot *record, const json_t *replies, size_t index) nowait;

/* delete.c: in a prepare function, turns the record into a list of copies to remove. */
must_check int deleting_set(struct change *change, struct snapshot *record);
/* Gives up a snapshot that is still being created. */
must_check int snapshot_abort(struct glusterd *glusterd, const char *id);
/* Does the work of a deleted or restored snapshot until until_ns, and at least one round. 0: it is
 * gone. -EAGAIN: more time is needed. Otherwise *ret_problem (free it) says what is in the way. */
must_check int snapshot_settle(struct glusterd *glusterd, const char *id, uint64_t until_ns,
                               char **ret_problem);
#define KEEP_ALL SIZE_MAX
/* How many snapshots are to stay by that configuration; at least 1. */
typedef size_t keep_count_fn(const struct config *config, const struct volume *volume,
                             const char *schedule);
/* Deletes the oldest until so many are left, beside the held ones. schedule NULL: of all snapshots
 * of the volume. */
void snapshots_trim(struct glusterd *glusterd, const char *volume, const char *schedule,
                    keep_count_fn *keep_count);

/* limits.c */
int64_t limit_hard(const struct config *config, const struct volume *volume) nowait;
int64_t limit_soft(const struct config *config, const struct volume *volume) nowait;
bool limit_is_enabled(const struct config *config, const char *key) nowait;
#define AUTO_DELETE "auto-delete"
#define ACTIVATE_ON_CREATE "snap-activate-on-create"

/* import.c: NULL, or the reply that says why GlusterFS's snapshots are not taken over yet. */
json_t *snapshots_import(struct glusterd *glusterd);

/* schedule.c: takes the snapshots that are due. Returns whether there is any schedule.
 * failures: the caller keeps it between rounds; by snapshot name, when that failed last. */
bool schedules_run(struct glusterd *glusterd, json_t *failures);

/* upkeep.c: a snapshot that is being created, and that no command runs, is resumed or given up.
 * A command that reads a snapshot has its ID here too, and the restore of a path the volume's. */
struct running {
    LIST_ENTRY(running) link;
    char id[SNAPSHOT_ID_SIZE];
};
void running_begin(struct glusterd *glusterd, struct running *running, const gfid_t *id) nowait;
void running_end(struct running *running) nowait;
/* Whether a server that replies has it. counts_here: this one is among them. */
bool running_is_in_pool(struct glusterd *glusterd, const char *id, bool counts_here);
bool snapshots_are_ending(void) nowait;
