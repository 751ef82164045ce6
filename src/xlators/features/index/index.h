/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The index directories of a brick (spec/disk.md 3.5): a hard link named by gfid for everything
 * that needs healing.
 *
 *     ret = kind_open(xl, base_dir, &index->kinds[KIND_PENDING]);
 *     ret = kind_link(xl, kind, &gfid);
 */
#pragma once

#include "core/sync.h"
#include "graph/fop_call.h"
#include "xlators/features/index/batch.h"
#include "xlators/features/index/blames.h"
#include "xlators/features/index/covers.h"
#include "xlators/features/index/names/records.h"

enum kind_id {
    KIND_PENDING,
    KIND_DIRTY,
    KIND_CHANGES,
    KINDS
};
enum {
    BASES_MAX = 256
}; /* each takes 65,000 links or more; what is beyond is not counted */

struct kind {
    const char *folder;    /* below index-base: "xattrop" */
    const char *gfid_key;  /* getxattr on the root tells the virtual directory's gfid */
    const char *count_key; /* ... and how many links there are; NULL: not counted */
    gfid_t gfid;           /* of the virtual directory, anew in every process */
    int dir;
    pthread_mutex_t mutex; /* over the rest */
    gfid_t base;           /* of the base file that links are made to; null: none yet */
    _Atomic uint32_t base_count;
    gfid_t bases[BASES_MAX]; /* all that have links */
    /* The search for the base files of earlier processes, which may go on after the start. */
    _Atomic bool is_searching;
    _Atomic int64_t found; /* the entries that it has passed */
    int64_t search_offset;
};

struct keeper {
    pthread_mutex_t mutex; /* over the rest; taken after that of struct blames */
    struct fcond changed;
    bool is_running, is_woken;
    _Atomic bool is_stopping;
};

struct index {
    char *base_path;
    char *watch64, *watch_dirty, *watch_pending;
    int base_dir;
    bool shares_journal; /* the sync of a mark also commits the earlier changes of the indices */
    struct kind kinds[KINDS];
    struct batcher post_ops;
    struct blames blames;
    struct keeper keeper;
    _Atomic bool owes_reboot_flags; /* until the brick gets its vote */
    struct name_records names;
    struct covers covers;
    struct kind covered; /* their marks */
    pthread_mutex_t leaving_mutex;
    struct json_t *leaving; /* ids of the bricks that are about to leave */
    int64_t leaving_epoch;  /* clients with a higher one may blame any brick */
    _Atomic uint64_t leaving_until_ns;
    _Atomic bool leavers_may_be_quorum;
};

/* On a worker or fiber alike; each does a few system calls. */
must_check int kind_open(struct xlator *xl, int base_dir, struct kind *kind);
must_check int kind_link(struct xlator *xl, struct kind *kind, const gfid_t *gfid);
must_check int kind_link_at(struct xlator *xl, struct kind *kind, int dir, const char *text);
must_check int kind_unlink(struct xlator *xl, struct kind *kind, const gfid_t *gfid);
/* Links to base files, all of them; -errno. During the search for those, a lower bound. */
must_check int64_t kind_count(struct kind *kind);
bool kind_may_have_links(const struct kind *kind) nowait;
/* Continues that search for a bounded time. An error ends it. */
must_check int kind_search(struct kind *kind);

/* keeper.c */
must_check int keeper_start(struct xlator *xl);
void keeper_stop(struct xlator *xl);
void keeper_wake(struct keeper *keeper) nowait;

/* backlog.c: how many entries wait for self-heal, or -errno. */
must_check int64_t backlog_count(struct xlator *xl);

/* unsynced_blocks.c */
must_check int unsynced_blocks_get(struct xlator *xl, const struct dict *xdata,
                                   struct dict **ret_dict);

/* changes.c: the changed names of a directory. Changes need the directory's order lock. */
must_check int changes_open(const struct kind *kind, const gfid_t *directory); /* a descriptor */
must_check int changes_add(struct xlator *xl, struct kind *kind, const gfid_t *directory,
                           const char *name);
must_check int changes_remove(const struct kind *kind, const gfid_t *directory, const char *name);
must_check int changes_sync(const struct kind *kind, const gfid_t *directory);
must_check int changes_purge(const struct kind *kind, const gfid_t *directory);

/* marks.c */
enum {
    MARK_KINDS = KIND_DIRTY + 1
};
enum membership {
    MEMBER_UNKNOWN,
    MEMBER_ABSENT,
    MEMBER_LINKED,
    MEMBER_SYNCED
};

struct index_inode { /* in the inode's slot */
    struct fmutex order;
    enum membership member[MARK_KINDS]; /* under order */
    uint64_t born_ns;                   /* under order: when index_mknod_dirty made it, or 0 */
    _Atomic bool is_view;               /* a virtual directory of changed names */
};

struct index_inode *index_inode_get(struct xlator *xl, struct inode *inode) nowait; /* or NULL */
void index_forget(struct xlator *xl, struct inode *inode, void *state) nowait;
/* Removes gfid from an index; with a name, only that one of the directory's changed names. */
must_check int index_drop(struct xlator *xl, enum kind_id id, const gfid_t *gfid, const char *name);
/* Lets storage/posix run call->mark, if there is one (fop/call_mark.h). */
void carried_mark_accept(struct xlator *xl, const struct call *call);
fop_xattrop_fn index_xattrop;
fop_fxattrop_fn index_fxattrop;
fop_create_fn index_create;
fop_mknod_fn index_mknod_dirty; /* with INDEXES_NEW_KEY */
fop_setattr_fn index_setattr;
fop_fsetattr_fn index_fsetattr;

/* names/record_fops.c */
/* Passes on an operation that changes names, and records them. */
must_check int index_change_name(struct xlator *xl, struct call *call, enum fop op,
                                 const void *args, void *reply);
fop_mkdir_fn index_mkdir;
fop_mknod_fn index_mknod;
fop_symlink_fn index_symlink;
fop_link_fn index_link;
fop_rename_fn index_rename;
must_check int index_load_names(struct xlator *xl); /* on a worker, before the brick serves */
void index_save_names(struct xlator *xl);           /* after its last request */

/* leaving.c */
must_check int leaving_ask(struct xlator *xl, const char *what, const struct json_t *request,
                           struct json_t *answer);
/* Whether these changes of marks would blame a brick that stays while others leave. */
bool leaving_refuses(struct index *index, const struct call *call, const struct dict *deltas)
    nowait;
must_check int leaving_lk(struct xlator *xl, struct call *call, const struct lk_args *in,
                          struct lk_reply *out);
void leaving_fini(struct index *index) nowait;

/* reboot.c; on a worker, before the brick serves. */
struct boot {
    gfid_t host;
    uint64_t mount;
};

must_check int boot_get(const struct index *index, struct boot *ret_boot);
void index_note_reboot(struct xlator *xl);
fop_ipc_fn index_ipc;

/* view.c */
struct view {
    struct kind *kind; /* NULL: the inode is not a virtual directory */
    enum kind_id id;
    bool has_names; /* it lists the changed names of `directory` instead of gfids */
    gfid_t directory;
};

struct view view_of(struct xlator *xl, struct inode *inode) nowait;
must_check int view_lookup(struct xlator *xl, const struct view *view, const struct lookup_args *in,
                           struct lookup_reply *out);
fop_opendir_fn index_opendir;
fop_readdir_fn index_readdir;
fop_unlink_fn index_unlink;
fop_rmdir_fn index_rmdir;

/* watch.c: what a request's or reply's values say about an index. */
bool watch_is_pending(const struct index *index, const char *key) nowait;
bool watch_is_zero(const struct dict_value *value) nowait;
enum watch_says {
    WATCH_NOTHING,
    WATCH_ZERO,
    WATCH_NONZERO
};
enum watch_says watch_values(const struct index *index, enum kind_id kind,
                             const struct dict *values) nowait;

/* needed.c: before an operation on names. */
must_check int needed_check(struct xlator *xl, enum fop op, const void *args, void *reply);
