/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "storm.h"

#include <stdlib.h>

#include "../../faults.h"
#include "../../plugins.h"

#define PROMISED_NS (6 * NS_PER_S) /* docs/reference/mounts.md */
#define HANG_NS (150 * NS_PER_S)

enum {
    CRASHES_MAX = 4,
    AIM_MS = 300,
    DISPERSED_SHAPES = 3, /* the first ones */
};

struct spawned {
    fiber_fn *fn;
    void *arg;
};

static struct machine *const victim = &machines[0];
static unsigned kinds, programs, faults;
static bool is_raging;
static uint64_t down_since_ns, late_until_ns;

static const struct shape shapes[] = {
    { 1, 3, 0, 1 }, { 1, 4, 0, 1 }, { 1, 6, 0, 2 }, { 1, 1, 0, 0 },
    { 1, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 2, 3, 0, 0 },
};

static void begin(unsigned count, unsigned shape_count)
{
    if (chance(5) == 0)
        plugins_enable("write-through");
    if (chance(3) == 0)
        plugins_enable("shard");
    machines_begin(shapes[chance(shape_count)], count, chance(2));
}

void storm_begin(unsigned count)
{
    begin(count, ARRAY_SIZE(shapes));
}

void storm_begin_dispersed(unsigned count)
{
    begin(count, DISPERSED_SHAPES);
}

/* --- faults beside a crash -------------------------------------------------------------------- */

static unsigned any_server(void)
{
    return admin_server(chance(pool_volume()->brick_count));
}

static void barrier_set(bool is_up)
{
    admin_run(json_pack("{s:s, s:b}", "command", "volume-barrier", "enable", is_up));
}

static void hold_barrier(void *unused)
{
    (void)unused;
    barrier_set(true);
    sleep_ms(chance(chance(2) ? 3000 : 12000));
    barrier_set(false);
    faults--;
}

/* What is cut off is sent again afterwards, also by a dead process's kernel. */
static void delay_requests(void *unused)
{
    const unsigned server = any_server();

    (void)unused;
    world_note("FAULT: requests to host %u are delayed", server);
    network_cut(victim->host, server);
    sleep_ms(chance(chance(2) ? 1000 : chance(3) ? 5000 : 15000));
    network_mend(victim->host, server);
    faults--;
}

/* A brick of a dispersed volume syncs its log before it changes a fragment. */
static void slow_disk(void *unused)
{
    const unsigned server = any_server();

    (void)unused;
    world_note("FAULT: the disk of host %u is slow", server);
    sim_slow_disk(server, chance(chance(2) ? 2500 : 10000) * NS_PER_MS);
    sleep_ms(AIM_MS);
    sim_slow_disk(server, 0);
    faults--;
}

static void cut_power(void *unused)
{
    const unsigned one = any_server();
    const bool is_all = chance(2);

    (void)unused;
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        if (host == one || (is_all && server_has_volume_brick(host)))
            fault_crash(host, true);
    sleep_ms(chance(1500));
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        if (!host_life(host))
            server_boot(host);
    faults--;
}

static void maybe_start(unsigned kind, fiber_fn *fault, uint32_t within_ms)
{
    if (!(kinds & kind) || chance(3) == 0)
        return;
    faults++;
    run_later(chance(within_ms) * NS_PER_MS, fault, NULL);
}

/* --- crashes ---------------------------------------------------------------------------------- */

static void strike(uint32_t within_ms)
{
    const uint64_t until_ns = env_now_ns() + chance(within_ms * 1000) * NS_PER_US;

    victim->messages_left = chance(2) ? 1 + chance(chance(2) ? 20 : 300) : 0;
    while (host_life(victim->host) && env_now_ns() < until_ns)
        env_sleep(chance(NS_PER_MS));
    machine_kill(victim);
}

static void crash_and_recover(void)
{
    maybe_start(STORM_BARRIER, hold_barrier, AIM_MS / 2);
    for (unsigned i = 0; i < 2; i++)
        maybe_start(STORM_LAGS, chance(2) ? delay_requests : slow_disk, AIM_MS / 2);
    maybe_start(STORM_POWER, cut_power, chance(2) ? AIM_MS : 2000);
    strike(AIM_MS);
    down_since_ns = victim->died_ns;
    sleep_ms(chance((kinds & STORM_LATE) && chance(2) ? 15000 : chance(2) ? 2000 : 50));
    machine_recover(victim);
    if (chance(4) == 0) {
        strike(1600);
        sleep_ms(chance(50));
        machine_recover(victim);
    }
    while (!victim->is_serving) {
        if (env_now_ns() > down_since_ns + HANG_NS)
            wrong("the recovery hangs");
        sleep_ms(5);
    }
    if (env_now_ns() > down_since_ns + PROMISED_NS)
        late_until_ns = env_now_ns();
    down_since_ns = 0;
}

static void storm_main(void *unused)
{
    (void)unused;
    for (unsigned left = 1 + chance(CRASHES_MAX); left > 0; left--) {
        if (kinds == STORM_CALM && chance(6) == 0)
            machine_hand_over(victim);
        crash_and_recover();
        while (faults > 0)
            sleep_ms(50);
        sleep_ms(chance(2) ? 0 : chance(500));
    }
    is_raging = false;
}

static void watchdog_main(void *unused)
{
    (void)unused;
    for (;; sleep_ms(1000))
        for (unsigned i = 0; i < machine_count; i++) {
            const uint64_t oldest_ns = linux_oldest_request_ns(machines[i].kernel);
            if (oldest_ns && env_now_ns() > oldest_ns + HANG_NS)
                wrong("a request of mount %u stays unanswered", i);
        }
}

void storm_start(unsigned chosen_kinds)
{
    world_note("a storm of kinds %#x", kinds = chosen_kinds);
    is_raging = true;
    run_later(0, storm_main, NULL);
    run_later(0, watchdog_main, NULL);
}

bool storm_is_over(void)
{
    return !is_raging;
}

bool storm_was_late(uint64_t since_ns)
{
    return late_until_ns > since_ns ||
           (down_since_ns && env_now_ns() > down_since_ns + PROMISED_NS);
}

/* --- programs --------------------------------------------------------------------------------- */

static void program_main(void *arg)
{
    AUTO_FREE struct spawned *spawned = arg;

    spawned->fn(spawned->arg);
    programs--;
}

void storm_spawn(fiber_fn *fn, void *arg)
{
    struct spawned *spawned = malloc(sizeof(*spawned));

    assert(spawned);
    *spawned = (struct spawned){ fn, arg };
    programs++;
    run_later(0, program_main, spawned);
}

void storm_await(void)
{
    while (is_raging)
        sleep_ms(50);
    for (const uint64_t limit_ns = env_now_ns() + 2 * HANG_NS; programs > 0; sleep_ms(50))
        if (env_now_ns() > limit_ns)
            wrong("a program waits for ever");
}

void storm_pause(void)
{
    env_sleep(chance(!victim->is_serving ? 600 * NS_PER_MS
                     : chance(4)         ? 200 * NS_PER_US
                                         : 100 * NS_PER_MS));
}
