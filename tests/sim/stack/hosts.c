/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "hosts.h"

#include <stdlib.h>

#include "core/sync.h"

enum {
    HANG_S = 900,
    CHECK_MS = 500 /* for a crash by sim_die_at, which notifies nobody */
};

static_assert((int)HOSTS <= (int)SIM_HOSTS_MAX, "the simulator has too few hosts");

/* Never freed: either side may crash. */
struct task {
    fiber_fn *fn;
    void *arg;
    uint64_t delay_ns;
    unsigned host, caller, caller_life;
    struct fcond ended;
    bool is_done;
    LIST_ENTRY(task) link;
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, task) calls = LIST_HEAD_INITIALIZER(calls);
static unsigned boots[HOSTS] = { [SIM_WORLD] = 1 };
static unsigned cuts[HOSTS][HOSTS];
static bool has_other_address[HOSTS];

int must(int ret, const char *what)
{
    if (ret < 0)
        wrong("cannot %s: %s", what, strerror(-ret));
    return ret;
}

void sleep_ms(uint64_t ms)
{
    env_sleep(ms * NS_PER_MS);
}

static struct task *task_new(fiber_fn *fn, void *arg)
{
    struct task *task = calloc(1, sizeof(*task));

    assert(task);
    task->fn = fn;
    task->arg = arg;
    return task;
}

static void delayed_main(void *arg)
{
    AUTO_FREE struct task *task = arg;

    env_sleep(task->delay_ns);
    task->fn(task->arg);
}

void run_later(uint64_t delay_ns, fiber_fn *fn, void *arg)
{
    struct task *task = task_new(fn, arg);

    task->delay_ns = delay_ns;
    must(sim_start(SIM_WORLD, "world", delayed_main, task), "start a fiber");
}

/* --- hosts ------------------------------------------------------------------------------------ */

unsigned host_life(unsigned host)
{
    return sim_is_alive(host) ? boots[host] : 0;
}

static void do_nothing(void *arg)
{
    (void)arg;
}

void host_boot(unsigned host)
{
    if (sim_is_alive(host))
        return;
    boots[host]++;
    must(sim_start(host, "boot", do_nothing, NULL), "boot a host");
}

static void wake_caller(struct task *task)
{
    HOLD(&mutex);

    if (host_life(task->caller) == task->caller_life)
        fcond_wake_all(&task->ended);
}

void host_crash(unsigned host, bool is_power_loss)
{
    struct task *task;

    (is_power_loss ? sim_power_loss : sim_kill)(host);
    LIST_FOREACH(task, &calls, link)
    if (task->host == host)
        wake_caller(task);
}

static void call_main(void *arg)
{
    struct task *task = arg;

    task->fn(task->arg);
    task->is_done = true;
    wake_caller(task);
}

bool host_call(unsigned host, fiber_fn *fn, void *arg)
{
    uint64_t limit_ns = env_now_ns() + HANG_S * NS_PER_S;
    unsigned life = host_life(host);
    if (!life)
        return false;

    struct task *task = task_new(fn, arg);
    task->host = host;
    task->caller = sim_self();
    task->caller_life = host_life(sim_self());
    fcond_init(&task->ended);
    LIST_INSERT_HEAD(&calls, task, link);
    must(sim_start(host, "call", call_main, task), "start a fiber");
    HOLD(&mutex);
    while (!task->is_done && host_life(host) == life) {
        if (env_now_ns() > limit_ns)
            wrong("a call on host %u hangs", host);
        (void)fcond_wait_until(&task->ended, &mutex, "a call", env_now_ns() + CHECK_MS * NS_PER_MS);
    }
    LIST_REMOVE(task, link);
    return task->is_done;
}

/* --- the network ------------------------------------------------------------------------------ */

void network_cut(unsigned from, unsigned to)
{
    if (cuts[from][to]++ == 0)
        sim_cut(from, to);
}

void network_mend(unsigned from, unsigned to)
{
    assert(cuts[from][to] > 0);
    if (--cuts[from][to] == 0)
        sim_mend(from, to);
}

bool network_connects(unsigned a, unsigned b)
{
    return !cuts[a][b] && !cuts[b][a] && host_has_own_address(a) && host_has_own_address(b);
}

void hosts_exchange_addresses(unsigned a, unsigned b)
{
    assert(has_other_address[a] == has_other_address[b]);
    sim_exchange_addresses(a, b);
    has_other_address[a] = has_other_address[b] = !has_other_address[a];
}

bool host_has_own_address(unsigned host)
{
    return !has_other_address[host];
}

static void each_link(unsigned host, void (*fn)(unsigned from, unsigned to))
{
    for (unsigned other = FIRST_SERVER; other < HOSTS; other++) {
        if (other == host)
            continue;
        fn(host, other);
        fn(other, host);
    }
}

void host_unplug(unsigned host)
{
    each_link(host, network_cut);
}

void host_plug(unsigned host)
{
    each_link(host, network_mend);
}
