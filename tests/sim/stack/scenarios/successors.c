/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios in which a mount's process crashes, and its successor inherits a lock. files.c checks
 * that no lock has two holders. */
#include "fop/lock_commands.h"
#include "steps.h"

static const struct shape dispersed = { 1, 3, 0, 1 };
static struct lineage *const lineage = &client_lineages[0];
static struct file *holder, *rival;

static void holder_lock(unsigned object)
{
    holder = open_file(&first, object);
    for (unsigned tries = 0; file_lock(holder) < 0; tries++, sleep_ms(1000))
        demand(tries < 60, "locking");
    holder->outlasts_mount = true;
}

static void begin_guarded(void)
{
    const struct shape shapes[] = { one_brick, replica_3, dispersed };

    gfid_generate(&lineage->secret);
    begin(shapes[world_seed % 3]);
    const unsigned object = make_file(ROOT, NAME_A, 0);
    rival = open_file(&second, object);
    holder_lock(object);
}

static void successor_start(void)
{
    lineage->generation++;
    lineage->is_inheriting = true;
    client_mount(&clients[0]);
    client_await_bricks(&clients[0]);
}

static bool inherits(uint64_t length)
{
    struct file *file = file_open(&first, holder->object);
    const bool has_lock = file && file_inherit(file, holder, length) == 0;

    holder = has_lock ? file : holder;
    return has_lock;
}

static void settle_run(void *graph)
{
    lineage_settle(graph);
}

static void settle(void)
{
    host_call(FIRST_CLIENT, settle_run, program_graph(&clients[0].program));
}

/* Returns whether the rival has had the lock. */
static bool rival_tries(uint64_t for_ms)
{
    for (const uint64_t until_ns = env_now_ns() + for_ms * NS_PER_MS; env_now_ns() < until_ns;
         sleep_ms(300))
        if (file_lock(rival) == 0) {
            write_and_sync(rival);
            file_unlock(rival);
            return true;
        }
    return false;
}

/* Some successors crash before they have inherited, and some before they have settled. */
static void a_lock_survives_crashes(void)
{
    begin_guarded();
    for (unsigned crash = 0; crash < 6; crash++) {
        fault_crash(FIRST_CLIENT, false);
        rival_tries(chance(2500));
        successor_start();
        if (chance(3) == 0) {
            fault_crash(FIRST_CLIENT, false);
            successor_start();
        }
        demand(inherits(0), "inheriting");
        if (crash < 5 && chance(3) == 0)
            continue;
        settle();
        must(file_write(holder, 0), "write");
        must(file_sync(holder), "sync");
        rival_tries(10000);
    }
    must(file_unlock(holder), "unlock");
    must(file_lock(rival), "lock at once");
    run_verify();
}

static void a_lock_waits_until_somebody_wants_it(void)
{
    begin_guarded();
    fault_crash(FIRST_CLIENT, false);
    sleep_ms(60000);
    successor_start();
    demand(inherits(0), "inheriting late");
    settle();
    rival_tries(10000);
    disturbance_begin();
    fault_crash(FIRST_CLIENT, false);
    demand(rival_tries(20000), "taking a dead process's lock");
    successor_start();
    demand(!inherits(0), "refusing a lost lock");
    run_verify();
}

static int rival_lock_tail(void)
{
    const struct lk_args args = {
        .fd = rival->fd,
        .cmd = LOCK_TRY,
        .type = RANGE_WRITE,
        .lock = { .type = RANGE_WRITE, .start = 10, .owner = second.call.owner },
    };

    return app_run(&second, FOP_LK, &args);
}

static void only_the_successor_inherits_and_the_rest_goes(void)
{
    begin_guarded();
    const gfid_t secret = lineage->secret;
    fault_crash(FIRST_CLIENT, false);
    gfid_generate(&lineage->secret);
    successor_start();
    demand(!inherits(0), "refusing another mount");
    settle();
    fault_crash(FIRST_CLIENT, false);
    lineage->secret = secret;
    successor_start();
    demand(inherits(10), "inheriting a part");
    demand(rival_lock_tail() == -EAGAIN, "keeping the rest until then");
    settle();
    must(rival_lock_tail(), "lock the rest");
    rival_tries(10000);
    run_verify();
}

/* The brick that misses the rival's turn still has the dead process's lock. */
static void successors_meet_faults(void)
{
    begin_guarded();
    disturbance_begin();
    for (unsigned crash = 0; crash < 5; crash++) {
        const unsigned brick = world_seed % 3 ? (unsigned)chance(3) : 0;
        const unsigned fault = (unsigned)chance(3), object = holder->object;
        if (fault == 0)
            crash_brick(brick);
        if (fault == 1)
            network_cut(FIRST_CLIENT + 1, admin_server(brick));
        fault_crash(FIRST_CLIENT, false);
        rival_tries(chance(14000));
        if (fault == 0)
            boot_brick(brick);
        if (fault == 1)
            network_mend(FIRST_CLIENT + 1, admin_server(brick));
        successor_start();
        const bool has_lock = inherits(0);
        settle();
        if (has_lock) {
            demand(!rival_tries(10000), "keeping the rival out");
        } else {
            holder->is_locked = false;
            holder_lock(object);
        }
        write_and_sync(holder);
        run_settle();
    }
    run_verify();
}

const struct scenario successor_scenarios[] = {
    { "lock-survives-crashes", a_lock_survives_crashes },
    { "lock-awaits-successor", a_lock_waits_until_somebody_wants_it },
    { "lock-inherited-in-part", only_the_successor_inherits_and_the_rest_goes },
    { "successors-meet-faults", successors_meet_faults },
    { 0 },
};
