/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's records of changed names (docs/spec/mortar-changed-names.md): in memory, a log for each
 * directory that has marks. A record may be dropped at any time, which costs a full comparison.
 * Locks: records->mutex, never over a wait. */
#pragma once

#include "core/map.h"
#include "fop/changed_names.h"
#include "graph/fop_call.h"

enum {
    RECORDS_BYTES_MAX = 64 << 20,
    FOREIGN_BITS = 1 << 16,
};

/* A time at which a directory was as on every other brick with that version. */
struct record_start {
    bool is_known;
    uint64_t version, offset;
};

struct name_record {
    uint64_t id;
    uint64_t marks; /* of a replica: a hash of its marks, which shows a change behind the brick */
    struct record_start clean, burst;
    struct writer log;
};

struct name_records {
    pthread_mutex_t mutex;
    struct map by_gfid; /* of struct name_record */
    size_t bytes;
    uint64_t last_id;                  /* starts at random, so that no process repeats another's */
    uint8_t foreign[FOREIGN_BITS / 8]; /* by gfid: directories that GlusterFS's clients changed */
};

/* --- records.c -------------------------------------------------------------------------------- */

void records_init(struct name_records *records) nowait;
void records_fini(struct name_records *records) nowait;
/* These need the mutex. The first two return NULL if there is no record, or no memory. */
struct name_record *record_find(struct name_records *records, const gfid_t *directory) nowait;
struct name_record *record_begin(struct name_records *records, const gfid_t *directory) nowait;
void record_drop(struct name_records *records, struct name_record *record) nowait; /* or NULL */
bool record_is_foreign(const struct name_records *records, const gfid_t *directory) nowait;
/* May drop any record. */
void record_append(struct name_records *records, struct name_record *record, const void *changes,
                   size_t bytes) nowait;

/* After any operation that may have changed names, with its result. */
void records_note_change(struct name_records *records, const struct call *call, enum fop op,
                         const void *args, const void *reply, int result) nowait;

/* --- record_marks.c --------------------------------------------------------------------------- */

/* An XATTROP or FXATTROP that has run. */
struct marks_change {
    const gfid_t *gfid;
    uint32_t type;
    const struct dict *deltas, *xdata;
    const struct dict *sums; /* NULL: it has failed */
};

/* For directories, and for every failure, in the order in which the marks were stored. */
void records_note_marks(struct name_records *records, const struct marks_change *change) nowait;
/* Answers NAMES_QUERY_KEY. A malformed one, or a lack of memory, leaves the reply without it. */
void records_answer(struct name_records *records, const struct marks_change *change,
                    struct dict **reply_xdata) nowait;

/* --- record_file.c ---------------------------------------------------------------------------- */

void records_encode(struct name_records *records, struct writer *w) nowait;
/* -EBADMSG leaves the records that came before the fault. */
must_check int records_decode(struct name_records *records, struct reader *r) nowait;
/* On a worker: before the brick serves, and after its last request. root: the brick's directory. */
must_check int records_load(struct name_records *records, int root);
must_check int records_save(struct name_records *records, int root);
