/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What warm bursts save, and that nobody waits for their minute to pass. */
#include "fop/fop_codec.h"
#include "fop/warm.h"
#include "guest.h"

enum {
    BLOCKS = 12,
    TRIP_MS = 20,
};

static const struct guest *watched;
static unsigned block_requests, commits, synced_marks;

static void request_note(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    if (op == FOP_INODELK || op == FOP_XATTROP)
        block_requests += !gfid_equal(&fop_subject(op, args)->gfid, fd_gfid(watched->file->fd));
    commits += op == FOP_IPC && ((const struct ipc_args *)args)->op == COMMIT_MARKS;
    synced_marks += op == FOP_XATTROP && dict_get(*fop_args_xdata(op, args), DURABLE_KEY) &&
                    !gfid_equal(&fop_subject(op, args)->gfid, fd_gfid(watched->file->fd));
}

static void watch(const struct guest *guest)
{
    watched = guest;
    before_serving = request_note;
    counting_begin();
}

/* What is left is the burst of the base file's mtime, every three seconds. */
static void scattered_writes_need_no_lock_and_no_mark(void)
{
    guest_offset = 0;
    struct guest *guest = guest_begin_warm(replica_3, scaled(20));

    watch(guest);
    for (unsigned i = 0; i < 600; i++, sleep_ms(10))
        guest_write(guest, chance(guest->blocks));
    at_most(block_requests, 0, "locks and marks of blocks");
    at_most((served[FOP_INODELK] + served[FOP_XATTROP]) / 3, 15, "locks and marks in all");
    before_serving = NULL;
    guest_verify(guest);
}

static void warm_blocks_are_no_pending_heals_and_end_after_a_minute(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);

    server_boot(HEALER);
    sleep_ms(45000);
    demand(admin_sees_healed(), "an empty heal info");
    expect_marked(BLOCKS);
    guest_write(guest, 1);
    sleep_ms(15000);
    expect_marked(1);
    must(file_close(guest->file), "close");
    sleep_ms(1000);
    expect_marked(0);
    at_most(served[FOP_RCHECKSUM], 0, "comparisons");
}

static void files_of_one_block_are_never_warm(void)
{
    guests_begin(replica_3);
    guest_write(guest_cold(&first, NAME_A, 1), 0);
    sleep_ms(1500);
    expect_marked(0);
}

static int serve_as_older_brick(struct xlator *xl, struct call *call, enum fop op, const void *args,
                                void *reply)
{
    if (op == FOP_IPC && ((const struct ipc_args *)args)->op == WARM_RENEW &&
        sim_self() == admin_server(1))
        return -EOPNOTSUPP;
    return request_serve(xl, call, op, args, reply);
}

static void one_brick_that_grants_nothing_ends_them(void)
{
    guest_begin_warm(replica_3, BLOCKS);
    request_hook = serve_as_older_brick;
    sleep_ms(1000);
    expect_marked(0);
}

/* The source's writes are unsynced, and it keeps the image open. */
static void a_guest_migrates_at_once_and_its_flush_covers_the_source(void)
{
    struct guest *guest = guest_begin_warm(replica_3, world_seed % 2 ? BLOCKS : 70);

    guest_write(guest, 3);
    guest_write(guest, 4);
    const uint64_t began_ns = env_now_ns();
    guest->file = open_file(&second, guest->file->object);
    guest_write(guest, 5);
    must(guest_sync(guest), "sync");
    at_most(ms_since(began_ns), 300, "ms for the first write and flush");
    fault_crash(FIRST_CLIENT, true);
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), true);
    guest_verify(guest);
}

static void unlocking_the_image_ends_them(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);

    must(file_lock(guest->file), "lock");
    must(file_unlock(guest->file), "unlock");
    sleep_ms(1000);
    expect_marked(0);
}

static void contention_is_found_without_notices(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);

    set_option("features.locks-notify-contention", "off");
    sleep_ms(2000);
    expect_marked(BLOCKS);
    guest->file = open_file(&second, guest->file->object);
    const uint64_t began_ns = env_now_ns();
    guest_write(guest, 5);
    at_most(ms_since(began_ns), 600, "ms for a write");
}

/* A host that shuts down writes its disks out, which server_shut_down does not. */
static int serve_and_sync(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    const int ret = request_serve(xl, call, op, args, reply);

    if (op == FOP_XATTROP)
        sim_disk_sync(sim_self());
    return ret;
}

static void a_planned_stop_leaves_nothing_to_heal(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);
    const uint64_t began_ns = env_now_ns();

    request_hook = serve_and_sync;
    server_shut_down(admin_server(chance(3)));
    at_most(ms_since(began_ns), 200, "ms for the stop");
    expect_marked(0);
    guest_verify(guest);
    at_most(served[FOP_RCHECKSUM], 0, "comparisons");
}

static void a_rebalance_moves_warm_blocks(void)
{
    guests_begin((struct shape){ 2, 3, 0, 0 });
    struct guest *guest = guest_cold(&first, NAME_A, 2 * BLOCKS);

    guest_write_all(guest);
    sleep_ms(GUEST_IDLE_MS);
    demand(marked_on(3) > 0, "warming the set that leaves");
    demand(admin_remove_set(1, "start"), "remove-brick start");
    guest_write_all(guest);
    demand(admin_await_task(20), "migration within 20 s");
    demand(admin_remove_set(1, "commit"), "remove-brick commit");
    must(guest_sync(guest), "sync");
    guest_verify(guest);
}

static void a_stream_opens_eight_blocks_under_one_sync(void)
{
    guest_offset = 3 * MIB; /* the stream overwrites blocks, and does not make them large */
    guests_begin(replica_3);
    struct guest *guest = guest_cold(&first, NAME_A, BLOCKS);

    watch(guest);
    guest_stream(guest, 0);
    expect_marked(1 + 8);
    at_most(commits + synced_marks, 3, "syncs of marks on three bricks");
    sleep_ms(GUEST_IDLE_MS);
    block_requests = 0;
    guest_stream(guest, 1);
    for (unsigned block = 2; block < 8; block++)
        guest_write(guest, block);
    at_most(block_requests, 0, "locks and marks of the opened blocks");
    guest_stream(guest, 8);
    sleep_ms(GUEST_IDLE_MS);
    expect_marked(BLOCKS);
    at_most(commits + synced_marks, 2 * 3, "syncs of marks on three bricks");
}

static void fast_scattered_writes_open_the_blocks_of_a_full_image_in_groups(void)
{
    guest_offset = 3 * MIB;
    guests_begin(replica_3);
    struct guest *guest = guest_cold(&first, NAME_A, 2 * BLOCKS);

    for (unsigned block = 0; block < guest->blocks; block++)
        guest_stream(guest, block);
    for (unsigned is_fast = 0; is_fast < 2; is_fast++) {
        sleep_ms(65000);
        for (unsigned block = 1; block <= 8; block++, sleep_ms(is_fast ? 50 : 1000))
            guest_write(guest, block);
        sleep_ms(GUEST_IDLE_MS);
        expect_marked(is_fast ? 16 : 8);
    }
    guest_verify(guest);
}

static void a_block_that_has_grown_is_warm_only_with_a_record_of_ranges(void)
{
    guests_begin(replica_3);
    struct guest *guest = guest_cold(&first, NAME_A, 1);

    guest->blocks = 2; /* past the end of the file, a block begins empty */
    for (unsigned burst = 0; burst < 2; burst++) {
        guest_stream(guest, 1);
        sleep_ms(GUEST_IDLE_MS);
        expect_marked(burst);
    }
}

static void new_blocks_stay_warm(void)
{
    guests_begin(replica_3);
    struct guest *guest = guest_thin(&first, NAME_A, BLOCKS);

    sleep_ms(GUEST_IDLE_MS);
    watch(guest);
    guest_write_all(guest);
    sleep_ms(GUEST_IDLE_MS);
    expect_marked(BLOCKS);
    at_most(commits + synced_marks, 3, "syncs of marks on three bricks");
    block_requests = 0;
    guest_write_all(guest);
    at_most(block_requests, 0, "locks and marks of a second visit");
    before_serving = NULL;
    guest_verify(guest);
}

static void a_guest_does_not_list_the_blocks_of_other_images(void)
{
    guests_begin(one_brick);
    guest_cold(&first, NAME_A, GUEST_BLOCKS_MAX);
    counting_begin();
    guest_write_all(guest_thin(&second, NAME_B, 40));
    at_most(served[FOP_READDIRP], 1, "pages of /.shard");
}

static uint64_t trips_since(uint64_t began_ns)
{
    return ms_since(began_ns) / TRIP_MS;
}

static void writes_and_flushes_keep_their_round_trips(void)
{
    guest_offset = 2 * MIB; /* too far for an early write */
    guests_begin(replica_3);
    struct guest *guest = guest_thin(&first, NAME_A, BLOCKS);

    guest_write(guest, 1);
    must(guest_sync(guest), "sync");
    for (unsigned brick = 0; brick < 3; brick++)
        sim_slow(FIRST_CLIENT, admin_server(brick), TRIP_MS * NS_PER_MS, 0);
    uint64_t began_ns = env_now_ns();
    guest_write(guest, 2);
    at_most(trips_since(began_ns), 3, "round trips to look up, create and write a block");
    began_ns = env_now_ns();
    guest_write(guest, 1);
    at_most(trips_since(began_ns), 1, "round trips for a write");
    began_ns = env_now_ns();
    must(guest_sync(guest), "sync");
    at_most(trips_since(began_ns), 1, "round trips for a flush");
}

static void links_slow_down(void)
{
    for (unsigned brick = 0; brick < 3; brick++)
        sim_slow(FIRST_CLIENT, admin_server(brick), TRIP_MS * NS_PER_MS, 0);
}

static void a_full_fsync_syncs_the_block_and_the_base_file_once_and_together(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);
    const struct fsync_args full = { .fd = guest->file->fd };

    links_slow_down();
    for (unsigned round = 0; round < 3; round++) {
        guest_write(guest, 1);
        counting_begin();
        const uint64_t began_ns = env_now_ns();
        must(app_run(&first, FOP_FSYNC, &full), "fsync");
        if (round == 0)
            continue;
        at_most(served[FOP_FSYNC], 2 * 3, "syncs on three bricks");
        at_most(trips_since(began_ns), 2, "round trips for the mtime and the syncs");
    }
}

/* Every second, two commits cut the records of changed ranges, and take a second round trip. */
static void a_commit_takes_one_round_trip_while_writes_and_flushes_alternate(void)
{
    struct guest *guest = guest_begin_warm(replica_3, BLOCKS);
    const unsigned block = world_seed % 2;
    unsigned quick = 0;

    links_slow_down();
    for (unsigned commit = 0; commit < 100; commit++) {
        const uint64_t began_ns = env_now_ns();
        guest_write(guest, block);
        must(guest_sync(guest), "sync");
        quick += trips_since(began_ns) == 1;
    }
    demand(quick >= 85, "commits in one round trip");
    for (unsigned round = 0; round < 2; round++) {
        counting_begin();
        for (unsigned write = 0; write < 8; write++)
            guest_write(guest, block);
        must(guest_sync(guest), "sync");
        at_most(served[FOP_FSYNC], (round == 0 ? 2 : 1) * 3, "syncs for eight writes and a flush");
    }
    guest_verify(guest);
}

/* A block of 4 GiB has the greatest weight. */
static void a_power_cut_leaves_no_more_than_the_limits(void)
{
    enum {
        WEIGHT = WARM_BLOCK_MAX,
        PER_CLIENT = WARM_CLIENT_MAX / WEIGHT,
        PER_BRICK = WARM_BRICK_MAX / WEIGHT
    };
    static struct app apps[CLIENTS];
    struct guest *guests[CLIENTS];

    client_count = CLIENTS;
    guests_begin(replica_3);
    set_option("features.shard-block-size", "4GB");
    guest_block_bytes = (uint64_t)64 * WARM_UNIT_BYTES;
    sleep_ms(2000);
    for (unsigned i = 0; i < CLIENTS; i++) {
        apps[i] = app_new(&clients[i]);
        guests[i] = guest_cold(&apps[i], NAME_A + i, PER_CLIENT + 4);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        guest_write_all(guests[i]);
        sleep_ms(GUEST_IDLE_MS);
        expect_marked(MIN((i + 1) * PER_CLIENT, (unsigned)PER_BRICK));
    }
    watch(guests[0]);
    guest_write(guests[0], guests[0]->blocks - 1);
    at_most(block_requests, 0, "locks and marks of the latest block");
    before_serving = NULL;
    for (unsigned i = 0; i < CLIENTS; i++)
        fault_crash(FIRST_CLIENT + i, true);
    for (unsigned brick = 0; brick < 3; brick++) {
        sim_disk_sync(admin_server(brick)); /* the clearing of a mark is not synced */
        fault_crash(admin_server(brick), true);
    }
    guest_verify(guests[0]);
    const unsigned heals = image_heals("new-copy") + image_heals("no-record") +
                           image_heals("unfinished") + image_heals(NULL);
    if (heals != PER_BRICK)
        wrong("%u blocks were compared, not %u", heals, PER_BRICK);
}

const struct scenario warm_cost_scenarios[] = {
    { "warm-scattered", scattered_writes_need_no_lock_and_no_mark },
    { "warm-minute", warm_blocks_are_no_pending_heals_and_end_after_a_minute },
    { "warm-small-file", files_of_one_block_are_never_warm },
    { "warm-refused", one_brick_that_grants_nothing_ends_them },
    { "warm-migration", a_guest_migrates_at_once_and_its_flush_covers_the_source },
    { "warm-unlock", unlocking_the_image_ends_them },
    { "warm-poll", contention_is_found_without_notices },
    { "warm-stop", a_planned_stop_leaves_nothing_to_heal },
    { "warm-rebalance", a_rebalance_moves_warm_blocks },
    { "warm-grown", a_block_that_has_grown_is_warm_only_with_a_record_of_ranges },
    { "warm-new-blocks", new_blocks_stay_warm },
    { "unlisted-blocks", a_guest_does_not_list_the_blocks_of_other_images },
    { "warm-stream", a_stream_opens_eight_blocks_under_one_sync },
    { "warm-groups", fast_scattered_writes_open_the_blocks_of_a_full_image_in_groups },
    { "warm-trips", writes_and_flushes_keep_their_round_trips },
    { "warm-full-fsync", a_full_fsync_syncs_the_block_and_the_base_file_once_and_together },
    { "warm-commits", a_commit_takes_one_round_trip_while_writes_and_flushes_alternate },
    { "warm-limits", a_power_cut_leaves_no_more_than_the_limits },
    { 0 },
};
