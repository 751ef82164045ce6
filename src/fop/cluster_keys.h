/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* xdata keys that cluster translators send to bricks. GlusterFS bricks ignore "mortar." keys. */
#pragma once

#include <string.h>

#include "core/uuid.h"
#include "fop/keys.h"

/* The xattrs with which replicas blame each other, and the one that blames nobody. */
#define MARKS_PREFIX "trusted.afr."
#define MARKS_DIRTY_XATTR MARKS_PREFIX "dirty"

#define ALIGN_TIMES_MAX_NS 1000000 /* between two times of ALIGN_TIMES_KEY */

/* Bricks keep replicate's metadata inodelk, which starts at 2^63 - 2, in a domain with this suffix,
 * so that it does not conflict with a data lock on the whole file. Contention notices show it. */
#define METADATA_DOMAIN_SUFFIX ":metadata"
#define METADATA_LOCK_START ((uint64_t)INT64_MAX - 1)

/* An XATTROP type on 64-bit words: the first becomes the larger of the stored and the given value,
 * the others are added. Bricks that do not know it reply EINVAL and change nothing. */
enum {
    XATTROP_RAISE_AND_ADD = 64
};

/* LOOKUP by gfid: also find a file that is open but has no name. Replicas report it as missing only
 * if all of them lack it, unless the request also has QUORUM_SUFFICES_KEY or DISCARDED_KEY. */
#define UNLINKED_KEY "unlinked-lookup"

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

/* For graph_ask: the "index" of the subvolume to which a "name" in the directory with the gfid
 * "parent" hashes. It uses the cached layout, so it is only a hint. */
#define HASHED_SUBVOLUME_REQUEST "hashed-subvolume"
