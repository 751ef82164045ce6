/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What cluster/distribute and the bricks share: linkto files, layout checks and the commands that
 * migrate a file (docs/spec/mortar-migration.md). */
#pragma once

#include <sys/stat.h>

#include "core/dict.h"
#include "fop/iatt.h"
#include "fop/keys.h"

#define LAYOUT_XATTR "trusted.glusterfs.dht"
#define LINKTO_XATTR "trusted.glusterfs.dht.linkto"
#define NAME_DOMAIN "dht.entry.sync" /* of a name's lock, on its hashed subvolume */

#define DHT_INTERNAL_KEY "glusterfs-internal-fop"
/* In a brick's unlink/: how far `remove-brick commit` has found it empty. */
#define SEARCH_POSITION_FILE "mortar-served.search"

/* Values of the commit word other than the volume's commit hash, which marks a settled layout. */
enum layout_commit {
    COMMIT_UNSETTLED = 1,   /* this subvolume may hold names that their hashed subvolume lacks */
    COMMIT_DONE = 2,        /* rebalance has finished this subvolume, but not all others */
    COMMIT_INTERRUPTED = 3, /* a power cut may have taken covered names from this subvolume */
};

/* The values of COVER_KEY and COVER_NEW_KEY in a request. */
enum cover_kind {
    COVER_SINGLE = 1,
    COVER_REPLICA = 2, /* the brick is one of a replica set */
};

/* The xdata of enum migration_command. */
#define MIGRATION_GFID_KEY "gfid"
#define MIGRATION_RECORD_KEY "record"   /* SEAL, UNSEAL, CANCEL */
#define MIGRATION_LINKTO_KEY "linkto"   /* SEAL, COPY_LOCKS; reply of OWN_LOCKS_XATTR */
#define MIGRATION_NAMES_KEY "names"     /* SEAL: the expected number of hard links */
#define MIGRATION_SOURCE_KEY "source"   /* SEAL: this copy is the source, and must be frozen */
#define MIGRATION_LIMIT_KEY "limit"     /* CHANGES: slow writers down above so many changed bytes */
#define MIGRATION_RANGES_KEY "ranges"   /* reply: struct migration_range[] */
#define MIGRATION_MORE_KEY "more"       /* reply of CHANGES: the pass has further ranges */
#define MIGRATION_USERS_KEY "users"     /* reply of CLIENTS; FREEZE, END: with the file open */
#define MIGRATION_FOREIGN_KEY "foreign" /* reply of CLIENTS, FREEZE: clients of GlusterFS */
#define MIGRATION_INODES_KEY "inodes"   /* CLIENTS and its reply: estimate the inodes instead */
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

struct migration_space { /* the words of MIGRATION_SPACE_KEY */
    uint64_t bytes;      /* that the copy will take */
    uint64_t free_ppm;   /* of the disk, which must still be free then */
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
