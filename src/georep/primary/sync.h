/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The primary's side: makes the secondary equal, one round at a time.
 *
 * A round reads the journals, and then makes each recorded name and inode on the secondary what it
 * is on the primary now. Whatever changes meanwhile is recorded for a later round. Without a usable
 * position it compares all names instead. The position moves only after the secondary has synced.
 * Promises: an inode is destroyed only after the primary has said that it does not exist, and a
 *           journal has recorded its removal or the administrator has agreed. That happens after
 *           the round's data has arrived. A file gets a name only when it is complete. */
#pragma once

#include <jansson.h>
#include <sys/queue.h>

#include "georep/link.h"
#include "job/job.h"
#include "job/pacer.h"
#include "journal/feed.h"
#include "journal/tree.h"

enum {
    CLOCK_MARGIN_S = 600, /* times come from other hosts' clocks */
};

struct sync_settings {
    uint32_t keeps; /* GEO_KEEPS_ACLS, GEO_KEEPS_XATTRS */
    bool ignores_deletes, may_adopt;
    bool was_promoted; /* so the secondary may be its former primary, with files never sent */
    int64_t created_s; /* of the first start after the last `create`; or 0 */
    int64_t adopted_s; /* GlusterFS's last sync, for an adopted session; or 0 */
    int64_t allows_deletes_s; /* when the administrator last released held deletions; or 0 */
    int64_t restored_epoch;   /* of the primary, when a snapshot was last restored; or 0 */
};

enum sync_phase {
    SYNC_CURRENT,
    SYNC_BACKLOG,
    SYNC_COMPARING,
};

/* Records of some set are lost, so its files may have gone back. */
enum gap {
    GAP_NONE,
    GAP_BEFORE,    /* between the last round and this one */
    GAP_ROLLBACK,  /* likewise, and its journals may have gone back too */
    GAP_MEANWHILE, /* during this round */
};

enum {
    FAILURES_SHOWN = 20,
    FAILURE_PATH_SIZE = 256,
};

/* Its key is a struct tree_entry. With an empty name it is of the inode `parent`, and with this one
 * of that directory's comparison. */
#define WALK_NAME "."
struct failure {
    int error;
    unsigned tries;
    uint64_t due_ns;
    bool is_retried;              /* in this round */
    unsigned named_tries;         /* `tries` when the path was last looked for */
    char path[FAILURE_PATH_SIZE]; /* of the entry's gfid, with a leading slash; or "" */
};

/* The inodes that have lost a name, as far as the journals have been read. */
struct removals {
    uint64_t *slots; /* a hash of each gfid, or 0 */
    size_t slot_count, count;
    json_t *position; /* of the end of that reading */
    uint64_t read_ns; /* when it began */
    bool has_earlier; /* also the records from before the round */
    struct fmutex reading;
};

/* The running comparison, if it is a secondary's first and can be resumed. */
struct first_crawl {
    json_t *position;            /* at its very beginning; NULL: there is no such comparison */
    uint64_t directories, names; /* compared, also before an interruption */
    uint64_t inodes;             /* in use on the primary's disks */
};

/* An open file of the primary. */
struct pin {
    LIST_ENTRY(pin) link;
    struct fd *fd; /* NULL once it is released, which can happen at any wait */
    uint64_t bytes;
};

struct pins {
    LIST_HEAD(, pin) list;
    uint64_t bytes;
    bool is_watched;
    struct fcond unwatched;
    struct fgroup watcher;
};

/* A snapshot as the source of rounds. Its instant lies between two positions. The rounds read the
 * records up to the second, but move the position only to the first. */
struct frozen {
    const json_t *before, *after; /* NULL: rounds read the live volume */
    int64_t time_s;               /* it has every earlier change */
    bool has_sent_overlap;        /* the records between the two */
    bool is_sent;                 /* the secondary equals it, but for failures and held deletes */
};

struct sync {
    /* Given: */
    struct graph *graph; /* has the files: the primary, or for a time one of its snapshots */
    struct link *link;
    gfid_t volume;
    const char *name; /* of the session, for `gluster jobs`; may be NULL */
    struct sync_settings settings;
    void (*store)(struct sync *sync); /* stores sync_save in the middle of a round; may be NULL */

    struct graph *live; /* has the journals: `graph` as it was at sync_init */
    struct frozen frozen;

    /* What sync_save keeps. */
    json_t *snapshot; /* the one that is on its way (points/source.h); or NULL */
    json_t *position;
    gfid_t lineage;
    uint64_t sequence;
    uint64_t position_sequence; /* of the COMMIT at which the position was taken */
    bool is_catching_up;        /* a walk may have missed what was being moved */
    int64_t synced_s;           /* every earlier change is there, or in `failures` */
    struct map failures;
    json_t *bookmark; /* where the first crawl resumes; or NULL */

    /* What the secondary keeps. */
    int64_t clean_s;        /* every earlier change is there */
    int64_t released_s;     /* the allows_deletes_s that has been acted on */
    uint64_t primary_epoch; /* 1 + its epoch when all sets were last read; 0: unknown */
    uint32_t held_loss;     /* loss_id of the last emptied set that began a hold; or 0 */
    uint32_t omitted;       /* the flags of settings.keeps under which its files were copied */
    bool holds_deletes, doubts_data;
    bool is_secondary_open;
    bool was_secondary_promoted;
    bool has_committed; /* a round has ended or held deletes; bookmarks do not count */

    enum sync_phase phase;
    struct job crawl;        /* the running comparison */
    struct pacer pacer;      /* of that */
    char why[FEED_WHY_SIZE]; /* some changes cannot be read; or "" */
    int64_t committed_s;
    uint64_t bookmarked_ns; /* when the bookmark was made or loaded */
    bool must_commit;       /* also an idle round has the secondary confirm what it has */
    uint64_t compared_ns;   /* when the last comparison ended */
    bool keeps_parked;      /* the staging directory has what must wait for a later round */
    struct removals removals;
    struct map deferred;    /* struct tree_entry: the gfid that is to lose this name */
    unsigned postponements; /* of those, in a row, because files have vanished */

    /* Of a round. */
    struct first_crawl first;
    struct map names;    /* struct tree_entry: enum name_flags */
    struct map work;     /* gfid: struct work */
    struct map busy;     /* gfids that a job is copying, and names that one is delivering */
    struct map copied;   /* gfids whose data it has changed; only in SYNC_CURRENT */
    struct map vanished; /* gfids that were deleted before their data was sent */
    struct map walk;     /* directories to be compared */
    struct map doomed;   /* names that go after all others have been placed */
    struct pins pins;
    pthread_mutex_t busy_mutex;
    struct fcond idle;
    struct budget jobs, bytes;
    bool has_staged, has_walked, has_worked, needs_comparison, may_delete_unrecorded;
    bool defers_removals, has_postponed;
    bool overwrites;    /* what only the secondary has is given up, so nothing is held */
    bool lacks_space;   /* a file did not fit on the secondary */
    bool lacks_records; /* it does not know what has changed, so blocks may be missing unnoticed */
    bool may_be_ahead;  /* the secondary may have changes that a rollback has undone */
    enum gap gap;
    uint64_t epoch; /* of the primary, when it began */
    int error;      /* that ends the round */
};

/* saved: from sync_save, or NULL. */
void sync_init(struct sync *sync, const json_t *saved);
void sync_fini(struct sync *sync);
/* NULL: no memory. */
json_t *sync_save(const struct sync *sync);
/* Greets the agent on a new link. */
must_check int sync_connect(struct sync *sync);
must_check int sync_ping(struct sync *sync);
/* Returns 1 if there is something to save. -ECONNRESET, -ESHUTDOWN: the link is of no more use. */
must_check int sync_round(struct sync *sync);

/* Makes the secondary equal where sync->names, sync->work and sync->walk point, and destroys what
 * only it has there. Failures are tried again a few times, and then stay listed. */
must_check int sync_overwrite(struct sync *sync);
/* Commits that the secondary has every change up to that position and time. */
must_check int sync_rebase(struct sync *sync, json_t *position, int64_t time_s);

/* --- between its files ------------------------------------------------------------------------ */

/* What is known to be due for an inode. */
struct work {
    struct extents extents;
    bool gets_name;   /* afterwards, so it must be complete */
    bool must_fit;    /* it is not sent unless the secondary reports enough free space */
    bool is_due;      /* false: there was no entry */
    bool is_doubtful; /* compare all its data */
};

enum name_flags {
    NAME_IS_COMPARED = 1, /* nothing is known about its inode and what is below it */
    NAME_IS_DOUBTFUL = 2, /* compare all its data */
    NAME_ONLY_REMOVES = 4,
    NAME_IS_DOOMED = 8,      /* no other job runs, and what was below it has been dealt with */
    NAME_IS_HEALED = 16,     /* its inode may have been parked while changes below it were read */
    NAME_IS_IN_THE_WAY = 32, /* its removal is not deferred */
};

/* sync.c */
/* From now on the secondary deletes nothing, until the administrator allows it. */
must_check int sync_hold(struct sync *sync);
/* Runs the jobs of sync->work, which may add further ones. */
void inodes_run(struct sync *sync);

/* sync_first.c */
/* After HELLO: sets has_committed, and drops a bookmark that is not for this secondary. */
void first_crawl_connect(struct sync *sync) nowait;
/* Pushes the directories with which a comparison begins: the root, or those of the bookmark. */
void first_crawl_begin(struct sync *sync, const struct feed *feed);
bool bookmark_is_due(const struct sync *sync) nowait;
/* Count what a walk compares. */
void crawl_count_name(struct sync *sync) nowait;
void crawl_count_directory(struct sync *sync) nowait;
/* During a comparison: yields to the primary's applications before so many bytes of work. */
void crawl_pace(struct sync *sync, uint64_t bytes);
/* {names, left-s}, or NULL outside the first crawl. */
json_t *first_crawl_show(const struct sync *sync) nowait;

/* sync_work.c */
/* Finds the paths of the failures that are shown. No job may be running. */
void sync_failures_name(struct sync *sync);
/* Puts it on the list if ret is an error, and otherwise takes it off. name: "" for an inode. */
void sync_note(struct sync *sync, const gfid_t *parent, const char *name, int ret) nowait;
/* Whether that inode is listed as a failure, or may not have fitted on the list. */
bool has_failed(const struct sync *sync, const gfid_t *gfid) nowait;
/* Whether that name has failed, and is not tried (again) in this round. */
bool awaits_retry(const struct sync *sync, const struct tree_entry *entry) nowait;
/* Whether that name keeps failing for lack of space. */
bool is_too_large(const struct sync *sync, const struct tree_entry *entry) nowait;
/* The inode's attributes are to be copied before the round ends. */
struct work *sync_touch(struct sync *sync, const gfid_t *gfid) nowait;
/* Takes the inode's entry out of sync->work. */
struct work work_take(struct sync *sync, const gfid_t *gfid) nowait;
void name_add(struct sync *sync, const struct tree_entry *entry, unsigned flags) nowait;
/* Makes work of the failures that are due, or of all. */
void failures_retry(struct sync *sync, bool takes_all) nowait;
/* The next round tries them all. */
void failures_hurry(struct sync *sync) nowait;
bool has_failed_names(const struct sync *sync) nowait;

/* sync_pins.c */
must_check int pin_take(struct sync *sync, struct pin *pin, const struct iatt *stat);
void pin_release(struct sync *sync, struct pin *pin);
/* In between, the largest pins are released while the primary is short of space. */
void pins_watch_begin(struct sync *sync);
void pins_watch_end(struct sync *sync);

/* sync_records.c */
must_check int records_read(struct sync *sync, struct feed *feed);
/* Reads all records from a position to another, or with NULL to the present. -ENODATA: some are
 * lost, or there are too many. -EHOSTDOWN: some cannot be read now. */
must_check int records_read_all(struct sync *sync, const json_t *from, const json_t *to);
/* Turns the work for blocks into work for their sharded files. */
void blocks_resolve(struct sync *sync);

/* sync_compare.c */
bool comparison_is_due(const struct sync *sync, const struct feed *feed) nowait;
must_check int comparison_begin(struct sync *sync, struct feed *feed);
/* The latest allow-deletes releases no further hold. */
void release_spend(struct sync *sync) nowait;

/* sync_deletes.c */
void removals_note(struct removals *removals, const struct journal_record *record) nowait;
void removals_clear(struct removals *removals) nowait;
/* For an inode that the primary lacks. Afterwards it may be destroyed unless deletes are held. */
must_check int deletion_check(struct sync *sync, const gfid_t *gfid, bool is_replaced);
/* Looks whether the journals have lost records since the round began. */
must_check int journals_confirm(struct sync *sync);
/* The same for a block of a sharded file. */
must_check int block_removal_check(struct sync *sync, const gfid_t *file, uint64_t number);

/* sync_deferred.c */
/* false: the name is to be removed at once. */
bool removal_defer(struct sync *sync, const struct tree_entry *entry, const gfid_t *gfid) nowait;
void vanished_note(struct sync *sync, const gfid_t *gfid) nowait;
/* After the round's data: removes the deferred names. false: they wait for the next round. */
bool deferred_run(struct sync *sync, const struct feed *feed);

/* sync_failback.c */
/* These hold deletes if the secondary's file may have changes that it never sent. */
must_check int failback_check_delete(struct sync *sync, const gfid_t *gfid);
/* stat: the primary's. -EPERM: the data must stay as it is. 1: it was compared, and is the same. */
must_check int failback_check_write(struct sync *sync, const struct iatt *stat);
/* tree_stat, but -ENOENT for what a promoted primary has only in its staging directory. */
must_check int failback_stat(struct sync *sync, const gfid_t *gfid, struct iatt *ret_stat);

/* sync_times.c */
/* Whether a comparison reads the file because of its ctime. */
bool is_recently_changed(const struct sync *sync, const struct iatt *stat) nowait;
/* Before a comparison: adds them to the work, or sets doubts_data. */
must_check int hidden_writes_find(struct sync *sync, bool has_other_bricks);

/* sync_state.c. Loading failures adds them. */
void sync_load(struct sync *sync, const json_t *saved);
json_t *sync_failures_save(const struct sync *sync);
void sync_failures_load(struct sync *sync, const json_t *saved);

/* sync_names.c */
/* 1: its removal is deferred. */
must_check int name_sync(struct sync *sync, const struct tree_entry *entry, unsigned flags);
/* Gives an inode that the primary has its names on the secondary. -ENOENT: it is gone.
 * -EALREADY: they have failed, and wait for their retry. */
must_check int names_place(struct sync *sync, const struct iatt *stat);
must_check int staging_clear(struct sync *sync);
/* Calls fn for each name in a directory of the secondary. */
typedef void secondary_name_fn(void *arg, const char *name);
must_check int secondary_list(struct sync *sync, const gfid_t *dir, secondary_name_fn *fn,
                              void *arg);

/* sync_data.c. remote: the secondary's reply about the inode, or NULL. -ESTALE, only with
 * gets_name: the primary's file is gone, and the secondary's may be incomplete. */
must_check int inode_sync(struct sync *sync, const gfid_t *gfid, const struct work *work,
                          const struct geo_message *remote);
/* One job at a time for a key of sync->busy, a name before an inode. Returns whether it waited. */
bool sync_claim(struct sync *sync, const void *key, size_t bytes);
void sync_release(struct sync *sync, const void *key, size_t bytes);
/* 1: the secondary's file, which has the same size, has other data. Changes nothing. */
must_check int file_differs(struct sync *sync, const struct iatt *stat);
/* A snapshot can have a file whose only name an unfinished rename has given to another. */
bool inode_is_displaced(struct sync *sync, const struct iatt *stat);
/* From the primary, or into a translator's own directory. Not a reason to delete it. */
bool inode_is_gone(struct sync *sync, const gfid_t *gfid);

/* sync_shards.c. Both hold deletes and return -EPERM if the secondary may have the only copy of a
 * block. The first is for a file that is about to be copied. 1: its writes need the second. */
must_check int image_judge(struct sync *sync, const struct iatt *stat, uint64_t remote_size,
                           bool *is_doubtful);
/* data: what is to replace that range; NULL for a hole. */
must_check int erasure_check(struct sync *sync, struct fd *fd, struct extent range,
                             const uint8_t *data);
/* Advances *offset to the secondary's next data, or to the end. */
must_check int secondary_data_find(struct sync *sync, const gfid_t *file, uint64_t *offset,
                                   uint64_t end);
/* 1: that volume has it. */
must_check int block_exists(struct graph *graph, const gfid_t *file, uint64_t number);
bool may_have_blocks(const struct sync *sync, const struct iatt *stat, uint64_t remote_size) nowait;

/* sync_walk.c */
void walk_push(struct sync *sync, const gfid_t *dir) nowait;
/* The name comes up again at the end of the walk. dir: is emptied before that; or NULL. */
void walk_doom(struct sync *sync, const struct tree_entry *entry, const gfid_t *dir) nowait;
void walk_run(struct sync *sync);

/* Jobs that run side by side, within the round's limit. */
struct jobs {
    struct sync *sync;
    struct fgroup group;
};
void jobs_init(struct jobs *jobs, struct sync *sync) nowait;
/* name: "" for the inode, with its entry of sync->work. */
void jobs_add(struct jobs *jobs, const gfid_t *parent, const char *name, unsigned flags);
void jobs_finish(struct jobs *jobs);
