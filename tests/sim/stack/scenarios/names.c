/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Scenarios with changes of names that are interrupted or race. */
#include "../compare.h"
#include "../georep.h"
#include "../trace.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "steps.h"

static void a_failed_rmdir_removes_nothing(void)
{
    begin(replica_3);
    unsigned parent = make_directory(ROOT), dir = make_directory(parent);
    sleep_ms(2000);
    crash_brick(0);
    make_file(parent, NAME_A, 0);
    crash_brick(1);
    boot_brick(0);
    make_file(dir, NAME_A, 0);
    crash_brick(2);
    boot_brick(1);
    name_remove(&first, parent, NAME_P);
    boot_brick(2);
    run_verify();
}

static void renamed_files_survive_a_power_cut(void)
{
    begin(two_bricks);
    unsigned dirs[] = { ROOT, make_directory(ROOT) };
    for (unsigned i = 0; i < 4; i++)
        make_file(dirs[i / 2], i % 2, 0);
    for (unsigned i = 0; i < 4; i++)
        must(name_rename(&first, dirs[i / 2], i % 2, dirs[i / 2], 2 + i % 2), "rename");
    for (unsigned brick = 0; brick < 2; brick++)
        fault_crash(admin_server(brick), true);
    for (unsigned brick = 0; brick < 2; brick++)
        server_boot(admin_server(brick));
    run_verify();
}

static void heal_full_restores_a_lost_directory(void)
{
    begin(replica_3);
    make_file(make_directory(make_directory(ROOT)), NAME_A, 0);
    run_settle();
    disk_remove(admin_server(world_seed % 3), "p/p");
    demand(admin_heal_full(), "heal full");
    sleep_ms(8000);
    run_verify();
}

static void fsync_of_a_directory_reports_names_on_an_absent_brick(void)
{
    begin(two_bricks);
    unsigned dir = make_directory(ROOT);
    for (unsigned name = 0; name < FILE_NAMES; name++)
        must(file_close(file_create(&first, dir, name)), "close");
    fault_crash(admin_server(world_seed % 2), true);
    sleep_ms(70000);
    directory_sync(&first, dir);
    boot_brick(world_seed % 2);
    run_verify();
}

static void fsync_of_a_directory_reports_the_names_of_others_on_an_absent_brick(void)
{
    const unsigned absent = world_seed % 2;

    begin(two_bricks);
    unsigned dir = make_directory(ROOT);
    must(name_lookup(&second, ROOT, NAME_P), "look up");
    network_cut(FIRST_CLIENT + 1, admin_server(absent));
    sleep_ms(70000);
    for (unsigned name = 0; name < FILE_NAMES; name++)
        must(file_close(file_create(&first, dir, name)), "close");
    directory_sync(&second, dir);
    fault_crash(admin_server(absent), true);
    network_mend(FIRST_CLIENT + 1, admin_server(absent));
    boot_brick(absent);
    run_verify();
}

static void raise_replica_unheard(unsigned page)
{
    if (page > 0)
        return;
    for (unsigned brick = 2; brick < 4; brick++)
        network_mend(FIRST_CLIENT + 1, admin_server(brick));
    client_await_bricks(&clients[1]);
    client_lose_glusterd(&clients[1]);
    demand(admin_raise_replica(3, 0), "add-brick");
    run_settle();
    run_later(10 * NS_PER_S, client_regain_glusterd, &clients[1]);
}

/* The second set is out of reach at first, so it is not read ahead. Later it refuses the client. */
static void a_refused_listing_goes_on_under_the_new_graph(void)
{
    begin((struct shape){ 2, 2, 0, 0 });
    unsigned dir = make_directory(ROOT);
    for (unsigned name = 0; name < FILE_NAMES; name++)
        make_file(dir, name, 0);
    must(name_lookup(&second, ROOT, NAME_P), "look up");
    for (unsigned brick = 2; brick < 4; brick++)
        network_cut(FIRST_CLIENT + 1, admin_server(brick));
    sleep_ms(60000);
    second.between_pages = raise_replica_unheard;
    must(directory_list(&second, dir), "list");
    run_verify();
}

/* Only the first brick is a source for the parent, and only the second for the directory. */
static void removing_a_directory_brings_no_deleted_name_back(void)
{
    begin_without_heal(replica_3);
    unsigned dir = make_directory(ROOT);
    sleep_ms(2000);
    crash_brick(2);
    make_file(dir, NAME_A, 0);
    make_file(ROOT, NAME_A, 0);
    sleep_ms(2000);
    crash_brick(0);
    boot_brick(2);
    must(name_remove(&first, dir, NAME_A), "remove");
    must(directory_sync(&first, dir), "sync a directory");
    sleep_ms(2000);
    crash_brick(1);
    boot_brick(0);
    must(name_lookup(&first, ROOT, NAME_P), "look up");
    make_file(ROOT, NAME_B, 0);
    boot_brick(1);
    must(name_remove(&first, ROOT, NAME_P), "remove");
    server_boot(HEALER);
    run_verify();
}

static void a_handle_without_a_name_is_no_copy(void)
{
    begin(one_brick);
    unsigned object = make_file(ROOT, NAME_A, 0);
    sleep_ms(3000);
    crash_brick(0);
    disk_remove(admin_server(0), "a");
    boot_brick(0);
    demand(!file_open(&second, object), "refusing to open it");
}

static void rename_first_file(void *app)
{
    name_rename(app, ROOT, NAME_A, ROOT, NAME_B + (unsigned)(world_seed % 3));
}

/* The first client waits for the bricks and goes on without its locks, which the second has. */
static void a_rename_that_has_lost_its_locks_loses_no_name(void)
{
    begin(two_bricks);
    make_file(ROOT, NAME_A, 0);
    sleep_ms(3000);
    run_later(0, rename_first_file, &first);
    env_sleep(chance(NS_PER_MS));
    for (unsigned brick = 0; brick < 2; brick++)
        fault_crash(admin_server(brick), false);
    run_later(0, rename_first_file, world_seed % 2 ? &second : &first);
    for (unsigned brick = 0; brick < 2; brick++)
        server_boot(admin_server(brick));
    sleep_ms(10000);
    run_verify();
}

static void make_first_directory(void *unused)
{
    (void)unused;
    name_create(&first, ROOT, NAME_P, NULL);
}

/* The brick dies between any two steps of the mkdir. */
static void a_directory_has_its_gfid_or_does_not_exist(void)
{
    begin(one_brick);
    sleep_ms(3000);
    sim_die_at(admin_server(0), 1 + (world_seed * 3) % 29, false);
    run_later(0, make_first_directory, NULL);
    sleep_ms(1000);
    sim_die_at(admin_server(0), 0, false);
    fault_crash(FIRST_CLIENT, false);
    crash_brick(0);
    boot_brick(0);
    name_lookup(&second, ROOT, NAME_P);
    run_verify();
}

static void rename_directory_in(void *arg)
{
    const unsigned *dir = arg;

    name_rename(&first, *dir, NAME_P, *dir, NAME_P + 1);
}

static void a_half_renamed_directory_is_listed_as_it_is_found(void)
{
    begin(one_brick);
    unsigned dir = make_directory(ROOT);
    make_directory(dir);
    demand(admin_add_set(), "add-brick"); /* both names still hash to the first brick */
    sleep_ms(3000);
    must(name_lookup(&first, ROOT, NAME_P), "look up");
    must(name_lookup(&first, dir, NAME_P), "look up");
    run_later(0, rename_directory_in, &dir);
    env_sleep(chance(6 * NS_PER_MS));
    fault_crash(FIRST_CLIENT, false);
    run_verify();
}

static void remove_second_file(void *unused)
{
    (void)unused;
    name_remove(&second, ROOT, NAME_B + (unsigned)(world_seed % 3));
}

static void a_rename_does_not_mind_that_its_target_is_removed(void)
{
    begin(two_bricks);
    for (unsigned name = 0; name < FILE_NAMES; name++)
        make_file(ROOT, name, 0);
    run_later(chance(NS_PER_MS), remove_second_file, NULL);
    rename_first_file(&first);
    run_verify();
}

static void a_rename_that_is_turned_back_restores_its_target(void)
{
    unsigned dir = ROOT;

    begin(two_bricks);
    make_directory(dir);
    must(name_create(&first, dir, NAME_P + 1, NULL), "make a directory");
    run_later(0, rename_directory_in, &dir);
    env_sleep(chance(6 * NS_PER_MS));
    fault_crash(FIRST_CLIENT, false);
    name_lookup(&second, dir, NAME_P);
    run_verify();
}

/* In some seeds the second brick alone loses the create in the power cut. The first is then reset,
 * which demotes its copy. */
static void a_file_that_no_filled_data_brick_has_is_dropped(void)
{
    begin_without_heal((struct shape){ 1, 3, 1, 0 });
    make_file(ROOT, NAME_B, 0); /* a brick with a handle and no name would count as emptied */
    sleep_ms(3000);
    must(file_write(file_create(&first, ROOT, NAME_A), 0), "write");
    fault_crash(FIRST_CLIENT, true);
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), true);
    for (unsigned brick = 0; brick < 3; brick++)
        boot_brick(brick);
    demand(admin_reset_brick(0, "start"), "reset-brick");
    admin_commit_reset(0);
    server_boot(HEALER);
    run_verify();
}

/* One data brick is away, and in some seeds the other loses the create. The arbiter is then the
 * directory's only source, and a client restores the name on one brick after the other. */
static void a_file_that_is_restored_from_the_arbiter_does_not_split(void)
{
    begin_without_heal((struct shape){ 1, 3, 1, 0 });
    const unsigned dir = make_directory(ROOT);
    must(name_lookup(&second, ROOT, NAME_P), "look up");
    crash_brick(1);
    for (unsigned name = 0; name < FILE_NAMES; name++)
        must(name_create(&first, dir, name, NULL), "create");
    fault_crash(FIRST_CLIENT, true);
    fault_crash(admin_server(0), true);
    boot_brick(0);
    boot_brick(1);
    sleep_ms(70000);
    for (unsigned name = 0; name < FILE_NAMES; name++) {
        file_close(file_create(&second, dir, name));
        const int object = name_lookup(&second, dir, name);
        struct file *file = object < 0 ? NULL : file_by_handle(&second, (unsigned)object);
        if (file)
            write_and_sync(file);
        file_close(file);
    }
    server_boot(HEALER);
    run_verify();
}

static void move_first_file_out(void *dir)
{
    name_rename(&first, *(const unsigned *)dir, NAME_A, ROOT, NAME_B);
}

/* The reply is lost with the brick, and by then the old directory has been removed. */
static void a_repeated_rename_is_recognized_without_its_old_directory(void)
{
    static unsigned dir;

    begin(one_brick);
    make_file(dir = make_directory(ROOT), NAME_A, 0);
    network_cut(admin_server(0), FIRST_CLIENT);
    run_later(0, move_first_file_out, &dir);
    sleep_ms(100);
    must(name_remove(&second, ROOT, NAME_P), "remove the directory");
    must(directory_sync(&second, ROOT), "sync a directory");
    fault_crash(admin_server(0), true);
    network_mend(admin_server(0), FIRST_CLIENT);
    boot_brick(0);
    sleep_ms(10000);
    run_verify();
}

/* The primary fails when the new and the replaced file are both in the staging directory. */
static void the_staging_directory_goes_after_a_retry(void)
{
    plugins_enable("georep");
    begin(one_brick);
    make_file(ROOT, NAME_A, 0);
    georep_operate(&first);
    georep_await_checkpoint();
    make_file(ROOT, NAME_B, 1);
    must(name_rename(&first, ROOT, NAME_B, ROOT, NAME_A), "rename");
    georep_await_staged(2);
    crash_brick(0);
    sleep_ms(60000);
    boot_brick(0);
    run_verify();
}

/* Without stored times, a directory shows the ctime of the pre-op, which differs on each brick and
 * may be later than the client's stamp. */
static int serve_with_own_ctime(struct xlator *xl, struct call *call, enum fop op, const void *args,
                                void *reply)
{
    static unsigned count;
    struct mkdir_reply *made = reply;

    if (op == FOP_XATTROP && dict_get(((const struct xattrop_args *)args)->xdata, ALIGN_TIMES_KEY))
        wrong("equal times are aligned");
    const int ret = request_serve(xl, call, op, args, reply);
    if (op == FOP_MKDIR && ret >= 0) {
        made->preparent.ctime = made->postparent.ctime;
        made->preparent.ctime.nsec += count++;
    }
    return ret;
}

static void times_from_before_a_change_are_not_aligned(void)
{
    begin(replica_3);
    request_hook = serve_with_own_ctime;
    make_directory(ROOT);
    run_verify();
}

static unsigned late_bricks, links_arrived; /* a bit for each brick, and a count */
static bool is_last_name_gone;

static void link_delay(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    (void)args;
    links_arrived += op == FOP_LINK;
    for (unsigned brick = 0; op == FOP_LINK && brick < 3; brick++)
        while ((late_bricks >> brick & 1) && sim_self() == admin_server(brick) &&
               !is_last_name_gone)
            sleep_ms(1);
}

static void last_name_remove(void *dir)
{
    while (links_arrived < 3)
        sleep_ms(1);
    sleep_ms(50);
    must(world_seed / 6 % 2
             ? name_rename(&second, *(unsigned *)dir, NAME_B, *(unsigned *)dir, NAME_A)
             : name_remove(&second, *(unsigned *)dir, NAME_A),
         "remove the last name");
    is_last_name_gone = true;
}

/* The trash links a file that a rename is about to replace, while other clients replace it too. */
static void a_link_beside_the_last_unlink_leaves_nothing_to_heal(void)
{
    begin_without_heal(replica_3);
    unsigned dir = make_directory(ROOT);
    const unsigned file = make_file(dir, NAME_A, 0);
    make_file(dir, NAME_B, 0);
    sleep_ms(3000);
    late_bricks = 1 + world_seed % 6;
    before_serving = link_delay;
    run_later(0, last_name_remove, &dir);
    name_link(&first, file, ROOT, NAME_C);
    demand(is_last_name_gone, "the race");
    sleep_ms(5000);
    replicas_compare();
    server_boot(HEALER);
    run_verify();
}

static unsigned rmdirs_arrived;

/* As if another client had just put a file into the directory on the second set that is asked. */
static int later_rmdir_refuse(struct xlator *xl, struct call *call, enum fop op, const void *args,
                              void *reply)
{
    static unsigned refusing_set;
    unsigned set = 0;

    for (unsigned brick = 3; brick < 6; brick++)
        set |= sim_self() == admin_server(brick);
    if (op == FOP_RMDIR && rmdirs_arrived++ == 0)
        refusing_set = !set;
    if (op == FOP_RMDIR && set == refusing_set)
        return -ENOTEMPTY;
    return request_serve(xl, call, op, args, reply);
}

/* Distribute puts it back under its gfid, while both clients' bursts count on their marks. */
static void a_directory_that_is_put_back_leaves_nothing_to_heal(void)
{
    begin_without_heal((struct shape){ 2, 3, 0, 0 });
    const unsigned dir = make_directory(ROOT);
    const struct rmdir_args args = { .parent = app_inode(&first, ROOT),
                                     .name = name_texts[NAME_P] };
    sleep_ms(3000);
    for (unsigned name = 0; world_seed % 2 && name < FILE_NAMES; name++) {
        must(name_create(&second, dir, name, NULL), "create");
        must(name_remove(&second, dir, name), "remove");
    }
    request_hook = later_rmdir_refuse;
    demand(app_run(&first, FOP_RMDIR, &args) == -ENOTEMPTY, "refusing the rmdir");
    request_hook = NULL;
    for (unsigned name = 0; world_seed % 4 >= 2 && name < FILE_NAMES; name++)
        must(name_create(chance(2) ? &first : &second, dir, name, NULL), "create");
    sleep_ms(5000);
    replicas_compare();
    server_boot(HEALER);
    run_verify();
}

static int layout_refuse_once(struct xlator *xl, struct call *call, enum fop op, const void *args,
                              void *reply)
{
    for (unsigned brick = 0; op == FOP_CREATE && brick < 6; brick++) {
        if (sim_self() != admin_server(brick) || !(late_bricks >> brick % 3 & 1) ||
            !dict_get(*fop_args_xdata(op, args), "glusterfs.preop.parent.key"))
            continue;
        struct dict **xdata = fop_reply_xdata(op, reply);
        late_bricks &= ~(1u << brick % 3);
        *xdata = dict_new();
        must(dict_set_int(*xdata, "glusterfs.preop.check.failed", 1), "reply");
        return -EIO;
    }
    return request_serve(xl, call, op, args, reply);
}

/* One brick or all bricks of the set have another layout at that moment. */
static void a_create_beside_a_change_of_layout_leaves_nothing_to_heal(void)
{
    begin_without_heal((struct shape){ 2, 3, 0, 0 });
    const unsigned dir = make_directory(ROOT);
    sleep_ms(3000);
    late_bricks = world_seed % 4 ? 1u << world_seed % 3 : 7;
    request_hook = layout_refuse_once;
    make_file(dir, NAME_A, 0);
    demand(!late_bricks, "the race");
    sleep_ms(5000);
    replicas_compare();
    server_boot(HEALER);
    run_verify();
}

static unsigned exchanged_in;

static void put_another_directory_there(void *unused)
{
    struct app other = app_new(&clients[0]);

    (void)unused;
    if (name_rename(&other, exchanged_in, NAME_P, exchanged_in, NAME_P + 1) == 0)
        must(name_create(&other, exchanged_in, NAME_P, NULL), "mkdir");
}

static void delay_first_lock(const struct call *call, enum fop op, const void *args)
{
    (void)call, (void)args;
    if (op != FOP_ENTRYLK)
        return;
    before_serving = NULL;
    run_later(0, put_another_directory_there, NULL);
    sleep_ms(50);
}

/* The same client moves the directory away and makes another while the RMDIR waits for the first
 * one's lock. That needs the first one's gfid to sort before its parent's. */
static void an_rmdir_claims_the_directory_that_it_removes(void)
{
    begin_without_heal(replica_3);
    exchanged_in = make_directory(ROOT);
    const unsigned moved = make_directory(exchanged_in);
    before_serving = delay_first_lock;
    (void)name_remove(&first, exchanged_in, NAME_P);
    (void)name_create(&first, moved, NAME_A, NULL);
    sleep_ms(3000);
    run_await_cold();
    replicas_compare();
}

/* For a while after a crash, bricks keep whatever is deleted, because a client may have it open. */
static void a_deleted_symlink_or_fifo_leaves_nothing_to_heal(void)
{
    AUTO(dict) xdata = dict_new();
    gfid_t gfid;

    begin_without_heal(replica_3);
    for (unsigned brick = 0; brick < 3; brick++)
        crash_brick(brick);
    boot_brick(0);
    boot_brick(1);
    gfid_generate(&gfid);
    must(dict_set_gfid(xdata, "gfid-req", &gfid), "request a gfid");
    struct inode *root = app_inode(&first, ROOT);
    const struct symlink_args link = { .parent = root, .name = "x", .target = "y", .xdata = xdata };
    const struct mknod_args fifo = {
        .parent = root, .name = "x", .mode = S_IFIFO | 0644, .xdata = xdata
    };
    must(world_seed % 2 ? app_run(&first, FOP_SYMLINK, &link) : app_run(&first, FOP_MKNOD, &fifo),
         "create");
    must(app_run(&first, FOP_UNLINK, &(struct unlink_args){ .parent = root, .name = "x" }),
         "unlink");
    boot_brick(2);
    server_boot(HEALER);
    if (!admin_await_heal(8))
        wrong("unavailable: heal does not end");
}

static int refuse_first_bricks_link(struct xlator *xl, struct call *call, enum fop op,
                                    const void *args, void *reply)
{
    return op == FOP_LINK && sim_self() == admin_server(0)
               ? -ENOSPC
               : request_serve(xl, call, op, args, reply);
}

/* The first brick misses a link, and the third lacks the file. The second then fails, so that the
 * first has the only copy of a write when the file's other name is removed. */
static void a_link_that_a_brick_has_missed_keeps_the_files_data(void)
{
    begin_without_heal(replica_3);
    const unsigned dir = make_directory(ROOT);
    crash_brick(2);
    const unsigned file = make_file(ROOT, NAME_A, 0);
    make_file(dir, NAME_C, 0);
    sleep_ms(3000);
    crash_brick(0);
    boot_brick(2);
    make_file(dir, NAME_D, 0);
    sleep_ms(3000);
    boot_brick(0);
    request_hook = refuse_first_bricks_link;
    name_link(&first, file, dir, NAME_B);
    request_hook = NULL;
    crash_brick(1);
    name_lookup(&second, ROOT, NAME_A);
    struct file *open = file_open(&second, file);
    if (open) {
        write_and_sync(open);
        file_close(open);
    }
    name_remove(&first, ROOT, NAME_A);
    sleep_ms(3000);
    boot_brick(1);
    server_boot(HEALER);
    run_verify();
}

const struct scenario name_scenarios[] = {
    { "failed-rmdir", a_failed_rmdir_removes_nothing },
    { "rename-power-cut", renamed_files_survive_a_power_cut },
    { "lost-directory", heal_full_restores_a_lost_directory },
    { "names-on-absent-brick", fsync_of_a_directory_reports_names_on_an_absent_brick },
    { "others-names-on-absent-brick",
      fsync_of_a_directory_reports_the_names_of_others_on_an_absent_brick },
    { "refused-listing", a_refused_listing_goes_on_under_the_new_graph },
    { "stale-victim", removing_a_directory_brings_no_deleted_name_back },
    { "exchanged-victim", an_rmdir_claims_the_directory_that_it_removes },
    { "orphan-handle", a_handle_without_a_name_is_no_copy },
    { "rename-without-locks", a_rename_that_has_lost_its_locks_loses_no_name },
    { "half-made-directory", a_directory_has_its_gfid_or_does_not_exist },
    { "half-renamed-directory", a_half_renamed_directory_is_listed_as_it_is_found },
    { "rename-over-removed", a_rename_does_not_mind_that_its_target_is_removed },
    { "rename-turned-back", a_rename_that_is_turned_back_restores_its_target },
    { "hollow-file", a_file_that_no_filled_data_brick_has_is_dropped },
    { "missed-link", a_link_that_a_brick_has_missed_keeps_the_files_data },
    { "restored-from-arbiter", a_file_that_is_restored_from_the_arbiter_does_not_split },
    { "rename-from-removed", a_repeated_rename_is_recognized_without_its_old_directory },
    { "staging-retry", the_staging_directory_goes_after_a_retry },
    { "link-beside-unlink", a_link_beside_the_last_unlink_leaves_nothing_to_heal },
    { "directory-put-back", a_directory_that_is_put_back_leaves_nothing_to_heal },
    { "create-beside-layout", a_create_beside_a_change_of_layout_leaves_nothing_to_heal },
    { "first-times", times_from_before_a_change_are_not_aligned },
    { "deleted-symlink", a_deleted_symlink_or_fifo_leaves_nothing_to_heal },
    { 0 },
};
