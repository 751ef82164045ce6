/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Remembers which ranges of a file have changed since its marks were last clean, so that self-heal
 * need not compare the rest (docs/spec/mortar-ranges.md).
 * Promises: a record has every change that has begun since it did. In any doubt it is dropped, and
 *           only clean marks let another begin. No change or mark makes a system call for it.
 * Keeps:    the records in memory, and in one file from a clean stop to the next start.
 * Locks:    one mutex, which is innermost. */
#pragma once

#include "fop/range_record.h"
#include "xlators/storage/posix/node.h"

/* --- table.c ---------------------------------------------------------------------------------- */

/* NULL: no memory. */
struct ranges *ranges_new(void) nowait;
void ranges_free(struct ranges *ranges) nowait; /* accepts NULL */
/* Before a change that ranges_note does not see, or when the file is deleted. */
void ranges_forget(struct posix *posix, const gfid_t *gfid) nowait;
/* The floor and the ranges, into a zeroed record. false: the file has none. */
bool ranges_copy(struct posix *posix, const gfid_t *gfid, struct range_record *record) nowait;

/* --- changes.c -------------------------------------------------------------------------------- */

struct data_change {
    const struct inode *inode; /* NULL: no bytes change */
    uint64_t start, end;       /* RANGE_END: it may cut the file off at `start` */
};

struct data_change data_change_of(enum fop op, const void *args) nowait;
/* Before any operation that may change something. */
void ranges_note(struct posix *posix, enum fop op, const void *args) nowait;
/* Carries out RANGES_READ_KEY if an FSTAT has it. */
void ranges_note_read(struct posix *posix, const gfid_t *gfid, const struct dict *xdata) nowait;
/* Carries out RANGES_CUT_KEY if an FSYNC has it. size: before this call. */
void ranges_cut(struct posix *posix, const gfid_t *gfid, const struct dict *xdata, uint64_t size)
    nowait;

/* --- marks.c ---------------------------------------------------------------------------------- */

struct mark_change {
    bool is_named; /* by the XATTROP */
    uint64_t before, after;
};

/* What one XATTROP has done to the marks for data. It starts as zeros. */
struct marks_seen {
    struct mark_change replica; /* a digest of the named counters, which is 0 if they all are */
    struct mark_change version, dirty; /* of a fragment */
};

/* After each key of an XATTROP. */
void ranges_see_mark(struct marks_seen *seen, const char *key, const uint8_t *before,
                     const uint8_t *after, size_t bytes) nowait;

struct marked_file {
    struct node *node;
    const struct marks_seen *seen;
    const struct dict *xdata;
    const struct stat *before; /* of the backing file; if NULL, no record begins or is returned */
    const struct iatt *stat;   /* needed with `before` */
};

/* What an XATTROP means for a replica's record, also if there is none in memory. */
enum record_event {
    RECORD_UNTOUCHED,
    RECORD_BEGUN,
    RECORD_EXPLAINED, /* it stays if it knew the marks, until they are clean */
    RECORD_ENDED,
    RECORD_ALL_ENDED, /* those of all files */
};

/* After an XATTROP that has stored all its keys. */
enum record_event ranges_follow_marks(struct posix *posix, const struct marked_file *file) nowait;
/* Then adds the reply to RANGES_GET or RANGES_GET_READ, if that was asked. */
must_check int ranges_answer(struct posix *posix, const struct marked_file *file,
                             struct dict *reply) nowait;

/* --- restart.c: inside hop -------------------------------------------------------------------- */

/* Before the brick serves. */
void ranges_load(struct posix *posix);
/* After its last change. */
void ranges_save(struct posix *posix);
/* The contents of that file. now_ns: no file has a later ctime. */
void ranges_encode(struct ranges *ranges, uint64_t now_ns, struct writer *w) nowait;
/* -EBADMSG and -ENOMEM leave no record. */
must_check int ranges_decode(struct ranges *ranges, struct reader *r) nowait;
