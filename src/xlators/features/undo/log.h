/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The undo log of one fragment: a file of records, each of eight big-endian words. The last word is
 * a checksum. The log ends before the first record that is incomplete or damaged.
 *
 *     BEGIN | CHANGE 1, old bytes | CHANGE 2, old bytes | DONE 2 | DONE 1 | ... | PREPARED
 *
 * All functions block, so they run on a worker. */
#pragma once

#include "core/buf.h"

enum undo_record_kind {
    RECORD_BEGIN = 0x4d6f756e646f0001, /* "Moundo" and the kind */
    RECORD_CHANGE,   /* precedes a change; followed by the bytes that it replaces */
    RECORD_DONE,     /* the change is complete */
    RECORD_LIMIT,    /* later changes and any PREPARED are void */
    RECORD_PREPARED, /* the fragment is on disk in its state after `number` */
    RECORD_SPOILED,  /* precedes a CHANGE: one of its blocks does not match its checksum */
};

struct undo_record {
    uint64_t kind, number;
    uint64_t size; /* of the whole file */
    union {
        struct {
            uint64_t version, length, boot; /* BEGIN; PREPARED has a version too */
        };
        struct {
            uint64_t offset, bytes;
            uint64_t kept, kept_sum; /* the rest of the range was zeros */
        };
        struct {
            uint64_t block, verdict, sum; /* SPOILED */
        };
    };
};

struct undo_change {
    struct undo_record record;
    uint64_t position; /* of its old bytes in the log */
    bool is_done;
    bool is_redundant; /* an earlier change has logged all committed bytes of its range */
};

struct undo_log {
    struct undo_record begin;
    struct undo_record prepared; /* kind 0: none */
    uint64_t end;                /* 0: there is no log */
    uint64_t complete;           /* all changes up to this number are done and not void */
    struct undo_change *changes; /* in the order of the file */
    size_t count;
    struct undo_record *spoiled;
    size_t spoiled_count;
};

/* kept may be NULL. Writes at *end and advances it. */
must_check int undo_log_append(int fd, uint64_t *end, struct undo_record record,
                               const struct payload *kept);
/* Reads all records, without their old bytes. Call undo_log_fini whatever it returns. */
must_check int undo_log_read(int fd, struct undo_log *ret_log);
/* buffer has room for change->record.kept bytes. -EBADMSG: they did not reach the disk. */
must_check int undo_log_read_kept(int fd, const struct undo_change *change, void *buffer);
void undo_log_fini(struct undo_log *log) nowait;
