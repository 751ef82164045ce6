/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a crash must not take with it: a record for each inode, open file and lock, in an unnamed
 * file that the guard holds. The process maps it, so a change is one store. It can die between any
 * two stores, so a record says too much rather than too little, and its kind is written last.
 *
 *     record = ledger_add(&gfid);  ...  record->kind = RECORD_FILE;  ...  ledger_remove(record);
 *
 * A process has one mount. Without a ledger, records are NULL. */
#pragma once

#include <limits.h>
#include <stdatomic.h>
#include <stdint.h>

#include "core/auto.h"
#include "core/uuid.h"

enum {
    LEDGER_VERSION = 2, /* raise it with the layout: a release must read its predecessor's */
    LEDGER_RECORDS_MAX = 1 << 23,
    LEDGER_CONTACTS_SIZE = 64 * 1024, /* a text after the records */
};

enum record_kind {
    RECORD_NONE,
    RECORD_INODE,
    RECORD_FILE,
    RECORD_DIRECTORY,
    RECORD_LOCK, /* since version 2, as the next */
    RECORD_STORED,
};

enum record_mark {
    MARK_OWES_LOSS = 1 << 0, /* its next fsync fails */
    MARK_IN_DOUBT = 1 << 2,  /* of an inode: the kernel may have other permissions (vouch.h) */
    MARK_LOST = 1 << 3,      /* this and the rest are of an open file */
    MARK_FLOCK = 1 << 4,     /* it may have a lock that has no record, as the next */
    MARK_RANGE_LOCK = 1 << 5,
    MARK_DIRECT = 1 << 6,
    MARK_KEEPS_SET_ID = 1 << 7,
    MARK_BARS_LOCKER = 1 << 8, /* since an earlier crash (former_holders.h) */
    MARK_LOST_LOCK = 1 << 9,   /* a writer of a file that has lost a lock in an earlier one */
};

struct ledger_record {
    _Atomic uint32_t kind, marks;
    gfid_t gfid;
    union {
        struct {
            _Atomic uint64_t lookups, owner;
            _Atomic uint32_t mode;
            _Atomic uint64_t stamp; /* see crash/unsynced.h; since version 2 */
        } inode;
        struct {
            uint64_t id, opened_by;
            _Atomic uint32_t unsynced; /* changes that have begun, and that no fsync has covered */
            uint32_t flags, uid, gid;
            int32_t pid; /* of its locker, or else its opener */
            int32_t backing_id;
        } open;
        struct { /* see crash/lock_ranges.h */
            uint64_t open_id, owner;
            _Atomic uint64_t start, end;
            int32_t pid;
            uint16_t type, is_flock;
        } lock;
        struct { /* see crash/stored.h */
            uint64_t open_id;
            _Atomic uint64_t stamp;
        } stored;
        struct ledger_record *next_free;
    };
};

struct ledger {
    uint32_t version;
    int32_t pid, guard_pid;
    uint32_t device_count;
    uint32_t short_lives; /* of the processes before this one, in a row */
    _Atomic uint32_t record_count;
    uint32_t unused;
    uint32_t connection_bytes;
    uint64_t began_ns;
    uint8_t connection[PATH_MAX + 212]; /* in the hand-over's encoding */
    _Atomic uint32_t losses;            /* see graph/losses.h; since version 2 */
    struct ledger_record records[];
};
static_assert(sizeof(struct ledger_record) == 64 && sizeof(struct ledger) % 64 == 0, "the layout");

/* NULL: a failure, which it has logged. */
struct ledger *ledger_open(void);
/* -1: there is none. */
int ledger_descriptor(void) nowait;
/* No recovery will read it, so it stops growing. */
void ledger_abandon(void) nowait;

/* For the daemon (daemon/handover/contacts.h). What does not fit is left out. */
void ledger_store_contacts(const char *text);
/* Of another process's ledger. Owned; NULL: there are none. */
char *ledger_read_contacts(int fd);

/* NULL: there is no ledger, or it is full and has been abandoned. */
struct ledger_record *ledger_add(const gfid_t *gfid) nowait;
/* These two accept NULL. */
void ledger_remove(struct ledger_record *record) nowait;
void ledger_mark(struct ledger_record *record, uint32_t marks, bool is_set) nowait;
