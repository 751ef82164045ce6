/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Commands and starts whose cost must not depend on a backlog, and what they must still notice.
 * Even seeds have ten times the backlog of odd ones, and the same limits. */
#include <fcntl.h>
#include <unistd.h>

#include "bulk.h"
#include "core/env_internal.h"
#include "rpc/command.h"

enum {
    LONG_BACKLOG = 1100,    /* `heal info summary` inspects a shorter one */
    CHECK_LOOKUPS_MAX = 30, /* for each three bricks */
};

static const struct shape four_plus_two = { 1, 6, 0, 2 };

static void stop_bricks(void)
{
    for (unsigned brick = 0; brick < 3; brick++)
        crash_brick(brick);
}

static void start_bricks(unsigned count)
{
    for (unsigned brick = 0; brick < count; brick++)
        server_boot(admin_server(brick));
    sleep_ms(30000);
}

static void replace_cheaply(unsigned brick)
{
    counting_begin();
    demand(admin_replace_brick(brick), "replace-brick");
    at_most(served[FOP_LOOKUP], CHECK_LOOKUPS_MAX * pool_volume()->brick_count / 3, "lookups");
}

static void replace_in_vain(unsigned brick)
{
    json_auto_t *reply = pool_command(json_pack("{s:s, s:o, s:o, s:b}", "command",
                                                "volume-replace-brick", "brick",
                                                server_brick_name(admin_server(brick)), "new-brick",
                                                server_brick_name(MANAGER - 1), "force", true));
    const char *message = command_text(reply, "message", "success");

    if (!strstr(message, "lack changes to 1 entry"))
        wrong("replacing the last copy gives: %s", message);
}

/* --- replace-brick ---------------------------------------------------------------------------- */

static void replace_dead_brick(struct shape shape, unsigned dead)
{
    begin_unhealed(shape);
    for (unsigned brick = 0; brick < dead; brick++)
        crash_brick(brick);
    bulk_create(0, scaled(10), 100);
    sleep_ms(3000);
    replace_cheaply(0);
    if (dead > 1)
        boot_brick(1);
    bulk_verify();
}

static void a_dead_replica_is_replaced_without_reading_its_backlog(void)
{
    replace_dead_brick(replica_3, 1);
}

static void a_dead_brick_of_a_dispersed_set_too(void)
{
    replace_dead_brick(four_plus_two, 1 + world_seed / 2 % 2);
}

static void write_without(unsigned object, unsigned brick, unsigned count)
{
    for (unsigned i = brick; i < brick + count; i++)
        crash_brick(i);
    struct file *file = open_file(&first, object);
    must(file_write(file, 0), "write");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
    sleep_ms(3000);
    for (unsigned i = brick; i < brick + count; i++)
        boot_brick(i);
}

/* Only the first brick has both writes, or one of exactly four current fragments. */
static void keep_last_copy(struct shape shape)
{
    begin_unhealed(shape);
    const unsigned object = make_file(ROOT, NAME_A, 0);
    sleep_ms(3000);
    write_without(object, 1, shape.redundancy ? 2 : 1);
    if (!shape.redundancy)
        write_without(object, 2, 1);
    crash_brick(0);
    bulk_create(0, scaled(10), 100);
    sleep_ms(3000);
    counting_begin();
    replace_in_vain(0);
    at_most(served[FOP_LOOKUP], CHECK_LOOKUPS_MAX * shape.replica / 3, "lookups");
    boot_brick(0);
    bulk_verify();
}

static void a_last_copy_is_found_within_the_backlog(void)
{
    keep_last_copy(replica_3);
}

static void a_last_fragment_is_found_within_the_backlog(void)
{
    keep_last_copy(four_plus_two);
}

static void plant_backlog(unsigned count)
{
    begin_unhealed(replica_3);
    stop_bricks();
    for (unsigned brick = 0; brick < 2; brick++)
        bulk_plant(brick, 0, count, 2);
}

static void an_index_of_another_program_is_read_once(void)
{
    plant_backlog(scaled(100));
    start_bricks(2);
    replace_cheaply(2);
}

static void a_check_waits_for_bricks_that_have_just_started(void)
{
    plant_backlog(scaled(500));
    for (unsigned brick = 0; brick < 2; brick++)
        server_boot(admin_server(brick));
    sleep_ms(1500);
    replace_cheaply(2);
}

/* Another program adds blame to an entry that Mortar has seen before. */
static void blame_from_another_program_is_found(void)
{
    plant_backlog(scaled(100));
    start_bricks(2);
    for (unsigned brick = 0; brick < 2; brick++) {
        crash_brick(brick);
        bulk_plant(brick, 77, 1, !brick);
    }
    start_bricks(2);
    replace_in_vain(2);
}

static void set_an_option_meanwhile(void *has_returned)
{
    const uint64_t start_ns = env_now_ns();

    set_option("cluster.heal-timeout", "300");
    at_most((env_now_ns() - start_ns) / NS_PER_S, 20, "seconds for another command");
    *(bool *)has_returned = true;
}

static void delay_lookups(const struct call *call, enum fop op, const void *args)
{
    (void)args;
    if (op == FOP_LOOKUP && call->pid == PID_SELF_HEAL)
        sleep_ms(3000);
}

/* Blame on a brick that stays has to be inspected, and a running brick must go on refusing more. */
static void a_long_check_has_no_limit_and_blocks_no_command(void)
{
    static bool has_returned;

    begin_unhealed(replica_3);
    stop_bricks();
    for (unsigned brick = 0; brick < 3; brick++)
        bulk_plant(brick, 0, 1500, brick == 0 ? 1 : -1);
    start_bricks(3);
    before_serving = delay_lookups;
    counting_begin();
    const uint64_t start_ns = env_now_ns();
    run_later(40 * NS_PER_S, set_an_option_meanwhile, &has_returned);
    demand(admin_replace_brick(2) && has_returned, "replace-brick");
    demand(env_now_ns() > start_ns + 240 * NS_PER_S, "a second check after the change");
    at_most(longest_answer_ns / NS_PER_S, 15, "seconds for one part");
    at_most(served[FOP_LOOKUP], 2 * 3 * 1600, "lookups");
}

/* --- heal info -------------------------------------------------------------------------------- */

static void summary_expect(unsigned brick, int64_t pending, int64_t split)
{
    json_auto_t *rows = heal_rows("info", "summary");
    const json_t *row = json_array_get(rows, brick);

    if (command_number(row, "error", -1) != 0 || command_number(row, "pending", 0) != pending ||
        command_number(row, "split-brain", 0) != split)
        wrong("the summary is %s, not %lld and %lld", json_dumps(row, 0), (long long)pending,
              (long long)split);
}

static void a_summary_counts_a_backlog_and_finds_its_split_brains(void)
{
    const unsigned count = scaled(LONG_BACKLOG), split = 3;

    plant_backlog(count);
    for (unsigned brick = 0; brick < 3; brick++)
        bulk_plant(brick, count - split, split, brick == 0 ? 1 : 0);
    bulk_plant(2, count - split, split, 1);
    server_boot(admin_server(1));
    sleep_ms(5000);
    server_boot(admin_server(0));
    sleep_ms(1500); /* it serves, and has not listed a long index yet */
    counting_begin();
    summary_expect(0, count, 0);
    at_most(served[FOP_LOOKUP], 600, "lookups with a brick down");
    start_bricks(3);
    counting_begin();
    summary_expect(0, count - split, split);
    at_most(served[FOP_LOOKUP], 900, "lookups");
}

static void a_listing_in_parts_has_each_entry_once(void)
{
    json_auto_t *gfids = json_object();

    plant_backlog(600);
    start_bricks(2);
    before_serving = delay_lookups;
    counting_begin();
    json_auto_t *rows = heal_rows("info", "");
    const json_t *row = json_array_get(rows, 1), *entries = json_object_get(row, "entries");
    for (size_t i = 0; i < json_array_size(entries); i++)
        json_object_set_new(gfids, command_text(json_array_get(entries, i), "gfid", ""),
                            json_true());
    demand(json_array_size(entries) == 600 && json_object_size(gfids) == 600 &&
               command_number(row, "pending", 0) == 600,
           "heal info");
    at_most(longest_answer_ns / NS_PER_S, 35, "seconds for one part");
}

static void files_in_use_are_not_counted(void)
{
    begin_unhealed((struct shape){ 1, 2, 0, 0 }); /* the simulator has few descriptors */
    set_option("cluster.post-op-delay-secs", "60");
    sleep_ms(2000);
    bulk_create(0, LONG_BACKLOG, 0);
    counting_begin();
    summary_expect(0, 0, 0);
    demand(served[FOP_LOOKUP] > LONG_BACKLOG, "keeping the files in use");
}

/* --- starting --------------------------------------------------------------------------------- */

static const struct env_watch *disks;
static unsigned file_calls;

static int counted_file_call(struct env_file_call *call)
{
    file_calls += sim_self() == admin_server(2);
    return disks->before(call);
}

static bool is_filling(unsigned brick)
{
    json_auto_t *rows = heal_rows("info", "summary");
    const json_t *report = json_object_get(json_array_get(rows, brick), "unfilled");

    return strcmp(command_text(report, "state", ""), "filling") == 0;
}

static void a_brick_that_reboots_while_it_is_filled_starts_at_once(void)
{
    static struct env_watch watch;

    volumes_get_checksums = false; /* the search for open files would count, but delays nothing */
    begin_unhealed(replica_3);
    bulk_create(0, scaled(30), 100);
    sleep_ms(3000);
    demand(admin_reset_brick(2, "start"), "reset-brick start");
    admin_await_stop(admin_server(2));
    admin_commit_reset(2);
    for (uint64_t since_ns = env_now_ns(); !is_filling(2);)
        admin_wait_to_retry(since_ns, "the start of the filling");
    sim_disk_sync(admin_server(2));
    fault_crash(admin_server(2), true);
    disks = env_watch;
    watch = *disks;
    watch.before = counted_file_call;
    env_watch = &watch;
    server_boot(admin_server(2));
    demand(server_serves(admin_server(2)), "the start");
    /* glusterd looks at each of the first 1,024 files, to notice a restored backup. */
    at_most(file_calls - scaled(30), 400, "system calls");
    bulk_verify();
}

const struct scenario backlog_scenarios[] = {
    { "replace-dead-replica", a_dead_replica_is_replaced_without_reading_its_backlog },
    { "replace-dead-fragment", a_dead_brick_of_a_dispersed_set_too },
    { "last-copy-in-backlog", a_last_copy_is_found_within_the_backlog },
    { "last-fragment-in-backlog", a_last_fragment_is_found_within_the_backlog },
    { "foreign-index", an_index_of_another_program_is_read_once },
    { "replace-after-start", a_check_waits_for_bricks_that_have_just_started },
    { "foreign-blame", blame_from_another_program_is_found },
    { "long-check", a_long_check_has_no_limit_and_blocks_no_command },
    { "summary", a_summary_counts_a_backlog_and_finds_its_split_brains },
    { "listing-in-parts", a_listing_in_parts_has_each_entry_once },
    { "summary-in-use", files_in_use_are_not_counted },
    { "start-unfilled", a_brick_that_reboots_while_it_is_filled_starts_at_once },
    { 0 },
};
