/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: a rebalance and a remove-brick under verifying writers, with a fault before
 * the migrator's first request, then before a later one, until it finishes without meeting it.
 *
 *     sim-distribute REPLICAS STRIDE FIRST-SEED SEEDS     the sweep
 *     sim-distribute REPLICAS 0 SEED STEP                 one run, traced
 *
 * The seed chooses the task and the fault: six consecutive seeds cover all combinations. */
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>

#include "writers.h"
#include "xlators/cluster/replicate/heal/heal.h"

enum fault {
    KILL,       /* the migrator dies */
    STALL,      /* it stands still for longer than a freeze lasts, and then carries on */
    POWER_LOSS, /* of the brick that it calls; writers pause, since unsynced writes may be lost */
    FAULTS,
};
enum {
    NOT_MET = 42,
    HANG_S = 600,
    HEAL_INTERVAL_S = 5,
    BURST = 25
};

static const char *const fault_names[] = { "kill", "stall", "power loss" };
static enum fault fault;
static bool is_removing, is_met, is_stalled, is_finished;
static unsigned clean_heals; /* passes in a row that found nothing */
static unsigned fault_step, requests, steps_due[WRITERS], busy_writers;
static struct mount migrator;

static void writer_main(void *arg)
{
    unsigned *due = arg;

    for (; *due > 0; --*due)
        writer_step((unsigned)(due - steps_due));
    busy_writers--;
}

static void writers_add_steps(unsigned count)
{
    for (unsigned w = 0; w < WRITERS && fault != POWER_LOSS; w++) {
        bool is_idle = steps_due[w] == 0;
        steps_due[w] = MAX(steps_due[w], count);
        busy_writers += is_idle;
        if (is_idle)
            must(sim_start(CLIENTS, "writer", writer_main, &steps_due[w]), "start a writer");
    }
}

static void inject(unsigned brick_host, enum fop op)
{
    (void)op;
    if (is_finished) /* delayed unlocks must not start writers during the verification */
        return;
    if (requests < 2000)
        writers_add_steps(2);
    if (++requests == fault_step) {
        tell("FAULT");
        is_met = is_stalled = true;
        env_sleep(2 * NS_PER_MS); /* requests that are on their way arrive */
        writers_add_steps(BURST);
        if (fault == KILL)
            sim_kill(MIGRATOR);
        if (fault == POWER_LOSS)
            sim_power_loss(brick_host);
        if (fault == STALL)
            env_sleep(20 * NS_PER_S);
        is_stalled = false;
    }
    while (is_stalled)
        env_sleep(100 * NS_PER_MS);
}

static void migrator_main(void *unused)
{
    char options[1024];
    char task[UUID_TEXT_SIZE];
    gfid_t id;

    (void)unused;
    is_stalled = false;
    gfid_generate(&id);
    snprintf(options, sizeof(options),
             " option rebalance-task %s\n option rebalance-cmd %d\n option rebal-throttle 2\n"
             " option rebalance-state /dev/null/progress\n option decommissioned-bricks %s\n",
             gfid_format(&id, task), is_removing ? REBALANCE_REMOVE : REBALANCE_FORCE,
             is_removing ? "v-client-0,v-replicate-0" : "none");
    volume_mount(&migrator, options);
    const struct rebalance_state *state = &dht_of(&migrator)->rebalance->state;
    while (state->status <= REBALANCE_RUNNING)
        env_sleep(50 * NS_PER_MS);
    if (state->status != REBALANCE_COMPLETE)
        wrong("the task failed: %s", state->note);
    is_finished = true;
}

/* The heal daemon. A migrator that dies in a transaction leaves marks, and the next one does not
 * use that file until they are healed. */
static void healer_main(void *unused)
{
    static struct mount healer;

    (void)unused;
    volume_mount(&healer, "");
    const struct xlator *dht = first_child(healer.graph->top);
    for (;; env_sleep(HEAL_INTERVAL_S * NS_PER_S)) {
        for (unsigned i = 0; i < dht->child_count; i++) {
            const struct replicate *rep = dht->children[i]->state;
            int found = heal_sweep(rep->cluster.heal);
            tell("a heal of subvolume %u finds %d", i, found);
            clean_heals = found == 0 ? clean_heals + 1 : 0;
        }
    }
}

static void start_healer(void)
{
    if (!sim_is_alive(HEALER))
        must(sim_start(HEALER, "healer", healer_main, NULL), "start the healer");
}

static void await_heal(void)
{
    start_healer();
    for (clean_heals = 0; clean_heals < brick_count() / replicas;)
        env_sleep(100 * NS_PER_MS);
}

/* Subvolume 0 is the one that is added or removed. */
static void set_leaving(bool is_leaving)
{
    for (unsigned i = 0; i < MOUNTS; i++)
        dht_of(&mounts[i])->subvol[0]->is_leaving = is_leaving;
}

static void await_writers(void)
{
    while (busy_writers > 0)
        env_sleep(10 * NS_PER_MS);
}

static unsigned data_files_on(unsigned brick)
{
    DIR *dir = opendir(world_brick_directory(brick));
    unsigned count = 0;
    struct stat st;

    for (const struct dirent *entry; (entry = readdir(dir));)
        count += fstatat(dirfd(dir), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
                 !S_ISDIR(st.st_mode) && st.st_mode != LINKTO_MODE;
    closedir(dir);
    return count;
}

static void verify_bricks(void)
{
    unsigned total = 0;

    for (unsigned i = 0; i < brick_count(); i++) {
        total += data_files_on(i);
        if (is_removing && i < replicas && data_files_on(i) > 0)
            wrong("the removed brick %u still has files", i);
    }
    if (total != writers_names() * replicas)
        wrong("the bricks have %u files, expected %u", total, writers_names() * replicas);
}

static void clients_main(void *unused)
{
    (void)unused;
    for (unsigned i = 0; i < MOUNTS; i++)
        volume_mount(&mounts[i], "");
    set_leaving(!is_removing);
    writers_populate();
    set_leaving(is_removing);
    for (unsigned i = 0; i < brick_count(); i++)
        sim_disk_sync(FIRST_BRICK + i);
    for (; !is_finished; env_sleep(50 * NS_PER_MS)) {
        volume_start_bricks();
        if (replicas > 1 && is_met)
            start_healer();
        if (sim_is_alive(MIGRATOR))
            continue;
        await_writers();
        if (is_met && fault_step % 2) /* else the next migrator finds what the last one left */
            writers_verify();
        must(sim_start(MIGRATOR, "migrator", migrator_main, NULL), "start the migrator");
    }
    await_writers();
    if (fault == POWER_LOSS)
        env_sleep(10 * NS_PER_S); /* the clients reconnect */
    writers_close();
    /* A migrator that dies while it stores a layout can leave one replica without it. That brick
     * rightly refuses names that were placed by the new layout, and is blamed like one that was
     * down. So first everything must be right for clients without a heal, and only the count of
     * copies on the bricks has to wait for one. */
    if (replicas > 1) {
        writers_verify();
        await_heal();
    }
    verify_bricks();
    writers_verify();
    _exit(is_met ? 0 : NOT_MET);
}

static void story(void)
{
    before_request = inject;
    volume_begin();
    must(sim_start(CLIENTS, "clients", clients_main, NULL), "start the clients");
    env_sleep(HANG_S * NS_PER_S);
    wrong("it does not end: %s", dht_of(&migrator)->rebalance->state.note);
}

static int run(unsigned seed, unsigned step)
{
    /* tests/sim/replicate covers the power loss of a replica. */
    fault = seed / 2 % (replicas > 1 ? POWER_LOSS : FAULTS);
    is_removing = seed % 2;
    fault_step = step;
    int status = seed_run(seed, story);
    if (status != 0 && status != NOT_MET)
        printf("FAILED (%s): sim-distribute %u 0 %u %u\n", fault_names[fault], replicas, seed,
               step);
    return status;
}

int main(int argc, char **argv)
{
    unsigned numbers[4], runs = 0, failed = 0;

    if (argc != 5)
        return 2;
    for (int i = 1; i < argc; i++)
        numbers[i - 1] = (unsigned)strtoul(argv[i], NULL, 10);
    unsigned stride = numbers[1], first = numbers[2];
    replicas = numbers[0];
    setvbuf(stdout, NULL, _IOLBF, 0);
    volume_open();
    world_is_loud = stride == 0;
    for (unsigned seed = first; seed < first + (stride ? numbers[3] : 1); seed++) {
        int status = 0;
        for (unsigned step = stride ? 1 + seed % stride : numbers[3]; status == 0; step += stride) {
            status = run(seed, step);
            runs++;
            if (stride == 0)
                break;
        }
        failed += status != 0 && status != NOT_MET;
    }
    world_close();
    printf("%u passed, %u failed, 0 skipped\n", runs - failed, failed);
    return failed > 0;
}
