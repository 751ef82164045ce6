/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/replicate under random, overlapping faults: kills, power loss, one-way and two-way cuts
 * and full disks, on replica 3, arbiter and thin arbiter. Nothing that was synced may be lost, and
 * healing must end with identical copies and no split-brain.
 *
 *     sim-replicate-faults FIRST COUNT            runs these seeds
 *     sim-replicate-faults SEED                   runs one and prints every step
 *     sim-replicate-faults FIRST COUNT BUG...     passes if each planted bug makes a seed fail */
#include <stdlib.h>

#include "fop/keys.h"
#include "fop/standing.h"
#include "planted.h"
#include "workload.h"

enum {
    FAULTS_MAX = 7,
    WORKLOAD_S = 900,
    EXIT_WRONG = 3
};

static unsigned faults_started, faults_running;
static unsigned full_disks[BRICKS];
static brick_hook_fn *planted;

static void outage(void)
{
    env_sleep((chance(2) ? chance(800) : 2000 + chance(5000)) * NS_PER_MS);
}

static void end_host(unsigned host, bool is_power_loss)
{
    tell("FAULT: host %u %s", host, is_power_loss ? "loses power" : "is killed");
    (is_power_loss ? sim_power_loss : sim_kill)(host);
}

static void brick_dies(void)
{
    unsigned brick = chance(BRICKS);

    end_host(FIRST_BRICK + brick, chance(3));
    outage();
    replicas_start_brick(brick);
}

static void brick_dies_between_system_calls(void)
{
    unsigned brick = chance(BRICKS);

    tell("FAULT: host %u will die shortly", FIRST_BRICK + brick);
    sim_die_at(FIRST_BRICK + brick, 1 + chance(60), chance(2));
    outage();
    sim_die_at(FIRST_BRICK + brick, 0, false);
    replicas_start_brick(brick);
}

static void all_bricks_lose_power(void)
{
    for (unsigned i = 0; i < BRICKS; i++)
        end_host(FIRST_BRICK + i, true);
    for (unsigned i = 0, first = chance(BRICKS); i < BRICKS; i++) {
        env_sleep(chance(1000) * NS_PER_MS);
        replicas_start_brick((first + i) % BRICKS);
    }
}

static void client_dies(void)
{
    unsigned client = chance(CLIENTS);

    end_host(FIRST_CLIENT + client, chance(2));
    outage();
    workload_restart(client);
    env_sleep(4 * NS_PER_S); /* until the bricks have released its old locks */
}

static void healer_runs_and_dies(void)
{
    replicas_start_healer();
    env_sleep(chance(40 * NS_PER_MS));
    end_host(HEALER, false);
}

static void links_fail(void)
{
    unsigned client = FIRST_CLIENT + chance(CLIENTS), directions = 1 + chance(3);
    unsigned bricks = chance(3) ? 1u << chance(BRICKS) : 1 + chance(7);

    tell("FAULT: host %u is cut from bricks %#x, directions %u", client, bricks, directions);
    for (unsigned i = 0; i < BRICKS; i++) {
        if ((bricks >> i & 1) && (directions & 1))
            sim_cut(client, FIRST_BRICK + i);
        if ((bricks >> i & 1) && (directions & 2))
            sim_cut(FIRST_BRICK + i, client);
    }
    env_sleep((3000 + chance(5000)) * NS_PER_MS);
    for (unsigned i = 0; i < BRICKS; i++)
        if (bricks >> i & 1)
            link_mend(client, FIRST_BRICK + i);
}

static void disk_fills(void)
{
    unsigned brick = chance(BRICKS);

    tell("FAULT: the disk of host %u is full", FIRST_BRICK + brick);
    full_disks[brick]++;
    outage();
    full_disks[brick]--;
}

static int refuse_when_full(struct call *call, enum fop op, const void *args, void *reply)
{
    bool needs_space = op == FOP_WRITEV || op == FOP_CREATE || op == FOP_MKDIR || op == FOP_MKNOD;

    if (needs_space && full_disks[sim_self() - FIRST_BRICK])
        return -ENOSPC;
    const int ret = (planted ? planted : brick_call)(call, op, args, reply);
    /* After each heal, since a later one could hide what it has left out. */
    if (op == FOP_XATTROP && call->pid == PID_SELF_HEAL &&
        dict_get(((const struct xattrop_args *)args)->xdata, RANGES_KEY))
        replicas_compare_if_clean(&fop_subject(op, args)->gfid);
    return ret;
}

static void fault_main(void *arg)
{
    static void (*const faults[])(void) = {
        brick_dies,
        brick_dies,
        brick_dies_between_system_calls,
        all_bricks_lose_power,
        client_dies,
        links_fail,
        links_fail,
        links_fail,
        disk_fills,
        healer_runs_and_dies,
    };

    (void)arg;
    env_sleep(chance(chance(2) ? NS_PER_MS : 20 * NS_PER_MS));
    faults[chance(ARRAY_SIZE(faults))]();
    if (chance(4) == 0)
        replicas_start_healer();
    faults_running--;
}

/* Faults begin with operations, so that many strike in the middle of one. */
static void maybe_start_fault(void)
{
    if (faults_started == FAULTS_MAX || chance(6))
        return;
    faults_started++;
    faults_running++;
    must(sim_start(SIM_WORLD, "fault", fault_main, NULL), "start a fault");
}

static void scenario(void)
{
    static const enum layout layouts[] = { REPLICA_3, ARBITER, REPLICA_3, ARBITER, THIN_ARBITER };

    planted = brick_hook;
    brick_hook = refuse_when_full;
    replicas_begin(layouts[world_seed % ARRAY_SIZE(layouts)]);
    workload_begin(maybe_start_fault);
    uint64_t until_ns = env_now_ns() + WORKLOAD_S * NS_PER_S;
    do {
        env_sleep(200 * NS_PER_MS);
        if (env_now_ns() > until_ns)
            wrong("a client hangs");
    } while (faults_running || !workload_is_done());
    workload_end();
    if (chance(3) == 0)
        workload_verify();
    replicas_heal();
    replicas_compare();
    workload_verify();
}

static bool finds_bug(const char *name, uint64_t first, uint64_t count)
{
    for (uint64_t seed = first; seed < first + count && plant_bug(name); seed++) {
        if (seed_run(seed, scenario) == EXIT_WRONG) {
            printf("... which is the planted bug '%s'\n", name);
            return true;
        }
    }
    printf("the planted bug '%s' was not found\n", name);
    return false;
}

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    unsigned runs = 0, failed = 0;

    replicas_open();
    world_is_loud = argc == 2;
    for (int i = 3; i < argc; i++, runs++)
        failed += !finds_bug(argv[i], first, count);
    for (uint64_t seed = first; argc <= 3 && seed < first + count; seed++, runs++)
        failed += seed_run(seed, scenario) != 0;
    world_close();
    printf("%u passed, %u failed\n", runs - failed, failed);
    return failed ? 1 : 0;
}
