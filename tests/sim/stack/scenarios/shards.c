/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios with sharded files. */
#include <glob.h>
#include <limits.h>

#include "steps.h"

static void fsync_reports_a_shard_that_a_power_cut_took(void)
{
    plugins_enable("shard");
    plugins_enable("write-through");
    begin(world_seed % 2 ? one_brick : replica_3);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    sleep_ms(3000);
    must(file_write(file, 3), "write");
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        fault_crash(admin_server(brick), true);
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        boot_brick(brick);
    if (chance(2))
        file_write(file, 2);
    file_sync(file);
    run_verify();
}

static void remove_first_file(void *unused)
{
    (void)unused;
    name_remove(&first, ROOT, NAME_A);
}

/* The brick dies between any two steps of the unlink. */
static void a_sharded_file_that_outlives_its_unlink_keeps_its_blocks(void)
{
    plugins_enable("shard");
    begin(one_brick);
    make_file(ROOT, NAME_A, 3);
    sleep_ms(3000);
    sim_die_at(admin_server(0), 1 + (65 + world_seed) % 100, false);
    run_later(0, remove_first_file, NULL);
    sleep_ms(1000);
    sim_die_at(admin_server(0), 0, false);
    fault_crash(FIRST_CLIENT, false);
    crash_brick(0);
    boot_brick(0);
    client_mount(&clients[0]);
    client_await_bricks(&clients[0]);
    name_lookup(&first, ROOT, NAME_B); /* the mount's first operation starts its deleter */
    sleep_ms(5000);
    run_verify();
}

static size_t blocks_count(unsigned brick)
{
    char pattern[PATH_MAX];
    glob_t found = { 0 };

    snprintf(pattern, sizeof(pattern), "%s/.shard/*", disk_path(admin_server(brick)));
    const size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    globfree(&found);
    return count;
}

static const struct shape redundant[] = {
    { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 3, 0, 1 }, { 1, 6, 0, 2 }
};

/* If the file is open, its remover leaves before it can be freed. */
static void a_deletion_frees_blocks_while_a_brick_is_away(void)
{
    plugins_enable("shard");
    begin(redundant[world_seed % ARRAY_SIZE(redundant)]);
    const unsigned away = chance(3), running = (away + 1) % 3;
    const unsigned dir = make_directory(ROOT), object = make_file(dir, NAME_A, 3);
    sleep_ms(3000);
    if (blocks_count(running) != 1)
        wrong("the file has no block");
    crash_brick(away);
    struct file *file = chance(2) ? open_file(&second, object) : NULL;
    if (file)
        must(file_read(file, 3), "read");
    must(name_remove(&first, dir, NAME_A), "unlink");
    if (file) {
        sleep_ms(5000);
        must(file_read(file, 3), "read the deleted file");
        fault_crash(FIRST_CLIENT, false);
        must(file_close(file), "close");
        client_mount(&clients[0]);
        first = app_new(&clients[0]);
        name_lookup(&first, ROOT, NAME_B); /* the mount's first operation starts its deleter */
    }
    sleep_ms(70000);
    if (blocks_count(running) != 0)
        wrong("the deleted file's block is left");
    boot_brick(away);
    run_verify();
}

/* The unlink misses a brick, and its client dies before it can record that. The name may come back
 * with the brick, and run_verify then reads the file. */
static void a_file_that_an_absent_brick_brings_back_has_its_blocks(void)
{
    plugins_enable("shard");
    begin(redundant[world_seed % ARRAY_SIZE(redundant)]);
    const unsigned away = chance(3);
    make_file(ROOT, NAME_A, 3);
    sleep_ms(3000);
    make_file(ROOT, NAME_B, 0);
    must(name_remove(&first, ROOT, NAME_B), "begin a burst in the directory");
    run_later(0, remove_first_file, NULL);
    env_sleep(chance(8 * NS_PER_MS));
    fault_crash(admin_server(away), true);
    env_sleep(chance(2) ? chance(2 * NS_PER_MS) : chance(200 * NS_PER_MS));
    fault_crash(FIRST_CLIENT, false);
    client_mount(&clients[0]);
    first = app_new(&clients[0]);
    name_lookup(&first, ROOT, NAME_B);
    sleep_ms(70000);
    boot_brick(away);
    run_verify();
}

static void every_descriptor_hears_of_a_lost_write_to_a_shard(void)
{
    plugins_enable("shard");
    plugins_enable("write-through");
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 3);
    struct file *writer = open_file(&first, object), *other = open_file(&first, object);
    sleep_ms(3000);
    must(file_write(writer, 2), "write");
    fault_crash(admin_server(0), true);
    boot_brick(0);
    file_sync(other);
    file_sync(writer);
    run_verify();
}

static void a_parked_shard_is_not_read(void)
{
    plugins_enable("shard");
    begin_without_heal(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 2);
    demand(admin_add_set(), "add-brick");
    sleep_ms(3000);
    struct file *reader = open_file(&second, object), *writer = open_file(&first, object);
    must(file_read(reader, 2), "read");
    crash_brick(world_seed % 3);
    must(file_truncate(writer, 1), "truncate");
    boot_brick(world_seed % 3);
    must(file_write(writer, 3), "write");
    must(file_sync(writer), "sync");
    sleep_ms(2000);
    must(file_read(reader, 2), "read");
    server_boot(HEALER);
    run_verify();
}

/* After a crash a brick keeps removed files for a while, for clients that had them open. */
static void a_shard_that_is_removed_after_a_crash_is_not_used(void)
{
    plugins_enable("shard");
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 2);
    crash_brick(0);
    boot_brick(0);
    struct file *stale = open_file(&first, object), *other = open_file(&second, object);
    must(file_truncate(other, 1), "truncate");
    must(file_write(other, 3), "write");
    must(file_sync(other), "sync");
    sleep_ms(4000);
    must(world_seed % 2 ? file_read(stale, 2) : file_write(stale, 2), "use the shard");
    must(file_sync(stale), "sync");
    run_verify();
}

/* One brick has the deleted shard, one lacks it, and the third is away. */
static void a_deleted_shard_is_not_read_while_a_brick_is_away(void)
{
    plugins_enable("shard");
    begin_without_heal(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 2);
    sleep_ms(3000);
    struct file *reader = open_file(&second, object), *writer = open_file(&first, object);
    must(file_read(reader, 2), "read");
    crash_brick(world_seed % 3);
    must(file_truncate(writer, 1), "truncate");
    boot_brick(world_seed % 3);
    must(file_write(writer, 3), "write");
    must(file_sync(writer), "sync");
    sleep_ms(2000);
    crash_brick((world_seed + 1) % 3);
    file_read(reader, 2);
    boot_brick((world_seed + 1) % 3);
    server_boot(HEALER);
    run_verify();
}

static void write_last_cell(void *file)
{
    file_write(file, CELLS - 1);
}

static void truncate_to_nothing(void *file)
{
    file_truncate(file, 0);
}

/* The truncate loses its connections after it has set the size, and the writer finishes it. */
static void a_write_does_not_make_a_truncate_keep_old_data(void)
{
    plugins_enable("shard");
    plugins_enable("write-through");
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 1);
    struct file *cutter = open_file(&first, object), *writer = open_file(&second, object);
    must(file_write(writer, 0), "write");
    run_later(0, truncate_to_nothing, cutter);
    run_later(chance(NS_PER_MS / 2), write_last_cell, writer);
    env_sleep(2 * NS_PER_MS);
    host_unplug(FIRST_CLIENT);
    sleep_ms(4000);
    crash_brick(0);
    boot_brick(0);
    host_plug(FIRST_CLIENT);
    sleep_ms(30000);
    file_sync(writer);
    run_verify();
}

const struct scenario shard_scenarios[] = {
    { "lost-shard", fsync_reports_a_shard_that_a_power_cut_took },
    { "half-unlinked-shards", a_sharded_file_that_outlives_its_unlink_keeps_its_blocks },
    { "shards-freed-in-outage", a_deletion_frees_blocks_while_a_brick_is_away },
    { "shards-of-returning-file", a_file_that_an_absent_brick_brings_back_has_its_blocks },
    { "shard-loss-for-all", every_descriptor_hears_of_a_lost_write_to_a_shard },
    { "parked-shard", a_parked_shard_is_not_read },
    { "shard-removed-after-crash", a_shard_that_is_removed_after_a_crash_is_not_used },
    { "deleted-shard-in-outage", a_deleted_shard_is_not_read_while_a_brick_is_away },
    { "write-beside-truncate", a_write_does_not_make_a_truncate_keep_old_data },
    { 0 },
};
