/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Volumes without checksums, and one disk that changes bytes. Nothing is copied from a source that
 * another current copy contradicts. The seed chooses the bad brick and the file's size. */
#include "bulk.h"
#include "damage_steps.h"

enum {
    RETRIES_MS = 30000,
    WRITER_PAUSE_US_MAX = 400,
};

static const struct shape arbiter = { 1, 3, 1, 0 };
static uint64_t bytes_read, bytes_digested; /* by self-heal and rebalance */
static bool is_writing, has_writer;

static void request_note(const struct call *call, enum fop op, const void *args)
{
    const union fop_args *in = args;

    if (call->pid != PID_SELF_HEAL && call->pid != PID_REBALANCE)
        return;
    bytes_read += op == FOP_READV ? in->readv.size : 0;
    bytes_digested += op == FOP_RCHECKSUM ? in->rchecksum.size : 0;
}

static void file_begin(struct shape shape, unsigned pages)
{
    plugins_enable("write-through");
    volumes_get_checksums = false;
    begin_without_heal(shape);
    sectors_create(pages);
    sleep_ms(IDLE_MS);
    before_serving = request_note;
}

static void volume_begin(struct shape shape)
{
    static const unsigned pages[] = { 8, 48, 400 };

    file_begin(shape, pages[world_seed / 3 % ARRAY_SIZE(pages)]);
}

/* In the written half of the file, which the writer leaves alone. */
static void spoil(unsigned brick, enum sim_damage damage)
{
    const unsigned share = pool_volume()->disperse - pool_volume()->redundancy ?: 1;
    const unsigned page = chance(sectors_pages() / 2 / share);

    world_note("FAULT: damage %u to page %u on host %u", damage, page, admin_server(brick));
    sim_disk_damage(admin_server(brick), damage, image_disk_path(brick), (uint64_t)page * PAGE);
}

static void write_second_half(void)
{
    must(sectors_write_page(sectors_pages() / 2 + chance(sectors_pages() / 2)), "write");
}

static void writer_run(void *unused)
{
    (void)unused;
    for (unsigned i = 1; is_writing; i++) {
        write_second_half();
        env_sleep(i % 50 ? chance(WRITER_PAUSE_US_MAX) * NS_PER_MS / 1000 : 200 * NS_PER_MS);
    }
    has_writer = false;
}

static void writer_start(void)
{
    is_writing = has_writer = true;
    run_later(0, writer_run, NULL);
}

static void writer_stop(void)
{
    for (is_writing = false; has_writer;)
        sleep_ms(100);
}

/* Whether health gets this reason from the heal daemon. */
static bool heal_is_stuck(const char *reason)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "heal-rates");
    json_auto_t *reply = NULL;

    must(program_ask(servers_healer(), request, &reply), "ask the heal daemon");
    AUTO_FREE char *text = json_dumps(reply, 0);
    return strstr(text, reason);
}

/* Its retries cost a page of each brick. */
static void expect_stuck_heal(const char *reason)
{
    sleep_ms(RETRIES_MS);
    if (!heal_is_stuck(reason) || admin_sees_healed())
        wrong("the heal does not report that %s", reason);
    bytes_read = bytes_digested = 0;
    sleep_ms(RETRIES_MS);
    at_most(bytes_read + bytes_digested, 100 * PAGE, "bytes read by the retries");
}

static bool choose_copy(unsigned brick)
{
    return admin_run(json_pack("{s:s, s:[s, s, s, o, s+]}", "command", "volume-heal", "words",
                               VOLUME, "split-brain", "source-brick",
                               server_brick_name(admin_server(brick)), "/", name_texts[NAME_A]));
}

/* --- heals ------------------------------------------------------------------------------------ */

static void choose_good_copy(unsigned good)
{
    expect_stuck_heal("changed one of its copies");
    sectors_check_copy(good);
    demand(!choose_copy(2), "the refusal of a stale copy");
    demand(choose_copy(good), "the choice of a copy");
    heal_all();
    read_from_every_brick();
    demand(!choose_copy(good), "the refusal of a choice between equal copies");
}

static void a_new_brick_waits_for_a_choice_between_two_copies(void)
{
    const unsigned bad = world_seed % 2;

    volume_begin(replica_3);
    spoil(bad, SIM_CHANGED_BYTES);
    server_boot(HEALER);
    demand(admin_replace_brick(2), "replace-brick");
    choose_good_copy(1 - bad);
}

static void a_returning_brick_gets_no_write_that_one_source_has_lost(void)
{
    const unsigned bad = world_seed % 2;

    volume_begin(replica_3);
    crash_brick(2);
    sim_disk_damage(admin_server(bad), SIM_LOST_WRITE, image_disk_path(bad), PAGE);
    must(sectors_write_page(1), "write");
    must(sectors_sync(), "sync");
    sleep_ms(IDLE_MS);
    boot_brick(2);
    server_boot(HEALER);
    choose_good_copy(1 - bad);
}

static void a_new_brick_gets_the_majority(void)
{
    static const struct shape shapes[] = { { 1, 4, 0, 0 }, { 1, 7, 0, 3 } };

    volume_begin(shapes[world_seed % 2]);
    const unsigned last = count_bricks() - 1, bad = chance(last);
    spoil(bad, SIM_CHANGED_BYTES);
    server_boot(HEALER);
    demand(admin_replace_brick(last), "replace-brick");
    heal_all();
    demand(admin_replace_brick(bad), "replace-brick");
    heal_all();
    read_from_every_brick();
}

static void a_rebuild_stops_at_fragments_that_disagree(void)
{
    volume_begin((struct shape){ 1, 6, 0, 2 });
    spoil(chance(5), SIM_CHANGED_BYTES);
    server_boot(HEALER);
    demand(admin_replace_brick(5), "replace-brick");
    expect_stuck_heal("changed one of its fragments");
    for (unsigned page = 0; page < sectors_pages() / 2; page += 4)
        must(sectors_write_pages(page, 4), "write");
    heal_all();
    read_from_every_brick();
}

/* A writer's bursts must neither look like damage nor hide it. */
static void a_new_brick_is_filled_beside_a_writer(void)
{
    const bool is_damaged = world_seed % 2;

    volume_begin(world_seed % 4 == 0 ? (struct shape){ 1, 6, 0, 2 } : replica_3);
    if (is_damaged)
        spoil(0, SIM_CHANGED_BYTES);
    server_boot(HEALER);
    writer_start();
    demand(admin_replace_brick(2), "replace-brick");
    sleep_ms(IDLE_MS);
    if (heal_is_stuck("a disk has changed") != is_damaged)
        wrong("the heal %s", is_damaged ? "misses the damage" : "gives a false alarm");
    writer_stop();
    if (is_damaged)
        demand(choose_copy(1), "the choice of a copy");
    heal_all();
    read_from_every_brick();
}

/* --- power cuts ------------------------------------------------------------------------------- */

static void a_heal_after_a_power_cut_takes_the_majority(void)
{
    const bool has_pool_failed = chance(3);

    volume_begin(replica_3);
    spoil(world_seed % 3, SIM_CHANGED_BYTES);
    write_second_half();
    must(sectors_sync(), "sync");
    write_second_half();
    if (has_pool_failed) {
        pool_cut_power(NULL);
    } else { /* a guest and the server that it runs on */
        fault_crash(FIRST_CLIENT, true);
        fault_crash(admin_server(chance(3)), true);
    }
    pool_boot_again();
    if (has_pool_failed && chance(2)) /* a guest is there before the heal */
        must(chance(2) ? sectors_read_all() : sectors_write_page(sectors_pages() - 1), "go on");
    heal_all();
    read_from_every_brick();
}

static void a_heal_after_a_power_cut_keeps_what_was_read(void)
{
    volume_begin(replica_3);
    for (unsigned i = 0; i < 4 * STEPS_MAX; i++)
        must(sectors_write_anywhere(), "write");
    pool_cut_power(NULL);
    pool_boot_again();
    if (world_seed % 3 == 0) { /* readers cannot demote, as on a snapshot */
        set_option("features.read-only", "on");
        sleep_ms(IDLE_MS);
    }
    if (chance(2)) {
        server_boot(HEALER);
        env_sleep(chance(20000) * NS_PER_MS / 1000);
    }
    must(sectors_read_all(), "read");
    heal_all();
    set_option("features.read-only", "off");
    read_from_every_brick();
}

/* --- moves ------------------------------------------------------------------------------------ */

static void a_drain_copies_the_majority(void)
{
    volume_begin(replica_3);
    spoil(world_seed % 3, chance(4) ? SIM_CHANGED_BYTES : SIM_READ_ERROR);
    server_boot(HEALER);
    demand(admin_add_set(), "add-brick");
    if (chance(2))
        writer_start();
    demand(first_set_drain(), "remove-brick commit");
    writer_stop();
    heal_all();
    read_from_every_brick();
}

static void a_drain_leaves_a_file_whose_two_copies_differ(void)
{
    const unsigned bad = world_seed % 2;

    volume_begin(arbiter);
    spoil(bad, SIM_CHANGED_BYTES);
    server_boot(HEALER);
    demand(admin_add_set(), "add-brick");
    demand(!first_set_drain(), "the refusal of the commit");
    sectors_check_copy(1 - bad);
    demand(choose_copy(1 - bad), "the choice of a copy");
    demand(admin_remove_set(0, "stop"), "remove-brick stop");
    demand(first_set_drain(), "remove-brick commit");
    read_from_every_brick();
}

/* --- costs ------------------------------------------------------------------------------------ */

static void confirming_sends_no_data_twice(void)
{
    enum {
        PAGES = 512
    };
    const bool is_dispersed = world_seed % 3 == 2;

    file_begin(is_dispersed ? (struct shape){ 1, 6, 0, 2 } : replica_3, PAGES);
    server_boot(HEALER);
    if (world_seed % 3 == 0)
        demand(admin_add_set() && first_set_drain(), "the drain");
    else
        demand(admin_replace_brick(2), "replace-brick");
    heal_all();
    tell("%llu bytes are read, and %llu digested", (unsigned long long)bytes_read,
         (unsigned long long)bytes_digested);
    at_most(bytes_read, (is_dispersed ? 2 : 1) * PAGES * PAGE, "bytes read");
    if (bytes_digested != bytes_read / (is_dispersed ? 4 : 1))
        wrong("one brick should confirm what is read");
}

const struct scenario dispute_scenarios[] = {
    { "dispute-new-brick", a_new_brick_waits_for_a_choice_between_two_copies },
    { "dispute-lost-write", a_returning_brick_gets_no_write_that_one_source_has_lost },
    { "dispute-majority", a_new_brick_gets_the_majority },
    { "dispute-fragments", a_rebuild_stops_at_fragments_that_disagree },
    { "dispute-writer", a_new_brick_is_filled_beside_a_writer },
    { "dispute-power-cut", a_heal_after_a_power_cut_takes_the_majority },
    { "dispute-read-first", a_heal_after_a_power_cut_keeps_what_was_read },
    { "dispute-drain", a_drain_copies_the_majority },
    { "dispute-drain-arbiter", a_drain_leaves_a_file_whose_two_copies_differ },
    { "dispute-costs", confirming_sends_no_data_twice },
    { 0 },
};
