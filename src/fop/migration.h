/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/distribute and the bricks share: linkto files, layout checks and the commands that
 * migrate a file (docs/spec/mortar-migration.md). */
#pragma once

#include <sys/stat.h>

#include "core/dict.h"
#include "fop/iatt.h"

#define LAYOUT_XATTR "trusted.glusterfs.dht"
#define LINKTO_XATTR "trusted.glusterfs.dht.linkto"
#define MIGRATION_XATTR "trusted.mortar.migration"
#define REPLACE_XATTR "trusted.glusterfs.dht.replace" /* a rename over this name is under way */
#define NAME_DOMAIN "dht.entry.sync" /* of a name's lock, on its hashed subvolume */

#define DHT_INTERNAL_KEY "glusterfs-internal-fop"

/* Values of the commit word other than the volume's commit hash, which marks a settled layout. */
enum layout_commit {
    COMMIT_UNSETTLED = 1, /* this subvolume may hold names that their hashed subvolume lacks */
    COMMIT_DONE = 2,      /* rebalance has finished this subvolume, but not all others */
};

/* LOOKUP: a brick that supports everything in this file returns the key. */
#define MIGRATION_SUPPORT_KEY "mortar.distribute"
/* LOOKUP, UNLINK: fail with -EREMCHG unless the parent has this layout. UNLINK also fails, with
 * -EBUSY, for a linkto file and for a file with several names or with REPLACE_XATTR. */
#define PARENT_LAYOUT_KEY "mortar.parent-layout"
/* UNLINK: the file has been migrated to another brick. */
#define MIGRATED_KEY "mortar.migrated"
/* READDIRP reply: milliseconds since a file last left this brick. */
#define MIGRATED_AGO_KEY "mortar.migrated-ago"
/* FGETXATTR: the fcntl and flock locks of the file, or those taken through this descriptor. */
#define ALL_LOCKS_XATTR "mortar.locks.all"
#define OWN_LOCKS_XATTR "mortar.locks.own"

/* Operations of FOP_IPC. */
enum migration_command {
    MIGRATION_TRACK = 0x4d6f0201, /* start recording which ranges other clients change */
    MIGRATION_CHANGES,            /* return and reset those ranges */
    MIGRATION_FREEZE,             /* hold back other clients' requests, then like CHANGES */
    MIGRATION_SEAL,               /* turn a copy into a linkto file that keeps its data */
    MIGRATION_END,                /* stop tracking and release held requests */
    MIGRATION_UNSEAL,             /* make a sealed copy the authoritative one */
    MIGRATION_CANCEL,             /* make sure that a sealed copy is never unsealed */
    MIGRATION_CLIENTS,            /* count the connected clients; takes no gfid */
    MIGRATION_COPY_LOCKS,         /* ask the clients to take their locks on the target too */
};

#define MIGRATION_GFID_KEY "gfid"
#define MIGRATION_RECORD_KEY "record"   /* SEAL, UNSEAL, CANCEL */
#define MIGRATION_LINKTO_KEY "linkto"   /* SEAL, COPY_LOCKS; reply of OWN_LOCKS_XATTR */
#define MIGRATION_NAMES_KEY "names"     /* SEAL: the expected number of hard links */
#define MIGRATION_SOURCE_KEY "source"   /* SEAL: this copy is the source, and must be frozen */
#define MIGRATION_LIMIT_KEY "limit"     /* CHANGES: slow writers down above so many changed bytes */
#define MIGRATION_RANGES_KEY "ranges"   /* reply: struct migration_range[] */
#define MIGRATION_USERS_KEY "users"     /* reply of CLIENTS; FREEZE, END: with the file open */
#define MIGRATION_FOREIGN_KEY "foreign" /* reply of CLIENTS, FREEZE: clients of GlusterFS */
#define MIGRATION_LOCKS_KEY "locks"     /* reply of FGETXATTR: struct migration_lock[] */

enum {
    LINKTO_MODE = S_IFREG | S_ISVTX,
    UPCALL_MIGRATED = 0x10000,   /* flag of an invalidation: reopen the file at its new place */
    UPCALL_COPY_LOCKS = 0x20000, /* another: take your locks on the target too */
    MIGRATION_LOCKS_MAX = 1024,
    REPLACE_MARK_BYTES = 36,
    MIGRATION_NAME_SIZE = 256,
    MIGRATION_RECORD_SIZE = 2 * MIGRATION_NAME_SIZE + 64,
};

struct migration_range { /* big-endian on the wire */
    uint64_t start, end; /* end is exclusive */
};

struct migration_lock {  /* big-endian on the wire */
    uint64_t start, end; /* end is inclusive */
    uint32_t pid;
    uint8_t is_write, is_flock, owner_bytes, unused;
    uint8_t owner[LKOWNER_BYTES_MAX];
};

/* false: the reply has no valid lock of that index. reply may be NULL. */
bool migration_lock_at(const struct dict *reply, size_t index, struct migration_lock *ret_lock)
    nowait;
/* How many locks in the reply include this one. Owners on several clients may have the same ID. */
unsigned migration_locks_covering(const struct dict *reply, const struct migration_lock *lock)
    nowait;
struct lock migration_lock_decode(const struct migration_lock *listed) nowait;

/* The value of MIGRATION_XATTR. It is the same on both sealed copies. */
struct migration_record {
    gfid_t id;
    uint32_t mode; /* the permission bits to restore */
    char source[MIGRATION_NAME_SIZE], target[MIGRATION_NAME_SIZE];
};

void migration_record_format(const struct migration_record *record,
                             char text[MIGRATION_RECORD_SIZE]) nowait;
/* -EINVAL: text is NULL, malformed or the record of a cancelled copy. */
must_check int migration_record_parse(const char *text, struct migration_record *ret_record) nowait;

static inline bool is_migration_command(int32_t op)
{
    return op >= MIGRATION_TRACK && op <= MIGRATION_COPY_LOCKS;
}
