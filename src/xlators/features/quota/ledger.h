/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The brick's role: one counter for each limited directory, and for each user and group.
 *
 * An item remembers what its inode was charged. It is loaded before an operation changes the inode,
 * and brought up to date afterwards; the difference goes to the counters of every limit above one
 * of its names. An inode without an item is charged what the disk shows.
 *
 * A recount adds up all inodes in gfid order. Changes to those that it has included go to its
 * counters as well, so it is exact under load. A transfer counts only one subtree (transfer.c).
 *
 * Locks: names[] (two in address order), an item's mutex, those of its ancestors, ledger->mutex. */
#pragma once

#include "core/map.h"
#include "core/sync.h"
#include "graph/census.h"
#include "graph/client.h"
#include "xlators/features/quota/quota.h"

enum {
    NAME_STRIPES = 256
};

struct usage {
    int64_t bytes, files, dirs;
    int32_t blames[QUOTA_BLAME_BITS]; /* inodes that blame each replica */
};

struct reservation {
    LIST_ENTRY(reservation) link;
    const struct client *client;
    uint64_t amount[QUOTA_KINDS], until_ns;
};

struct counter {
    struct quota_limit limit;
    struct usage used, recounted, saved;
    int64_t correction[QUOTA_KINDS]; /* by the latest recount */
    uint64_t generation;             /* the first one that has this limit */
    uint64_t provisional_ns;         /* when it last ceased to be exact */
    uint64_t awaited_recount;        /* until this one ends, it may be far off; 0: none */
    unsigned transfers;              /* that have yet to correct it */
    bool is_doubted;                 /* it needs a recount */
    bool is_in_recount;              /* the running recount will give it a value */
    bool is_disturbed;               /* but not an exact one */
    bool is_published;               /* the directory has GlusterFS's xattrs for this limit */
    uint64_t admitted[QUOTA_KINDS];  /* for running requests of clients that do not reserve */
    LIST_HEAD(, reservation) reservations;
};

static inline bool counter_is_exact(const struct counter *counter)
{
    return !counter->is_doubted && counter->transfers == 0;
}

/* Whether it may be wrong by whole trees. */
static inline bool counter_is_estimate(const struct counter *counter)
{
    return counter->awaited_recount || counter->transfers > 0;
}

static inline bool usage_equal(const struct usage *a, const struct usage *b)
{
    return a->bytes == b->bytes && a->files == b->files && a->dirs == b->dirs;
}

static inline bool usage_is_zero(const struct usage *usage)
{
    return !usage->bytes && !usage->files && !usage->dirs;
}

struct gfids {
    gfid_t *list;
    size_t count;
};

enum item_list {
    LIST_UNRECORDED, /* the disk lacks some of its names */
    LIST_HELD,       /* it takes space that no name accounts for */
    LIST_SETTLING,   /* the file system may still change its block count */
    LIST_ESTIMATED,  /* likewise, and by so much that none may be left out */
    LIST_AHEAD,      /* the recount has included it before reaching it */
    ITEM_LISTS,
};

/* Changed under both mutexes, and read under either, except that `recount`, `frontier` and the
 * lists belong to ledger->mutex. Each list holds a reference to the inode. */
struct item {
    struct inode *inode;
    struct fmutex mutex;
    bool is_loaded;
    bool is_kept; /* before it is loaded, record.bytes is what the previous process charged */
    struct census_record record;
    struct gfids limits; /* and roots of transfers above its names, as of this generation */
    uint64_t generation;
    _Atomic uint64_t reads; /* from the disk */
    uint64_t recount;       /* the latest one that includes it */
    uint64_t changed_ns;
    uint64_t frontier; /* the end of the writes that have begun since the last read */
    bool is_on[ITEM_LISTS];
    TAILQ_ENTRY(item) links[ITEM_LISTS];
};

/* See owners.c. Under ledger->mutex. */
struct owners {
    struct counter *whole; /* of quota_whole_gfid; it is among ledger->counters */
    struct map map;        /* of struct owner, by gfid */
    size_t counts[QUOTA_OWNER_TYPES];
    struct quota_limit defaults[QUOTA_OWNER_TYPES];
    LIST_HEAD(, owner) touched; /* those that are unsaved, or have promised space */
    size_t corrected;           /* by the latest recount */
    size_t logged;              /* records in the file of estimates; 0: it must be replaced */
    _Atomic bool has_limits;
    bool limits_bytes;
    bool is_overflown; /* an owner without a counter may have files */
};

struct ledger {
    struct xlator *xl;
    struct census *census;
    struct fmutex names[NAME_STRIPES]; /* a name keeps its inode while its stripe is held */

    pthread_mutex_t mutex;
    struct counter **counters; /* in gfid order */
    size_t count;
    struct owners owners;
    struct gfids withdrawn; /* limits whose xattrs are still to be removed */
    uint64_t generation;    /* advances when the limits above some inode may have changed */
    TAILQ_HEAD(, item) lists[ITEM_LISTS];
    size_t lengths[ITEM_LISTS];

    TAILQ_HEAD(, transfer) transfers;
    size_t transfer_count, transferred; /* the latter: the inodes that they remember */
    uint64_t transferred_ever;

    uint64_t repairs; /* the census_repairs that the counters or their doubts reflect */
    uint64_t recount; /* the number of the latest */
    bool is_recounting;
    gfid_t cursor;      /* it has passed the gfids up to this one */
    uint32_t horizon;   /* and may be reading the buckets below this one */
    bool must_complete; /* the next one begins with census_complete */
    bool is_completing;
    bool has_work, must_save;
    unsigned fibers;
    char refused[sizeof(((struct client *)0)->address)]; /* the latest client that was too old */
    uint64_t refused_ns;
    _Atomic bool is_stopping, has_stopped;
    struct fcond changed;
};

/* ledger.c: the counters */
must_check int ledger_new(struct xlator *xl, struct ledger **ret_ledger);
void ledger_free(struct ledger *ledger);
must_check int ledger_configure(struct ledger *ledger, const struct option_set *set);
struct counter *counter_find_locked(const struct ledger *ledger, const gfid_t *gfid) nowait;
/* The counter that knows whether this one is exact, and which replicas are blamed. */
const struct counter *counter_witness_locked(const struct ledger *ledger,
                                             const struct counter *counter) nowait;
/* Copies the first counter after *at for which is_wanted holds, and moves *at to it. */
bool counter_next(struct ledger *ledger, bool (*is_wanted)(struct counter *counter),
                  struct counter *at) nowait;
/* Whether a count has just begun, and is worth waiting for. */
bool counter_is_settling(const struct counter *counter) nowait;
/* Adds an inode's charge, with these factors, to `used` and to `recounted`. */
void counter_charge_locked(struct ledger *ledger, struct counter *counter,
                           const struct census_record *record, int sign, int recount_sign) nowait;
/* Whether it is part of the trash, or has names only there. It then counts for no owner. */
bool record_is_trashed(const struct census_record *record) nowait;
/* Marks the counter as an estimate, and asks for a recount. */
void counter_doubt_locked(struct ledger *ledger, struct counter *counter) nowait;
/* The same if it may be wrong by whole trees. */
void counter_invalidate_locked(struct ledger *ledger, struct counter *counter) nowait;
/* Doubts all. With must_complete, the recount first looks for unrecorded names. */
void ledger_doubt(struct ledger *ledger, bool must_complete) nowait;
/* What is reserved or admitted. Drops the expired reservations, and that of `replaced`. */
void counter_promised_locked(struct counter *counter, const struct client *replaced,
                             uint64_t ret_sum[QUOTA_KINDS]) nowait;
/* client: NULL for all. */
void counter_unreserve(struct counter *counter, const struct client *client) nowait;
void reservations_drop(struct ledger *ledger, const struct client *client) nowait;
bool gfids_contain(const struct gfids *gfids, const gfid_t *gfid) nowait;
must_check int gfids_add(struct gfids *gfids, const gfid_t *gfid) nowait; /* unless it is there */
void gfids_fini(struct gfids *gfids) nowait;

/* owners.c */
void owners_init(struct ledger *ledger) nowait;
/* limits: all that users and groups have. */
must_check int owners_configure(struct ledger *ledger, struct counter *const *limits, size_t count)
    nowait;
void owners_free(struct ledger *ledger) nowait;
struct counter *owner_find_locked(const struct ledger *ledger, const gfid_t *gfid) nowait;
/* Adds the counter if it is missing. NULL: there are too many, so the usage is unknown. */
struct counter *owner_get_locked(struct ledger *ledger, const gfid_t *gfid) nowait;
/* The same for a counter that is about to be charged. */
struct counter *owner_count_locked(struct ledger *ledger, const gfid_t *gfid) nowait;
/* With the defaults filled in. */
struct quota_limit owner_limit_locked(const struct ledger *ledger, const gfid_t *gfid) nowait;
/* The counter after this one, or the first after NULL. */
struct counter *owner_next_locked(const struct ledger *ledger, const struct counter *counter)
    nowait;
/* Adds those of these owners that have a limit. An ID may be QUOTA_ANY_ID. */
must_check int owners_add_limited_locked(const struct ledger *ledger,
                                         const uint32_t ids[QUOTA_OWNER_TYPES], struct gfids *gfids)
    nowait;
/* The owners that the brick gives to a new inode in this directory. */
void owners_of_child(const struct census_record *dir, const struct call *call,
                     uint32_t ret_ids[QUOTA_OWNER_TYPES]) nowait;
void owners_unreserve_locked(struct ledger *ledger, const struct client *client) nowait;
void owners_recount_begin_locked(struct ledger *ledger) nowait;
void owners_recount_end_locked(struct ledger *ledger, bool is_complete) nowait;
/* Calls fn for each counter that has changed since the last time, and drops the unused ones. */
void owners_sweep_locked(struct ledger *ledger, void (*fn)(const struct counter *, void *),
                         void *arg) nowait;

/* item.c. Failures start a recount; they never fail an operation. */
/* A loaded item and a reference to its inode, or NULL. is_new: assume that it does not exist. */
struct item *item_get(struct ledger *ledger, const gfid_t *gfid, bool is_new);
void item_put(struct item *item) nowait;
AUTO_DEFINE(item, item_put)
/* At the start: a file whose block count may have changed since it was charged these bytes. */
must_check int item_keep(struct ledger *ledger, const gfid_t *gfid, uint64_t bytes) nowait;
void item_free(struct item *item) nowait;
/* Reads it again. The names, which may be NULL, are those that it has just gained and lost. */
void item_refresh(struct ledger *ledger, struct item *item, const struct census_name *gained,
                  const struct census_name *lost);
/* Shortcuts for item_refresh, which need no disk in the usual case. */
void item_created(struct ledger *ledger, struct item *item, const struct census_name *name,
                  const struct iatt *stat);
/* After a failed creation. Returns whether the inode exists though it was assumed not to, as when a
 * request is repeated after a restart. It may then be counted twice. */
bool item_reconsider(struct ledger *ledger, struct item *item);
void item_unlinked(struct ledger *ledger, struct item *item, const struct census_name *name);
/* reads: item->reads before the write. */
void item_written(struct ledger *ledger, struct item *item, uint64_t reads,
                  const struct iatt *stat);
/* Before a change that adds nothing up to `offset`, and data from there to `end`. */
void item_extend(struct ledger *ledger, struct item *item, uint64_t offset, uint64_t end);
/* Whether it is a block of a sharded file. */
bool item_is_shard_locked(const struct item *item) nowait;
/* A copy of its limits. Those without a counter are to be ignored. */
must_check int item_limits(struct ledger *ledger, struct item *item, struct gfids *ret_limits);
/* Adds an inode from census_scan to the running recount. */
must_check int record_recount(struct ledger *ledger, const struct census_record *record);
/* Refreshes the items of a list, or only takes them off it. */
void items_refresh(struct ledger *ledger, enum item_list list);
void items_release(struct ledger *ledger, enum item_list list) nowait;
uint64_t items_held_locked(const struct ledger *ledger, const gfid_t *limit) nowait;

/* admission.c: the brick's own check of a request from a client that does not reserve space. Each
 * returns 0 or -EDQUOT. What it admits is set aside until the end of the block. */
struct admission {
    struct ledger *ledger;
    const struct call *call;
    struct gfids limits;
    uint64_t need[QUOTA_KINDS];
    bool is_taken;
};
enum {
    ADMIT_DIRECTORIES = 1,
    ADMIT_OWNERS = 2,
    ADMIT_ALL = ADMIT_DIRECTORIES | ADMIT_OWNERS,
};
void admission_fini(struct admission *admission) nowait;
#define ADMISSION __attribute__((cleanup(admission_fini))) struct admission
must_check int admit_growth(struct admission *admission, struct item *file,
                            const struct quota_extent *extent);
/* exempt: ADMIT_ bits of the limits that do not apply. */
must_check int admit_creation(struct admission *admission, struct inode *parent, unsigned exempt);
must_check int admit_chown(struct admission *admission, struct item *item,
                           const uint32_t ids[QUOTA_OWNER_TYPES]);
/* The inode gets a name in `parent`. name: the one that it has in `inode`, or NULL for itself. */
must_check int admit_arrival(struct admission *admission, struct inode *inode, const char *name,
                             struct inode *parent);

/* accounting.c: operations */
/* NULL: nothing has the name. */
struct item *item_named(struct ledger *ledger, struct inode *parent, const char *name);
must_check int ledger_serve(struct ledger *ledger, struct call *call, enum fop op, const void *args,
                            void *reply);
struct fmutex *name_stripe(struct ledger *ledger, const gfid_t *parent, const char *name) nowait;
/* Waits for the running changes of names to reach their items. */
must_check int name_changes_await(struct ledger *ledger);

/* transfer.c */
/* The inodes below `root` have moved from the limits `from` to the limits `to`, with the generation
 * that has just begun. is_new_limit: otherwise the root itself has been charged. */
void transfer_begin_locked(struct ledger *ledger, const gfid_t *root, const struct gfids *from,
                           const struct gfids *to, bool is_new_limit) nowait;
/* After the limits above a directory have been replaced. */
void transfers_follow_locked(struct ledger *ledger, const gfid_t *dir, const struct gfids *from,
                             const struct gfids *to) nowait;
bool transfers_have_root_locked(const struct ledger *ledger, const gfid_t *dir) nowait;
bool transfers_cover_locked(const struct ledger *ledger, const struct gfids *limits) nowait;
/* Applies those that have not met this item, whose limits are current. by_name: the limits above
 * each of its names, if it has several. */
void transfers_apply_locked(struct ledger *ledger, const struct item *item,
                            const struct gfids *by_name) nowait;
/* The item has been charged to its present limits, so no transfer may move it. */
void transfers_skip_locked(struct ledger *ledger, const struct item *item) nowait;
/* Runs until the ledger stops. */
void transfers_run(struct ledger *ledger);
void transfers_free(struct ledger *ledger) nowait;

/* saved.c */
/* Before the brick serves, and after it has ceased to. */
void counters_load(struct ledger *ledger);
void counters_hand_over(struct ledger *ledger);
/* Runs until the ledger stops. */
void estimates_run(struct ledger *ledger);

/* recount.c: the background fibers */
must_check int recount_start(struct ledger *ledger);
/* A translator that an edit adds starts early. It counts from when operations pass through it. */
void recount_resume(struct ledger *ledger) nowait;
void recount_stop(struct ledger *ledger);

/* report.c: what clients and glusterd ask */
must_check int ledger_getxattr(struct ledger *ledger, struct call *call, enum fop op,
                               const void *args, void *reply);
must_check int ledger_ask(struct ledger *ledger, const char *what, const struct json_t *request,
                          struct json_t *answer);
/* GlusterFS's xattr for a limit of this kind. */
enum {
    LIMIT_XATTR_SIZE = 80
};
char *limit_xattr(enum quota_kind kind, const char *version, char name[LIMIT_XATTR_SIZE]) nowait;
