/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Heals of large files after their bricks have lost the records in memory. The guest has a counter
 * in each region. An odd seed has one file, and an even one has shards of four regions. */
#include <fcntl.h>

#include "../bitrot.h"
#include "../brick_counters.h"
#include "../compare.h"
#include "../survey.h"
#include "../trace.h"
#include "brick/layout.h"
#include "fop/range_record.h"
#include "georep/files.h"
#include "guest.h"
#include "journal/changes.h"

enum {
    REGIONS = 4,
    COLD_MS = 615000, /* after which an idle region has left the map */
    DETECTION_MS = 12000,
    WINDOW_COST = 3 * 4 * MIB, /* of the data in one region, on three bricks */
};

static uint64_t bytes_compared;

static void request_note(const struct call *call, enum fop op, const void *args)
{
    if (call->pid == PID_SELF_HEAL && op == FOP_RCHECKSUM)
        bytes_compared += ((const struct rchecksum_args *)args)->size;
}

static void regions_begin(struct shape shape, bool is_sharded)
{
    guest_block_bytes = RANGES_REGION_BYTES;
    guest_offset = 2 * MIB; /* beyond early writes */
    if (is_sharded)
        plugins_enable("shard");
    plugins_enable("write-through");
    begin_without_heal(shape);
    if (is_sharded)
        set_option("features.shard-block-size", "256MB");
    sleep_ms(2000);
    before_serving = request_note;
}

static struct guest *guest_idle(unsigned name, unsigned regions)
{
    struct guest *guest = guest_cold(&first, name, regions);

    sleep_ms(COLD_MS);
    return guest;
}

static void crash_all(bool is_power_loss)
{
    fault_crash(FIRST_CLIENT, true);
    for (unsigned brick = 0; brick < 3; brick++)
        fault_crash(admin_server(brick), is_power_loss);
}

static void boot_all(void)
{
    for (unsigned brick = 0; brick < 3; brick++)
        server_boot(admin_server(brick));
    sleep_ms(DETECTION_MS);
}

static unsigned full_heals(void)
{
    return image_heals("new-copy") + image_heals("no-record") + image_heals("unfinished");
}

static void verify_partial(struct guest *guest, unsigned regions)
{
    bytes_compared = 0;
    guest_verify(guest);
    at_most(full_heals(), 0, "full heals");
    demand(image_heals(NULL) > 0, "a partial heal");
    at_most(bytes_compared, (uint64_t)regions * WINDOW_COST, "bytes compared");
}

/* Seeds 3 and 4 of four have ten times the image, and the same bound. */
static struct guest *guest_busy(void)
{
    regions_begin(replica_3, world_seed % 2 == 0);
    struct guest *guest = guest_idle(NAME_A, (world_seed - 1) % 4 < 2 ? REGIONS : 10 * REGIONS);

    guest_write(guest, 2);
    must(guest_sync(guest), "sync");
    guest_write(guest, 2);
    return guest;
}

static void a_guest_that_dies_with_its_server_costs_one_region(void)
{
    struct guest *guest = guest_busy();

    fault_crash(FIRST_CLIENT, true);
    fault_crash(admin_server(chance(3)), chance(2));
    verify_partial(guest, 1);
}

static void a_power_cut_of_the_pool_costs_one_region(void)
{
    struct guest *guest = guest_busy();

    crash_all(true);
    verify_partial(guest, 1);
}

/* Its first write demotes two of the copies. */
static void a_guest_that_restarts_before_the_heal_adds_only_its_changes(void)
{
    struct guest *guest = guest_busy();

    crash_all(true);
    boot_all();
    guest->file = open_file(&second, guest->file->object);
    guest_write(guest, 2);
    guest_write(guest, 1);
    must(guest_sync(guest), "sync");
    verify_partial(guest, 2);
}

static void a_source_that_crashes_still_knows_what_the_sink_lacks(void)
{
    struct guest *guest = guest_busy();

    crash_brick(STALE_BRICK);
    guest_write(guest, 1);
    must(guest_sync(guest), "sync");
    crash_all(true);
    verify_partial(guest, 2);
}

static void a_burst_that_never_ends_drops_its_idle_regions(void)
{
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, 10 * REGIONS);

    guest_write_all(guest);
    for (unsigned ms = 0; ms < COLD_MS; ms += 500, sleep_ms(500)) {
        guest_write(guest, 2);
        must(guest_sync(guest), "sync");
    }
    guest_write(guest, 3);
    crash_all(true);
    verify_partial(guest, 2);
}

/* No cut settles it, however long ago it was. */
static void an_idle_region_stays_while_a_brick_lacks_its_change(void)
{
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, REGIONS);

    guest_write(guest, 2);
    crash_brick(STALE_BRICK);
    guest_write(guest, 1);
    for (unsigned ms = 0; ms < COLD_MS; ms += 500, sleep_ms(500)) {
        guest_write(guest, 2);
        must(guest_sync(guest), "sync");
    }
    crash_all(true);
    verify_partial(guest, 2);
}

/* GlusterFS and earlier releases remove the epoch when they start, and write past the map. */
static void other_software_ends_the_maps(void)
{
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, REGIONS);
    const unsigned brick = chance(3);

    guest_write(guest, 2);
    crash_all(true);
    disk_remove(admin_server(brick), BRICK_UNLINK_DIR "/" REGIONS_EPOCH_FILE);
    AUTO_FD fd = must(open(image_disk_path(brick), O_WRONLY | O_CLOEXEC), "open a copy");
    assert(pwrite(fd, "x", 1, (off_t)3 * MIB) == 1);
    guest_verify(guest);
    demand(full_heals() > 0, "a full heal");
}

/* Only a scrub finds the rot in the first region, and knows it for rot. */
static void a_crash_leaves_only_the_regions_checksums_in_doubt(void)
{
    regions_begin(replica_3, false);
    set_option("features.expiry-time", "1");
    struct guest *guest = guest_idle(NAME_A, REGIONS);

    bitrot_damage(1);
    for (unsigned ms = 0; ms < 2000; ms += 200, sleep_ms(200)) {
        guest_write(guest, 2);
        must(guest_sync(guest), "sync");
    }
    crash_all(world_seed % 2);
    image_heal_unchecked();
    at_most((uint64_t)bitrot_await_passes(), 0, "bad blocks that the crash has made it read");
    bitrot_await_repair();
    demand(bitrot_await_passes() == 1, "the scrub's repair");
    guest_verify(guest);
}

static void crash_all_later(void *is_power_loss)
{
    crash_all(is_power_loss);
}

/* Regions enter and leave the map, bursts end, and the crash comes in the middle of a write. */
static void no_crash_leaves_a_stale_checksum_outside_the_map(void)
{
    static const unsigned pauses_ms[] = { 0, 0, 300, 300, 900, 3000 };

    regions_begin(replica_3, false);
    struct guest *guest = (chance(2) ? guest_thin : guest_cold)(&first, NAME_A, 2 * REGIONS);
    sleep_ms(chance(3) ? chance(200000) : COLD_MS);
    for (unsigned steps = 1 + chance(30); steps > 0; steps--) {
        guest_write(guest, chance(REGIONS));
        if (chance(2))
            must(guest_sync(guest), "sync");
        sleep_ms(pauses_ms[chance(ARRAY_SIZE(pauses_ms))]);
    }
    for (unsigned ms = chance(8) ? COLD_MS : 0; ms < COLD_MS; ms += 800, sleep_ms(800)) {
        guest_write(guest, 0);
        must(guest_sync(guest), "sync");
    }
    run_later(chance(10000) * NS_PER_MS / 1000, crash_all_later, chance(3) ? guest : NULL);
    while (guest_try_write(guest, chance(2 * REGIONS)) >= 0)
        ;
    sleep_ms(10);
    image_heal_unchecked();
    (void)bitrot_await_passes();
    bitrot_await_repair();
    at_most((uint64_t)bitrot_await_passes(), 0, "bad blocks");
    guest_verify(guest);
}

static struct xlator *first_brick;

static int serve_and_find_brick(struct xlator *xl, struct call *call, enum fop op, const void *args,
                                void *reply)
{
    first_brick = sim_self() == admin_server(0) ? xl : first_brick;
    return request_serve(xl, call, op, args, reply);
}

static void table_await_change(void *ret_has_changed)
{
    const uint64_t digest = bitrot_tables_digest(0), syncs = brick_region_syncs(first_brick);

    while (bitrot_tables_digest(0) == digest)
        env_sleep(NS_PER_US);
    if (brick_region_syncs(first_brick) == syncs)
        wrong("a checksum is stored before its region is on disk");
    *(bool *)ret_has_changed = true;
}

/* Random power cuts rarely hit the moment between the two. */
static void a_checksum_is_stored_only_after_its_region_is_synced(void)
{
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, REGIONS);
    bool has_changed = false;

    request_hook = serve_and_find_brick;
    guest_write(guest, 1);
    run_later(0, table_await_change, &has_changed);
    guest_write(guest, 2);
    demand(has_changed, "storing the checksum");
    guest_verify(guest);
}

/* The first region rots on a source or on the sink, and the scrubber repairs it afterwards. */
static void with_checksums_a_heal_compares_only_regions(void)
{
    plugins_enable("bitrot");
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);

    bitrot_damage(world_seed / 2 % 2);
    crash_brick(STALE_BRICK);
    guest_write(guest, 2);
    must(guest_sync(guest), "sync");
    crash_all(true);
    image_heal_unchecked();
    at_most(full_heals() + image_heals("damaged"), 0, "full heals");
    at_most(bytes_compared, 2 * (uint64_t)WINDOW_COST, "bytes compared");
    bitrot_await_repair();
    guest_verify(guest);
}

static uint64_t region_syncs;

static int serve_and_count_syncs(struct xlator *xl, struct call *call, enum fop op,
                                 const void *args, void *reply)
{
    const int ret = request_serve(xl, call, op, args, reply);

    region_syncs = MAX(region_syncs, brick_region_syncs(xl));
    return ret;
}

/* The first region takes a stream, as in a restore, and the last stays idle. */
static void a_reopened_image_keeps_the_regions_of_small_writes(void)
{
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, REGIONS);

    request_hook = serve_and_count_syncs;
    guest_stream(guest, 0);
    for (unsigned region = 0; region < 3; region++) /* the stream has overwritten a counter */
        guest_write(guest, region);
    must(guest_sync(guest), "sync");
    must(file_close(guest->file), "close");
    sleep_ms(GUEST_IDLE_MS);
    const uint64_t before = region_syncs;
    demand(before >= 3, "a wait for each idle region");
    guest->file = open_file(&first, guest->file->object);
    guest_write(guest, 1);
    guest_write(guest, 2);
    at_most(region_syncs - before, 0, "waits for the map");
    crash_all(true);
    verify_partial(guest, 2);
}

/* --- one large block -------------------------------------------------------------------------- */

static void large_blocks_begin(void)
{
    regions_begin(replica_3, true);
    set_option("features.shard-block-size", "64GB");
    sleep_ms(2000);
}

static void write_without_a_pause(struct guest *guest, unsigned ms)
{
    for (unsigned at = 0; at < ms; at += 500, sleep_ms(500))
        guest_write(guest, 2);
}

/* The burst that creates the image has no record. The writer never syncs, so nothing cuts one. */
static void a_restore_that_never_syncs_costs_its_last_minutes(void)
{
    large_blocks_begin();
    struct guest *guest = guest_thin(&first, NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);

    guest_write_all(guest);
    write_without_a_pause(guest, 2 * COLD_MS);
    crash_all(true);
    verify_partial(guest, 1);
}

static void a_new_image_has_a_map_at_once(void)
{
    large_blocks_begin();
    struct guest *guest = guest_thin(&first, NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);

    guest_write(guest, 2);
    must(guest_sync(guest), "sync");
    sleep_ms(GUEST_IDLE_MS);
    expect_marked(1); /* it is warm */
    crash_all(true);
    verify_partial(guest, 1);
}

/* Its map has all regions, but the records of the others know better. */
static void a_dead_server_alone_costs_only_the_changed_ranges(void)
{
    large_blocks_begin();
    struct guest *guest = guest_idle(NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);

    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    crash_brick(STALE_BRICK);
    guest_write(guest, 1);
    must(guest_sync(guest), "sync");
    verify_partial(guest, 1);
}

static void an_image_that_grows_gets_a_map(void)
{
    large_blocks_begin();
    struct guest *guest = guest_thin(&first, NAME_A, 0);

    guest->blocks = world_seed % 2 ? REGIONS : 10 * REGIONS;
    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    for (unsigned ms = 0; ms < COLD_MS; ms += 500, sleep_ms(500)) {
        guest_write(guest, 2);
        must(guest_sync(guest), "sync");
    }
    crash_all(true);
    verify_partial(guest, 2);
}

/* --- the journal ------------------------------------------------------------------------------ */

struct reading {
    struct graph *graph;
    json_t *position;
    gfid_t file;
    uint32_t counter;
    uint64_t bytes;
    bool has_earlier_write;
};

static void journal_skip(void *arg)
{
    struct reading *reading = arg;
    AUTO(feed) feed = NULL;

    must(feed_open(reading->graph, NULL, &feed), "open the journals");
    feed_skip(feed);
    reading->position = feed_position(feed);
}

static int record_note(void *arg, unsigned brick, const struct journal_record *record)
{
    const uint64_t earlier = RANGES_REGION_BYTES + guest_offset;
    struct reading *reading = arg;

    if (brick != 0 || record->kind != JOURNAL_DATA)
        return 0;
    demand(!record->extents.is_all, "a record with extents");
    for (uint32_t i = 0; i < record->extents.count; i++) {
        const struct extent extent = record->extents.list[i];
        reading->bytes += extent.end - extent.start;
        reading->has_earlier_write |= extent.start <= earlier && earlier < extent.end;
    }
    return 0;
}

static void journal_read(void *arg)
{
    struct reading *reading = arg;
    AUTO(feed) feed = NULL;

    must(feed_open(reading->graph, reading->position, &feed), "open the journals");
    must(feed_read(feed, record_note, reading), "read the journals");
}

static void keep_writing(void *guest)
{
    for (unsigned i = 0; i < 20; i++, sleep_ms(300))
        guest_write(guest, 2);
}

/* A reader that has skipped the first write may have read a replica that lacks it. */
static void a_blame_repeats_only_the_changed_ranges_in_the_journal(void)
{
    plugins_enable("journal");
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);
    struct reading reading = { .graph = survey_graph(false) };

    guest_write(guest, 1);
    run_later(0, keep_writing, guest);
    host_call(MANAGER, journal_skip, &reading);
    crash_brick(STALE_BRICK);
    sleep_ms(DETECTION_MS);
    boot_brick(STALE_BRICK);
    host_call(MANAGER, journal_read, &reading);
    json_decref(reading.position);
    demand(reading.has_earlier_write, "repeating the earlier write");
    at_most(reading.bytes, 3 * MIB, "bytes in the journal");
}

static void write_unconfirmed(void *guest)
{
    (void)guest_try_write(guest, 1);
}

/* As geo-replication does, until it gets the counter that only one brick has. */
static void unconfirmed_copy(void *arg)
{
    struct reading *reading = arg;
    AUTO(fd) fd = geo_file_of(reading->graph, &reading->file);
    uint32_t value = 0;

    must(geo_file_read(fd, reading->graph, RANGES_REGION_BYTES + guest_offset, &value,
                       sizeof(value)),
         "read the counter");
    demand(value == reading->counter, "reading the write that only one brick has");
}

/* The secondary has a write that has reached only the brick that dies with the guest. */
static void a_guest_that_dies_with_its_server_repeats_only_what_was_written_or_copied(void)
{
    plugins_enable("journal");
    regions_begin(replica_3, false);
    set_option("cluster.read-subvolume-index", "2");
    struct guest *guest = guest_idle(NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);
    struct reading reading = { .graph = survey_graph(true),
                               .file = guest->file->fd->inode->gfid,
                               .counter = guest->written[1] + 1 };

    guest_write(guest, 2);
    must(guest_sync(guest), "sync");
    guest_write(guest, 2);
    for (unsigned brick = 0; brick < 2; brick++)
        network_cut(FIRST_CLIENT, admin_server(brick));
    must(sim_start(FIRST_CLIENT, "write", write_unconfirmed, guest), "begin a write");
    sleep_ms(100);
    host_call(MANAGER, journal_skip, &reading);
    host_call(MANAGER, unconfirmed_copy, &reading);
    fault_crash(FIRST_CLIENT, true);
    fault_crash(admin_server(2), true);
    sleep_ms(2 * COLD_MS);
    guest->file = open_file(&second, guest->file->object);
    guest_write(guest, 2);
    must(guest_sync(guest), "sync");
    host_call(MANAGER, journal_read, &reading);
    json_decref(reading.position);
    demand(reading.has_earlier_write, "repeating what was copied");
    at_most(reading.bytes, 3 * MIB, "bytes in the journal");
}

static void the_intents_of_a_killed_brick_name_only_regions(void)
{
    plugins_enable("journal");
    regions_begin(replica_3, false);
    struct guest *guest = guest_idle(NAME_A, world_seed % 2 ? REGIONS : 10 * REGIONS);
    struct reading reading = { .graph = survey_graph(false) };

    host_call(MANAGER, journal_skip, &reading);
    guest_write(guest, 1);
    crash_brick(0);
    boot_brick(0);
    sleep_ms(DETECTION_MS);
    host_call(MANAGER, journal_read, &reading);
    json_decref(reading.position);
    demand(reading.has_earlier_write, "a record of the write");
    at_most(reading.bytes, RANGES_REGION_BYTES + 3 * MIB, "bytes in the journal");
}

/* --- power cuts at any time ------------------------------------------------------------------- */

/* Within a region: beside the counter, where only the comparison of the replicas looks. */
constexpr uint64_t SCRATCH_OFFSET = 3 * MIB;

static bool is_scratch(uint64_t offset)
{
    return offset % RANGES_REGION_BYTES == SCRATCH_OFFSET;
}

static int scratch_change(const struct guest *guest)
{
    static uint32_t value;
    const uint64_t offset = chance(REGIONS + 2) * RANGES_REGION_BYTES + SCRATCH_OFFSET;
    struct fd *fd = guest->file->fd;
    struct writev_args write = { .fd = fd, .offset = offset };

    value++;
    payload_add_borrowed(&write.payload, &value, sizeof(value));
    if (chance(4))
        return app_run(guest->file->app, FOP_WRITEV, &write);
    return app_run(guest->file->app, FOP_DISCARD,
                   &(struct discard_args){ .fd = fd, .offset = offset, .size = PAGE });
}

static int random_step(struct guest *guest)
{
    switch (chance(8)) {
    case 0:
        sleep_ms(chance(4) ? chance(2000) : COLD_MS);
        return 0;
    case 1:
        return guest_sync(guest);
    case 2:
    case 3:
        return scratch_change(guest);
    default:
        return guest_try_write(guest, chance(REGIONS));
    }
}

static void server_reboot(void *unused)
{
    const unsigned host = admin_server(chance(3));

    (void)unused;
    fault_crash(host, chance(3));
    sleep_ms(chance(3000));
    server_boot(host);
}

static bool is_cut;

static void power_cut(void *unused)
{
    const bool is_everywhere = chance(2);

    (void)unused;
    fault_crash(FIRST_CLIENT, true);
    for (unsigned brick = 0; brick < 3; brick++)
        if (is_everywhere || chance(2))
            fault_crash(admin_server(brick), true);
    is_cut = true;
}

static void a_power_cut_at_any_time_leaves_equal_replicas(void)
{
    if (world_seed % 5 == 0)
        plugins_enable("bitrot");
    regions_begin((struct shape){ 1, 3, world_seed % 3 == 0, 0 }, world_seed % 2 == 0);
    if (world_seed % 4 == 0) {
        set_option("features.shard-block-size", "64GB");
        sleep_ms(2000);
    }
    struct guest *guest = chance(3) ? guest_idle(NAME_A, REGIONS)
                                    : guest_thin(&first, NAME_A, REGIONS);

    sleep_ms(GUEST_IDLE_MS);
    if (!chance(3))
        server_boot(HEALER);
    if (!chance(3))
        run_later(chance(4000) * NS_PER_MS, server_reboot, NULL);
    for (unsigned left = chance(12); !is_cut; left--) {
        if (left == 0)
            run_later(chance(3 * NS_PER_MS), power_cut, NULL);
        if (random_step(guest) < 0)
            break;
    }
    sleep_ms(DETECTION_MS);
    if (chance(2)) {
        const struct guest before = *guest; /* no later sync brings a lost write back */
        boot_all();
        guest->file = open_file(&second, guest->file->object);
        for (unsigned left = chance(4); left > 0 && random_step(guest) >= 0; left--)
            ;
        memcpy(guest->synced, before.synced, sizeof(guest->synced));
    }
    guest_verify(guest);
}

/* One brick loses power before each of its system calls in turn, by the seed; then all do. */
static void a_power_cut_at_each_step_leaves_equal_replicas(void)
{
    regions_begin(replica_3, world_seed % 2 == 0);
    struct guest *guest = guest_idle(NAME_A, REGIONS);

    may_pass_for_data = is_scratch;
    sim_die_at(admin_server(chance(3)), 1 + world_seed / 2 % 100, true);
    if (guest_try_write(guest, 1) >= 0 && guest_sync(guest) >= 0 &&
        guest_try_write(guest, 2) >= 0 && scratch_change(guest) >= 0)
        sleep_ms(chance(2) * GUEST_IDLE_MS);
    for (unsigned brick = 0; brick < 3; brick++)
        sim_die_at(admin_server(brick), 0, false);
    crash_all(true);
    guest_verify(guest);
}

const struct scenario region_scenarios[] = {
    { "region-dead-host", a_guest_that_dies_with_its_server_costs_one_region },
    { "region-dead-pool", a_power_cut_of_the_pool_costs_one_region },
    { "region-restart", a_guest_that_restarts_before_the_heal_adds_only_its_changes },
    { "region-source-crash", a_source_that_crashes_still_knows_what_the_sink_lacks },
    { "region-trim", a_burst_that_never_ends_drops_its_idle_regions },
    { "region-unsettled", an_idle_region_stays_while_a_brick_lacks_its_change },
    { "region-reopened", a_reopened_image_keeps_the_regions_of_small_writes },
    { "region-other-server", other_software_ends_the_maps },
    { "region-doubt", a_crash_leaves_only_the_regions_checksums_in_doubt },
    { "region-before-sums", a_checksum_is_stored_only_after_its_region_is_synced },
    { "region-stale-sums", no_crash_leaves_a_stale_checksum_outside_the_map },
    { "region-checksums", with_checksums_a_heal_compares_only_regions },
    { "region-journal", a_blame_repeats_only_the_changed_ranges_in_the_journal },
    { "region-journal-dead-host",
      a_guest_that_dies_with_its_server_repeats_only_what_was_written_or_copied },
    { "region-intents", the_intents_of_a_killed_brick_name_only_regions },
    { "region-restore", a_restore_that_never_syncs_costs_its_last_minutes },
    { "region-new-image", a_new_image_has_a_map_at_once },
    { "region-dead-server", a_dead_server_alone_costs_only_the_changed_ranges },
    { "region-growth", an_image_that_grows_gets_a_map },
    { "region-steps", a_power_cut_at_each_step_leaves_equal_replicas },
    { "region-power", a_power_cut_at_any_time_leaves_equal_replicas },
    { 0 },
};
