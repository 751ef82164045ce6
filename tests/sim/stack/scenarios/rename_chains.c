/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Power cuts during a chain of renames of one file, after which each replica may have it under
 * another name. run_verify demands that it has exactly one. */
#include "steps.h"

enum {
    DIRECTORIES = 2,
    CHAIN_MAX = 5,
    CALLS_PER_RENAME = 14, /* about as many as a brick makes */
};

struct chain {
    unsigned dir[DIRECTORIES], dir_count;
    unsigned length;
    bool reuses_names; /* as a rotation of logs does */
    bool has_ended;
};

static void chain_run(void *arg)
{
    struct chain *chain = arg;
    unsigned dir = chain->dir[0], name = NAME_A;

    for (unsigned step = 0; step < chain->length; step++) {
        const unsigned to_dir = chain->dir[chance(chain->dir_count)];
        const unsigned to_name = (name + 1) % FILE_NAMES;
        if (name_rename(&first, dir, name, to_dir, to_name) < 0)
            break;
        if (chain->reuses_names && chance(2) && name_create(&first, dir, name, NULL) < 0)
            break;
        dir = to_dir;
        name = to_name;
    }
    chain->has_ended = true;
}

/* Each of the bricks loses power at one of its next system calls, or at the end of the wait. */
static void cut_power(unsigned bricks, unsigned calls, uint64_t wait_ms)
{
    history_expect_power_loss(true);
    for (unsigned brick = 0; bricks >> brick; brick++)
        if (bricks >> brick & 1)
            sim_die_at(admin_server(brick), 1 + chance(calls), true);
    sleep_ms(wait_ms);
    for (unsigned brick = 0; bricks >> brick; brick++) {
        sim_die_at(admin_server(brick), 0, false);
        if (bricks >> brick & 1)
            fault_crash(admin_server(brick), true);
    }
    history_expect_power_loss(false);
}

static void use_names(const struct chain *chain)
{
    for (unsigned count = chance(6); count > 0; count--) {
        const unsigned dir = chain->dir[chance(chain->dir_count)];
        if (chance(4))
            name_lookup(&second, dir, chance(FILE_NAMES));
        else
            directory_sync(&second, dir);
    }
}

static void boot_and_use(const struct chain *chain, unsigned brick_count)
{
    const unsigned start = chance(brick_count);

    for (unsigned i = 0; i < brick_count; i++) {
        boot_brick((start + i) % brick_count);
        if (i + 2 >= brick_count)
            use_names(chain);
    }
}

static void run_chain(struct shape shape, unsigned dir_count, bool cuts_heal)
{
    static struct chain chain;
    const unsigned brick_count = shape.sets * shape.replica, all = (1u << brick_count) - 1;

    begin_without_heal(shape);
    chain = (struct chain){ .dir = { make_directory(ROOT), ROOT },
                            .dir_count = dir_count,
                            .length = 2 + chance(CHAIN_MAX - 1),
                            .reuses_names = chance(3) == 0 };
    names_allow_rescue = chain.reuses_names;
    make_file(chain.dir[0], NAME_A, 0);
    if (chance(3) == 0)
        make_file(chain.dir[0], NAME_C, 0);
    must(name_lookup(&second, ROOT, NAME_P), "look up");
    sleep_ms(3000);
    run_later(0, chain_run, &chain);
    cut_power(chance(3) ? all : 1 + chance(all), 3 * chain.length * CALLS_PER_RENAME, 100);
    if (chance(2))
        fault_crash(FIRST_CLIENT, false);
    boot_and_use(&chain, brick_count);
    while (!chain.has_ended)
        sleep_ms(500);
    server_boot(HEALER);
    if (cuts_heal) {
        cut_power(1 + chance(all), 400, 3000);
        boot_and_use(&chain, brick_count);
    }
    run_verify();
}

static struct shape any_replicas(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 2, 0, 0 } };

    return shapes[world_seed % ARRAY_SIZE(shapes)];
}

static void a_chain_in_one_directory_leaves_one_name(void)
{
    run_chain(any_replicas(), 1, false);
}

static void a_chain_across_directories_leaves_one_name(void)
{
    run_chain(any_replicas(), DIRECTORIES, false);
}

static void a_second_power_cut_during_the_heal_leaves_one_name(void)
{
    run_chain(any_replicas(), 1 + chance(DIRECTORIES), true);
}

static void a_chain_on_two_sets_leaves_one_name(void)
{
    run_chain((struct shape){ 2, 3, 0, 0 }, 1 + chance(DIRECTORIES), false);
}

/* A majority may lose the rename. The sync makes the other brick the new directory's only source,
 * so they get the new name as a second link before the old directory is healed. */
static void a_synced_new_name_outranks_a_majoritys_old_one(void)
{
    const unsigned intact = world_seed % 3;

    begin_without_heal(replica_3);
    const unsigned dir = make_directory(ROOT);
    make_file(dir, NAME_A, 0);
    sleep_ms(3000);
    must(name_rename(&first, dir, NAME_A, ROOT, NAME_B), "rename");
    fault_crash(FIRST_CLIENT, false);
    cut_power(7 & ~(1u << intact), 1, 0);
    for (unsigned brick = 0; brick < 3; brick++)
        boot_brick(brick);
    must(directory_sync(&second, ROOT), "sync a directory");
    name_lookup(&second, ROOT, NAME_B);
    server_boot(HEALER);
    run_verify();
}

const struct scenario rename_chain_scenarios[] = {
    { "chain-in-directory", a_chain_in_one_directory_leaves_one_name },
    { "chain-across-directories", a_chain_across_directories_leaves_one_name },
    { "chain-with-cut-heal", a_second_power_cut_during_the_heal_leaves_one_name },
    { "chain-on-two-sets", a_chain_on_two_sets_leaves_one_name },
    { "synced-new-name", a_synced_new_name_outranks_a_majoritys_old_one },
    { 0 },
};
