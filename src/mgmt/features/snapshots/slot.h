/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One brick's copy on this server's disk:
 *
 *     /data/brick                                  the brick
 *     /data/.mortar-snapshots/ID-1/brick           its copy; ID-1 is the copy's slot
 *
 * With a script's method, the copy is a directory of a mounted file system instead. Every function
 * can be repeated after a crash, and runs through slot_run. */
#pragma once

#include "mgmt/config/records/snapshot.h"
#include "mgmt/features/snapshots/repair/space.h"

#define METHOD_REFLINK "reflink"
#define METHOD_BTRFS "btrfs"
#define METHOD_BLANK "blank" /* an empty brick, which self-heal fills */

static inline bool entry_uses(const struct snapshot_entry *entry, const char *method)
{
    return strcmp(entry->method, method) == 0;
}

struct slot {
    const struct snapshot *record;
    const struct snapshot_entry *entry;
    gfid_t origin;      /* the volume's ID */
    bool is_configured; /* the entry's brick is a brick of the volume now */
    uint64_t until_ns;
    const char *neighbour; /* for slot_share: a similar copy on this disk, or NULL */
    /* results */
    const char *method;
    uint64_t stamp;
    uint32_t stale; /* replicas that the copy knows to lack something, by position in the set */
    uint64_t root_version; /* of fragments; 0 on a new brick */
    struct statvfs space;
    struct copy_size size;
};

typedef int slot_fn(struct slot *slot);
must_check int slot_run(slot_fn *fn, struct slot *slot);

/* Sets `method`, to METHOD_FULL if blocks cannot be shared. -EXDEV: the brick is a mount point. */
slot_fn slot_probe;
/* Syncs the brick's file system, and makes what the entry's method needs before the hold. */
slot_fn slot_prepare;
slot_fn slot_snapshot_subvolume;
/* Sets `stale` and `root_version`. Fragments do not say which brick is stale, so all count. */
slot_fn slot_find_stale;
/* Turns the finished copy into a brick of the snapshot's volume, durably. -EAGAIN: another
 * request is doing so. */
slot_fn slot_seal;
/* -ENODATA: not yet. */
slot_fn slot_check_sealed;
slot_fn slot_measure;
slot_fn slot_measure_contents, slot_measure_brick; /* sets `size` */
/* Sets `space`. -ENODEV: the entry's brick is not there. */
slot_fn slot_check_disk;
/* Makes an empty copy for self-heal to fill, unless it is there. */
slot_fn slot_make_blank;
/* Sets `root_version`. -EINPROGRESS: it is a replica that is certainly incomplete. */
slot_fn slot_check_filled;
/* See quorum_reinstate. */
slot_fn slot_reinstate;
/* Shares equal blocks with the brick and `neighbour`. -EAGAIN: call it again. */
slot_fn slot_share;
/* 0: the copy can be read, and is this snapshot's. -EINPROGRESS: it is being filled. */
slot_fn slot_check_copy;
/* Whether the brick may be replaced; sets `stamp`. -EAGAIN: it is running. -EEXIST: the directory
 * holds something else. -ENODEV: one that is to be emptied is not there.
 * -EXDEV: it is a mount point. */
slot_fn slot_check_brick;
/* Exchanges the copy and the brick, once. A copy on a device becomes a brick where it is. */
slot_fn slot_restore;
/* -EAGAIN: call it again. -ENODEV: the disk is not mounted. */
slot_fn slot_remove;
