/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The quarantine: files that self-heal removes, and copies that lose a split-brain, stay on the
 * brick for a while (docs/guide/quarantine.md). All run inside hop unless they say otherwise.
 *
 *     if (!quarantine_wants(posix, call, &place, &st) ||
 *         !quarantine_take(posix, call, &place, &st, is_open))
 *         ret = env_unlinkat(place.dir, place.name, 0);
 */
#pragma once

#include "fop/keys.h"
#include "fop/quarantine.h"
#include "xlators/storage/posix/posix.h"

struct quarantine_entry {
    struct quarantine_name name;
    uint64_t bytes; /* on disk */
    TAILQ_ENTRY(quarantine_entry) link;
};

/* Its mutex comes after all other locks of workers, except those of ageing.h. */
struct quarantine {
    pthread_mutex_t mutex;
    bool is_loaded;
    int dir;                                                  /* -1 until something is kept */
    TAILQ_HEAD(quarantine_entries, quarantine_entry) entries; /* oldest first */
    uint64_t count, last_id;
    _Atomic uint64_t bytes;
    _Atomic int64_t unchecked_bytes; /* may be written before the free space is measured again */
};

/* A name in a directory, with the name's lock held. */
struct quarantine_place {
    int dir;
    const gfid_t *parent;
    const char *name;
};

/* --- quarantine.c: the store ------------------------------------------------------------------ */

/* Anywhere. NULL: no memory. */
struct quarantine *quarantine_new(void);
void quarantine_free(struct quarantine *quarantine);
/* Locks the brick's quarantine, reads its directory if necessary, and returns it. */
struct quarantine *quarantine_lock(struct posix *posix);
void quarantine_unlock(struct quarantine **quarantine);
#define QUARANTINE_HELD __attribute__((cleanup(quarantine_unlock))) struct quarantine *
void quarantine_drop_locked(struct quarantine *quarantine, struct quarantine_entry *entry);

/* Whether something of this size would be kept. is_new: it does not occupy the disk yet. */
bool quarantine_fits(struct posix *posix, const struct stat *st, bool is_new);
/* Renames a file into the quarantine. Older entries make way for it. original: of the
 * file in the volume, of which this one may be a copy. */
must_check int quarantine_add(struct posix *posix, int dir, const char *name,
                              enum quarantine_reason reason, const struct stat *st,
                              const struct stat *original);
/* Drops what is too old or too much, and leaves the disk `wanted_bytes` more than its margin.
 * Returns whether it dropped anything. */
bool quarantine_trim(struct posix *posix, uint64_t wanted_bytes);
/* The same on a fiber, when the disk is full. */
must_check bool quarantine_make_room(struct posix *posix, uint64_t wanted_bytes);
/* On a fiber, before each write: keeps the margin free however fast clients write. */
void quarantine_before_write(struct posix *posix, uint64_t bytes);

/* --- quarantine_keep.c: what goes in ---------------------------------------------------------- */

/* Before a rename or the removal of a tree: if it is self-heal's, notes the object's path on it. */
void quarantine_note_origin(struct posix *posix, const struct call *call,
                            const struct quarantine_place *from, const gfid_t *new_parent);
/* Whether a file that is about to lose its last name is to be kept. */
bool quarantine_wants(struct posix *posix, const struct call *call,
                      const struct quarantine_place *place, const struct stat *st);
/* Moves that file, which has no handle any more. One that is open lives on, so it is copied.
 * Returns whether the name is gone. */
must_check bool quarantine_take(struct posix *posix, const struct call *call,
                                const struct quarantine_place *place, const struct stat *st,
                                bool is_open);
/* On a fiber. Copies an open file if the request asks for it; a failure is only logged. */
void quarantine_copy(struct posix *posix, const struct call *call, const struct dict *xdata,
                     struct inode *inode);

/* --- quarantine_ask.c: glusterd's requests ---------------------------------------------------- */

/* On a fiber: the translator's `ask` hook. */
must_check int quarantine_ask(struct xlator *xl, const char *what, const struct json_t *request,
                              struct json_t *answer);
