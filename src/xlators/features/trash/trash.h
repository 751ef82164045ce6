/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the parts of features/trash-client share. */
#pragma once

#include "core/sync.h"
#include "xlators/features/trash/reclaim.h"

enum {
    TRASH_SERIES_MAX = 256
};

/* The removals of one process, without a long pause. */
struct trash_series {
    int32_t pid;
    bool has_files;
    uint64_t used_ns; /* 0: the slot is free */
    struct iatt_time began;
};

/* What STATFS adds to the free space: see free_space.c. */
struct trash_space {
    _Atomic uint64_t fresh_until_ns;
    uint64_t root_blocks;            /* the size of the volume, or of its quota */
    uint64_t stored_bytes;           /* by the keeper */
    int64_t freed_kib, freeable_kib; /* the notes from which that comes */
    uint64_t lag_ns;                 /* by which that may be late */
    int64_t snapshot_s;
    struct trash_floor {
        uint64_t bytes, until_ns;
    } floors[2]; /* the newer one first */
};

struct trash {
    /* Live options. */
    _Atomic uint64_t file_bytes_max, age_max_ns;
    _Atomic int64_t anonymous_uid;
    _Atomic bool squashes_root, squashes_all, is_trusted;

    _Atomic uint64_t serial;
    _Atomic uint64_t space_until_ns; /* when to ask again whether there is free space */
    _Atomic uint64_t quiet_until_ns; /* when to report again that the trash is bypassed */
    _Atomic uint64_t rooms;          /* how often room has been made */
    _Atomic bool has_new_entries;
    struct trash_io root;

    struct fmutex reclaiming; /* the next two */
    struct trash_reclaimer reclaimer;
    uint64_t impatient_until_ns;

    pthread_mutex_t mutex; /* the rest, and every trash_node */
    char dir_name[NAME_MAX + 1];
    char *excluded;
    struct trash_batch batch; /* id 0: none */
    uint64_t batch_began_ns;
    struct trash_series series[TRASH_SERIES_MAX];
    struct trash_space space;
};

struct trash_node {
    _Atomic bool is_deleted; /* a file that this client has moved to the trash */
    /* Of a directory: */
    uint64_t mirror_key; /* a hash of the user, batch and path for which `mirror` is valid */
    gfid_t mirror;
    struct iatt_time mtime;               /* before this client's latest series of removals */
    struct iatt_time own_from, own_until; /* an mtime in this span is from the latest of them */
    struct iatt_time own_reported;        /* and so is this one */
};

/* Where an entry of some directory goes. */
struct trash_place {
    gfid_t mirror;
    uint32_t batch_id;
};

/* mirror.c */
struct trash_node *trash_node_get(struct xlator *xl, struct inode *inode) nowait;
/* Creates what is missing. path: that of `dir`. -EEXIST: it needs a new batch. */
must_check int trash_place_find(const struct trash_io *io, struct inode *dir, const char *path,
                                struct trash_place *ret_place);
/* The mirror may have been purged. */
void trash_place_forget(struct xlator *xl, struct inode *dir) nowait;
void trash_batch_end(struct trash *trash, uint32_t batch_id) nowait;

/* series.c: before each removal. Returns when the series began, or 0 if it has only directories. */
struct iatt_time trash_series_extend(struct trash *trash, int32_t pid, struct iatt_time now,
                                     bool is_file) nowait;

/* room.c */
/* Returns whether there is more room than when trash.rooms was `rooms`. need may be NULL. */
bool trash_room_make(struct trash *trash, uint64_t rooms, const struct trash_need *need);
/* -ENOSPC: the volume is nearly full even without the trash, so a removal must free its space. */
must_check int trash_room_check(struct trash *trash);
/* Passes an operation down, and repeats it if it lacks space that the trash can give. */
must_check int trash_forward(struct xlator *xl, struct call *call, enum fop op, const void *args,
                             void *reply);

/* free_space.c. Before and after a file goes to the trash: */
void trash_space_prepare(struct trash *trash);
void trash_space_add(struct trash *trash, const struct iatt *file) nowait;
/* Adds the trash to the free space of a STATFS reply. */
void trash_space_show(struct trash *trash, struct fsstat *stat);

/* remove.c: UNLINK, RMDIR and RENAME. */
must_check int trash_remove(struct xlator *xl, struct call *call, enum fop op, const void *args,
                            void *reply);
