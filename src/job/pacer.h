/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Makes the background work of one daemon yield to applications (docs/spec/mortar-heal.md).
 * The work runs in slices. After each, all its fibers pause for as long as the bricks' load calls
 * for, within the options background-rate-min and background-rate-max.
 *
 *     if (pacer_is_yielding(pacer))
 *         ...                      // sync what was copied, so that the slice has the disk's time
 *     pacer_pause(pacer, &(struct pace){ .owner = xl, .sets = { xl }, .bytes = bytes });
 *
 * Call it without any lock for which an application could wait, and with sets inside the gate. */
#pragma once

#include "core/env.h"
#include "core/map.h"
#include "graph/graph.h"

/* A brick measures its busy time for so long after each question. */
#define BUSY_TIME_TERM_NS (10 * NS_PER_S)
#define BUSY_TIME_REQUEST "busy-time" /* to protocol/server, from its own process */

struct job;

#define PACER_RATE_MIN_OPTION "background-rate-min"
#define PACER_RATE_MAX_OPTION "background-rate-max"
#define PACER_RATE_MIN_DEFAULT "8MB"

enum {
    PACER_SETS_MAX = 2,
    PACER_ENTRY_BYTES = 256 * 1024, /* a name or a small file counts as so much */
};

struct pacer {
    pthread_mutex_t mutex;        /* over the rest */
    uint64_t slice_ns, resume_ns; /* when the slice began, and when the next one does */
    uint64_t worked_ns;           /* when the latest piece of work ended */
    uint64_t bytes;               /* of the slice */
    bool is_urgent;               /* some of its work was */
    uint64_t rate_min, rate_max;
    unsigned load; /* of the busiest brick, in thousandths of the time */
    bool is_sampling;
    uint64_t sampled_ns, loaded_ns; /* of the latest sample, and of the latest that showed load */
    uint64_t samples;               /* since the work began */
    struct map bricks;              /* the latest sample of each, by its name */
};

/* A piece of work that has just ended. */
struct pace {
    const struct xlator *owner;          /* has the options */
    struct xlator *sets[PACER_SETS_MAX]; /* the bricks below them did the work; may be NULL */
    uint64_t bytes;
    bool is_urgent;              /* it keeps at least half of the time */
    bool (*must_end)(void *arg); /* ends the pause */
    void *arg;
    bool is_in_brick;       /* in place of sets: the load is that of the owner's own brick */
    unsigned share_percent; /* if not 0, it works this share of the time, whatever the load */
    struct job *job;        /* shows whether it yields; may be NULL */

    /* Without an owner: its options, and one brick's reply to BUSY_TIME_REQUEST or -1. */
    uint64_t (*rate)(void *arg, const char *option);
    int64_t (*busy_ns)(void *arg);
};

void pacer_init(struct pacer *pacer) nowait;
void pacer_fini(struct pacer *pacer) nowait;
/* The time since the last piece of work was not work. */
void pacer_restart(struct pacer *pacer) nowait;
/* Whether work is going on, and applications use the bricks. */
bool pacer_is_yielding(struct pacer *pacer) nowait;
/* Whether they are known not to. That takes one slice of work to find out. */
bool pacer_may_hurry(struct pacer *pacer) nowait;
void pacer_pause(struct pacer *pacer, const struct pace *pace);
