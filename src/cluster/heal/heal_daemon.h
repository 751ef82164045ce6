/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The lasting state of self-heal: its background fiber, its crawls, and their progress. */
#pragma once

#include <jansson.h>

#include "cluster/heal/heal_disputes.h"
#include "cluster/heal/heal_job.h"
#include "cluster/heal/heal_scope.h"
#include "job/pacer.h"

enum {
    CRAWLS_KEPT = 10,
    FAILURES_KEPT = 100
};

struct crawl_record {
    int64_t start_s, end_s; /* wall clock; end_s is 0 while it runs */
    bool is_full, heals_ancestry;
    bool lacks_source; /* only a disconnected brick has the current copy of something */
    uint64_t found, healed, split, failed;
    uint64_t busy, missing; /* another healer has them; their parent is not healed yet */
};

struct heal_failure {
    gfid_t gfid;
    int error;
};

struct heal_failures {
    unsigned count;
    struct heal_failure list[FAILURES_KEPT];
};

/* Of the entries in one brick's index. */
struct heal_progress {
    _Atomic uint64_t bytes, healed; /* since the healer was created */
    struct heal_scopes scopes;      /* likewise */
    _Atomic unsigned healing;       /* at this moment */
    _Atomic int fill_error;         /* the latest that was logged */
    /* The rest is protected by the healer's mutex. */
    uint64_t streak_start_ns, streak_healed; /* since the last crawl that achieved nothing */
    uint64_t streak_start_bytes;
    uint64_t fill_start_ns, fill_start_bytes; /* what it lacked when it was first seen unfilled */
    struct crawl_record running, latest, history[CRAWLS_KEPT];
    unsigned history_count;
    struct heal_failures failing, failed; /* in the running crawl, and in the latest */
};

/* A large file that is being copied. */
struct heal_transfer {
    LIST_ENTRY(heal_transfer) link;
    const struct heal *heal;
    uint64_t size, start_ns;
    _Atomic uint64_t done;
};

/* One of glusterd's requests. root is a job on the root directory. */
struct heal_request {
    const char *what;
    int (*serve)(struct heal *root, const json_t *request, json_t *answer);
};

/* What only the translator knows: its marks, and how to heal by them. */
struct heal_ops {
    size_t job_bytes;      /* of its struct that begins with struct heal */
    bool lists_lost_locks; /* a burst whose lock is missing on a brick counts as pending */
    bool heals_partially;  /* among a majority of the bricks */
    bool heals_nameless;   /* deleted files that are still open */
    /* With heals_nameless: called instead of a heal if some bricks lack such a file. */
    int (*abandon_nameless)(struct heal *heal);
    /* Optional: fills in the rest of a new job. parent may be NULL. */
    void (*job_init)(struct heal *heal, const struct heal *parent);
    /* For heal_inspect: a copy of xdata that asks for the marks too, and their evaluation. */
    struct dict *(*request_marks)(const struct heal *heal, const struct dict *xdata);
    void (*read_marks)(struct heal *heal);
    /* Whether the xattr is one of the marks, which are not copied. */
    bool (*is_mark)(const struct heal *heal, const char *key);

    /* Of the latest inspection. None of these waits. */
    bool (*is_needed)(const struct heal *heal);
    bool (*accuses)(const struct heal *heal, unsigned brick);  /* it shows another to be stale */
    bool (*is_dirty)(const struct heal *heal, unsigned brick); /* it has an unfinished change */
    bool (*may_be_running)(const struct heal *heal);           /* open bursts explain the marks */
    bool (*lacks_source)(const struct heal *heal);     /* unreadable until a brick returns */
    bool (*lacks_redundancy)(const struct heal *heal); /* it needs all its current bricks */
    /* Whether it cannot be healed without an administrator. May send requests. */
    bool (*is_split)(struct heal *heal, unsigned brick);

    /* Heals an inspected inode. 1: it has healed something. -ENOENT: a brick lacks the inode. */
    int (*run)(struct heal *heal);
    /* Locks and heals one name of a directory. */
    int (*run_name)(struct heal *dir, const char *name);
    /* Makes the bricks drop the inode from their indexes if it has no marks. */
    int (*refresh_index)(struct heal *heal, brick_set set);
    const struct heal_request *requests; /* beyond the common ones; ends with a null `what` */

    /* The rest is optional. Called before a brick's crawl, and after those of a complete set. The
     * second returns whether work is left. */
    void (*before_crawl)(struct heal *root, unsigned brick);
    bool (*after_sweep)(struct healer *healer);
    /* Advances the bricks that have no vote, and returns their number. */
    unsigned (*fill)(struct healer *healer);
    json_t *(*report_fill)(struct heal *root, unsigned brick); /* NULL for a brick with a vote */
    /* In place of standings: the bricks that lack everything, although no index says so yet. */
    brick_set (*find_blank)(struct cluster *cluster);
    /* Adds a better "reason" to the report of an inode that is stuck. */
    void (*explain)(struct heal *heal, unsigned brick, json_t *file);
    /* For a parked inode that has a name on no brick. 0: it was deleted, and the placement lock is
     * still held. 1: it has a name again. After an error it must stay. */
    int (*rescue)(struct heal_lock *placement);
};

struct heal_rest {
    _Atomic bool is_resting;
    _Atomic uint64_t busy_ns; /* the latest sign of work */
    _Atomic brick_set own;    /* as of the latest sweep */
    uint64_t ask_all_ns;
    unsigned long long jobs; /* the healer's count when all bricks were asked */
};

struct healer {
    struct xlator *xl;
    struct cluster *cluster;
    const struct heal_ops *ops;
    struct inode *root;
    uint64_t created_ns;
    _Atomic unsigned long long jobs;
    _Atomic unsigned long long repairs; /* of spans with bad blocks */
    _Atomic unsigned running_jobs;
    _Atomic bool is_stopping;
    struct heal_rest rest;
    struct pacer pacer;
    _Atomic uint64_t unpaced_bytes;
    struct heal_progress progress[CLUSTER_BRICKS_MAX];

    pthread_mutex_t mutex; /* protects the rest */
    struct fcond changed;
    unsigned fibers;
    bool is_woken, is_filler_woken, wants_full, is_comparing;
    LIST_HEAD(, heal_transfer) transfers;
    unsigned transfer_count;
    struct heal_disputes disputes;
};

/* --- heal_daemon.c ---------------------------------------------------------------------------- */

must_check int healer_new(struct cluster *cluster, struct healer **ret_healer);
void healer_free(struct healer *healer); /* accepts NULL */
must_check int healer_start(struct healer *healer);
/* Interrupts background heals and waits for them. */
void healer_stop(struct healer *healer);
/* The options have changed, or a child has come up. */
void healer_wake(struct healer *healer) nowait;
/* For xlator_type.ask. */
must_check int healer_ask(struct healer *healer, const char *what, const struct json_t *request,
                          struct json_t *answer);
/* One pass over the index of every connected brick; call it from outside the gate. Returns the
 * number of entries that it found, so 0 means that nothing was pending. */
must_check int heal_sweep(struct healer *healer);
/* The connected bricks whose indexes this daemon crawls. */
brick_set heal_own_bricks(struct heal *root);
void healer_request_full(struct healer *healer) nowait;

/* --- heal_rest.c ------------------------------------------------------------------------------ */

/* Begins or continues a rest, if the bricks agree. Call it from outside the gate. */
bool heal_rest_poll(struct healer *healer);
/* There is work, so the next rest has to wait too. */
void heal_rest_end(struct healer *healer) nowait;

/* --- heal_crawl.c ----------------------------------------------------------------------------- */

#define INDEX_PENDING "glusterfs.xattrop_index_gfid"
#define INDEX_DIRTY "glusterfs.xattrop_dirty_gfid"

enum crawl_stage {
    CRAWL_ROOT,
    CRAWL_SHORTLIST, /* in place of the next one, if the brick can tell */
    CRAWL_PENDING,
    CRAWL_DIRTY,
    CRAWL_END
};

/* Where a crawl of the indexes goes on. All zero: at its beginning. */
struct crawl_position {
    enum crawl_stage stage;
    uint64_t offset;
    gfid_t gfid;          /* of the index at that offset, or the next one of the shortlist */
    bool has_all_pending; /* it has passed the whole of that index */
};

struct crawl {
    struct healer *healer;
    unsigned brick;
    /* Called in parallel, inside the gate, with each inspected inode that needs healing. */
    void (*visit)(struct crawl *crawl, struct heal *heal, int inspected);
    /* For a suspect brick: a view with only that member. A tree crawl then visits every inode. */
    const struct cluster_view *only;
    int error;           /* visit may set it to end the crawl */
    bool prunes;         /* remove index entries that are out of date */
    bool compares_root;  /* visit the root with is_full set, to notice an emptied brick */
    bool visits_busy;    /* also visit what only a running transaction has marked */
    bool heals_ancestry; /* create missing inodes by their path */
    bool is_listing;     /* it reports, and heals nothing */
    bool expects_busy;   /* most index entries are likely to be of running transactions */
    bool samples_dirty;  /* leave the dirty index once many entries have been such, or removed */
    bool visits_twice;   /* crawl_stage: also the dirty entries that the pending index has */
    brick_set ignored;   /* pending entries that blame only these bricks may be left out */
    /* With this, the crawl begins there, and pauses once until_ns has passed. */
    struct crawl_position *position;
    uint64_t until_ns;
    bool is_satisfied; /* visit may set it to end the listing of an index */
    uint64_t passed;   /* counts the entries of indexes, without the root */
};
/* All are called from outside the gate. */
must_check int crawl_index(struct crawl *crawl);
/* One stage of that, but not the shortlist. */
must_check int crawl_stage(struct crawl *crawl, enum crawl_stage stage);
/* As if the brick's pending index had these entries. */
must_check int crawl_gfids(struct crawl *crawl, const gfid_t *gfids, size_t count);
must_check int crawl_tree(struct crawl *crawl);

/* --- heal_pace.c: only the daemon's work is paced. Hold no lock for which a client could wait - */

/* After an entry of an index, or so many names. */
void heal_pace_entries(struct heal *heal, unsigned count);
/* After a part of a large file. */
must_check int heal_pace_data(struct heal *heal, brick_set sinks);
/* A brick has read or written so many bytes of such a file. This one may be called under locks. */
void heal_pace_count(struct heal *heal, uint64_t bytes) nowait;
/* Whether no application uses the bricks. Otherwise the work should come in small pieces. */
bool heal_may_hurry(const struct heal *heal) nowait;

/* --- heal_shortlist.c ------------------------------------------------------------------------- */

struct shortlist {
    gfid_t *gfids; /* sorted */
    size_t count;
};
void shortlist_fini(struct shortlist *list) nowait;
#define SHORTLIST __attribute__((cleanup(shortlist_fini))) struct shortlist
/* Adds the brick's pending entries that may blame a brick outside `ignored`. Without with_unknown,
 * a dispersed brick leaves out those that may blame any, but are not outdated. After an error the
 * whole index has to be listed. */
must_check int shortlist_fetch(struct heal *root, unsigned brick, brick_set ignored,
                               bool with_unknown, struct shortlist *list);
/* The position of the first gfid that is not below this one. */
size_t shortlist_find(const struct shortlist *list, const gfid_t *gfid) nowait;
bool shortlist_has(const struct shortlist *list, const gfid_t *gfid) nowait;

/* --- heal_summary.c --------------------------------------------------------------------------- */

/* Counts a long backlog without inspecting it. -EAGAIN: it is short, or cannot be counted so. */
must_check int heal_summarize(struct heal *root, unsigned brick, json_t *answer);

/* --- heal_progress.c -------------------------------------------------------------------------- */

void heal_progress_begin(const struct crawl *crawl, bool is_full) nowait;
void heal_progress_count(const struct heal *heal, int result) nowait;
void heal_progress_lack_source(struct healer *healer, unsigned brick) nowait;
/* Routine crawls that healed nothing stay out of the statistics. */
struct crawl_record heal_progress_end(struct healer *healer, unsigned brick, bool is_routine)
    nowait;
/* Waits while too many large files are being copied. */
void heal_transfer_begin(struct heal_transfer *transfer);
/* If applications have become busy since, only the oldest transfer goes on. */
void heal_transfer_await_turn(const struct heal *heal);
void heal_transfer_end(struct heal_transfer *transfer) nowait;
/* Notes how much the bricks without a vote lack, for estimates. */
void heal_progress_note_filling(struct heal *root);
/* One brick's figures (docs/management.md). */
json_t *heal_progress_report(struct heal *root, unsigned brick, bool with_paths);
/* Why a heal failed, for an administrator. */
const char *heal_reason(int error) nowait;
/* {"gfid": ..., "path": ...} */
json_t *heal_describe(struct heal *heal, unsigned brick);

/* For the request "heal-rates". It asks no brick, so it is quick however busy they are. */
must_check int healer_report_rates(struct healer *healer, json_t *answer);

/* --- heal_control.c: for the translator's own requests ---------------------------------------- */

struct heal_listing {
    struct crawl crawl;
    const json_t *request;
    json_t *answer;
    json_int_t bytes_left; /* entries beyond this are only counted */
    brick_set leaving;
    bool has_root;
};

/* "" if it is missing. */
const char *heal_request_text(const json_t *request, const char *key) nowait;
/* A set of one, or empty if the brick belongs to another set. */
brick_set heal_brick_by_id(const struct heal *root, const char *id) nowait;
/* The bricks that the request lists under "leaving". */
brick_set heal_leaving(const struct heal *root, const json_t *request) nowait;
typedef void heal_visit_fn(struct crawl *crawl, struct heal *heal, int inspected);
/* Crawls the index of the request's brick. visit's crawl is that of a struct heal_listing. If the
 * request has a "cursor", it pauses after a few seconds, and the answer has the next one. */
must_check int heal_listing_run(struct heal *root, const json_t *request, json_t *answer,
                                heal_visit_fn *visit);
/* The same for several bricks, until a "last-copy" is listed. `ignored` is that of the crawl. */
must_check int heal_listing_search(struct heal *root, const json_t *request, json_t *answer,
                                   brick_set bricks, brick_set ignored, heal_visit_fn *visit);
void heal_listing_add(struct heal_listing *listing, struct heal *heal, const char *state);
/* For each brick whose latest crawl only failed: the error, and some of the files. */
must_check int heal_serve_stalled(struct heal *root, const json_t *request, json_t *answer);
