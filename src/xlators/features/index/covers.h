/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Covered names (docs/spec/mortar-covered-names.md). A new name is covered if its loss in a power
 * cut would unsettle its directory, so that clients look for it on the other sets.
 *
 *     ret = covers_change_name(xl, call, FOP_MKDIR, args, reply);   // the reply may have COVER_KEY
 */
#pragma once

#include "core/map.h"
#include "core/sync.h"
#include "graph/fop_call.h"

enum {
    COVERS_MAX = 4096,    /* marked directories; then the least recently used loses its mark */
    REMOVAL_SLOTS = 8192, /* names that share one only cost a sync */
    NAME_STRIPES = 32,
    GUARD_NAME_SIZE = 64,
};

struct removal_slot {
    uint64_t commits_begun; /* when its latest removal ended */
    uint32_t running;
};

struct covers {
    pthread_mutex_t files; /* on workers, before `mutex`: the marks on disk, and the next three */
    bool is_open;          /* the directory of the marks */
    bool is_replica;       /* as recorded there */
    _Atomic bool is_usable;
    _Atomic uint64_t guards;            /* numbers them */
    struct frwlock names[NAME_STRIPES]; /* creations share one; a tombstone's steps have it alone */

    pthread_mutex_t mutex; /* the rest */
    struct map dirs;       /* struct covered_dir by gfid, the least recently used first */
    uint64_t commits_begun, commits_ended;
    bool is_expiring, is_stopping;
    struct fcond changed;
    uint64_t covered, synced; /* requests that needed no sync, and the others */
    struct removal_slot removals[REMOVAL_SLOTS];
};

/* Passes on an operation that changes names. */
must_check int covers_change_name(struct xlator *xl, struct call *call, enum fop op,
                                  const void *args, void *reply);
void covers_dump(struct xlator *xl, struct dump *dump);

/* --- cover_marks.c; all but the first on a worker --- */
void covers_init(struct covers *covers) nowait;
/* Before the brick serves: unsettles the directories that were marked before a reboot. */
void covers_recover(struct xlator *xl);
/* A new mark is not on disk yet. */
must_check int cover_mark(struct xlator *xl, const gfid_t *gfid, bool is_replica);
/* A guard is a mark around two steps. It unsettles the directory at any start. */
must_check int cover_guard(struct xlator *xl, const gfid_t *gfid, bool is_replica,
                           char ret_name[GUARD_NAME_SIZE]);
void cover_unguard(struct xlator *xl, const char *name);
/* Removes the marks that were last used before that time, and those beyond COVERS_MAX. */
void covers_expire(struct xlator *xl, uint64_t before_ns);

struct covered_dir {
    uint64_t used_ns;
    uint64_t commits_begun; /* when it was marked: any later commit has made that durable */
    bool is_born;           /* its mark precedes its creation, so it needs no commit */
};

/* --- on a fiber --- */
void covers_stop(struct xlator *xl);
void covers_fini(struct xlator *xl);
