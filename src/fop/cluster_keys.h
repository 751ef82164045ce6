/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* xdata keys that cluster translators send to bricks. GlusterFS bricks ignore "mortar." keys. */
#pragma once

#include <string.h>

#include "core/uuid.h"

/* The xattrs with which replicas blame each other, and the one that blames nobody. */
#define MARKS_PREFIX "trusted.afr."
#define MARKS_DIRTY_XATTR MARKS_PREFIX "dirty"

/* XATTROP: the new values and their index entries are on disk before the reply. FSYNC: it is meant
 * for the metadata. If either fails, so does the file's next FSYNC without this key. */
#define DURABLE_KEY "mortar.durable"
/* XATTROP: four big-endian 64-bit times in ns, two for the mtime and two for the ctime. If a stored
 * time is the first, it becomes the second. */
#define ALIGN_TIMES_KEY "mortar.align-times"
#define ALIGN_TIMES_MAX_NS 1000000 /* between the two */
/* FSYNCDIR, within a client: it only orders two steps. Changes that were lost earlier are not its
 * concern, and remain to be reported to the application. */
#define ORDERING_KEY "mortar.ordering"
/* FSYNCDIR: the caller needs only its own changes, so other subvolumes may be down. */
#define OWN_CHANGES_KEY "mortar.own-changes"
/* A directory's sync, to a subvolume that is down: nothing is sent, and it fails with -ENOTCONN
 * only if this client has unsynced changes to the directory there. */
#define IF_UNSYNCED_KEY "mortar.if-unsynced"

/* Bricks keep replicate's metadata inodelk, which starts at 2^63 - 2, in a domain with this suffix,
 * so that it does not conflict with a data lock on the whole file. Contention notices show it. */
#define METADATA_DOMAIN_SUFFIX ":metadata"
#define METADATA_LOCK_START ((uint64_t)INT64_MAX - 1)

/* An XATTROP type on 64-bit words: the first becomes the larger of the stored and the given value,
 * the others are added. Bricks that do not know it reply EINVAL and change nothing. */
enum {
    XATTROP_RAISE_AND_ADD = 64
};
/* With that type: the first word stays if the stored second word is not 0. */
#define RAISE_GUARD_KEY "mortar.raise-guard"

/* RCHECKSUM: a block size. The reply's xdata then has, under the same key, one big-endian XXH3-64
 * for each block that was read, in place of the usual checksums. */
#define BLOCK_SUMS_KEY "mortar.block-sums"
#define BLOCK_SEED_KEY "mortar.block-seed"

/* LOOKUP by gfid: also find a file that is open but has no name. Replicas report it as missing only
 * if all of them lack it, unless the request also has the second key. */
#define UNLINKED_KEY "unlinked-lookup"
#define QUORUM_SUFFICES_KEY "mortar.quorum-suffices"

/* OPEN: the client has had the file open before, and it may have lost its name meanwhile. */
#define OPEN_AGAIN_KEY "mortar.again"

/* The directory in a brick's root in which self-heal parks inodes, followed by the volume's id. */
#define PARKING_PREFIX ".glusterfs-anonymous-inode"

/* Replica sets reserve the whole prefix. On other volumes it can begin a user's name. */
static inline bool is_parking_name(const char *name)
{
    gfid_t volume;

    return strncmp(name, PARKING_PREFIX "-", sizeof(PARKING_PREFIX)) == 0 &&
           gfid_parse(name + sizeof(PARKING_PREFIX), &volume) == 0;
}

/* Virtual xattrs that concern one replica set. For a directory, every set must be asked. */
#define SPLIT_BRAIN_PREFIX "replica.split-brain-"
#define NO_SPLIT_BRAIN_TEXT "The file is not under data or metadata split-brain"
