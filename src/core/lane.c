/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Lanes: threads with a loop each. A turn of the loop: run every fiber that was ready at its start,
 * submit once what they asked for, reap everything that is there, look at the timers.
 *
 * Others hand a fiber over by pushing it on the lane's inbox. Whoever finds the lane asleep (or
 * about to be) kicks it; a lane that is awake costs no system call. */
#include "core/lane.h"

#include <assert.h>
#include <errno.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "core/env_internal.h"
#include "core/env_processors.h"
#include "core/log.h"

enum {
    ALTSTACK_BYTES = 16 * 1024,
    LANES_DEFAULT_MAX = 4,
    LOAD_PERIOD_MS = 100,
    BUSY_PERCENT = 75,
    RELIEVED_PERCENT = 25,
};

static struct lane
    lanes[LANES_MAX]; /* never freed: a timer may be cancelled after its lane's end */
static _Atomic unsigned count;
static pthread_mutex_t grow_mutex = PTHREAD_MUTEX_INITIALIZER;
static _Atomic bool is_stopping;

/* --- the table of lanes ----------------------------------------------------------------------- */

static void lane_init(struct lane *lane, unsigned index)
{
    *lane = (struct lane){ .index = index, .next_timer_ns = UINT64_MAX };
    lane->ready.last = &lane->ready.first;
    pthread_mutex_init(&lane->mutex, NULL);
    LIST_INIT(&lane->live);
}

struct lane *lane_self(void)
{
    return lane_current;
}

struct lane *lane_get(unsigned index)
{
    if (index == 0 && count == 0) { /* before lanes_run: what is posted waits for it */
        HOLD(&grow_mutex);
        if (count == 0) {
            lane_init(&lanes[0], 0);
            count = 1;
        }
    }
    return index < count ? &lanes[index] : NULL;
}

uint64_t fiber_turn(void)
{
    const struct lane *lane = lane_current;
    return lane ? (lane->turns + 1) * LANES_MAX + lane->index : 0;
}

unsigned lane_index(const struct lane *lane)
{
    return lane->index;
}

unsigned lanes_count(void)
{
    return count;
}

void lanes_get_stats(struct lane_stats *ret_stats)
{
    *ret_stats = (struct lane_stats){ .turns = 0 };
    for (unsigned i = 0; i < count; i++) {
        ret_stats->turns += lanes[i].turns;
        ret_stats->switches += lanes[i].switches;
        ret_stats->aways += lanes[i].away_count;
    }
}

/* --- ready fibers and the inbox --------------------------------------------------------------- */

void lane_ready(struct lane *lane, struct fiber *fiber)
{
    fiber->next = NULL;
    *lane->ready.last = fiber;
    lane->ready.last = &fiber->next;
    lane->ready_count++;
}

static struct fiber *lane_pop(struct lane *lane)
{
    struct fiber *fiber = lane->ready.first;
    if (!fiber)
        return NULL;
    lane->ready.first = fiber->next;
    if (!lane->ready.first)
        lane->ready.last = &lane->ready.first;
    lane->ready_count--;
    return fiber;
}

void lane_post(struct lane *lane, struct fiber *fiber)
{
    if (lane == lane_current) {
        lane_ready(lane, fiber);
        return;
    }
    struct fiber *first = lane->inbox;
    do
        fiber->next = first;
    while (!atomic_compare_exchange_weak(&lane->inbox, &first, fiber));
    if (lane->is_asleep && atomic_exchange(&lane->is_asleep, false))
        env_ops->lane_kick(lane);
}

/* The inbox is newest first: turned round on its way to the ready queue. */
static void lane_empty_inbox(struct lane *lane)
{
    if (!atomic_load_explicit(&lane->inbox, memory_order_relaxed))
        return;
    struct fiber *newest = atomic_exchange(&lane->inbox, NULL), *oldest = NULL;
    while (newest) {
        struct fiber *fiber = newest;
        newest = fiber->next;
        fiber->next = oldest;
        oldest = fiber;
    }
    while (oldest) {
        struct fiber *fiber = oldest;
        oldest = fiber->next;
        lane_ready(lane, fiber);
    }
}

/* --- the loop --------------------------------------------------------------------------------- */

static void lane_run_ready(struct lane *lane)
{
    unsigned n = lane->ready_count, i = 0;
    for (struct fiber *fiber; i < n && (fiber = lane_pop(lane)); i++)
        fiber_run(lane, fiber);
    atomic_fetch_add_explicit(&lane->switches, i, memory_order_relaxed);
}

/* Gives idle memory back, at most every LANE_TIDY_S and only while there is some. */
static void lane_tidy(struct lane *lane, uint64_t now_ns)
{
    if (env_ops->kind == ENV_SIM)
        return;
    if (lane->tidy_at_ns == 0 && lane->ready_count)
        lane->tidy_at_ns = now_ns + LANE_TIDY_S * NS_PER_S;
    if (lane->tidy_at_ns == 0 || now_ns < lane->tidy_at_ns)
        return;
    bool more = stack_tidy(lane);
    if (buf_tidy(now_ns)) /* of all: it was perhaps here that the last one was given back */
        more = true;
    lane->tidy_at_ns = more ? now_ns + LANE_TIDY_S * NS_PER_S : 0;
}

static void lane_expect(uint64_t within_ns, bool is_read)
{
    struct lane *lane = lane_current;

    if (lane && within_ns && env_ops->kind != ENV_SIM) {
        lane->poll_until_ns = env_ops->now_ns() + within_ns;
        lane->expects_read = is_read;
    }
}

void lane_expect_event(uint64_t within_ns)
{
    lane_expect(within_ns, false);
}

void lane_expect_read(uint64_t within_ns)
{
    lane_expect(within_ns, true);
}

/* Returns whether there is work. It does not yield: on a busy CPU that would cost a time slice. */
static bool lane_poll(struct lane *lane, uint64_t now_ns)
{
    struct poll_budget *budget = lane->expects_read ? &lane->read_poll_budget : &lane->poll_budget;
    uint64_t until_ns = lane->poll_until_ns;
    bool has_work;

    lane->poll_until_ns = 0;
    if (now_ns >= until_ns || !poll_budget_allows(budget))
        return false;
    do {
        env_ops->lane_turn(lane, 0);
        has_work = lane->ready_count || lane->inbox;
    } while (!has_work && env_ops->now_ns() < until_ns);
    poll_budget_record(budget, has_work);
    return has_work;
}

static void lane_wait(struct lane *lane)
{
    uint64_t until_ns = lane_timers_next(lane);
    if (lane->tidy_at_ns)
        until_ns = MIN(until_ns, lane->tidy_at_ns);
    lane->is_asleep = true;
    if (lane->inbox || is_stopping)
        until_ns = 0;
    env_ops->lane_turn(lane, until_ns);
    lane->is_asleep = false;
}

/* CPU time includes what the kernel does for the lane. Time in fibers includes blocking calls. */
static void lane_measure_load(struct lane *lane, uint64_t now_ns)
{
    uint64_t period_ns = now_ns - lane->load_at_ns;

    if (period_ns < LOAD_PERIOD_MS * NS_PER_MS || env_ops->kind == ENV_SIM)
        return;
    uint64_t cpu_ns = env_thread_cpu_ns();
    uint64_t busy_ns = MAX(cpu_ns - lane->load_cpu_ns, lane->fibers_ns);
    lane->load_percent = (unsigned)(100 * MIN(busy_ns, period_ns) / period_ns);
    lane->is_busy = lane->load_percent >= (lane->is_busy ? RELIEVED_PERCENT : BUSY_PERCENT);
    lane->load_at_ns = now_ns;
    lane->load_cpu_ns = cpu_ns;
    lane->fibers_ns = 0;
}

unsigned lane_load(const struct lane *lane)
{
    bool is_idle = lane->is_asleep &&
                   lane->load_at_ns + 2 * LOAD_PERIOD_MS * NS_PER_MS < env_ops->now_ns();

    return is_idle ? 0 : lane->load_percent;
}

bool lane_is_busy(const struct lane *lane)
{
    return lane->is_busy && lane_load(lane) > 0;
}

bool lanes_are_stopping(void)
{
    return is_stopping;
}

static void lane_loop(struct lane *lane)
{
    uint64_t now_ns = env_ops->now_ns();
    while (!is_stopping) {
        lane_empty_inbox(lane);
        lane_tidy(lane, now_ns);
        lane_run_ready(lane);
        uint64_t then_ns = now_ns;
        now_ns = env_ops->now_ns();
        if (now_ns - then_ns > LANE_AWAY_MS * NS_PER_MS)
            count_add(&lane->away_count, 1);
        lane->fibers_ns += now_ns - then_ns;
        lane_measure_load(lane, now_ns);
        const bool has_work = lane->ready_count > 0;
        if (has_work)
            env_ops->lane_turn(lane, 0);
        else if (!lane_poll(lane, now_ns))
            lane_wait(lane);
        count_add(&lane->turns, 1);
        if (!has_work || env_ops->kind == ENV_SIM) /* else it has not waited */
            now_ns = env_ops->now_ns();
        lane_timers_expire(lane, now_ns);
    }
}

/* Opens the backend on this thread, which becomes the lane. */
static int lane_begin(struct lane *lane)
{
    lane_current = lane;
    int ret = env_ops->lane_open(lane);
    if (ret < 0)
        lane_current = NULL;
    return ret;
}

static void lane_list(struct lane *lane, struct fiber *fiber)
{
    if (!fiber->is_listed)
        LIST_INSERT_HEAD(&lane->live, fiber, live);
    fiber->is_listed = true;
}

void lane_forget(struct lane *lane, unsigned char host)
{
    struct fiber *next;
    lane_timers_forget(lane, host);
    for (unsigned n = lane->ready_count; n > 0; n--) { /* once round: the order stays */
        struct fiber *fiber = lane_pop(lane);
        if (fiber->host == host)
            lane_list(lane, fiber);
        else
            lane_ready(lane, fiber);
    }
    for (struct fiber *fiber = LIST_FIRST(&lane->live); fiber; fiber = next) {
        next = LIST_NEXT(fiber, live);
        if (fiber->host != host || fiber == lane->current)
            continue;
        fiber->state = FIBER_DEAD;
        fiber_end(lane, fiber);
    }
}

/* Fibers that are still parked are abandoned; nothing refers to their stacks any more. */
static void lane_abandon(struct lane *lane)
{
    lane_timers_drop(lane);
    lane_empty_inbox(lane);
    for (struct fiber *fiber; (fiber = lane_pop(lane));)
        lane_list(lane, fiber);
    for (struct fiber *fiber; (fiber = LIST_FIRST(&lane->live));) {
        fiber->state = FIBER_DEAD;
        fiber_end(lane, fiber);
    }
}

/* For the message of an overflowing fiber. The lane keeps it: at an exit in the middle of a fiber a
 * leak checker does not look at the thread's own stack. */
static void lane_altstack_open(struct lane *lane)
{
    stack_t stack = { .ss_sp = malloc(ALTSTACK_BYTES), .ss_size = ALTSTACK_BYTES };
    if (stack.ss_sp)
        sigaltstack(&stack, NULL);
    lane->altstack = stack.ss_sp;
}

static void lane_altstack_close(struct lane *lane)
{
    stack_t stack = { .ss_flags = SS_DISABLE };
    if (lane->altstack)
        sigaltstack(&stack, NULL);
    free(lane->altstack);
    lane->altstack = NULL;
}

static void lane_run(struct lane *lane)
{
    lane_altstack_open(lane);
    lane_loop(lane);
    lane_altstack_close(lane);
}

static void *lane_thread(void *arg)
{
    struct lane *lane = arg;
    lane->start_ret = lane_begin(lane);
    bool is_good = lane->start_ret == 0;
    lane->is_started = true;
    if (!is_good)
        return NULL;
    lane_run(lane);
    lane_current = NULL;
    return NULL;
}

/* Signals are the business of whoever opened them: lanes and workers get none. */
int lane_thread_create(pthread_t *ret_thread, const char *name, size_t stack_size,
                       void *(*fn)(void *), void *arg)
{
    pthread_attr_t attr;
    sigset_t all, old;
    sigfillset(&all);
    sigdelset(&all, SIGSEGV);
    sigdelset(&all, SIGBUS);
    pthread_attr_init(&attr);
    pthread_attr_setstacksize(&attr, stack_size);
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int ret = -pthread_create(ret_thread, &attr, fn, arg);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    pthread_attr_destroy(&attr);
    if (ret == 0)
        pthread_setname_np(*ret_thread, name);
    return ret;
}

static int lane_start(struct lane *lane)
{
    int ret = lane_thread_create(&lane->thread, "lane", LANE_THREAD_STACK_BYTES, lane_thread, lane);
    if (ret < 0)
        return ret;
    while (!lane->is_started)
        sched_yield(); /* a thread's start and a ring: well under a millisecond */
    if (lane->start_ret < 0)
        pthread_join(lane->thread, NULL);
    return lane->start_ret;
}

unsigned lanes_grow(unsigned n)
{
    if (env_ops->kind == ENV_SIM)
        return count; /* one lane: order is all that a simulation has */
    HOLD(&grow_mutex);
    for (unsigned i = count; i < MIN(n, (unsigned)LANES_MAX) && !is_stopping; i++) {
        lane_init(&lanes[i], i);
        int ret = lane_start(&lanes[i]);
        if (ret < 0) {
            log_warn("core", ret, "cannot start event thread %u: continuing with %u", i, count);
            break;
        }
        count = i + 1;
    }
    return count;
}

unsigned lanes_default(void)
{
    return MIN(env_processor_count(), (unsigned)LANES_DEFAULT_MAX);
}

static void lanes_end(void)
{
    pthread_mutex_lock(&grow_mutex); /* who makes a lane, or kicks one, is the last */
    pthread_mutex_unlock(&grow_mutex);
    for (unsigned i = 1; i < count; i++) {
        env_ops->lane_kick(&lanes[i]);
        pthread_join(lanes[i].thread, NULL);
    }
    pools_stop(); /* jobs live on the stacks of the fibers that wait for them */
    for (unsigned i = 0; i < count; i++)
        env_ops->lane_close(&lanes[i]);
    for (unsigned i = 0; i < count; i++)
        lane_abandon(&lanes[i]);
    for (unsigned i = 0; i < count; i++)
        stack_drop_all(&lanes[i]);
    count = 0;
}

int lanes_run(fiber_fn *main_fn, void *arg)
{
    assert(!lane_current);
    struct lane *lane = lane_get(0);
    int ret = lane_begin(lane);
    if (ret < 0 && env_give_way(ret)) /* probed well, and then others took what there was */
        ret = lane_begin(lane);
    if (ret < 0)
        return ret;
    is_stopping = false;
    ret = fiber_start("main", main_fn, arg);
    if (ret == 0)
        lane_run(lane);
    lanes_end();
    lane_current = NULL;
    return ret;
}

void lanes_stop(void)
{
    HOLD(&grow_mutex); /* lanes_end waits for it: what we kick is there until we have done */
    is_stopping = true;
    for (unsigned i = 0; i < count; i++)
        if (&lanes[i] != lane_current)
            env_ops->lane_kick(&lanes[i]);
}

/* --- fork(2) ---------------------------------------------------------------------------------- */

void lanes_fork_before(void)
{
    pthread_mutex_lock(&grow_mutex);
}

/* Closing what they waited with is the child's affair alone: the parent's stays. */
void lanes_fork_after(bool is_child)
{
    for (unsigned i = 0; i < count && is_child; i++)
        env_ops->lane_close(&lanes[i]);
    if (is_child)
        count = 0;
    pthread_mutex_unlock(&grow_mutex);
}
