/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A command that changes the configuration: checked, prepared, committed; or refused, and then all
 * is as it was, on the disks too.
 *
 *     static int stop_prepare(struct change *change)     // checks, and says what is to be
 *     {
 *         if (change->volume->status != VOLUME_STARTED)
 *             return refuse(change, "Volume %s is not in the started state", change->name);
 *         change->volume->status = VOLUME_STOPPED;
 *         return 0;
 *     }
 *     CHANGE change = change_of(glusterd, request, "stop");
 *     return change_answer(&change, change_run(&change, stop_prepare));
 *
 * prepare may be called more than once: somebody was first, or scripts ran before the change. It
 * runs with glusterd->changing held, and may wait. Each feature's check (feature.h) follows it. */
#pragma once

#include "mgmt/pool/pool.h"
#include "mgmt/process/bricks.h"
#include "mgmt/store/undo.h"
#include "mgmt/glusterd.h"

enum {                        /* what --xml shows (spec/cli.md 4.3) */
    ERROR_MANAGEMENT = 30800, /* of nearly every failure */
    ERROR_NO_VOLUME = 30806,
    ERROR_NO_SNAPSHOT = 30807,
    ERROR_NOT_STARTED = 30810,
};

struct change;
typedef int change_fn(struct change *change);

struct change {
    struct glusterd *glusterd;
    const json_t *request;
    const char *name;       /* the volume that the request names, or "" */
    const char *hook;       /* folder of the scripts that want to know; NULL: none */
    struct config *before;  /* what is in force */
    struct config *next;    /* a copy of it */
    struct volume *volume;  /* in next, ours to change; NULL: there is none of that name */
    gfid_t id;              /* of the volume: for the answer */
    struct brick_dirs dirs; /* of new bricks */
    gfid_t attempt;         /* names them in a pool (brick_pending.h); null: there are none */
    bool has_leavers;       /* bricks were told that they are leaving (replica_member.h) */
    bool is_unlocked;       /* between change_check_pause and change_check_end */
    unsigned long_checks;   /* how many have paused */
    uint64_t checked_version; /* of the volume that has passed such a check; 0: none has */
    int checked_status;       /* likewise: a stop or start does not raise the version */
    change_fn *last_step;   /* prepare may set it: it runs when no feature has refused */
    bool is_adoption;       /* another program has made the change, so no feature can refuse it */
    json_t *settled;        /* the servers' replies after the commit; NULL: there are no peers */
    json_t *notes;          /* a text for the answer, if it succeeds; NULL: none */
    char *message;          /* why it is refused */
    int status, error;      /* of the answer: -1 and ERROR_MANAGEMENT unless told otherwise */
};

struct change change_of(struct glusterd *glusterd, const json_t *request, const char *hook) nowait;
void change_fini(struct change *change);
#define CHANGE __attribute__((cleanup(change_fini))) struct change

/* 0: it is in force, and change->next is what is. */
must_check int change_run(struct change *change, change_fn *prepare);
/* Its first part, with glusterd->changing held: fills in next and volume. */
must_check int change_begin(struct change *change);
/* Its second part, after prepare: each feature's check, until one refuses. */
must_check int change_check_features(struct change *change);
/* For a check that turns out to be long, before prepare has touched any brick: other commands may
 * run until its end. If one changes anything, the commit fails and prepare is called again. */
void change_check_pause(struct change *change) nowait;
/* Returns ret. */
must_check int change_check_end(struct change *change, int ret);
/* Whether the volume has passed that long check, and has not changed since. */
bool change_is_checked(const struct change *change) nowait;
/* After a change of options: waits until the volume's running bricks have applied them. A brick
 * that takes longer than 3 s applies them when it can. */
void change_await_bricks(const struct change *change);
/* Its last parts, for the NFS servers and the self-heal daemons. */
void change_await_nfs(const struct change *change);
void change_await_healers(const struct change *change);
/* Waits until the bricks of the volume and of its snapshots have the committed rules. */
void change_await_rules(const struct change *change, const struct volume *volume);
command_fn change_settle_here;
/* Notes the reason, and returns an error for prepare to return. */
must_check int refuse(struct change *change, const char *format, ...) printf_like(2, 3) nowait;
must_check int refuse_unknown_volume(struct change *change) nowait;
/* For prepare: adds a line to the notes of a successful answer. */
void change_note(struct change *change, const char *format, ...) printf_like(2, 3) nowait;
/* What change_run came to, as an answer; scripts hear of a success. */
json_t *change_answer(struct change *change, int ret);
/* Adds a note to a successful answer for each server that has not got the change. `effect` is a
 * clause that says what happens there meanwhile. */
void change_note_unreached(const struct change *change, const char *effect, json_t *answer) nowait;
#define SERVICES_KEEP "Bricks and NFS servers that still run there keep "

/* --- for a feature's check -------------------------------------------------------------------- */

/* What change->volume was, if the command edits that volume in place; the check may then edit it
 * too. NULL: it is new or gone, or there is none. */
const struct volume *change_original(const struct change *change) nowait;
/* Whether the command turns that option of change->volume on. */
bool change_turns_on(const struct change *change, const char *option) nowait;

/* A volume that the change may have edited, whether or not the command names it. */
struct volume_pair {
    const struct volume *before, *after; /* the first is NULL if it is new, the second if gone */
    unsigned before_index, after_index;
};
bool change_next_volume(const struct change *change, struct volume_pair *pair) nowait;
#define for_each_changed_volume(pair, change)                                                      \
    for (struct volume_pair pair = { 0 }; change_next_volume(change, &pair);)
