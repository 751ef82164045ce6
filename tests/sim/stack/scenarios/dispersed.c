/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios on dispersed volumes. With 3+1, two bricks against two leave no version on k. */
#include "../bitrot.h"
#include "../compare.h"
#include "../trace.h"
#include "bulk.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"

static void drain_set(unsigned set)
{
    demand(admin_remove_set(set, "start") && admin_await_task(60), "remove-brick start");
    demand(admin_remove_set(set, "stop"), "remove-brick stop");
    run_settle();
}

/* A brick revives the source of a migration if it is still open there, and the others make a new
 * linkto file. */
static void a_revived_linkto_file_is_healed(void)
{
    begin((struct shape){ 1, 3 + world_seed % 2, 0, 1 });
    for (unsigned name = NAME_A; name <= NAME_C; name++)
        must(file_read(open_file(&second, make_file(ROOT, name, 0)), 0), "read");
    demand(admin_add_set(), "add-brick");
    drain_set(0);
    demand(admin_rebalance("fix-layout") && admin_await_task(60), "fix-layout");
    for (unsigned brick = 0; brick < 2; brick++) {
        crash_brick(brick);
        boot_brick(brick);
    }
    sleep_ms(35000); /* a restarted brick keeps deleted files for a while */
    for (unsigned step = 0, vacant = NAME_D; step < 2 * FILE_NAMES; step++) {
        const unsigned name = (vacant + FILE_NAMES - 1) % FILE_NAMES;
        must(name_rename(&first, ROOT, name, ROOT, vacant), "rename");
        vacant = name;
        run_settle();
        replicas_compare();
    }
    run_verify();
}

/* The backup has the files as an earlier migration left them, with the same sizes. */
static void a_backup_is_stale_after_a_file_has_moved_away_and_back(void)
{
    unsigned files[FILE_NAMES];

    begin((struct shape){ 2, 3, 0, 1 });
    for (unsigned name = 0; name < FILE_NAMES; name++)
        files[name] = make_file(ROOT, name, 0);
    drain_set(1);
    const unsigned brick = world_seed % 3, host = admin_server(brick);
    disk_back_up(host);
    drain_set(0);
    for (unsigned name = 0; name < FILE_NAMES; name++) {
        struct file *file = open_file(&first, files[name]);
        write_and_sync(file);
        must(file_close(file), "close");
    }
    drain_set(1);
    demand(admin_reset_brick(brick, "start"), "reset-brick start");
    admin_await_stop(host);
    disk_restore(host);
    admin_commit_reset(brick);
    run_verify();
}

/* The writer has prepared a version on two bricks, and waits for the third, which has rebooted.
 * All three still show the old version. */
static void a_brick_with_a_prepared_version_is_not_given_up(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    must(file_write(file, 1), "write");
    fault_crash(admin_server(2), true);
    sleep_ms(500);
    server_boot(admin_server(2));
    sleep_ms(1000 + 150 * (world_seed % 16));
    if (admin_reset_brick(1, "start")) {
        admin_await_stop(admin_server(1));
        disk_replace(admin_server(1));
        admin_commit_reset(1);
    }
    run_verify();
}

/* The second write waits for connections that are dead, so its burst ends without any brick. */
static void a_write_that_all_bricks_lose_fails_the_next_fsync(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    must(file_write(file, 1), "write");
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), true);
    sleep_ms(100);
    for (unsigned brick = 0; brick < 3; brick++)
        server_boot(admin_server(brick));
    (void)file_write(file, 2);
    write_and_sync(file);
    run_verify();
}

static void boot_last_brick(void *unused)
{
    (void)unused;
    server_boot(admin_server(2));
}

/* Another client recovers the file before the last brick is back. */
static void a_restart_of_all_bricks_fails_no_fsync(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    const unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *file = open_file(&first, object);
    must(file_write(file, 1), "write");
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), false);
    sleep_ms(2000);
    for (unsigned brick = 0; brick < 2; brick++)
        server_boot(admin_server(brick));
    must(file_read(open_file(&second, object), 1), "read");
    run_later(100 * NS_PER_MS, boot_last_brick, NULL);
    must(file_sync(file), "fsync");
    run_verify();
}

/* Only the first of these changes has a synced record. */
static void a_power_cut_undoes_a_truncation_and_later_writes(void)
{
    begin((struct shape){ 1, 3 + world_seed % 2, 0, 1 });
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 1));
    must(file_truncate(file, chance(2)), "truncate");
    for (unsigned count = chance(40); count > 0; count--)
        must(file_write(file, chance(3)), "write");
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), true);
    sleep_ms(100);
    for (unsigned brick = 0; brick < 3; brick++)
        server_boot(admin_server(brick));
    run_verify();
}

/* The writer goes on without the rebooted brick, and loses another before it has left the first one
 * behind. The other client then follows the brick that has lost the rename. */
static void a_rename_that_a_dropped_brick_loses_fails_the_next_fsync(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    make_file(ROOT, NAME_A, 0);
    must(name_rename(&first, ROOT, NAME_A, ROOT, NAME_B), "rename");
    fault_crash(admin_server(1), true);
    sleep_ms(1500 + 100 * (world_seed % 16));
    fault_crash(admin_server(2), false);
    sleep_ms(5000);
    boot_brick(1);
    must(directory_list(&second, ROOT), "list");
    boot_brick(2);
    (void)directory_sync(&first, ROOT);
    run_verify();
}

/* No index lists the files yet, because self-heal has not seen the empty brick. */
static void a_brick_is_not_replaced_beside_an_empty_one(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    make_file(ROOT, NAME_A, 0);
    run_settle();
    demand(admin_reset_brick(2, "start"), "reset-brick start");
    admin_await_stop(admin_server(2));
    disk_replace(admin_server(2));
    const unsigned host = admin_server(0);
    fault_crash(host, false);
    admin_commit_reset(2);
    sleep_ms(1000);
    if (admin_replace_brick(0))
        wrong("data is lost: a brick was replaced while the files needed it");
    server_boot(host);
    run_verify();
}

static void crash_soon(void *brick)
{
    env_sleep(chance(1u << (8 + chance(9))) * NS_PER_US);
    fault_crash(admin_server(*(unsigned *)brick), chance(2));
}

/* A brick crashes at some step of the write, or just after it, and misses the next write. */
static void a_write_into_a_bad_block_outlasts_a_crash(void)
{
    const unsigned bricks = 5 + chance(2);
    unsigned crashed = chance(bricks);
    struct fgroup crashing;

    begin((struct shape){ 1, bricks, 0, 2 });
    const unsigned object = make_file(ROOT, NAME_A, 0);
    run_settle();
    bitrot_damage(0);
    struct file *file = open_file(&first, object);
    fgroup_init(&crashing, 0);
    must(fgroup_start(&crashing, "crash", crash_soon, &crashed), "start a fiber");
    (void)file_write(file, 1);
    (void)file_sync(file);
    fgroup_wait(&crashing, NULL, NULL);
    fgroup_fini(&crashing);
    (void)file_write(file, 2);
    (void)file_sync(file);
    boot_brick(crashed);
    run_settle();
    bitrot_await_repair();
    run_verify();
}

static void first_brick_crash(void *unused)
{
    (void)unused;
    crash_brick(0);
}

static void crash_in_rmdir(const struct call *call, enum fop op, const void *args)
{
    (void)call, (void)args;
    if (op != FOP_RMDIR || sim_self() != admin_server(0))
        return;
    before_serving = NULL;
    run_later(0, first_brick_crash, NULL);
    sleep_ms(100);
}

static void a_refusal_by_enough_bricks_stands_if_another_dies(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    make_file(make_directory(ROOT), NAME_A, 0);
    before_serving = crash_in_rmdir;
    demand(name_remove(&first, ROOT, NAME_P) == -ENOTEMPTY && !before_serving, "the refusal");
    boot_brick(0);
    run_verify();
}

/* The second brick keeps the rename and so has freed its fragment of the old file. In most seeds
 * the third loses it, and returns together with the first, which has neither file. */
static void a_stale_brick_does_not_help_to_undo_a_replacement(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    const unsigned dir = make_directory(ROOT);
    sleep_ms(3000);
    crash_brick(0);
    make_file(dir, NAME_A, 0);
    make_file(ROOT, NAME_B, 0);
    sleep_ms(3000);
    must(name_rename(&first, ROOT, NAME_B, dir, NAME_A), "rename");
    sim_disk_sync(admin_server(1));
    fault_crash(FIRST_CLIENT, true);
    fault_crash(admin_server(1), true);
    fault_crash(admin_server(2), true);
    boot_brick(0);
    boot_brick(2);
    name_create(&second, dir, NAME_P, NULL);
    boot_brick(1);
    run_verify();
}

/* One of the two current bricks loses the rename. The stale brick has the replaced directory in
 * half of the seeds, and in half of them the old name is taken again. */
static void a_directory_is_lost_only_to_the_rename_that_replaces_it(void)
{
    const bool is_on_stale = chance(2);
    const unsigned loser = 1 + chance(2);

    begin((struct shape){ 1, 3, 0, 1 });
    make_file(make_directory(ROOT), NAME_A, 0);
    sleep_ms(3000);
    if (!is_on_stale)
        crash_brick(0);
    must(name_create(&first, ROOT, NAME_P + 1, NULL), "mkdir");
    must(directory_sync(&first, ROOT), "fsync");
    sleep_ms(3000);
    if (is_on_stale)
        crash_brick(0);
    for (unsigned brick = 1; brick < 3; brick++)
        sim_disk_sync(admin_server(brick));
    must(name_rename(&first, ROOT, NAME_P, ROOT, NAME_P + 1), "rename");
    if (chance(2))
        must(name_create(&first, ROOT, NAME_P, NULL), "mkdir");
    fault_crash(FIRST_CLIENT, true);
    fault_crash(admin_server(loser), true);
    crash_brick(3 - loser);
    boot_brick(loser);
    boot_brick(3 - loser);
    (void)name_create(&second, ROOT, NAME_B, NULL);
    boot_brick(0);
    run_verify();
}

enum {
    CROWD = 40,
    CROWD_BYTES = 3000,
};

static unsigned shared_prepares, own_prepares;

static void prepare_count(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    if (op != FOP_FSYNC)
        return;
    const bool is_shared = dict_get(((const struct fsync_args *)args)->xdata, SHARED_SYNC_KEY);
    shared_prepares += is_shared;
    own_prepares += !is_shared;
}

/* Returns whether it has its data. It may also be empty or missing. */
static bool crowd_file_is_whole(unsigned number)
{
    char name[32];
    union fop_reply found = { 0 }, read = { 0 };
    const struct lookup_args in = { .parent = app_inode(&first, bulk_directory), .name = name };

    snprintf(name, sizeof(name), "bulk%u", number);
    const int ret = app_call(&first, FOP_LOOKUP, &in, &found);
    const struct iatt stat = found.lookup.stat;
    fop_reply_fini(FOP_LOOKUP, &found);
    if (ret == -ENOENT || (must(ret, "look up") >= 0 && stat.size == 0))
        return false;
    AUTO(inode) inode = inode_get(in.parent->table, &stat.gfid);
    AUTO(fd) fd = fd_anonymous(inode);
    const struct readv_args whole = { .fd = fd, .size = 2 * CROWD_BYTES };
    demand(app_call(&first, FOP_READV, &whole, &read) == CROWD_BYTES, "reading a whole file");
    for (unsigned i = 0; i < read.readv.payload.segs; i++)
        for (size_t at = 0; at < read.readv.payload.iov[i].iov_len; at++)
            demand(((uint8_t *)read.readv.payload.iov[i].iov_base)[at] == 1 + number, "its data");
    fop_reply_fini(FOP_READV, &read);
    return true;
}

/* In odd seeds the power fails after the bursts have ended, and in even ones while they do. */
static void idle_bursts_share_their_syncs_and_outlast_a_power_cut(void)
{
    const bool have_ended = world_seed % 2;

    begin_unhealed((struct shape){ 1, 3, 0, 1 });
    bulk_directory = make_directory(ROOT);
    bulk_create(0, CROWD, CROWD_BYTES);
    shared_prepares = own_prepares = 0;
    before_serving = prepare_count;
    make_file(ROOT, NAME_A, 0);
    demand(own_prepares > 0 && shared_prepares == 0, "an fsync without other files' data");
    for (unsigned ms = 0; ms < 3000 && (have_ended || shared_prepares == 0); ms++)
        sleep_ms(1);
    before_serving = NULL;
    demand(shared_prepares >= (have_ended ? 3 * CROWD / 2 : 1), "sharing syncs");
    env_sleep(chance(4000) * NS_PER_US);
    fault_crash(FIRST_CLIENT, true);
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), true);
    for (unsigned brick = 0; brick < 3; brick++)
        boot_brick(brick);
    client_mount(first.client);
    client_await_bricks(first.client);
    for (unsigned number = 0; number < CROWD; number++)
        demand(crowd_file_is_whole(number) || !have_ended, "keeping a file whose burst has ended");
    bulk_verify();
}

const struct scenario dispersed_scenarios[] = {
    { "shared-syncs", idle_bursts_share_their_syncs_and_outlast_a_power_cut },
    { "replaced-directory", a_directory_is_lost_only_to_the_rename_that_replaces_it },
    { "replacement-beside-stale", a_stale_brick_does_not_help_to_undo_a_replacement },
    { "refusal-beside-crash", a_refusal_by_enough_bricks_stands_if_another_dies },
    { "revived-linkto", a_revived_linkto_file_is_healed },
    { "backup-before-migration", a_backup_is_stale_after_a_file_has_moved_away_and_back },
    { "prepared-version", a_brick_with_a_prepared_version_is_not_given_up },
    { "lost-write", a_write_that_all_bricks_lose_fails_the_next_fsync },
    { "restart-of-all", a_restart_of_all_bricks_fails_no_fsync },
    { "undone-truncation", a_power_cut_undoes_a_truncation_and_later_writes },
    { "dropped-brick", a_rename_that_a_dropped_brick_loses_fails_the_next_fsync },
    { "replace-beside-empty", a_brick_is_not_replaced_beside_an_empty_one },
    { "write-into-rot", a_write_into_a_bad_block_outlasts_a_crash },
    { 0 },
};
