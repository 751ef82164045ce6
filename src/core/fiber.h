/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Fibers: straight-line code that waits without holding a thread; lanes: the threads they run on.
 *
 *     fiber_start("reader", reader, conn);     // runs reader(conn) on this lane, soon
 *     fiber_park("reply");  ...  fiber_wake(f) // from any fiber, lane, worker or native thread
 *
 * A fiber never changes its lane (DESIGN section 3). */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "core/auto.h"

struct fiber;
struct lane;
typedef void fiber_fn(void *arg);

enum {
    FIBER_STACK_BYTES = 64 * 1024, /* four times that under a sanitizer */
    LANES_MAX = 64,
};

/* The fiber that runs, or NULL on a worker or native thread. */
struct fiber *fiber_self(void) nowait;
/* Who waits here and is to be woken: the fiber that runs, or what stands for this thread. Parking
 * blocks the thread then. */
struct fiber *fiber_here(void) nowait;
const char *fiber_name(const struct fiber *fiber) nowait;
/* Starts fn(arg) on this lane. name: static. -ENOMEM: no stack (limit reached). */
must_check int fiber_start(const char *name, fiber_fn *fn, void *arg) nowait;
/* The same on another lane, from anywhere. */
must_check int fiber_start_on(struct lane *lane, const char *name, fiber_fn *fn, void *arg) nowait;
/* Parks until fiber_wake. A wake that comes first is remembered (one); two abort. `why` is static
 * and shows in dumps. Aborts when a HOLD mutex is held. */
void fiber_park(const char *why);
/* Parks until woken (0) or env's clock reaches until_ns (-ETIMEDOUT). After a time-out the caller
 * must make sure that nobody wakes it any more (take itself off the list first). */
must_check int fiber_park_until(const char *why, uint64_t until_ns);
void fiber_wake(struct fiber *fiber) nowait;
/* Lets others run first: fibers, or threads. */
void fiber_yield(void);
/* Names this turn of this lane's loop: as long as it stays, nothing new has come from outside.
 * 0: on no lane. */
uint64_t fiber_turn(void) nowait;

/* Fibers alive now, for dumps. */
uint64_t fiber_count(void) nowait;
/* For daemons: a fiber that runs off its stack is named on stderr before the process dies. */
void fiber_install_overflow_handler(void);

/* Lane 0 is the thread that calls lanes_run; others are made by lanes_grow. */
struct lane *lane_self(void) nowait;
struct lane *lane_get(unsigned index) nowait;
unsigned lane_index(const struct lane *lane) nowait;
unsigned lanes_count(void) nowait;
/* How busy it was in its latest 100 ms, in percent. Always 0 in the simulator. */
unsigned lane_load(const struct lane *lane) nowait;
/* The calling lane expects an event within that time, and may poll for it instead of sleeping.
 * Waking a sleeping CPU can cost more than the event's own work. No effect in the simulator. */
void lane_expect_event(uint64_t within_ns) nowait;
/* The same for a read, with its own budget: a slow disk does not end polling for requests. */
void lane_expect_read(uint64_t within_ns) nowait;
/* Makes sure that there are at least n lanes (capped at LANES_MAX); returns how many there are. */
unsigned lanes_grow(unsigned n) nowait;
/* One for each processor that we may use, at most 4: more rarely pay. */
unsigned lanes_default(void) nowait;
/* Runs main_fn(arg) as the first fiber on the calling thread and returns its loop when
 * lanes_stop was called (all other lanes joined; fibers still parked are abandoned). */
must_check int lanes_run(fiber_fn *main_fn, void *arg);
void lanes_stop(void) nowait;

/* fork(2) in a program that is not ours: pthread_atfork's three. The child has no lanes, fibers or
 * workers of its parent's, and may begin anew; what they had is lost to it. */
void core_fork_before(void) nowait;
void core_fork_parent(void) nowait;
void core_fork_child(void) nowait;

struct lane_stats {           /* sums over all lanes */
    uint64_t turns, switches; /* of loops; from loops into fibers */
    uint64_t aways;           /* times that a lane did not look at its events for over 10 ms */
};
void lanes_get_stats(struct lane_stats *ret_stats) nowait;

/* A thread that gets no signals; to be joined. */
enum { LANE_THREAD_STACK_BYTES = 512 * 1024 }; /* untouched pages cost nothing */
must_check int lane_thread_create(pthread_t *ret_thread, const char *name, size_t stack_size,
                                  void *(*fn)(void *), void *arg);

/* Parks the fiber and runs fn(arg) on a worker thread, where env_ calls act directly and block.
 * Called on a worker or native thread, runs it in place. */
struct pool;
must_check int pool_new(const char *name, unsigned threads, struct pool **ret_pool);
void pool_free(struct pool *pool);
void pool_resize(struct pool *pool, unsigned threads) nowait;
struct pool *pool_default(void) nowait; /* 16 threads at most, started on demand */
/* As many for the bytes of files: who writes more than the disk takes waits here for it, and does
 * not hold up names. */
struct pool *pool_data(void) nowait;
/* For small writes that may have to wait for the disk: not behind everybody's large ones. */
struct pool *pool_small(void) nowait;
/* For closes that write out or free blocks, for as long as the disk takes. */
struct pool *pool_closing(void) nowait;
/* For questions to the host's name service (hosts, users): one that does not answer holds a thread
 * for half a minute. */
struct pool *pool_names(void) nowait;
typedef void hop_fn(void *arg);
void hop(struct pool *pool, hop_fn *fn, void *arg);
/* After rare work that took much memory: the heap would keep its free pieces for ever. */
void heap_trim(void);
