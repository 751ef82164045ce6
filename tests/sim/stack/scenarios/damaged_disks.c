/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Volumes with checksums. Without damage, no crash or full disk makes a block unreadable. With one
 * bad disk, no wrong byte is read or copied. The seed chooses the volume and the file's size. */
#include "../bitrot.h"
#include "../capacity.h"
#include "damage_steps.h"
#include "glusterfs_client.h"

enum {
    SHAPES = 5,
    ROUNDS = 4,
    COMPARISON_MS = 30000,
    SPAN_PAGES = 32,
    SLOW_SPANS = 5,
    SLOW_LINK_MS = 40,
    REPAIR_MS = 12000,
};

static const struct shape shapes[SHAPES] = {
    { 1, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 3, 0, 1 }, { 1, 3, 0, 0 }, { 1, 6, 0, 2 }
};

static void volume_begin_plain(void)
{
    plugins_enable("write-through");
    plugins_enable("bitrot");
    begin_without_heal(shapes[world_seed % SHAPES]);
}

static void image_create(void)
{
    static const unsigned pages[] = { 8, 48, 160 };

    sectors_create(pages[chance(ARRAY_SIZE(pages))]);
    sleep_ms(IDLE_MS);
}

static void volume_begin(void)
{
    volume_begin_plain();
    bitrot_operate(&first);
    sleep_ms(3000);
    image_create();
}

/* --- without damage --------------------------------------------------------------------------- */

static void pool_loses_power(void)
{
    guest_works();
    sleep_ms(chance(2) ? 0 : chance(3000));
    pool_cut_power(NULL);
    pool_boot_again();
}

static void pool_loses_power_in_a_write(void)
{
    run_later(chance(5000) * NS_PER_MS / 1000, pool_cut_power, NULL);
    while ((chance(4) ? sectors_write_anywhere() : sectors_sync()) >= 0)
        ;
    sleep_ms(10);
    pool_boot_again();
}

static void one_brick_crashes(void)
{
    const unsigned brick = chance(count_bricks());

    heal_all();
    fault_crash(HEALER, false);
    guest_works();
    fault_crash(admin_server(brick), chance(2));
    guest_works();
    boot_brick(brick);
    sleep_ms(BOOT_MS);
}

static void disks_fill_up(void)
{
    capacity_taken_percent = 100;
    for (unsigned steps = 1 + chance(STEPS_MAX); steps > 0; steps--)
        (void)sectors_write_anywhere();
    capacity_taken_percent = 0;
    if (sectors_sync() < 0)
        sectors_lose_unsynced();
}

static void faults_run(bool with_glusterfs)
{
    static void (*const faults[])(void) = { pool_loses_power, pool_loses_power_in_a_write,
                                            one_brick_crashes, disks_fill_up };

    volume_begin();
    for (unsigned round = 0; round < ROUNDS; round++) {
        if (with_glusterfs)
            sectors_writer = chance(2) ? glusterfs_client_write : NULL;
        faults[chance(ARRAY_SIZE(faults))]();
        if (chance(2))
            must(sectors_read_all(), "read");
    }
    heal_all();
    bitrot_await_repair();
    read_from_every_brick();
}

static void crashes_and_full_disks_leave_every_block_readable(void)
{
    faults_run(false);
}

/* Dispersed volumes do not admit it. */
static void so_they_do_beside_a_client_of_glusterfs(void)
{
    faults_run(!shapes[world_seed % SHAPES].redundancy);
}

/* The first write of a page of the table stores its sum at once. A fragment's brick may hold a
 * write until the sync. */
static void overwrites_leave_their_sums(void)
{
    volume_begin_plain();
    bitrot_operate(&first);
    sectors_create(4 * SPAN_PAGES);
    sleep_ms(IDLE_MS);
    must(sectors_write_pages(0, 4), "write");
    must(sectors_sync(), "sync");
    const uint64_t digest = bitrot_tables_digest(0);
    must(sectors_write_pages(0, 4), "write");
    if (bitrot_tables_digest(0) != digest && !image_is_dispersed())
        wrong("an overwrite has waited for the table");
    sleep_ms(1000);
    if (bitrot_tables_digest(0) == digest && !image_is_dispersed())
        wrong("a checksum is not stored after a second");
    for (unsigned writes = 1 + chance(STEPS_MAX); writes > 0; writes--)
        must(sectors_write_pages(4 * chance(SPAN_PAGES), 4), "write");
    must(sectors_sync(), "sync");
}

static void a_kill_that_takes_late_sums_fails_no_read(void)
{
    overwrites_leave_their_sums();
    for (unsigned brick = 0; brick < count_bricks(); brick++)
        fault_crash(admin_server(brick), false);
    for (unsigned brick = 0; brick < count_bricks(); brick++)
        server_boot(admin_server(brick));
    server_boot(HEALER);
    sleep_ms(BOOT_MS);
    sectors_reader = image_is_dispersed() ? NULL : glusterfs_client_read;
    must(sectors_read_all(), "read");
    sectors_reader = NULL;
    heal_all();
    if (bitrot_await_passes() > 0)
        wrong("a kill is taken for damage");
    read_from_every_brick();
}

/* --- with one bad disk ------------------------------------------------------------------------ */

static unsigned bad_brick;

/* A page of a fragment has a part of several pages of the file. */
static void spoil(enum sim_damage damage)
{
    const unsigned share = pool_volume()->disperse - pool_volume()->redundancy ?: 1;
    const unsigned page = chance(sectors_pages() / 2 / share - 1);

    bad_brick = chance(count_data_bricks());
    world_note("FAULT: damage %u to page %u on host %u", damage, page, admin_server(bad_brick));
    sim_disk_damage(admin_server(bad_brick), damage, image_disk_path(bad_brick),
                    (uint64_t)page * PAGE);
    if (damage != SIM_LOST_WRITE && damage != SIM_MISDIRECTED_WRITE)
        return;
    must(sectors_write_page(page * share), "write");
    must(sectors_sync(), "sync");
}

static unsigned good_brick(void)
{
    return (bad_brick + 1 + chance(count_data_bricks() - 1)) % count_data_bricks();
}

static void then_it_is_read(void)
{
    must(sectors_read_all(), "read");
}

static void then_it_is_written(void)
{
    guest_works();
    guest_works();
}

/* The damage may be in the only current copy of its block. So reads may fail, but never lie. */
static void then_another_brick_is_away(void)
{
    const unsigned brick = good_brick();

    crash_brick(brick);
    must(sectors_write_page(sectors_pages() - 1), "write");
    (void)sectors_read_all();
    boot_brick(brick);
}

static void then_a_brick_is_replaced(void)
{
    const bool has_spare = count_data_bricks() > 2 && pool_volume()->redundancy != 1;

    server_boot(HEALER);
    demand(admin_replace_brick(has_spare ? good_brick() : bad_brick), "replace-brick");
}

static void then_the_set_is_drained(void)
{
    if (2 * count_bricks() > SERVERS)
        return;
    server_boot(HEALER);
    demand(admin_add_set(), "add-brick");
    demand(first_set_drain(), "remove-brick commit");
    bad_brick = SERVERS;
}

/* The last write is elsewhere, so only an unlucky sum of the damaged block is in doubt. */
static void then_the_pool_loses_power(void)
{
    must(sectors_write_page(sectors_pages() - 1), "write");
    pool_cut_power(NULL);
    pool_boot_again();
    if (chance(2))
        must(sectors_write_page(sectors_pages() - 1), "write");
}

static void damage_follow(enum sim_damage damage, void (*sequel)(void))
{
    spoil(damage);
    sleep_ms(IDLE_MS);
    sequel();
    heal_all();
    must(sectors_read_all(), "read");
    for (unsigned brick = 0; !image_is_dispersed() && brick < count_data_bricks(); brick++)
        if (brick != bad_brick)
            sectors_check_copy(brick);
    bitrot_await_repair();
    run_settle();
    read_from_every_brick();
}

static void damage_run(enum sim_damage damage, void (*sequel)(void))
{
    volume_begin();
    damage_follow(damage, sequel);
}

static void damage_run_any(enum sim_damage damage)
{
    static void (*const sequels[])(void) = { then_it_is_read, then_it_is_written,
                                             then_another_brick_is_away, then_a_brick_is_replaced,
                                             then_the_pool_loses_power };
    const unsigned sequel = world_seed / SHAPES % ARRAY_SIZE(sequels);

    world_note("sequel %u", sequel);
    damage_run(damage, sequels[sequel]);
}

static void changed_bytes_are_neither_read_nor_copied(void)
{
    damage_run_any(SIM_CHANGED_BYTES);
}

static void an_unreadable_block_is_repaired(void)
{
    damage_run_any(SIM_READ_ERROR);
}

static void a_lost_write_is_neither_read_nor_copied(void)
{
    damage_run_any(SIM_LOST_WRITE);
}

static void a_misdirected_write_is_neither_read_nor_copied(void)
{
    damage_run_any(SIM_MISDIRECTED_WRITE);
}

static void a_drain_leaves_damage_behind(void)
{
    damage_run(world_seed / SHAPES % (SIM_MISDIRECTED_WRITE + 1), then_the_set_is_drained);
}

/* The last write moves each fragment's sums from its xattr to a table. With 2+1, only they can tell
 * which fragment is damaged. */
static void a_file_that_outgrows_its_xattr_keeps_its_sums(void)
{
    plugins_enable("write-through");
    plugins_enable("bitrot");
    begin_without_heal((struct shape){ 1, 3, 0, 1 });
    bitrot_operate(&first);
    sleep_ms(3000);
    sectors_create(48);
    sleep_ms(IDLE_MS);
    damage_follow(SIM_CHANGED_BYTES, then_the_pool_loses_power);
}

/* The tables are not synced yet, so the bad disk may keep an old block with its old sum. */
static void a_lost_write_before_a_power_cut_loses_to_two_copies(void)
{
    volume_begin();
    if (count_data_bricks() == 2 || pool_volume()->disperse)
        return; /* no vote follows the power cut */
    spoil(SIM_LOST_WRITE);
    pool_cut_power(NULL);
    pool_boot_again();
    heal_all();
    bitrot_await_repair();
    read_from_every_brick();
}

/* The vote after a power cut ends at an error, as it does after 5 s. */
static int refuse_checksums(struct xlator *xl, struct call *call, enum fop op, const void *args,
                            void *reply)
{
    return op == FOP_RCHECKSUM ? -EIO : request_serve(xl, call, op, args, reply);
}

/* Only the demoted copies have the page, and then one of them fails. */
static void a_block_in_doubt_stays_as_it_was_read(void)
{
    volume_begin();
    if (count_data_bricks() == 2 || pool_volume()->disperse)
        return;
    must(sectors_write_page(sectors_pages() - 1), "write");
    pool_cut_power(NULL);
    sim_disk_damage(admin_server(0), SIM_CHANGED_BYTES, image_disk_path(0), 0);
    pool_boot_again();
    request_hook = refuse_checksums;
    must(sectors_write_page(sectors_pages() - 1), "write");
    request_hook = NULL;
    must(sectors_read_page(0), "read");
    crash_brick(1);
    must(sectors_read_page(0), "read without one brick");
}

/* The damaged copy gets sums that match. */
static void damage_from_before_the_conversion_is_outvoted(void)
{
    volumes_get_checksums = false;
    volume_begin_plain();
    if (count_data_bricks() == 2 || pool_volume()->redundancy == 1)
        return; /* no majority */
    image_create();
    spoil(world_seed / SHAPES % 2 ? SIM_CHANGED_BYTES : SIM_LOST_WRITE);
    sleep_ms(IDLE_MS);
    bitrot_operate(&first);
    if (chance(2)) {
        sleep_ms(chance(3000));
        pool_cut_power(NULL);
        pool_boot_again();
    }
    heal_all();
    bitrot_await_repair();
    sleep_ms(COMPARISON_MS);
    read_from_every_brick();
}

/* The heal daemon backs off after slow sweeps, but only if they have achieved nothing. */
static void slow_repairs_do_not_delay_the_next(void)
{
    plugins_enable("write-through");
    plugins_enable("bitrot");
    begin_without_heal(shapes[0]);
    bitrot_operate(&first);
    sectors_create(SLOW_SPANS * SPAN_PAGES);
    sleep_ms(IDLE_MS);
    heal_all();
    sim_slow(HEALER, admin_server(0), SLOW_LINK_MS * NS_PER_MS, 0);
    for (unsigned round = 1; round <= ROUNDS; round++) {
        const uint64_t began_ns = env_now_ns();
        for (uint64_t span = 0; span < SLOW_SPANS; span++)
            sim_disk_damage(admin_server(0), SIM_CHANGED_BYTES, image_disk_path(0),
                            span * SPAN_PAGES * PAGE);
        bitrot_operate(&first);
        sleep_ms(1000);
        const long long repaired = bitrot_await_passes();
        const unsigned took_ms = (unsigned)((env_now_ns() - began_ns) / NS_PER_MS);
        if (took_ms > REPAIR_MS || repaired != (long long)round * SLOW_SPANS)
            wrong("round %u has taken %u ms, with %lld repairs so far", round, took_ms, repaired);
    }
}

const struct scenario damaged_disk_scenarios[] = {
    { "sums-crashes", crashes_and_full_disks_leave_every_block_readable },
    { "sums-late", a_kill_that_takes_late_sums_fails_no_read },
    { "sums-changed-bytes", changed_bytes_are_neither_read_nor_copied },
    { "sums-read-error", an_unreadable_block_is_repaired },
    { "sums-lost-write", a_lost_write_is_neither_read_nor_copied },
    { "sums-misdirected-write", a_misdirected_write_is_neither_read_nor_copied },
    { "sums-outgrown", a_file_that_outgrows_its_xattr_keeps_its_sums },
    { "sums-slow-repairs", slow_repairs_do_not_delay_the_next },
    { "sums-drain", a_drain_leaves_damage_behind },
    { "sums-lost-write-and-power", a_lost_write_before_a_power_cut_loses_to_two_copies },
    { "sums-conversion", damage_from_before_the_conversion_is_outvoted },
    { "sums-glusterfs", so_they_do_beside_a_client_of_glusterfs },
    { "sums-read-stays", a_block_in_doubt_stays_as_it_was_read },
    { 0 },
};
