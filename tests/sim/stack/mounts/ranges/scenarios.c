/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Byte-range locks on three mounts, under one kind of fault each. */
#include "../scenarios.h"

#include "../../faults.h"
#include "../crashes/storm.h"
#include "../passthrough.h"
#include "programs.h"

enum {
    AFTERMATH_MS = 20000, /* in which mounts may still be reconnecting */
    SETTLE_MS = 5000,
};

/* UINT64_MAX while it lasts. */
static uint64_t disturbed_until_ns, cut_until_ns[CLIENTS];

static bool never(const struct machine *machine, uint64_t since_ns)
{
    (void)machine, (void)since_ns;
    return false;
}

static bool was_disturbed(const struct machine *machine, uint64_t since_ns)
{
    (void)machine;
    return disturbed_until_ns > since_ns;
}

static bool was_cut_off(const struct machine *machine, uint64_t since_ns)
{
    return cut_until_ns[machine->index] > since_ns;
}

static bool has_crashed(const struct machine *machine, uint64_t since_ns)
{
    return machine->index == 0 && was_disturbed(machine, since_ns);
}

static bool has_recovered_late(const struct machine *machine, uint64_t since_ns)
{
    return machine->index == 0 && storm_was_late(since_ns);
}

static void rest_all(bool rests)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        programs_rest[i] = rests;
}

/* Wide locks are narrowed meanwhile. */
static void compare_at_rest(bool is_exact)
{
    rest_all(true);
    for (unsigned waited_ms = 0;; waited_ms += 100, sleep_ms(100)) {
        const char *difference = programs_are_quiet() ? bricks_compare_locks(is_exact)
                                                      : "a call does not return";
        if (!difference)
            break;
        if (waited_ms > SETTLE_MS)
            wrong("the bricks' locks are wrong: %s", difference);
    }
    rest_all(false);
}

static void begin(struct excuses chosen)
{
    excuses = chosen;
    storm_begin(CLIENTS);
    programs_start();
}

static void disturbance_start(void)
{
    sleep_ms(chance(2000));
    disturbed_until_ns = UINT64_MAX;
}

/* Most of it passes at rest, which is cheap. */
static void disturbance_stop(void)
{
    sleep_ms(chance(3000));
    rest_all(true);
    sleep_ms(AFTERMATH_MS);
    disturbed_until_ns = env_now_ns();
    for (unsigned i = 0; i < CLIENTS; i++)
        cut_until_ns[i] = MIN(cut_until_ns[i], disturbed_until_ns);
}

static void calm_run(void)
{
    begin((struct excuses){ never, never, never });
    for (unsigned i = 0; i < 6; i++) {
        sleep_ms(chance(3000));
        if (chance(6) == 0)
            machine_hand_over(&machines[0]);
        compare_at_rest(true);
    }
    programs_end();
}

static unsigned any_server(void)
{
    return admin_server(chance(pool_volume()->brick_count));
}

/* One brick at a time is away, and then gets back every lock. */
static void restarts_run(void)
{
    begin((struct excuses){ never, never, was_disturbed });
    for (unsigned i = 1 + chance(3); i > 0; i--) {
        const unsigned server = any_server();
        disturbance_start();
        fault_crash(server, chance(2));
        sleep_ms(chance(chance(2) ? 500 : 4000));
        server_boot(server);
        disturbance_stop();
        compare_at_rest(true);
    }
    programs_end();
}

static void maybe_crash(unsigned server)
{
    if (chance(4))
        fault_crash(server, chance(4) == 0);
}

/* Bricks come and go around the cut, so that some know nothing of the lock, and others nothing of
 * its loss. The holder may sleep through all of that. */
static void cut_off(struct machine *machine)
{
    const unsigned before = any_server(), during = any_server();

    maybe_crash(before);
    sleep_ms(chance(3000));
    programs_rest[machine->index] = chance(3);
    world_note("FAULT: mount %u is cut off", machine->index);
    cut_until_ns[machine->index] = UINT64_MAX;
    host_unplug(machine->host);
    server_boot(before);
    sleep_ms(chance(4) ? 12000 : chance(12000));
    maybe_crash(during);
    sleep_ms(chance(12000));
    world_note("mount %u is plugged in", machine->index);
    host_plug(machine->host);
    sleep_ms(chance(2) ? chance(10000) : 0);
    server_boot(during);
    sleep_ms(chance(2) ? chance(10000) : 0);
    programs_rest[machine->index] = false;
}

static void cuts_run(void)
{
    begin((struct excuses){ was_cut_off, was_disturbed, was_disturbed });
    for (unsigned i = 1 + chance(2); i > 0; i--) {
        disturbance_start();
        cut_off(&machines[chance(2)]);
        disturbance_stop();
        compare_at_rest(false);
    }
    programs_end();
}

static void crash(unsigned kinds)
{
    disturbance_start();
    storm_start(kinds);
    while (!storm_is_over())
        sleep_ms(50);
    disturbance_stop();
    compare_at_rest(false);
    programs_end();
}

static void crashes_run(void)
{
    begin((struct excuses){ has_recovered_late, has_recovered_late, has_crashed });
    crash(chance(2) ? STORM_CALM : STORM_LATE);
}

/* The first mount's programs write on while it is down, so nobody else may get their locks. */
static void passthrough_run(void)
{
    excuses = (struct excuses){ has_recovered_late, has_recovered_late, has_crashed };
    passthrough_is_enabled = true;
    machines_begin((struct shape){ 1, 1, 0, 0 }, CLIENTS, chance(2));
    programs_start();
    for (unsigned waited_ms = 0; !linux_passthrough_writes(machines[0].kernel); sleep_ms(100))
        if ((waited_ms += 100) > 600000)
            wrong("nobody writes in passthrough");
    crash(STORM_LATE);
}

const struct scenario range_scenarios[] = {
    { "ranges-calm", calm_run },
    { "ranges-restarts", restarts_run },
    { "ranges-cuts", cuts_run },
    { "ranges-crashes", crashes_run },
    { "ranges-passthrough", passthrough_run },
    { 0 },
};
