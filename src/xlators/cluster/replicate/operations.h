/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The I/O path of cluster/replicate: the handlers of its operations, and what they share. */
#pragma once

#include "xlators/cluster/replicate/replicate.h"

/* --- sources.c: which bricks may be read ------------------------------------------------------ */

/* When a query of the marks began. A result is only as fresh as that. */
struct sources_stamp {
    uint64_t epoch; /* 0: do not cache the result */
    uint64_t ns;
    /* Until then the bricks tell of new blame. 0: they have refused a cache lease. CACHE_UNLEASED:
     * they grant none. */
    uint64_t cache_lease_until_ns;
};

struct sources_stamp sources_stamp(const struct replicate *rep) nowait;
/* marks_sources, except that directories which all blame each other are merged, not refused. */
brick_set sources_of(const struct replicate *rep, const struct marks *marks, enum mark_kind kind)
    nowait;
/* Logs why no known brick is a source, and returns -EIO (split-brain) or -ENOTCONN. */
int sources_missing(const struct replicate *rep, const gfid_t *gfid, brick_set known);
/* The preferred brick of a set: the configured one, a local one, or one by gfid. */
unsigned sources_choose(const struct replicate *rep, const gfid_t *gfid, brick_set set) nowait;
/* The same for contents or a listing. They avoid a brick that lacks a change which others have. */
unsigned sources_choose_latest(struct replicate *rep, struct inode *inode, brick_set set) nowait;
unsigned sources_choose_listed(struct replicate *rep, const gfid_t *dir, brick_set set) nowait;
/* If a brick has missed data of the inode (or NULL), adds the request for proof of its heal. */
must_check int sources_ask_healed(struct replicate *rep, struct inode *inode, struct dict *xdata);
/* From the holders' replies to a LOOKUP, STAT or FSTAT with marks_request: caches the readable
 * bricks and takes an up-to-date reply. */
must_check int sources_take_reply(struct replicate *rep, struct fanout *fan, brick_set holders,
                                  struct sources_stamp stamp, void *reply);
/* The readable bricks, from the cache if it is at most a second old. fd is optional. */
must_check int sources_get(struct replicate *rep, struct inode *inode, struct fd *fd,
                           enum mark_kind kind, brick_set *ret_sources);
/* The bricks that have every write that has returned, on any client. Without a cache lease or a
 * lock, it asks the bricks each time. */
must_check int sources_get_current(struct replicate *rep, struct inode *inode, struct fd *fd,
                                   brick_set *ret_sources);
/* Asks the bricks for the kinds of which one is dirty, as a set of KIND(kind). */
#define KIND(kind) (1u << (kind))
must_check int sources_find_dirty(struct replicate *rep, struct fd *fd, unsigned *ret_kinds);
/* What sources_get_current would return without a request, or none. */
brick_set sources_cached(struct replicate *rep, struct inode *inode) nowait;
void sources_invalidate(struct replicate *rep, struct inode *inode) nowait;
/* Whether these copies have the same bytes in the range of a read, and no other client can have
 * changed them since that time. */
bool sources_are_equal(struct replicate *rep, const struct readv_args *in, brick_set sources,
                       uint64_t since_ns) nowait;

/* --- recheck.c -------------------------------------------------------------------------------- */

/* Whether every copy still has every acknowledged write. false: only a full check can tell. */
must_check bool recheck_is_clean(struct replicate *rep, struct fd *fd);

/* --- copied_read.c: reads of geo-replication -------------------------------------------------- */

bool read_is_copied(const struct replicate *rep, const struct call *call, enum fop op) nowait;
/* Sends such a read to one brick. -EAGAIN: the other bricks do not confirm its reply. */
must_check int copied_read(struct replicate *rep, struct call *call, unsigned brick, enum fop op,
                           const void *args, void *reply);

/* --- choice.c: reading one side of a split-brain ---------------------------------------------- */

/* child: the name of a subvolume, or "none". -EINVAL: it is neither, or there is no split-brain. */
must_check int choice_set(struct replicate *rep, const struct call *call, struct inode *inode,
                          const char *child);
must_check int choice_set_timeout(struct replicate *rep, const struct call *call,
                                  const char *minutes) nowait;
/* A set of one, or empty. */
brick_set choice_of(struct replicate *rep, const gfid_t *gfid) nowait;

/* --- names.c: names on which the bricks disagree ---------------------------------------------- */

/* A directory whose entry lock is held through the view. */
struct locked_dir {
    const struct cluster_view *view;
    struct inode *inode;
    brick_set sources;
    bool is_dirty;
};

/* The bricks whose reply to a LOOKUP names the same file as that child's. */
brick_set names_same_file(const struct fanout *fan, unsigned child) nowait;
/* Decides what the name means and repairs it on the other members where possible. */
must_check int names_reconcile(const struct locked_dir *dir, const char *name,
                               brick_set *ret_agreeing);
/* Looks up the path of an inode that some bricks lack, which creates it there. Returns whether
 * the path still leads to it. The caller holds no lock. */
bool names_restore(struct replicate *rep, struct inode *inode);
/* The same, but fails with -ESTALE only if the copies are what is left of a deleted file. */
must_check int names_check_partial(struct replicate *rep, struct inode *inode);
/* Whether the inode has not been deleted, but too few connected bricks have it or can create it. */
bool names_is_stranded(struct replicate *rep, struct inode *inode);
/* Of these replies to LOOKUP, the one with the latest ctime. */
unsigned names_newest(const struct fanout *fan, brick_set holders) nowait;

/* leftover.c. For a lookup by gfid that has found nothing on any member: whether the view's
 * sidelined brick lacks the file too, or has only a copy that self-heal will remove. */
bool leftover_is_gone(const struct cluster_view *others, enum fop op, const void *args);

/* stale_links.c. Before a name goes: tells the copies that have further links which have none.
 * -EBUSY: the name must stay until those of the file *ret_needed are healed. */
must_check int stale_links_note_removal(const struct cluster_view *view, struct inode *parent,
                                        const char *name, gfid_t *ret_needed);
/* The bricks that a copy with these xattrs was told of. */
brick_set stale_links_removed_from(const struct dict *xattrs) nowait;

/* --- handlers --------------------------------------------------------------------------------- */

typedef int replicate_fn(struct replicate *rep, struct call *call, enum fop op, const void *args,
                         void *reply);

/* lookup.c */
replicate_fn replicate_lookup, replicate_stat;
/* A LOOKUP by name that does not call names_restore. has_path: the parent has just been reached
 * from the root, so a brick that lacks it is merely behind, as one of a snapshot may stay. */
must_check int replicate_lookup_name(struct replicate *rep, struct call *call,
                                     const struct lookup_args *args, bool has_path,
                                     struct lookup_reply *out);
/* Replaces attributes that came from a single brick with current ones. */
must_check int replicate_restat(struct replicate *rep, struct iatt *stat);
/* read.c */
replicate_fn replicate_read, replicate_on_all, replicate_open, replicate_statfs;
unsigned replicate_bypass(struct xlator *xl, struct inode *inode, struct xlator **child) nowait;

/* write.c */
replicate_fn replicate_write, replicate_change, replicate_copy;
/* clone.c. -EOPNOTSUPP: the data must pass through the client. */
must_check int replicate_clone(struct replicate *rep, struct call *call,
                               const struct copy_file_range_args *in,
                               struct copy_file_range_reply *out);
/* sync.c */
replicate_fn replicate_sync;
/* If somebody else has left the file's data dirty, blames the bricks that are away. */
must_check int sync_exclude_absent(struct replicate *rep, struct fd *fd);
/* entry.c */
replicate_fn replicate_entry, replicate_create;
/* xattr.c */
replicate_fn replicate_getxattr, replicate_change_xattr;

/* --- options.c -------------------------------------------------------------------------------- */

extern const struct option replicate_options[];
/* Derives the sets of bricks and their xattr names from the children and the options. */
must_check int replicate_read_layout(struct replicate *rep) nowait;
void replicate_read_live_options(struct replicate *rep, const struct option_set *set) nowait;

/* --- relay.c and spread.c: large writes and reads on full links ------------------------------- */

/* Sends a write's payload ahead. true: *ret_push is to be the write's call->push. */
bool relay_push(struct replicate *rep, const struct call *call, const struct writev_args *in,
                struct push *ret_push);
/* -EAGAIN: the caller must read from one brick. */
must_check int spread_read(struct replicate *rep, const struct call *call,
                           const struct readv_args *in, brick_set sources, struct readv_reply *out);
