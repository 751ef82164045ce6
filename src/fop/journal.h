/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The records of a brick's change journal, and the requests that read it
 * (docs/spec/mortar-journal.md). */
#pragma once

#include "core/dict.h"
#include "fop/extents.h"
#include "fop/keys.h"
#include "rpc/xdr.h"

/* The xdata of enum journal_command. */
#define JOURNAL_CURSOR_KEY "cursor"
#define JOURNAL_FIRST_KEY "first"
#define JOURNAL_END_KEY "end"
#define JOURNAL_SINCE_KEY "since"          /* the time of FIRST, in ns since 1970 */
#define JOURNAL_STARTED_KEY "started"      /* likewise, when the brick began to record */
#define JOURNAL_IS_WHOLE_KEY "whole"       /* the brick was empty at FIRST */
#define JOURNAL_IS_ORIGINAL_KEY "original" /* and had never run before */
#define JOURNAL_IS_ACCEPTED_KEY "accepted" /* its set went on from its state at FIRST */
#define JOURNAL_IS_UNFILLED_KEY "unfilled" /* it has no vote in its set */
#define JOURNAL_BATCHES_KEY "batches"

/* For graph_ask, when a set leaves the volume. */
#define JOURNAL_LOCATE_REQUEST "journal-locate"
#define JOURNAL_EXPORT_REQUEST "journal-export"
#define JOURNAL_IMPORT_REQUEST "journal-import"

/* glusterd leaves this file in a brick that it adds, and the brick's first start removes it.
 * A brick that is empty without it may have been emptied. */
#define JOURNAL_UNUSED_FILE ".glusterfs/" UNUSED_FILE

enum {
    JOURNAL_BATCH_HEADER_BYTES = 16,
    JOURNAL_BATCH_BYTES_MAX = 128 << 10,
    JOURNAL_CURSOR_TEXT_SIZE = 80,
    JOURNAL_BRICK_NAME_SIZE = 320,
};

struct journal_cursor {
    gfid_t id; /* of the segment; null: no position */
    uint64_t segment, offset;
};

enum journal_kind {
    JOURNAL_ATTRIBUTES = 1, /* of the inode, or its xattrs */
    JOURNAL_DATA,           /* the extents, or only the size */
    JOURNAL_ADDED,          /* the name now leads to the inode */
    JOURNAL_REMOVED,        /* the name led to the inode */
};

enum journal_flags {
    JOURNAL_IS_NEW = 1,         /* ADDED: the inode was created with it */
    JOURNAL_IS_UNSURE = 2,      /* it may not have happened, and gfid may be null */
    JOURNAL_IS_REPLAY = 4,      /* other bricks may have recorded it long before */
    JOURNAL_IS_DIR = 8,         /* REMOVED: it was a directory */
    JOURNAL_IS_INCIDENTAL = 16, /* REMOVED: the inode lives on, or heal or rebalance did it */
    JOURNAL_WAS_UNFILLED = 32,  /* ATTRIBUTES of the root: the brick had no vote until then */
    JOURNAL_IS_INHERITED = 64,  /* from a brick that has left; a reader may have seen it there */
};

struct journal_record {
    enum journal_kind kind;
    unsigned flags;
    gfid_t gfid, parent;
    const char *name;
    struct extents extents;
};

/* A brick that has left the volume, and whose last records another set has inherited. */
struct journal_bequest {
    uint64_t departed_s;        /* of the volume, before it left */
    struct journal_cursor from; /* without an id; all zero: since the brick was new */
    uint64_t started_ns;
    char brick[JOURNAL_BRICK_NAME_SIZE];
};

/* Reads one ",DEPARTED/SEGMENT/OFFSET/STARTED/BRICK", and advances *text. -EINVAL. */
must_check int journal_bequest_parse(const char **text, struct journal_bequest *ret_bequest) nowait;
bool journal_cursor_precedes(const struct journal_cursor *a, const struct journal_cursor *b) nowait;

void journal_record_encode(struct writer *w, const struct journal_record *record) nowait;
/* The name points into the input, which is changed. The extents are the caller's. -EBADMSG. */
must_check int journal_record_decode(struct reader *r, struct journal_record *ret_record) nowait;

/* Returns the batch's offset in w. Its records follow. */
size_t journal_batch_begin(struct writer *w, uint64_t time_ns) nowait;
void journal_batch_end(struct writer *w, size_t offset) nowait;
/* Sets the time of all batches in w. */
void journal_batches_stamp(struct writer *w, uint64_t time_ns) nowait;
/* -EBADMSG, with r unchanged: no whole and intact batch begins here. */
must_check int journal_batch_decode(struct reader *r, uint64_t *ret_time_ns,
                                    struct reader *ret_records) nowait;

char *journal_cursor_format(const struct journal_cursor *cursor,
                            char text[JOURNAL_CURSOR_TEXT_SIZE]) nowait;
/* -EINVAL, also for NULL. */
must_check int journal_cursor_parse(const char *text, struct journal_cursor *ret_cursor) nowait;
must_check int journal_cursor_put(struct dict *dict, const char *key,
                                  const struct journal_cursor *cursor) nowait;

/* For a reply's NAMES_XATTR: pairs of a parent and a name. It reads a copy, which the caller frees,
 * and is empty without one. */
struct reader reader_of_names(const struct dict *reply, void **ret_copy) nowait;
/* A name of a directory entry: -EBADMSG also for "", "." and ".." and with a slash. */
must_check int reader_name(struct reader *r, const char **ret_name) nowait;
void writer_extents(struct writer *w, const struct extents *extents) nowait;
/* Adds them to *extents. */
must_check int reader_extents(struct reader *r, struct extents *extents) nowait;
