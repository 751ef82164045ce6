/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios with bricks that join, leave, fail or fall behind. */
#include <limits.h>
#include <unistd.h>

#include "../capacity.h"
#include "../trace.h"
#include "../trash.h"
#include "cluster/cluster.h"
#include "fop/fop_codec.h"
#include "steps.h"

static void empty_bricks_do_not_outvote_the_full_one(void)
{
    begin(one_brick);
    make_file(make_directory(ROOT), NAME_A, 0);
    fault_crash(HEALER, false); /* as if the copy took long */
    demand(admin_raise_replica(3, 0), "add-brick");
    sleep_ms(2000);
    host_unplug(admin_server(0));
    sleep_ms(6000);
    file_close(file_create(&first, ROOT, NAME_A));
    sleep_ms(6000);
    host_plug(admin_server(0));
    server_boot(HEALER);
    run_verify();
}

static void fsync_covers_what_a_dead_client_wrote(void)
{
    begin(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 3);
    sleep_ms(3000);
    struct file *file = open_file(&first, object);
    must(file_truncate(file, 0), "truncate");
    must(file_write(file, 0), "write");
    must(file_close(file), "close");
    fault_crash(FIRST_CLIENT, true);
    fault_crash(admin_server(2), true);
    sleep_ms(7000);
    file = open_file(&second, object);
    must(file_read(file, 0), "read");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
    boot_brick(2);
    run_verify();
}

static void a_client_that_missed_a_rebalance_loses_nothing(void)
{
    begin(replica_3);
    unsigned dir = make_directory(ROOT);
    for (unsigned name = 0; name < FILE_NAMES; name++)
        make_file(name % 2 ? dir : ROOT, name, 0);
    host_unplug(FIRST_CLIENT + 1);
    client_lose_glusterd(&clients[1]);
    demand(admin_add_set() && admin_rebalance("start") && admin_await_task(60), "the rebalance");
    host_plug(FIRST_CLIENT + 1);
    client_await_bricks(&clients[1]);
    run_later(10 * NS_PER_S, client_regain_glusterd, &clients[1]);
    for (unsigned name = 0; name < FILE_NAMES; name++) {
        int object = must(name_lookup(&second, name % 2 ? dir : ROOT, name), "look up");
        struct file *file = open_file(&second, (unsigned)object);
        must(file_write(file, 1), "write");
        must(file_sync(file), "sync");
        must(file_close(file), "close");
    }
    run_verify();
}

/* The backup is too recent for the stamps to show it, and is dirty where the other is clean. */
static void a_brick_that_stayed_in_place_beats_a_backup(void)
{
    begin_without_heal((struct shape){ 1, 2, 0, 0 });
    server_boot(HEALER);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 3));
    sleep_ms(3000);
    fault_crash(HEALER, false);
    must(file_write(file, 1), "write");
    disk_back_up(admin_server(1));
    must(file_write(file, 0), "write");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
    sleep_ms(3000);
    demand(admin_reset_brick(1, "start"), "reset-brick start");
    admin_await_stop(admin_server(1));
    disk_restore(admin_server(1));
    admin_commit_reset(1);
    demand(admin_reset_brick(0, "start"), "reset-brick start");
    admin_commit_reset(0);
    server_boot(HEALER);
    run_settle();
    run_verify();
}

static void a_restored_brick_is_no_source(void)
{
    begin(replica_3);
    unsigned dir = make_directory(ROOT), object = make_file(dir, NAME_A, 3);
    make_file(dir, NAME_B, 0);
    sleep_ms(3000);
    disk_back_up(admin_server(0));
    struct file *file = open_file(&first, object);
    must(file_truncate(file, 0), "truncate");
    must(file_write(file, 0), "write");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
    must(name_remove(&first, dir, NAME_B), "remove");
    make_file(dir, NAME_C, 0);
    sleep_ms(3000);
    demand(admin_reset_brick(0, "start"), "reset-brick start");
    sleep_ms(2000);
    disk_restore(admin_server(0));
    demand(admin_reset_brick(0, "commit"), "reset-brick commit");
    run_settle();
    demand(admin_heal_full(), "heal full");
    sleep_ms(8000);
    run_verify();
}

static void fsync_reports_a_loss_from_before_more_replicas(void)
{
    begin(world_seed % 4 < 2 ? one_brick : (struct shape){ 1, 2, 0, 0 });
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    const unsigned count = world_seed % 4 < 2 ? 1 : 2;
    sleep_ms(3000);
    must(file_write(file, 0), "write");
    sleep_ms(300);
    for (unsigned brick = 0; brick < count; brick++)
        fault_crash(admin_server(brick), true);
    sleep_ms(8000);
    for (unsigned brick = 0; brick < count; brick++)
        boot_brick(brick);
    demand(admin_raise_replica(3, 0), "add-brick");
    run_settle();
    file_sync(file);
    run_verify();
}

/* The client reaches only the bricks that are about to go, and does not hear of the command. */
static void leaving_bricks_acknowledge_nothing_alone(void)
{
    begin(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 0), staying = admin_server(2);
    run_settle();
    network_cut(FIRST_CLIENT, staying);
    client_lose_glusterd(&clients[0]);
    sleep_ms(6000);
    struct file *file = open_file(&first, object);
    run_later(500 * NS_PER_MS, write_and_sync, file);
    demand(admin_lower_replica(1 | 2), "remove-brick");
    network_mend(FIRST_CLIENT, staying);
    client_regain_glusterd(&clients[0]);
    sleep_ms(20000);
    run_verify();
}

static void one_replica_does_not_show_what_heal_has_parked(void)
{
    begin(replica_3);
    make_directory(ROOT);
    crash_brick(0);
    must(name_remove(&first, ROOT, NAME_P), "remove");
    boot_brick(0);
    run_settle();
    demand(admin_lower_replica(2 | 4), "remove-brick");
    run_verify();
}

/* A lookup that asks for an unknown key gets no lease, so nothing would tell of new blame. */
static void a_reader_without_a_lease_does_not_use_a_blamed_brick(void)
{
    plugins_enable("write-through");
    begin(replica_3);
    unsigned object = make_file(ROOT, NAME_A, 0);
    const unsigned stale = admin_server((unsigned)(gfid_ino(&objects[object].gfid) % 3));
    network_cut(FIRST_CLIENT, stale); /* the one that readers prefer */
    sleep_ms(8000);
    struct file *writer = open_file(&first, object), *reader = open_file(&second, object);
    must(file_write(writer, OWNER), "recall the reader's lease");
    AUTO(dict) xdata = dict_new();
    must(dict_set_uint(xdata, "glusterfs.open-fd-count", 4), "ask for a key");
    const struct lookup_args args = { .inode = app_inode(&second, object),
                                      .name = "",
                                      .xdata = xdata };
    must(app_run(&second, FOP_LOOKUP, &args), "look up");
    must(file_write(writer, 0), "write");
    must(file_sync(writer), "sync");
    must(file_read(reader, 0), "read");
    network_mend(FIRST_CLIENT, stale);
    run_verify();
}

/* Everybody is trying to connect to the old brick, which answers before it hears of its end. */
static void a_replaced_brick_is_not_used_when_it_returns(void)
{
    begin(replica_3);
    make_file(ROOT, NAME_A, 0);
    const unsigned old = admin_server(2);
    host_unplug(old);
    network_cut(MANAGER, old);
    sleep_ms(7000 + 500 * (world_seed % 8));
    demand(admin_replace_brick(2), "replace-brick");
    sleep_ms(100);
    host_plug(old);
    sleep_ms(5000);
    make_file(ROOT, NAME_B, 0);
    run_verify();
}

/* The writer's burst outlives the replaced brick, and learns late that it is cut from the other. */
static void a_failed_change_leaves_an_arbiter_volume_its_source(void)
{
    begin((struct shape){ 1, 3, 1, 0 });
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    must(file_write(file, 1), "write");
    network_cut(FIRST_CLIENT, admin_server(1));
    run_later(0, write_and_sync, file);
    sleep_ms(10);
    demand(admin_replace_brick(0), "replace-brick");
    sleep_ms(8000);
    network_mend(FIRST_CLIENT, admin_server(1));
    run_verify();
}

/* With two replicas left, the first may go on alone and blame the second in turn. */
static void blame_that_a_leaving_brick_refuses_is_taken_back(void)
{
    begin_without_heal(replica_3);
    server_boot(HEALER);
    unsigned object = make_file(ROOT, NAME_A, 0);
    run_settle();
    network_cut(FIRST_CLIENT, admin_server(1));
    client_lose_glusterd(&clients[0]);
    sleep_ms(6000);
    run_later(chance(6 * NS_PER_MS), write_and_sync, open_file(&first, object));
    const unsigned cut = admin_server(1), last = 2 - admin_lower_replica(1); /* it may refuse */
    fault_crash(HEALER, false);
    fault_crash(FIRST_CLIENT, false);
    network_mend(FIRST_CLIENT, cut);
    client_regain_glusterd(&clients[0]);
    crash_brick(last);
    write_and_sync(open_file(&second, object));
    boot_brick(last);
    server_boot(HEALER);
    run_verify();
}

/* It starts with the old configuration, and was down when the leaving bricks were told. */
static void a_removed_brick_that_returns_helps_no_quorum(void)
{
    begin(replica_3);
    const unsigned object = make_file(ROOT, NAME_A, 0), removed = admin_server(2);
    run_settle();
    struct file *file = open_file(&first, object);
    crash_brick(2);
    client_lose_glusterd(&clients[0]);
    network_cut(MANAGER, removed);
    demand(admin_lower_replica(4), "remove-brick");
    crash_brick(0);
    server_boot(removed);
    sleep_ms(2000);
    write_and_sync(file);
    client_regain_glusterd(&clients[0]);
    crash_brick(1);
    boot_brick(0);
    write_and_sync(open_file(&second, object));
    boot_brick(1);
    network_mend(MANAGER, removed);
    run_verify();
}

static void change_owner(void *file)
{
    file_write(file, OWNER);
}

static void truncate_slowly(void *file)
{
    file_truncate(file, 1);
}

/* The reply waits for a silent client's lease, while the file is changed and leased again. */
static void a_late_reply_does_not_replace_newer_attributes(void)
{
    client_count = 3;
    begin(one_brick);
    struct app third = app_new(&clients[2]);
    unsigned object = make_file(ROOT, NAME_A, 0);
    struct file *slow = open_file(&first, object), *changer = open_file(&second, object);
    struct file *silent = open_file(&third, object);
    sleep_ms(3000);
    must(file_write(changer, OWNER), "recall the first client's lease");
    must(file_read(silent, OWNER), "read");
    sleep_ms(10);
    fault_crash(FIRST_CLIENT + 2, true);
    run_later(0, truncate_slowly, slow);
    sleep_ms(100);
    run_later(0, change_owner, changer);
    sleep_ms(100);
    for (unsigned i = 0; i < 6; i++, sleep_ms(500))
        must(file_read(slow, OWNER), "read");
    run_verify();
}

/* The reader does not notice that the bricks have restarted, so its leases look valid. */
static void a_change_after_a_restart_of_all_bricks_waits_for_old_leases(void)
{
    begin(replica_3);
    make_file(ROOT, NAME_A, 0);
    sleep_ms(5000);
    name_lookup(&second, ROOT, NAME_B);
    sleep_ms(10);
    name_lookup(&second, ROOT, NAME_B);
    host_unplug(FIRST_CLIENT + 1);
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), false);
    for (unsigned brick = 0; brick < 3; brick++)
        server_boot(admin_server(brick));
    make_file(ROOT, NAME_B, 0);
    name_lookup(&second, ROOT, NAME_B);
    host_plug(FIRST_CLIENT + 1);
    run_verify();
}

static void a_lock_of_another_translator_does_not_keep_heal_away(void)
{
    begin_without_heal(replica_3);
    unsigned dir = make_directory(ROOT);
    const struct entrylk_args lock = { .inode = app_inode(&second, dir),
                                       .cmd = ENTRY_CMD_WAIT,
                                       .type = RANGE_WRITE,
                                       .name = "elected",
                                       .domain = "other" };
    must(app_run(&second, FOP_ENTRYLK, &lock), "lock a name");
    must(name_create(&first, dir, NAME_P, NULL), "make a directory");
    fault_crash(FIRST_CLIENT, false); /* its mark stays */
    server_boot(HEALER);
    run_verify();
}

/* The client misses the second change, and bricks refuse it while it applies the first. */
static void an_edit_of_the_graph_does_not_wait_for_the_next_one(void)
{
    static struct config *superseded;
    struct program *program = &clients[0].program;

    begin(replica_3);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    demand(admin_await_heal(60), "heal");
    client_lose_glusterd(&clients[0]);
    demand(admin_lower_replica(1 << 2), "remove-brick");
    superseded = config_ref(pool_config);
    demand(admin_raise_replica(3, 0), "add-brick");
    sleep_ms(5000);
    program->config = &superseded;
    client_regain_glusterd(&clients[0]);
    sleep_ms(2000);
    program->config = &pool_config;
    const uint64_t begun_ns = env_now_ns();
    must(file_read(file, 0), "read");
    if (env_now_ns() > begun_ns + 10 * NS_PER_S)
        wrong("unavailable: the client is slow to follow two changes of its bricks");
    run_verify();
}

static bool has_healed, has_crashed;

static void source_crash(void *unused)
{
    (void)unused;
    crash_brick(0);
    has_crashed = true;
}

static int crash_source_at_unmark(struct xlator *xl, struct call *call, enum fop op,
                                  const void *args, void *reply)
{
    has_healed |= call->pid == PID_SELF_HEAL && op == FOP_FSYNC;
    if (!has_healed || op != FOP_XATTROP || sim_self() != admin_server(0) ||
        gfid_is_root(&fop_subject(op, args)->gfid))
        return request_serve(xl, call, op, args, reply);
    request_hook = NULL;
    run_later(0, source_crash, NULL);
    sleep_ms(100);
    return -ENOTCONN;
}

/* After a power cut, the first brick alone blames both others for data and metadata. */
static void an_interrupted_heal_of_two_sinks_is_no_split_brain(void)
{
    begin_without_heal(replica_3);
    disturbance_begin();
    const unsigned object = make_file(ROOT, NAME_A, 0);
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), true);
    for (unsigned brick = 0; brick < 3; brick++)
        server_boot(admin_server(brick));
    sleep_ms(8000);
    struct file *file = open_file(&second, object);
    write_and_sync(file);
    const struct setattr_args mode = { .inode = file->fd->inode,
                                       .stat.mode = 0644,
                                       .valid = VALID_MODE };
    must(app_run(&second, FOP_SETATTR, &mode), "chmod");
    sleep_ms(3000);
    request_hook = crash_source_at_unmark;
    server_boot(HEALER);
    sleep_ms(15000);
    demand(has_crashed, "the crash during the heal");
    write_and_sync(file);
    boot_brick(0);
    run_verify();
}

static bool is_written;

static void cells_write(void *file)
{
    for (unsigned round = 0; round < 40; round++) {
        must(file_truncate(file, 0), "truncate");
        must(file_write(file, 1), "write");
        must(file_sync(file), "sync");
    }
    is_written = true;
}

/* The two copies that are left differ whenever a stat overtakes a write. */
static void a_deleted_file_stays_readable_on_two_bricks(void)
{
    begin(replica_3);
    disturbance_begin();
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    must(name_remove(&first, ROOT, NAME_A), "unlink");
    sleep_ms(3000);
    network_cut(FIRST_CLIENT, admin_server(2));
    crash_brick(2);
    boot_brick(2);
    sleep_ms(45000); /* the brick drops a deleted file that nobody has reopened */
    network_mend(FIRST_CLIENT, admin_server(2));
    sleep_ms(10000);
    run_later(0, cells_write, file);
    for (; !is_written; env_sleep(chance(200) * NS_PER_MS / 1000))
        must(app_run(&first, FOP_FSTAT, &(struct fstat_args){ .fd = file->fd }), "stat");
    must(file_read(file, 1), "read");
    must(file_close(file), "close");
    run_verify();
}

static bool has_trash(unsigned brick)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/.trashcan", pool_volume()->bricks[brick].path);
    return access(path, F_OK) == 0;
}

/* Its directory would need a heal. In odd seeds the brick stays away. */
static void the_trash_waits_briefly_for_a_late_brick(void)
{
    begin(replica_3);
    crash_brick(2);
    trash_run_prepare();
    if (has_trash(0))
        wrong("the trash is made at once, without the third brick");
    if (world_seed % 2 == 0)
        server_boot(admin_server(2));
    sleep_ms(10000);
    if (!has_trash(0) || has_trash(2) != (world_seed % 2 == 0))
        wrong("the trash is not on the bricks that are up");
    if (world_seed % 2)
        boot_brick(2);
}

/* The full brick cannot create what it has missed. ESTALE would say that it was deleted. */
static void a_file_that_a_full_brick_lacks_has_no_quorum(void)
{
    begin(replica_3);
    crash_brick(0);
    const unsigned dir = make_directory(ROOT), object = make_file(dir, NAME_A, 0);
    struct file *file = open_file(&first, object);
    capacity_refused_names_percent[admin_server(0)] = 100;
    boot_brick(0);
    crash_brick(1);
    disturbance_begin();
    const int changes[] = { file_write(file, OWNER), name_create(&first, dir, NAME_B, NULL) };
    for (size_t i = 0; i < ARRAY_SIZE(changes); i++)
        if (changes[i] != -ENOTCONN)
            wrong("change %zu has ended with %d, and not with ENOTCONN", i, changes[i]);
    capacity_refused_names_percent[admin_server(0)] = 0;
    boot_brick(1);
    must(file_close(file), "close");
    run_verify();
}

const struct scenario brick_scenarios[] = {
    { "full-brick-lacks-file", a_file_that_a_full_brick_lacks_has_no_quorum },
    { "trash-late-brick", the_trash_waits_briefly_for_a_late_brick },
    { "superseded-volfile", an_edit_of_the_graph_does_not_wait_for_the_next_one },
    { "one-to-three-outage", empty_bricks_do_not_outvote_the_full_one },
    { "two-sinks-interrupted", an_interrupted_heal_of_two_sinks_is_no_split_brain },
    { "deleted-file-on-two-bricks", a_deleted_file_stays_readable_on_two_bricks },
    { "fsync-after-failover", fsync_covers_what_a_dead_client_wrote },
    { "cut-client-rebalance", a_client_that_missed_a_rebalance_loses_nothing },
    { "restored-brick", a_restored_brick_is_no_source },
    { "backup-beside-reset", a_brick_that_stayed_in_place_beats_a_backup },
    { "loss-before-add-brick", fsync_reports_a_loss_from_before_more_replicas },
    { "leaving-bricks", leaving_bricks_acknowledge_nothing_alone },
    { "parked-names", one_replica_does_not_show_what_heal_has_parked },
    { "read-without-lease", a_reader_without_a_lease_does_not_use_a_blamed_brick },
    { "replaced-brick-returns", a_replaced_brick_is_not_used_when_it_returns },
    { "blame-on-arbiter", a_failed_change_leaves_an_arbiter_volume_its_source },
    { "leases-from-before", a_change_after_a_restart_of_all_bricks_waits_for_old_leases },
    { "removed-brick-returns", a_removed_brick_that_returns_helps_no_quorum },
    { "refused-blame", blame_that_a_leaving_brick_refuses_is_taken_back },
    { "late-reply", a_late_reply_does_not_replace_newer_attributes },
    { "foreign-lock", a_lock_of_another_translator_does_not_keep_heal_away },
    { 0 },
};
