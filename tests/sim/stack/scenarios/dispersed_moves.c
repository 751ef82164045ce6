/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A synced file of a dispersed volume keeps a name, wherever a power cut interrupts its moves. */
#include "../capacity.h"
#include "../compare.h"
#include "../hazards.h"
#include "cluster/heal/heal_job.h"
#include "steps.h"

/* The client dies too. The first `keeping` bricks have committed everything. */
static void pool_restart(unsigned bricks, unsigned keeping)
{
    fault_crash(FIRST_CLIENT, false);
    for (unsigned brick = 0; brick < bricks; brick++)
        fault_crash(admin_server(brick), brick >= keeping);
    for (unsigned brick = 0; brick < bricks; brick++)
        server_boot(admin_server(brick));
    server_boot(HEALER);
    sleep_ms(20000);
}

static void pool_lose_power(unsigned bricks, unsigned keeping)
{
    pool_restart(bricks, keeping);
    run_verify();
}

/* The end of the previous burst has raised the version of the old directory, without a sync. */
static void a_moved_file_keeps_a_name_after_a_power_cut(void)
{
    begin_without_heal((struct shape){ 1, 3, 0, 1 });
    const unsigned dir = make_directory(ROOT);
    sleep_ms(2000);
    make_file(dir, NAME_A, 0);
    sleep_ms(1500);
    must(name_rename(&first, dir, NAME_A, ROOT, NAME_B), "rename");
    pool_lose_power(3, 1);
}

/* Two bricks have only the old directory, and two only the new one. */
static void also_if_its_old_directory_was_removed(void)
{
    begin_without_heal((struct shape){ 1, 4, 0, 1 });
    const unsigned from = make_directory(ROOT);
    make_file(from, NAME_A, 0);
    const int to = must(name_create(&first, ROOT, NAME_P + 1, NULL), "mkdir");
    must(name_rename(&first, from, NAME_A, (unsigned)to, NAME_A), "rename");
    must(name_remove(&first, ROOT, NAME_P), "rmdir");
    pool_lose_power(4, 2);
}

/* Without a linker, it is a rename. */
static void move(unsigned file, unsigned from, unsigned name, unsigned to, unsigned to_name,
                 struct app *linker)
{
    if (!linker) {
        must(name_rename(&first, from, name, to, to_name), "rename");
        return;
    }
    must(name_link(linker, file, to, to_name), "link");
    must(name_remove(&first, from, name), "unlink");
}

static void expect_a_name(unsigned file, unsigned dir)
{
    for (unsigned name = NAME_A; name < NAME_P; name++)
        if (name_lookup(&second, ROOT, name) == (int)file ||
            name_lookup(&second, dir, name) == (int)file)
            return;
    wrong("the file has no name");
}

/* Each of three bricks has another name, which the other two deny. */
static void also_if_it_was_moved_twice(void)
{
    begin_without_heal((struct shape){ 1, 3, 0, 1 });
    const unsigned dir = make_directory(ROOT), between = world_seed % 2 ? dir : ROOT;
    const unsigned file = make_file(dir, NAME_A, 0);
    move(file, dir, NAME_A, between, NAME_B, world_seed & 2 ? &first : NULL);
    sim_disk_sync(admin_server(1));
    move(file, between, NAME_B, dir, NAME_C, world_seed & 2 ? &first : NULL);
    pool_restart(3, 1);
    expect_a_name(file, dir);
    run_verify();
}

static void also_if_it_was_moved_by_a_link(void)
{
    begin_without_heal((struct shape){ 1, 3, 0, 1 });
    const unsigned dir = make_directory(ROOT);
    sleep_ms(2000);
    const unsigned file = make_file(dir, NAME_A, 0);
    sleep_ms(1500);
    move(file, dir, NAME_A, ROOT, NAME_B, world_seed % 2 ? &first : &second);
    pool_restart(3, 1);
    expect_a_name(file, dir);
    run_verify();
}

/* One brick has restarted, so only the others remember the link. */
static void an_unlink_that_some_bricks_refuse_reaches_all(void)
{
    begin_without_heal((struct shape){ 1, 3, 0, 1 });
    const unsigned file = make_file(ROOT, NAME_A, 0);
    must(name_link(&second, file, ROOT, NAME_B), "link");
    sleep_ms(3000);
    fault_crash(admin_server(1), false);
    server_boot(admin_server(1));
    sleep_ms(15000);
    must(name_remove(&first, ROOT, NAME_A), "unlink");
    sleep_ms(3000);
    replicas_compare();
}

static void also_if_its_new_directory_was_renamed(void)
{
    begin_without_heal((struct shape){ 1, 3, 0, 1 });
    make_file(ROOT, NAME_A, 0);
    const int to = must(name_create(&first, ROOT, NAME_P, NULL), "mkdir");
    must(name_rename(&first, ROOT, NAME_A, (unsigned)to, NAME_A), "rename");
    sim_disk_sync(admin_server(1));
    must(name_rename(&first, ROOT, NAME_P, ROOT, NAME_P + 1), "rename");
    pool_lose_power(3, 1);
}

/* Files take the names that others have just left, as in the rotation of logs. */
static void also_after_random_moves_of_several_files(void)
{
    static const struct shape shapes[] = { { 1, 3, 0, 1 }, { 1, 4, 0, 1 }, { 1, 6, 0, 2 } };
    enum {
        PLACES = 6,
        FILES = 4
    };
    const unsigned bricks = shapes[world_seed % 3].replica;
    struct app *const linkers[] = { NULL, NULL, &first, &second };
    unsigned files[PLACES] = { 0 };

    begin_without_heal(shapes[world_seed % 3]);
    const unsigned dirs[] = { ROOT, make_directory(ROOT) };
    for (unsigned at = 0; at < FILES; at++)
        files[at] = make_file(dirs[at % 2], at / 2, 0);
    sleep_ms(chance(2) * 1500);
    for (unsigned left = 2 + chance(5); left > 0;) {
        const unsigned from = chance(PLACES), to = chance(PLACES);
        const unsigned other = files[to];
        if (!files[from] || from == to || (other && chance(2)))
            continue;
        if (other)
            must(name_exchange(&first, dirs[from % 2], from / 2, dirs[to % 2], to / 2), "exchange");
        else
            move(files[from], dirs[from % 2], from / 2, dirs[to % 2], to / 2,
                 linkers[chance(ARRAY_SIZE(linkers))]);
        files[to] = files[from];
        files[from] = other;
        sim_disk_sync(admin_server(chance(bricks)));
        left--;
    }
    pool_restart(bricks, chance(2));
    for (unsigned at = 0; at < PLACES; at++)
        if (files[at])
            expect_a_name(files[at], dirs[1]);
    run_verify();
}

/* --- moves that the history of names does not follow ------------------------------------------ */

enum {
    SPOTS = 8,
    KEPT = 3,
};

static struct spot {
    unsigned parent;
    char name[2];
    bool is_used, is_full, was_vacant;
} spots[SPOTS];
static gfid_t made[SPOTS + 1];
static bool spots_are_files;

static int spot_make(struct spot *spot, gfid_t *ret_gfid)
{
    AUTO(dict) xdata = dict_new();
    const struct mkdir_args args = {
        .parent = app_inode(&first, spot->parent), .name = spot->name, .mode = 0755, .xdata = xdata
    };
    const struct mknod_args file = {
        .parent = args.parent, .name = args.name, .mode = S_IFREG | 0644, .xdata = xdata
    };

    gfid_generate(ret_gfid);
    must(dict_set_gfid(xdata, "gfid-req", ret_gfid), "request a gfid");
    spot->is_used = true;
    if (spots_are_files)
        return app_tell(&first, app_run(&first, FOP_MKNOD, &file), "mknod %s", spot->name);
    return app_tell(&first, app_run(&first, FOP_MKDIR, &args), "mkdir %s", spot->name);
}

static int spot_move(struct spot *from, struct spot *to)
{
    const struct rename_args args = { .oldparent = app_inode(&first, from->parent),
                                      .newparent = app_inode(&first, to->parent),
                                      .oldname = from->name,
                                      .newname = to->name };

    to->is_used = from->was_vacant = true;
    to->is_full = from->is_full;
    from->is_used = from->is_full = false;
    return app_tell(&first, app_run(&first, FOP_RENAME, &args), "rename %s to %s", from->name,
                    to->name);
}

/* Returns whether the name leads to `wanted`, or -errno. */
static int spot_has(const struct spot *spot, const char *name, const gfid_t *wanted)
{
    const struct lookup_args args = { .parent = app_inode(&second, spot->parent), .name = name };
    union fop_reply reply;

    const int ret = app_call(&second, FOP_LOOKUP, &args, &reply);
    const bool is_wanted = ret >= 0 && gfid_equal(&reply.lookup.stat.gfid, wanted);
    fop_reply_fini(FOP_LOOKUP, &reply);
    return ret < 0 ? ret : is_wanted;
}

/* Returns how many names the inode has. Heal may have had to make it NAME.GFID. */
static unsigned spots_check(const gfid_t *wanted)
{
    char unique[NAME_MAX + 1];
    unsigned names = 0;

    for (const struct spot *spot = spots; spot < spots + SPOTS; spot++) {
        const int ret = spot_has(spot, spot->name, wanted);
        if (ret < 0 && (ret != -ENOENT || !spot->was_vacant))
            wrong("a name is lost: %s: %s", spot->name, strerror(-ret));
        heal_unique_name(spot->name, wanted, unique);
        names += (unsigned)((ret > 0) + (spot_has(spot, unique, wanted) > 0));
    }
    return names;
}

/* Returns the number of bricks. The first KEPT directories are never replaced, as if they had
 * files. */
static unsigned spots_begin(unsigned shape)
{
    static const struct shape shapes[] = { { 1, 3, 0, 1 }, { 1, 4, 0, 1 }, { 1, 6, 0, 2 } };

    capacity_taken_percent = 1;
    begin_without_heal(shapes[shape]);
    const unsigned dirs[] = { make_directory(ROOT),
                              must(name_create(&first, ROOT, NAME_P + 1, NULL), "mkdir") };
    for (unsigned at = 0; at < SPOTS; at++) {
        spots[at] = (struct spot){ dirs[at % 2], { (char)('s' + at) }, false, at < KEPT, at >= 6 };
        if (at < 6)
            must(spot_make(&spots[at], &made[at]), "mkdir");
    }
    must(directory_sync(&first, ROOT), "fsync");
    must(directory_sync(&first, dirs[0]) ?: directory_sync(&first, dirs[1]), "fsync");
    sleep_ms(chance(2) * 1500);
    return shapes[shape].replica;
}

static int spots_change(void)
{
    struct spot *from = &spots[chance(SPOTS)], *to = &spots[chance(SPOTS)];

    if (!from->is_used)
        return spot_make(from, &made[SPOTS]);
    return from != to && !to->is_full ? spot_move(from, to) : 0;
}

static void some_disks_sync(unsigned bricks)
{
    for (unsigned brick = 0; brick < bricks; brick++)
        if (chance(2))
            sim_disk_sync(admin_server(brick));
}

static void spots_verify(void)
{
    run_settle();
    for (unsigned at = 0; at < KEPT; at++) {
        const unsigned names = spots_check(&made[at]);
        if (names == 0 || (names > 1 && !spots_are_files))
            wrong("data is lost: inode %u has %u names", at, names);
    }
}

/* One brick may be away or full. */
static void also_directories_after_random_moves(void)
{
    const unsigned bricks = spots_begin(world_seed % 3);
    const unsigned weak = admin_server(chance(bricks)), weakness = chance(3);

    if (weakness == 1)
        fault_crash(weak, false);
    capacity_taken_on[weak] = weakness == 2 ? 100 : 0;
    for (unsigned left = 2 + chance(8); left > 0; left--) {
        must(spots_change(), "change a name");
        if (chance(3) == 0)
            sim_disk_sync(admin_server(chance(bricks)));
    }
    some_disks_sync(bricks);
    pool_restart(bricks, 0);
    capacity_taken_on[weak] = 0;
    spots_verify();
}

static void spots_change_until_failure(void *has_ended)
{
    while (!*(const bool *)has_ended && spots_change() >= 0)
        sleep_ms(chance(8) ? 0 : chance(1500));
}

static void servers_lose_power(unsigned bricks)
{
    some_disks_sync(bricks);
    for (unsigned brick = 0; brick < bricks; brick++)
        fault_crash(admin_server(brick), true);
    fault_crash(HEALER, false);
}

/* One server may be late. */
static void servers_return(unsigned bricks, bool is_interrupted)
{
    const unsigned late = chance(bricks + 1);

    for (unsigned brick = 0; brick < bricks; brick++)
        if (brick != late)
            server_boot(admin_server(brick));
    server_boot(HEALER);
    sleep_ms(chance(2) ? chance(4000) : 20000);
    if (late < bricks)
        server_boot(admin_server(late));
    sleep_ms(is_interrupted ? chance(4000) : 20000);
}

/* The power fails during a change, and perhaps again during the heal. */
static void also_with_a_full_disk_and_several_power_cuts(void)
{
    const unsigned bricks = spots_begin(world_seed % 3), full = admin_server(chance(bricks));
    struct fgroup changing;
    bool has_ended = false;

    sim_slow(FIRST_CLIENT, admin_server(chance(bricks)), chance(2) * chance(50) * NS_PER_MS, 0);
    fgroup_init(&changing, 0);
    must(fgroup_start(&changing, "change", spots_change_until_failure, &has_ended), "start");
    sleep_ms(chance(2) * chance(1000));
    capacity_refused_names_percent[full] = chance(3) * 50;
    sleep_ms(1 + chance(chance(2) ? 100 : 3000));
    has_ended = true;
    fault_crash(FIRST_CLIENT, false);
    for (unsigned cuts = 1 + chance(3); cuts > 0; cuts--) {
        servers_lose_power(bricks);
        capacity_refused_names_percent[full] *= chance(2);
        servers_return(bricks, cuts > 1);
    }
    fgroup_wait(&changing, NULL, NULL);
    fgroup_fini(&changing);
    capacity_refused_names_percent[full] = 0;
    fault_crash(full, false); /* its brick may have failed to start */
    server_boot(full);
    spots_verify();
}

static void also_files_in_such_outages(void)
{
    spots_are_files = true;
    also_with_a_full_disk_and_several_power_cuts();
}

/* A rotation on 3+1, which the first brick may lose. Without the last brick, the new name may go
 * back to its earlier inode. With it, the old name goes to the next one. */
static void also_if_other_bricks_decide_each_name(void)
{
    spots_are_files = true;
    const unsigned bricks = spots_begin(1), late = admin_server(bricks - 1);

    must(spot_move(&spots[0], &spots[6]) ?: spot_move(&spots[1], &spots[0]), "move");
    must(spot_make(&spots[1], &made[SPOTS]), "create");
    for (unsigned brick = 1; brick < bricks; brick++)
        sim_disk_sync(admin_server(brick));
    fault_crash(FIRST_CLIENT, false);
    for (unsigned brick = 0; brick < bricks; brick++)
        fault_crash(admin_server(brick), true);
    for (unsigned brick = 0; brick + 1 < bricks; brick++)
        server_boot(admin_server(brick));
    sleep_ms(20000);
    must(name_create(&second, spots[0].parent, NAME_P, NULL), "mkdir");
    server_boot(late);
    sleep_ms(20000);
    server_boot(HEALER);
    spots_verify();
}

/* On 3+1, two bricks may lose a rename over an empty directory, and the mkdir that has taken its
 * old name. Each name then has a directory that only half of the bricks know, and the clock that
 * goes back makes the new one look older. The client may crash in between. */
static void a_replaced_directory_keeps_its_name_whatever_the_clocks_say(void)
{
    const unsigned bricks = spots_begin(1);
    struct spot *from = &spots[world_seed % 2], *to = &spots[3];

    must(spot_move(from, to), "rename");
    if (world_seed & 2) {
        fault_crash(FIRST_CLIENT, false);
        first = second;
    }
    hazard_set_clock(first.client->program.host, -3600);
    must(spot_make(from, &made[SPOTS]), "mkdir");
    for (unsigned brick = 0; brick < bricks / 2; brick++)
        sim_disk_sync(admin_server(brick));
    pool_restart(bricks, 0);
    spots_verify();
}

/* The first brick parks the file, and the second loses its removal. The third has deleted it, but
 * a power cut takes the last rise of its directory's version. */
static void a_removed_file_is_not_taken_for_one_that_has_lost_its_name(void)
{
    begin((struct shape){ 1, 3, 0, 1 });
    make_file(ROOT, NAME_A, 0);
    sleep_ms(3000);
    crash_brick(0);
    must(name_remove(&first, ROOT, NAME_A), "remove");
    fault_crash(admin_server(1), true);
    boot_brick(0);
    sleep_ms(15000);
    directory_sync(&first, ROOT); /* it may report the loss */
    make_file(ROOT, NAME_A, 0);
    must(name_remove(&first, ROOT, NAME_A), "remove");
    must(directory_sync(&first, ROOT), "sync a directory");
    fault_crash(admin_server(2), true);
    sleep_ms(3000);
    boot_brick(1);
    boot_brick(2);
    run_verify();
}

const struct scenario dispersed_move_scenarios[] = {
    { "moved-file", a_moved_file_keeps_a_name_after_a_power_cut },
    { "moved-file-rmdir", also_if_its_old_directory_was_removed },
    { "moved-twice", also_if_it_was_moved_twice },
    { "moved-by-link", also_if_it_was_moved_by_a_link },
    { "unlink-partly-refused", an_unlink_that_some_bricks_refuse_reaches_all },
    { "moved-with-directory", also_if_its_new_directory_was_renamed },
    { "moved-at-random", also_after_random_moves_of_several_files },
    { "random-directory-moves", also_directories_after_random_moves },
    { "directory-moves-in-outages", also_with_a_full_disk_and_several_power_cuts },
    { "file-moves-in-outages", also_files_in_such_outages },
    { "rotation-decided-apart", also_if_other_bricks_decide_each_name },
    { "replaced-with-wrong-clocks", a_replaced_directory_keeps_its_name_whatever_the_clocks_say },
    { "removed-and-parked", a_removed_file_is_not_taken_for_one_that_has_lost_its_name },
    { 0 },
};
