/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the brick keeps in memory of an inode: the slot of storage/posix.
 *
 *     struct node *node = node_get(posix, inode);      // borrowed while inode is referenced
 */
#pragma once

#include "xlators/storage/posix/compat/size_readers.h"
#include "xlators/storage/posix/posix.h"
#include "xlators/storage/posix/read_streams.h"

/* A backend descriptor that several operations use at once; closed with the last of them. */
struct desc {
    int fd;
    _Atomic uint32_t refs;
    _Atomic bool has_read_acl; /* of a directory (xattr.c) */
};
struct desc *desc_new(int fd); /* takes fd over; NULL: no memory, fd is closed */
struct desc *desc_ref(struct desc *desc) nowait;
void desc_unref(struct desc *desc); /* may close */
AUTO_DEFINE(desc, desc_unref)

struct mdata { /* the times that a client's clock gave (spec/disk.md 1.7) */
    struct iatt_time ctime, mtime, atime;
};
enum mdata_state { MDATA_UNKNOWN, MDATA_ABSENT, MDATA_PRESENT };

enum node_desc {
    NODE_DIR,
    NODE_READ, NODE_READ_DIRECT,   /* they keep no file system from being remounted read-only */
    NODE_WRITE, NODE_WRITE_DIRECT, /* for reading, too */
    NODE_DESCS
};

/* Shard adds up the sectors between the attributes before and after each write. Writes that run
 * together would each see those of the others, so "before" is what the previous reply has said. */
struct sector_count {
    uint32_t writes;   /* that are running */
    uint64_t reported; /* while there are any */
    uint64_t newest;   /* by the fstat that began last, which has this ticket: */
    uint64_t ticket;
    _Atomic uint64_t tickets;
};

enum speculation {
    SPECULATION_IGNORED, /* not on XFS, or shard has not changed the file */
    SPECULATION_POSSIBLE,
    SPECULATION_HARMLESS,
};

struct node {
    struct inode *inode;            /* whose slot this is: not referenced by it */
    _Atomic uint32_t opens;         /* open files of clients */
    _Atomic bool is_unlinked;       /* its last name is gone, it lives in unlink/ */
    _Atomic bool is_cut;            /* it was truncated: ext4 may write it at each close, until one
                                     * has ended */
    _Atomic bool is_limited;        /* it counts for a project, whose quota may be used up */
    _Atomic uint64_t dev, ino;      /* the object that .glusterfs/aa/bb/gfid leads to; ino 0: not
                                     * known */
    _Atomic bool is_copy;           /* a directory, made by hand: claim.c has told of it */
    _Atomic bool lacks_handle;      /* a directory that was renamed on a full disk */
    _Atomic bool is_recent;         /* used since it was last passed over for eviction */
    _Atomic bool is_awaited;        /* likewise, and others may still open it again (unlinked.c) */
    _Atomic int sync_error;         /* writeback.h: for the next sync of its data */
    _Atomic bool has_lost_pages;    /* writeback.h: a sync of it has failed */
    struct frwlock content;         /* see CHANGES */
    _Atomic bool knows_regions;     /* regions.h: its map has been looked for */
    struct regions *_Atomic regions; /* NULL until it has had one */

    pthread_mutex_t mutex;          /* over what follows; never held across a wait */
    struct desc *desc[NODE_DESCS];  /* directory; anonymous reads and writes */
    _Atomic enum mdata_state mdata_state;
    _Atomic bool has_direct_writes; /* set under CHANGES_ALONE */
    _Atomic bool has_old_mtime;     /* the disk's is more than a second behind, or was seen */
    _Atomic bool is_mtime_seen;     /* since it last changed, by another client than this: */
    const struct client *_Atomic writer; /* only compared */
    bool is_dirty;                  /* mdata is newer than the disk's; in posix->dirty */
    struct mdata mdata;
    _Atomic uint32_t write_leases;  /* lent descriptors through which others may write (lend.c) */
    struct iatt_time backing_mtime; /* while there are any: the object's own, as last seen */
    bool last_valid;
    struct iatt last;               /* as the latest write or read of this inode left it */
    uint64_t last_turn;             /* fiber_turn() then */
    struct sector_count sectors;
    LIST_HEAD(, running_write) running_writes; /* write_edges.c */
    LIST_HEAD(, waiting_write) waiting_writes; /* write_run.c */
    _Atomic enum speculation speculation;      /* speculation.c */
    _Atomic bool had_speculation;              /* at the latest look */
    LIST_HEAD(, open_file) glusterfs_writers; /* size_guard.c */
    struct size_readers size_readers;
    struct read_stream read_stream;

    bool is_kept, is_listed;        /* in posix->kept, posix->dirty: under posix->mutex */
    TAILQ_ENTRY(node) kept_link, dirty_link;
};

/* To the end of the block content or size of a file change: beside other changes, or alone, where
 * it matters how large the file is. On a fiber, before any hop: who holds it may need a worker. */
static inline void content_unlock(struct frwlock **lock)
{
    frwlock_unlock(*lock);
}
#define CHANGES_HELD(how, node_)                                                                   \
    __attribute__((cleanup(content_unlock), unused)) struct frwlock *HOLD_CAT(changes_,            \
                                                                              __LINE__) =          \
        (how(&(node_)->content), &(node_)->content)
#define CHANGES(node_) CHANGES_HELD(frwlock_read, node_)
#define CHANGES_ALONE(node_) CHANGES_HELD(frwlock_write, node_)

/* NULL: no memory. */
struct node *node_get(struct posix *posix, struct inode *inode) nowait;
struct node *node_find(struct posix *posix, struct inode *inode) nowait; /* NULL: none yet */
/* Keeps the inode (and so its node) among the NODES_KEPT_MAX latest. */
void node_keep(struct posix *posix, struct node *node);
/* A shared reference, or NULL. */
struct desc *node_desc(struct node *node, enum node_desc which) nowait;
/* Stores a descriptor for others; a shared reference to what is stored now. NULL: no memory. */
struct desc *node_set_desc(struct posix *posix, struct node *node, enum node_desc which, int fd);
/* Is the object the one that the gfid's handle leads to, as far as memory knows? */
static inline bool node_is(const struct node *node, const struct stat *st)
{
    return node->ino == st->st_ino && node->dev == st->st_dev;
}
static inline bool node_is_known(const struct node *node)
{
    return node->ino != 0;
}
/* It is: what was known of another one is forgotten. */
void node_becomes(struct posix *posix, struct node *node, const struct stat *st);
/* Finds an inode in use that is this object, with another gfid than `but`. */
bool node_find_kept(struct posix *posix, const struct stat *st, const gfid_t *but,
                    gfid_t *ret_gfid) nowait;
/* Its file was opened as fd with these flags: what writes to it have to know. On a worker. */
void node_opened(struct node *node, int fd, uint32_t flags);
/* Attributes changed other than by the data operations: what those remember is old. */
void node_changed(struct node *node) nowait;
/* The object is gone or is another now: forget what was known. */
void node_reset(struct posix *posix, struct node *node);
void node_free(struct node *node);
/* At stop: lets all kept inodes go. */
void nodes_drop(struct posix *posix);
