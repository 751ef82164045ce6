/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Counts the heals that only visit what the bricks have recorded as changed, and the reasons for
 * those that compare everything.
 *
 *     heal_scope_count(heal, HEAL_OF_DATA, SCOPE_NO_RECORD); */
#pragma once

#include <jansson.h>

#include "cluster/heal/heal_job.h"

enum heal_subject {
    HEAL_OF_DATA,  /* of a file */
    HEAL_OF_NAMES, /* of a directory */
    HEAL_SUBJECTS
};

/* All but the first are reasons for a full heal. */
enum heal_scope {
    SCOPE_RECORDED,
    SCOPE_NO_RECORD,  /* a brick has crashed, or other software has marked or served the inode */
    SCOPE_UNFINISHED, /* a change or a heal was interrupted, and may have reached only the sink */
    SCOPE_NEW_COPY,   /* a copy is new, restored or demoted */
    SCOPE_DAMAGED,    /* a disk has failed a write, or may have bad blocks */
    SCOPE_NO_QUORUM,  /* the set lets two sides change independently */
    SCOPE_SMALL,      /* a record would save nothing */
    SCOPE_REQUESTED,  /* by `heal full` or an option */
    HEAL_SCOPES
};

struct heal_scopes {
    _Atomic uint64_t count[HEAL_SUBJECTS][HEAL_SCOPES];
};

/* Once for each attempt, when it has decided what to compare. */
void heal_scope_count(const struct heal *heal, enum heal_subject subject, enum heal_scope scope)
    nowait;
/* {"data": {"partial": N, "full": {"no-record": N, ...}}, "names": ...} */
json_t *heal_scopes_report(const struct heal_scopes *scopes) nowait;
