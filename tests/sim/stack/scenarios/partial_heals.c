/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A majority heals itself while another brick is away, and that brick's return does no harm. */
#include <fcntl.h>
#include <sys/xattr.h>

#include "image.h"

enum {
    PATH_BYTES = 600,
    COMPARED_BYTES = 4 * MIB,
    HEAL_MS = 20000,
};

static int copy_open(unsigned brick, const char *path)
{
    char whole[PATH_BYTES];

    snprintf(whole, sizeof(whole), "%s/%s", disk_path(admin_server(brick)), path);
    return open(whole, O_RDONLY | O_CLOEXEC);
}

static bool blames(unsigned brick, unsigned other, const char *path)
{
    AUTO_FD fd = copy_open(brick, path);
    uint32_t counts[3] = { 0 };
    char key[128];

    snprintf(key, sizeof(key), "trusted.afr.%s", pool_volume()->bricks[other].id);
    return fgetxattr(fd, key, counts, sizeof(counts)) > 0 && (counts[0] | counts[1] | counts[2]);
}

/* Both have the same under that path, and neither blames the other. */
static void expect_equal(unsigned a, unsigned b, const char *path)
{
    static char of_a[COMPARED_BYTES], of_b[COMPARED_BYTES];
    AUTO_FD fd_a = copy_open(a, path);
    AUTO_FD fd_b = copy_open(b, path);
    const ssize_t bytes = read(fd_a, of_a, sizeof(of_a));

    if ((fd_a < 0) != (fd_b < 0) || read(fd_b, of_b, sizeof(of_b)) != bytes ||
        (bytes > 0 && memcmp(of_a, of_b, (size_t)bytes) != 0))
        wrong("replicas differ: /%s on bricks %u and %u", path, a, b);
    if (blames(a, b, path) || blames(b, a, path))
        wrong("marks remain: /%s on bricks %u and %u", path, a, b);
}

static void commit(struct file *file)
{
    must(file_write(file, 0), "write");
    must(file_sync(file), "sync");
}

/* The stale brick has been sidelined. The third one returns, or is replaced. */
static void two_bricks_heal_each_other_while_a_third_is_dead(void)
{
    static const char *const paths[] = { "", "a", "b", "p", "p/c" };
    const unsigned dead = world_seed % 3, stale = (dead + 1 + chance(2)) % 3;
    const unsigned source = 3 - dead - stale;
    const bool is_written = chance(2);

    begin(replica_3);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    make_file(ROOT, NAME_B, 0);
    demand(admin_sideline(stale), "sideline");
    sleep_ms(5000);
    commit(file);
    must(file_write(file, OWNER), "chown");
    must(name_remove(&first, ROOT, NAME_B), "remove");
    make_file(make_directory(ROOT), NAME_C, 0);
    sleep_ms(5000);
    demand(blames(source, stale, "a") && blames(source, stale, ""), "leaving a brick behind");
    crash_brick(dead);
    if (is_written)
        commit(file);
    admin_end_sideline();
    sleep_ms(HEAL_MS);
    for (unsigned i = 0; i < ARRAY_SIZE(paths); i++)
        expect_equal(source, stale, paths[i]);
    if (blames(source, dead, "a") != is_written || blames(stale, dead, "a") != is_written)
        wrong("the dead brick must be blamed exactly if it has missed a write");
    if (chance(2))
        boot_brick(dead);
    else
        demand(admin_replace_brick(dead), "replace-brick");
    run_verify();
}

/* Each of the two that run has missed a change. */
static void nothing_is_healed_without_a_source(void)
{
    begin_without_heal(replica_3);
    struct file *file = open_file(&first, make_file(ROOT, NAME_A, 0));
    make_file(ROOT, NAME_B, 0);
    for (unsigned brick = 0; brick < 2; brick++) {
        sleep_ms(5000);
        crash_brick(brick);
        commit(file);
        if (brick == 0)
            make_file(ROOT, NAME_C, 0);
        else
            must(name_remove(&first, ROOT, NAME_B), "remove");
        sleep_ms(5000);
        boot_brick(brick);
    }
    crash_brick(2);
    server_boot(HEALER);
    sleep_ms(HEAL_MS);
    for (unsigned brick = 0; brick < 2; brick++)
        if (!blames(brick, 1 - brick, "a") || !blames(brick, 1 - brick, ""))
            wrong("brick %u has lost its blame, although no source was there", brick);
    boot_brick(2);
    run_verify();
}

/* Brick 0 sees that brick miss a change, and is away for its heal. */
static void heal_behind_first_brick(unsigned stale, void (*change)(unsigned round))
{
    sleep_ms(5000);
    crash_brick(stale);
    boot_brick(0);
    change(stale);
    sleep_ms(5000);
    crash_brick(0);
    boot_brick(stale);
    server_boot(HEALER);
    sleep_ms(HEAL_MS);
    fault_crash(HEALER, false);
}

static unsigned subject;

static void file_change(unsigned round)
{
    struct file *file = open_file(&first, subject);

    must(file_write(file, round), "write");
    must(file_write(file, OWNER), "chown");
    must(file_sync(file), "sync");
    file_close(file);
}

/* Brick 0 then looks like the only holder of the file, but has missed the last change. */
static void outdated_blame_on_both_others_is_no_split_brain(void)
{
    begin_without_heal(replica_3);
    subject = make_file(ROOT, NAME_A, 0);
    heal_behind_first_brick(1, file_change);
    heal_behind_first_brick(2, file_change);
    expect_equal(1, 2, "a");
    file_change(0);
    boot_brick(0);
    server_boot(HEALER);
    run_verify();
}

static void name_add(unsigned round)
{
    must(name_create(&first, subject, NAME_A + round, NULL), "create");
}

static void outdated_blame_brings_no_deleted_name_back(void)
{
    begin_without_heal(replica_3);
    subject = make_directory(ROOT);
    make_file(subject, NAME_A, 0);
    heal_behind_first_brick(1, name_add);
    heal_behind_first_brick(2, name_add);
    must(name_remove(&first, subject, NAME_A), "remove");
    must(directory_sync(&first, subject), "sync");
    boot_brick(0);
    demand(name_lookup(&second, subject, NAME_A) == -ENOENT, "a lookup");
    server_boot(HEALER);
    run_verify();
}

/* Servers reboot in turn without a wait for the heal, and then the source fails. The brick that was
 * away is complete. In half of the runs, its crash leaves bursts unfinished. */
static void what_was_readable_stays_readable(void)
{
    const unsigned away = world_seed % 3, stale = (away + 1 + chance(2)) % 3;
    const unsigned source = 3 - away - stale;
    const bool is_interrupted = world_seed % 2;

    begin_without_heal(replica_3);
    subject = make_file(ROOT, NAME_A, 0);
    sleep_ms(5000);
    crash_brick(stale);
    file_change(0);
    make_file(ROOT, NAME_B, 0);
    if (!is_interrupted)
        sleep_ms(5000);
    crash_brick(away);
    sleep_ms(5000);
    boot_brick(stale);
    server_boot(HEALER);
    sleep_ms(HEAL_MS);
    if (!is_interrupted)
        expect_equal(source, stale, "b");
    crash_brick(source);
    boot_brick(away);
    sleep_ms(5000);
    must(name_lookup(&second, ROOT, NAME_B), "lookup");
    make_file(ROOT, NAME_C, 0);
    file_change(1);
    boot_brick(source);
    run_verify();
}

static void a_heal_without_the_third_brick_reads_only_what_has_changed(void)
{
    const unsigned dead = world_seed % 2 ? 0 : 2;

    image_begin(replica_3, (uint64_t)2 * MIB);
    crash_brick(STALE_BRICK);
    image_write(MIB + 64 * PAGE, PAGE);
    image_sync();
    image_rest();
    crash_brick(dead);
    boot_brick(STALE_BRICK);
    heal_cost = (struct heal_cost){ 0 };
    server_boot(HEALER);
    sleep_ms(HEAL_MS);
    expect_equal(2 - dead, STALE_BRICK, "a");
    if (image_heals(NULL) != 1 || heal_cost.bytes_read > (uint64_t)20 * PAGE)
        wrong("the heal has read %llu bytes", (unsigned long long)heal_cost.bytes_read);
    image_write(MIB + 128 * PAGE, PAGE);
    image_heal();
}

const struct scenario partial_heal_scenarios[] = {
    { "heal-beside-dead-brick", two_bricks_heal_each_other_while_a_third_is_dead },
    { "heal-without-source", nothing_is_healed_without_a_source },
    { "heal-outdated-blame", outdated_blame_on_both_others_is_no_split_brain },
    { "heal-outdated-names", outdated_blame_brings_no_deleted_name_back },
    { "heal-keeps-readable", what_was_readable_stays_readable },
    { "heal-ranges-of-majority", a_heal_without_the_third_brick_reads_only_what_has_changed },
    { 0 },
};
