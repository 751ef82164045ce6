/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Crashes, power cuts and failing disks while an image's blocks are warm. */
#include "guest.h"

enum {
    BLOCKS = 6,
    DETECTION_MS = 12000
};

static struct shape any_shape(void)
{
    return (struct shape){ 1, 3, world_seed % 3 == 0, 0 };
}

static void expect_only_partial_heals(void)
{
    at_most(image_heals("new-copy") + image_heals("no-record") + image_heals("unfinished"), 0,
            "full heals");
    demand(image_heals(NULL) >= BLOCKS, "a partial heal of each block");
}

static void a_dead_client_costs_only_its_changed_ranges(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);

    fault_crash(FIRST_CLIENT, true);
    guest_verify(guest);
    expect_only_partial_heals();
}

static void a_dead_server_costs_only_the_changed_ranges(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);

    fault_crash(admin_server(chance(2)), true);
    sleep_ms(DETECTION_MS);
    at_most(marked_on(2), 0, "warm blocks during an outage");
    guest_verify(guest);
    expect_only_partial_heals();
}

/* No heal runs in between, so the first brick returns with its old marks. They must not make it
 * outrank the brick that has never failed. */
static void successive_outages_keep_the_image_current(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);
    const unsigned brick = chance(3);

    fault_crash(admin_server(brick), true);
    sleep_ms(DETECTION_MS);
    guest_write(guest, 1);
    must(guest_sync(guest), "sync");
    sleep_ms(GUEST_IDLE_MS);
    boot_brick(brick);
    crash_brick((brick + 1) % 3);
    guest_check(guest);
    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    sleep_ms(GUEST_IDLE_MS);
    at_most(marked_on((brick + 2) % 3), 0, "demoted blocks on the brick that has never failed");
    guest_verify(guest);
}

static void with_an_arbiter_an_idle_image_survives_successive_outages(void)
{
    guests_begin((struct shape){ 1, 3, 1, 0 });
    struct guest *guest = guest_cold(&first, NAME_A, BLOCKS);
    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    sleep_ms(GUEST_IDLE_MS);
    crash_brick(0);
    sleep_ms(DETECTION_MS);
    boot_brick(0);
    crash_brick(1);
    guest_check(guest);
    guest_verify(guest);
}

static unsigned failed_syncs;

/* As the kernel does, each brick reports the failure once. */
static int fail_first_sync(struct xlator *xl, struct call *call, enum fop op, const void *args,
                           void *reply)
{
    if (op != FOP_FSYNC || failed_syncs == 3)
        return request_serve(xl, call, op, args, reply);
    failed_syncs++;
    sleep_ms(200);
    return -EIO;
}

static void a_flush_reports_what_the_idle_sync_has_lost(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);

    must(guest_sync(guest), "sync");
    guest_write(guest, 1);
    request_hook = fail_first_sync;
    while (failed_syncs < 3)
        sleep_ms(10);
    if (guest_sync(guest) != -EIO)
        wrong("a flush hides a failed write");
    guest_verify(guest);
}

static void a_write_does_not_go_to_a_block_that_another_client_has_removed(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);
    struct file *other = open_file(&second, guest->file->object);
    const uint64_t began_ns = env_now_ns();

    must(app_run(&second, FOP_FTRUNCATE, &(struct ftruncate_args){ .fd = other->fd }), "truncate");
    at_most(ms_since(began_ns), 300, "ms for the truncate");
    sleep_ms(2000);
    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    guest_verify(guest);
}

static void a_dead_client_costs_only_the_changed_ranges_of_new_blocks(void)
{
    guests_begin(replica_3);
    struct guest *guest = guest_thin(&first, NAME_A, BLOCKS);

    sleep_ms(GUEST_IDLE_MS);
    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    fault_crash(FIRST_CLIENT, true);
    guest_verify(guest);
    expect_only_partial_heals();
}

static unsigned refused_lengths;

static int refuse_length(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    if (op != FOP_TRUNCATE || sim_self() != admin_server(world_seed % 3))
        return request_serve(xl, call, op, args, reply);
    refused_lengths++;
    return -EIO;
}

static void a_new_block_that_one_brick_leaves_short_is_healed(void)
{
    guests_begin(replica_3);
    struct guest *guest = guest_thin(&first, NAME_A, BLOCKS);

    request_hook = refuse_length;
    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    request_hook = NULL;
    demand(refused_lengths == BLOCKS - 1, "asking for the length of each block");
    guest_verify(guest);
}

static struct file *truncated;

/* The creator has fetched the size, and asks for the lock of /.shard. */
static void truncate_before_creation(const struct call *call, enum fop op, const void *args)
{
    static struct lkowner creator;
    static bool is_done;

    (void)args;
    if (op != FOP_ENTRYLK)
        return;
    if (truncated) {
        const struct ftruncate_args in = { .fd = TAKE(truncated)->fd,
                                           .offset = 2 * guest_block_bytes };
        creator = call->owner;
        must(app_run(&second, FOP_FTRUNCATE, &in), "truncate");
        is_done = true;
    }
    while (!is_done && memcmp(call->owner.data, creator.data, creator.bytes) == 0)
        sleep_ms(1);
}

/* The write does not extend its block, which is the usual sign of a truncate. */
static void a_truncate_during_the_creation_of_a_block_is_noticed(void)
{
    guests_begin(replica_3);
    struct guest *guest = guest_thin(&first, NAME_A, 3);

    guest_write(guest, 1);
    sleep_ms(GUEST_IDLE_MS);
    truncated = open_file(&second, guest->file->object);
    before_serving = truncate_before_creation;
    guest_write(guest, 2);
    must(guest_sync(guest), "sync");
    before_serving = NULL;
    demand(!truncated, "the truncate");
    guest_verify(guest);
}

static void power_cut(bool is_everywhere)
{
    for (unsigned brick = 0; brick < 3; brick++)
        if (is_everywhere || chance(2))
            fault_crash(admin_server(brick), true);
}

/* A mark that the power cut took back would leave the copies different. */
static void blocks_that_were_opened_ahead_are_marked_on_disk(void)
{
    guests_begin(replica_3);
    struct guest *guest = guest_cold(&first, NAME_A, BLOCKS);

    guest_stream(guest, 0);
    guest_write_all(guest);
    fault_crash(FIRST_CLIENT, true);
    power_cut(true);
    expect_marked(BLOCKS);
    guest_verify(guest);
}

static void cut_later(void *is_over)
{
    fault_crash(FIRST_CLIENT, true);
    power_cut(chance(2));
    *(bool *)is_over = true;
}

static void server_reboot(void *unused)
{
    const unsigned host = admin_server(chance(3));

    (void)unused;
    fault_crash(host, chance(3));
    sleep_ms(chance(3000));
    server_boot(host);
}

/* Amid new, warm and settling blocks, sometimes after a server has rebooted. */
static void a_power_cut_at_any_time_keeps_what_was_flushed(void)
{
    static bool is_over;

    guests_begin(any_shape());
    struct guest *guest = (chance(2) ? guest_thin : guest_cold)(&first, NAME_A, BLOCKS);
    if (chance(2))
        server_boot(HEALER);
    if (chance(2))
        run_later(chance(8000) * NS_PER_MS, server_reboot, NULL);
    for (unsigned left = 1 + chance(30); !is_over; left--) {
        if (left == 0)
            run_later(chance(2) * NS_PER_S + chance(2 * NS_PER_MS), cut_later, &is_over);
        if (guest_try_write(guest, chance(BLOCKS)) < 0 || (!chance(3) && guest_sync(guest) < 0))
            break;
        sleep_ms(chance(2) * chance(2000));
    }
    sleep_ms(DETECTION_MS);
    guest_verify(guest);
}

/* Most writes carry their syncs. Now and then a second one comes before the flush. */
static void a_power_cut_keeps_every_commit(void)
{
    static bool is_over;
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);
    const unsigned block = chance(2) * chance(BLOCKS);

    for (unsigned left = 5 + chance(10); !is_over; left--) {
        if (left == 0)
            run_later(chance(2 * NS_PER_MS), cut_later, &is_over);
        if (guest_try_write(guest, block) < 0 ||
            (left <= 1 && chance(2) && guest_try_write(guest, chance(2) ? block : 1) < 0) ||
            guest_sync(guest) < 0)
            break;
    }
    sleep_ms(DETECTION_MS);
    guest_verify(guest);
}

const struct scenario warm_fault_scenarios[] = {
    { "warm-dead-client", a_dead_client_costs_only_its_changed_ranges },
    { "warm-dead-server", a_dead_server_costs_only_the_changed_ranges },
    { "warm-outages", successive_outages_keep_the_image_current },
    { "warm-arbiter", with_an_arbiter_an_idle_image_survives_successive_outages },
    { "warm-failed-sync", a_flush_reports_what_the_idle_sync_has_lost },
    { "warm-removed-block", a_write_does_not_go_to_a_block_that_another_client_has_removed },
    { "warm-new-dead-client", a_dead_client_costs_only_the_changed_ranges_of_new_blocks },
    { "warm-new-short", a_new_block_that_one_brick_leaves_short_is_healed },
    { "warm-new-truncated", a_truncate_during_the_creation_of_a_block_is_noticed },
    { "warm-ahead-power", blocks_that_were_opened_ahead_are_marked_on_disk },
    { "warm-commit-power", a_power_cut_keeps_every_commit },
    { "warm-power", a_power_cut_at_any_time_keeps_what_was_flushed },
    { 0 },
};
