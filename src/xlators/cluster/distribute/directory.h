/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Directories. Each exists on every subvolume, with one gfid and a part of the layout.
 *
 *     DIR_VIEW view = { 0 };
 *     ret = dht_dir_read(dht, dir, &view);     // view.stat, view.layout
 */
#pragma once

#include "xlators/cluster/distribute/entry.h"

/* What all subvolumes say about one directory. */
struct dir_view {
    struct inode *inode;
    struct fanout *fan; /* the lookups */
    struct layout *layout;
    uint32_t best;    /* the authority, or else the first subvolume that has the directory */
    struct iatt stat; /* merged */
};

void dir_view_fini(struct dir_view *view);
#define DIR_VIEW __attribute__((cleanup(dir_view_fini))) struct dir_view

static inline bool range_has_dir(const struct range *range)
{
    return range->state == RANGE_SET || range->state == RANGE_UNSET;
}

/* --- directory.c --- */
/* Broadcasts a lookup and caches the layout. Replies of another gfid, if one is given, count as
 * missing. The view may have been used before. */
must_check int dht_dir_view(struct dht *dht, struct call *call, const struct lookup_args *in,
                            const gfid_t *gfid, struct dir_view *view);
must_check int dht_dir_read(struct dht *dht, struct inode *dir, struct dir_view *view);
/* The same with repairs. */
must_check int dht_dir_lookup(struct dht *dht, struct call *call, const struct lookup_args *in,
                              const gfid_t *gfid, struct lookup_reply *out);
/* The cached layout or a fresh, repaired one. Call with no lock held. */
must_check int dht_layout_get(struct dht *dht, struct inode *dir, bool refresh,
                              struct layout **ret_layout);
/* The error for a name that the layout has no owner for. */
int dht_layout_error(struct dht *dht, const struct inode *dir);
/* The directory's path in the volume, to be freed; NULL if the subvolume does not know it. */
char *dht_dir_path(struct subvol *subvol, struct inode *dir);
void dht_merge_times(struct iatt *stat, const struct iatt *other) nowait;

/* --- dir_repair.c --- */
/* Repairs what the view shows to be wrong, as far as possible, and updates the view. */
must_check int dht_dir_repair(struct dht *dht, struct call *call, const struct lookup_args *in,
                              struct dir_view *view);
/* Creates the directory where the view lacks it. Its name is locked. Returns the first error. */
int dht_dir_create_missing(struct dht *dht, struct call *call, const struct dht_entry *entry,
                           const struct dir_view *view);
/* For an unlocked name that its hashed subvolume lacks: completes an interrupted rename of a
 * directory that others still have under it. */
void dht_dir_vacate(struct dht *dht, const struct dht_entry *entry);
/* In a snapshot, whether this is the name to hide of a directory that was being renamed. */
bool dht_dir_is_displaced(struct dht *dht, struct inode *parent, const char *name,
                          const gfid_t *gfid);
/* Copies mode, owner and xattrs from the view's best subvolume to another. */
int dht_dir_copy_attributes(struct dht *dht, const struct dir_view *view, struct subvol *to,
                            bool with_times);

/* --- dir_layout.c --- */
/* Divides the hashes among the subvolumes that have the directory and are not leaving. */
must_check int dht_layout_plan(struct dht *dht, struct layout *layout, const char *path,
                               const gfid_t *gfid);
/* Changes `layout`, a copy of the view's. */
typedef int dht_layout_edit_fn(struct dht *dht, const struct dir_view *view, struct layout *layout,
                               void *arg);
/* Locks the layout, reads it again, and stores what `edit` makes of it; with NULL, what it is. */
must_check int dht_layout_edit(struct dht *dht, struct dir_view *view, dht_layout_edit_fn *edit,
                               void *arg);
/* Stores the layout again as it is read, so that all replicas have the same. If that fails, they
 * stay as they are. Call with no lock held. */
void dht_layout_confirm(struct dht *dht, struct inode *dir);
dht_layout_edit_fn dht_layout_repair; /* closes holes and overlaps */
dht_layout_edit_fn dht_layout_spread; /* gives every subvolume its share */

/* --- dir_call.c --- */
/* Any operation whose subject is a directory. */
must_check int dht_dir_call(struct dht *dht, struct call *call, enum fop op, const void *args,
                            void *reply);
/* Adds to the count of xattr changes that some subvolume has missed. */
int dht_dir_add_pending(struct subvol *authority, struct inode *dir, int32_t delta);

/* --- dir_scan.c --- */
/* Returns 0 to go on. */
typedef int dht_scan_fn(struct dirent_entry *entry, void *arg);
/* Lists a directory on one subvolume, without "." and "..". */
must_check int dht_dir_scan(struct call *call, struct subvol *subvol, struct inode *dir,
                            dht_scan_fn *fn, void *arg);
/* Looks at no entry, so cluster/replicate repairs none and the directory may be locked. */
bool dht_dir_is_empty_on(struct subvol *subvol, struct inode *dir);
/* The first entries of a directory on each subvolume, which arrive while the caller goes on. */
struct dir_peek {
    struct dht *dht;
    struct readdir_args read;
    struct fanout *fan;
};
void dir_peek_fini(struct dir_peek *peek);
#define DIR_PEEK __attribute__((cleanup(dir_peek_fini))) struct dir_peek
must_check int dht_peek_begin(struct dht *dht, struct inode *dir, struct dir_peek *peek);
/* Waits for the replies. False also if one is an error. */
bool dht_peek_is_empty(const struct dir_peek *peek);
/* -ENOTEMPTY if a subvolume has an entry, after removing stale linkto files. Takes name locks. */
must_check int dht_peek_check_empty(const struct dir_peek *peek, struct call *call);
/* The same for a directory. */
must_check int dht_dir_check_empty(struct dht *dht, struct call *call, struct inode *dir);
