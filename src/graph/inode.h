/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Inodes and open files as the process knows them (DESIGN section 7): identities with a place for
 * translators' state. Names and attributes are the brick's to decide and are not kept here.
 *
 *     AUTO(inode) inode = inode_get(table, &gfid);
 *     struct state *state = slot_get(&inode->slots, xl);
 */
#pragma once

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/queue.h>

#include "core/auto.h"
#include "core/uuid.h"
#include "graph/losses.h"

struct client;
struct dict;
struct inode_table;
struct lock_table;
struct xlator;

/* State of translators, by translator: a short list (most inodes have none). The mutex protects the
 * list, not what it points to. */
struct slot {
    const struct xlator *xl;
    void *_Atomic state; /* NULL: it was taken out */
};
/* A slot never moves or changes its translator, so only changes take the mutex. */
struct slots {
    pthread_mutex_t mutex;
    struct slot_group *first;
    _Atomic uint32_t count;
};
void *slot_get(struct slots *slots, const struct xlator *xl) nowait; /* or NULL */
/* Stores state unless there is one already: returns what is stored now (the caller frees its own
 * when that is another); NULL: no memory. */
void *slot_add(struct slots *slots, const struct xlator *xl, void *state) nowait;
/* Takes the state out (NULL: none). */
void *slot_take(struct slots *slots, const struct xlator *xl) nowait;

struct fd;

struct kernel_view { /* the permissions that the kernel has: mount/fuse/permissions/vouch.c */
    _Atomic uint64_t owner, invalidated_ns;
    _Atomic uint32_t mode, acl, witness, doubt;
};

struct inode {
    gfid_t gfid;                /* fixed */
    struct inode_table *table;
    _Atomic uint32_t refs;
    _Atomic uint32_t type;      /* S_IFMT bits when known, 0 before */
    _Atomic uint32_t tracking;  /* on a brick: requests in flight, flags (migration/tracker.h) */
    _Atomic uint64_t lookups; /* a front door's count (FUSE nlookup); it holds one ref while > 0 */
    struct kernel_view kernel_view;
    struct losses losses;
    struct lock_table *_Atomic locks; /* on a client (locks/table.h); NULL before the first */
    struct slots slots;         /* ended by xlator_type.forget */
    bool owns_key;              /* fixed: inode_by_key finds it */
    _Atomic bool was_locked;       /* a brick has granted this client a lock on it */
    _Atomic uint16_t warm_weight;  /* not 0: a block of an image that is being written */
    struct inode *next;         /* in its hash chain */
    LIST_HEAD(, fd) fds;        /* open files of it, but anonymous ones; under slots.mutex */
    _Atomic bool is_retained, is_recent; /* inode_lru.c */
    TAILQ_ENTRY(inode) in_lru;
};

must_check int inode_table_new(struct inode_table **ret_table);
void inode_table_free(struct inode_table *table); /* asserts that none is left referenced */
/* Shared reference to the inode of that gfid, made when needed. NULL: no memory. */
struct inode *inode_get(struct inode_table *table, const gfid_t *gfid) nowait;
struct inode *inode_find(struct inode_table *table, const gfid_t *gfid) nowait; /* NULL: unknown */
/* A 61-bit digest of a gfid. Of the inodes in a table that share a key, at most one owns it. */
uint64_t gfid_key(const gfid_t *gfid) nowait;
/* Borrowed, so something else must keep it alive; NULL: none. */
struct inode *inode_by_key(struct inode_table *table, uint64_t key) nowait;
/* For a key whose owner may be freed at any time. false: it has none. */
bool gfid_by_key(struct inode_table *table, uint64_t key, gfid_t *ret_gfid) nowait;
struct inode *inode_ref(struct inode *inode) nowait;
/* May run translators' forget hooks (which must not wait). */
void inode_unref(struct inode *inode) nowait;
AUTO_DEFINE(inode, inode_unref)
/* xdata by which a new inode gets a fresh gfid, also one that a brick finds without any; the
 * caller's. NULL: no memory. */
struct dict *gfid_request(void) nowait;
/* The same for an application's new file. Successive ones share their first two bytes, which choose
 * the handle's directory on a brick, so that they do not each cost a seek. */
struct dict *gfid_request_for_creation(void) nowait;
uint64_t inode_table_count(struct inode_table *table) nowait;
struct losses *inode_table_losses(struct inode_table *table) nowait;
/* Calls fn on every inode, referenced meanwhile. Others run in between. */
void inode_table_each(struct inode_table *table, void (*fn)(struct inode *inode, void *arg),
                      void *arg);

enum { INODE_LRU_DEFAULT = 16384, INODE_LRU_MAX = 1048576 };

/* Keeps the inode and its slots after its last user, until the table's LRU limit evicts it. Call it
 * on each use of cached state. It may run the forget hooks of other inodes. */
void inode_retain(struct inode *inode) nowait;
/* Evicts down to limit. With 0 nothing is retained: set that before translators are freed. */
void inode_table_set_lru_limit(struct inode_table *table, uint32_t limit) nowait;
uint32_t inode_table_retained(struct inode_table *table) nowait;

struct fd {
    struct inode *_Atomic inode; /* NULL only between fd_new for create and fd_bind */
    _Atomic uint32_t refs;
    uint32_t flags;              /* open flags, Linux numbers */
    int32_t pid;
    uint32_t uid;                /* on a brick: of whoever opened it */
    bool anonymous;              /* stands for "any descriptor of this inode" (wire: -2) */
    bool is_dir;
    bool is_for_user;            /* on a brick: opened by somebody other than root */
    const struct client *_Atomic client; /* who opened it, to compare only; NULL: this process */
    _Atomic bool lost_locks;     /* locks taken through it went to others */
    bool got_lock_waiters;       /* lock requests made through another one were handed to it */
    _Atomic bool is_void;        /* locks that may have protected it did: it serves no more */
    bool ignores_losses;         /* its syncs leave them for others to hear of */
    _Atomic uint32_t losses_heard; /* its cursor in inode->losses */
    bool is_left_open;           /* its program outlives us: the session ends it, not its release */
    bool is_exhausted;           /* its caller has taken the last entry of the directory */
    _Atomic uint64_t listed_brick; /* not 0: its cookies are a replica set's, from this brick */
    struct slots slots;          /* ended by xlator_type.release */
    LIST_ENTRY(fd) of_inode;     /* in inode->fds */
};

/* inode may be NULL (create: the gfid is known only afterwards). NULL: no memory. */
struct fd *fd_new(struct inode *inode, uint32_t flags, int32_t pid) nowait;
struct fd *fd_anonymous(struct inode *inode) nowait;
/* create's leaf tells which inode was opened; first one wins. */
void fd_bind(struct fd *fd, struct inode *inode) nowait;
struct fd *fd_ref(struct fd *fd) nowait;
/* For one that is known without a reference. false: it is being released. */
must_check bool fd_try_ref(struct fd *fd) nowait;
/* The last one runs release hooks, which may wait: call on a fiber, with no lock held. */
void fd_unref(struct fd *fd);
AUTO_DEFINE(fd, fd_unref)
/* Calls fn on every open file of the inode, referenced meanwhile. */
void inode_fds_each(struct inode *inode, void (*fn)(struct fd *fd, void *arg), void *arg);
/* Sets is_void in every open file of the inode. */
void inode_void_fds(struct inode *inode) nowait;
/* Whether that client has it open. */
must_check bool inode_is_open_by(struct inode *inode, const struct client *client) nowait;

/* --- a translator leaves a running graph: what slots hold of it is given up ------------------- */
/* Calls fn on every open file of the table that has state of xl, referenced meanwhile. */
void fds_each_with(struct inode_table *table, const struct xlator *xl,
                   void (*fn)(struct fd *fd, void *arg), void *arg);
/* Runs its release hook for all open files; they stay open. May wait. */
void fds_detach(struct inode_table *table, struct xlator *xl);
/* Runs its forget hook for all inodes, and client_free for all clients of the process. */
void inodes_detach(struct inode_table *table, struct xlator *xl);
void clients_detach(struct xlator *xl);
