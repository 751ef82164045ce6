/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One pass over the journals of all bricks of a volume, from a position to the present.
 *
 *     ret = feed_open(graph, position, &feed);
 *     ret = feed_read(feed, note, arg);
 *     if (feed_judge(feed, why) == FEED_COMPLETE)
 *         ... act on the records, and then store feed_position(feed)
 *
 * A position is a JSON object with a cursor for each brick (docs/spec/mortar-journal.md). */
#pragma once

#include <jansson.h>

#include "fop/journal.h"
#include "graph/xlator.h"

enum {
    FEED_WHY_SIZE = 512
};

enum feed_verdict {
    FEED_COMPLETE,    /* every acknowledged change is in the records */
    FEED_UNREACHABLE, /* the rest is on bricks that cannot be read now */
    FEED_LOST,        /* some records are gone */
};

struct feed_brick {
    char *name, *label;    /* of its translator, and HOST:/path */
    unsigned set;          /* the index of its set's first brick */
    unsigned needed;       /* so many bricks of the set have seen every change between them */
    unsigned data_bricks;  /* its files are fragments, each so many times shorter; or 1 */
    int error;             /* it cannot be read */
    bool is_lost;          /* its cursor is unknown or invalid, and is now `end` */
    bool was_emptied;      /* and it has started again without files */
    bool is_behind;        /* the previous pass did not read it to the end */
    bool is_new;           /* to the volume, and not reached yet */
    bool has_joined;       /* since the position, so it has not seen all changes of its set */
    bool was_unfilled;     /* it has been without a vote at some time since the position */
    bool is_whole;         /* it was empty at `first` */
    bool was_accepted;     /* at `first`, so its set may have gone back */
    bool is_original;      /* and had never run before */
    int64_t renewed_epoch; /* mgmt/config/topology.h */
    uint64_t since_ns;
    int64_t started_ns;     /* of its process; or 0 */
    int64_t known_start_ns; /* the one that the position has; or 0 */
    struct journal_cursor first, cursor, end;
    struct journal_cursor copied; /* the reader's copy may show the records up to it; or null */
    bool is_copied;               /* or all of them */
    struct graph *graph;
};

struct feed {
    struct feed_brick *bricks;
    unsigned count;
    int64_t epoch, departed_s; /* mgmt/config/topology.h */
    char *bequests;            /* likewise; or NULL */
    int64_t bricks_epoch;      /* the latest that may have begun with a change of bricks */
    bool has_lost_bricks;      /* some have left the volume with their records */
    /* All bricks of some set have restarted since the position, so their disks may have been rolled
     * back to any point after it. Later positions keep this until feed_skip. */
    bool has_restarted_set;
    bool has_restarted_leaver; /* that may hold for a set that has left */
    uint64_t from_ns, to_ns;
};

/* Closes the interval on every brick. With a NULL position, all cursors count as lost. */
must_check int feed_open(struct graph *graph, const json_t *position, struct feed **ret_feed);
/* The same for the records of a span of wall-clock time. */
must_check int feed_open_span(struct graph *graph, uint64_t from_ns, uint64_t to_ns,
                              struct feed **ret_feed);
void feed_free(struct feed *feed) nowait;
AUTO_DEFINE(feed, feed_free)

/* The position of the journals' present ends; owned. -EHOSTDOWN: too few of them reply. */
must_check int feed_tell(struct graph *graph, char why[FEED_WHY_SIZE], json_t **ret_position);
/* Before reading: makes the feed end at a position from feed_tell that is not before its start. */
void feed_limit(struct feed *feed, const json_t *end) nowait;

/* A positive result pauses the reading of that brick soon. brick: an index. */
typedef int feed_fn(void *arg, unsigned brick, const struct journal_record *record);
/* Reads one brick after the other. It fails only if fn does. */
must_check int feed_read(struct feed *feed, feed_fn *fn, void *arg);
/* Whether a brick that can be read has further records. */
bool feed_has_more(const struct feed *feed) nowait;
enum feed_verdict feed_judge(const struct feed *feed, char why[FEED_WHY_SIZE]) nowait;
/* Moves all cursors to the end, for a reader that is about to look at every file. Afterwards the
 * verdict tells whether the position can be used. */
void feed_skip(struct feed *feed) nowait;
/* The same for a reader that needs no journal: whether enough bricks of each set reply. */
enum feed_verdict feed_judge_presence(struct feed *feed, char why[FEED_WHY_SIZE]) nowait;
/* For a reader that has copied files after it took the position. Notes there that the copy may show
 * the changes up to the end of a later feed; with NULL, up to the next reading. */
must_check int position_note_copy(json_t *position, const struct feed *later) nowait;
/* NULL: no memory. */
json_t *feed_position(const struct feed *feed) nowait;
