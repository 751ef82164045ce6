/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Names: finding the subvolume that has one, and keeping its linkto file right.
 *
 *     DHT_ENTRY entry = { .parent = parent, .name = name };
 *     LOCKSET locks = lockset_init(dht);
 *     ret = dht_entries_lock(dht, call, &locks, &entry, 1);    // entry.cached NULL: no such name
 */
#pragma once

#include "xlators/cluster/distribute/lockset.h"

enum {
    LINKTO_SPARE_NAME_SIZE = 64
};

struct dht_entry {
    struct inode *parent; /* borrowed, like name and xdata */
    const char *name;
    struct dict *xdata; /* added to the lookups */
    bool searches_all;  /* there is a reason to distrust a settled directory */

    struct layout *layout;     /* of the parent */
    struct subvol *hashed;     /* NULL: the layout has no owner for the name */
    struct subvol *cached;     /* has the data; NULL: the name does not exist */
    struct lookup_reply found; /* from `cached` */
    bool has_linkto;           /* `hashed` has a linkto file of this name, valid or not */
    gfid_t linkto_gfid;
    bool needs_repair;      /* the linkto file is missing or stale, or an operation is under way */
    unsigned stale_layouts; /* lookups that the bricks have refused for their layout */
    uint64_t connections;   /* dht_all_connections before the lock was taken */
    struct lkowner owner;   /* of that lock */
    bool is_locked;
    bool only_looks; /* the name is not going to be changed */
};

void dht_entry_fini(struct dht_entry *entry);
#define DHT_ENTRY __attribute__((cleanup(dht_entry_fini))) struct dht_entry

static inline bool dht_entry_is_dir(const struct dht_entry *entry)
{
    return entry->cached && S_ISDIR(entry->found.stat.mode);
}

/* --- entry.c --- */
/* A copy of xdata that also requests what distribute needs from a lookup. NULL: no memory. */
struct dict *dht_lookup_request(const struct dict *xdata) nowait;
/* Sets layout and hashed. */
must_check int dht_entry_hash(struct dht *dht, struct dht_entry *entry, bool refresh);
/* Finds the name, locking it only if it needs repair. A name that does not exist is no error. */
must_check int dht_entry_resolve(struct dht *dht, struct call *call, struct dht_entry *entry);
/* Locks the names under a current layout, finds them and repairs their linkto files. */
must_check int dht_entries_lock(struct dht *dht, struct call *call, struct lockset *locks,
                                struct dht_entry *entries, uint32_t count);
/* Ends a change of locked names, and returns its result. If the locks may have been lost meanwhile,
 * another client may have removed a linkto file that is needed now, so the names are repaired. */
must_check int dht_entries_finish(struct dht *dht, struct call *call, struct lockset *locks,
                                  struct dht_entry *entries, uint32_t count, int result);

/* --- linkto.c --- */
bool dht_is_linkto(const struct iatt *stat, const struct dict *xattrs) nowait;
/* Creates the entry's name on `subvol` as a linkto file of `file` that points to `target`. */
must_check int dht_linkto_create(struct call *call, struct subvol *subvol,
                                 const struct dht_entry *entry, const struct iatt *file,
                                 const struct subvol *target);
/* The same on the hashed subvolume. Returns 1 if the name is covered (durable.h). */
must_check int dht_linkto_cover(struct dht *dht, struct call *call, const struct dht_entry *entry,
                                const struct iatt *file, const struct subvol *target);
/* As dht_linkto_create, in place of any linkto file of that name. */
must_check int dht_linkto_replace(struct call *call, struct subvol *subvol,
                                  const struct dht_entry *entry, const struct iatt *file,
                                  const struct subvol *target);
/* Atomically replaces what has the name on its hashed subvolume by a linkto file of `file`. */
must_check int dht_linkto_swap(struct call *call, const struct dht_entry *entry,
                               const struct iatt *file, const struct subvol *target);
/* A unique name for a linkto file that exists only for a moment. Returns `name`. */
const char *dht_linkto_spare_name(char name[LINKTO_SPARE_NAME_SIZE]) nowait;
/* -EBUSY: it is not a linkto file, and stays. A leftover linkto file is harmless. */
int dht_linkto_remove(struct call *call, struct subvol *subvol, const struct dht_entry *entry);
/* Gives the linkto file the owner of `file`, which counts in a sticky directory. */
void dht_linkto_chown(struct subvol *subvol, const struct iatt *file);
/* Makes the hashed subvolume agree with what was found. The name is locked. */
must_check int dht_linkto_repair(struct dht *dht, struct call *call, struct dht_entry *entry);

/* --- recover.c --- */
/* xdata of a migration command; record may be NULL. NULL: no memory. */
struct dict *dht_migration_request(const gfid_t *gfid, const char *record) nowait;
/* Completes or undoes a migration that left the file sealed on `source`. Returns whether there was
 * one, or -errno. */
int dht_recover(struct dht *dht, struct subvol *source, const gfid_t *gfid);
/* After -ESTALE: some replicas of the file may still be sealed, which a lookup does not show. */
void dht_recover_partial(struct dht *dht, struct subvol *subvol, const gfid_t *gfid);
/* The same as dht_recover for each sealed copy that a broadcast found. Returns their number. */
must_check int dht_recover_found(struct dht *dht, const struct fanout *lookups);
