/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Heals that compare only the ranges that bricks have recorded, and the cases in which they must
 * not. Unless a scenario says otherwise, an odd seed has replica 3, and an even one 4+2. */
#include <endian.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <sys/xattr.h>

#include "../bitrot.h"
#include "../compare.h"
#include "brick/layout.h"
#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/range_record.h"
#include "fop/standing.h"
#include "image.h"

enum {
    SIZE = 2 * MIB,
    MISSED = MIB + 64 * PAGE, /* offsets beyond those of early writes */
    OTHER = MIB + 128 * PAGE,
    COST_MAX = 20 * PAGE, /* of one missed page */
    HEAD_COST = 3 * MIB,  /* of a replica that has crashed in a burst */
    EXIT_WRONG = 3,
};

static const struct shape with_arbiter = { 1, 3, 1, 0 }, dispersed = { 1, 6, 0, 2 };

static struct shape either_shape(void)
{
    return world_seed % 2 ? replica_3 : dispersed;
}

static unsigned brick_count(void)
{
    return pool_volume()->brick_count;
}

static uint64_t head_cost(void)
{
    return image_is_dispersed() ? 0 : HEAD_COST;
}

static void miss_one_write(void)
{
    crash_brick(STALE_BRICK);
    image_write(MISSED, PAGE);
    image_sync();
    image_rest();
}

static void each_source(void (*step)(unsigned brick))
{
    for (unsigned brick = 0; brick < brick_count(); brick++)
        if (brick != STALE_BRICK)
            step(brick);
}

static void shut_down(unsigned brick)
{
    server_shut_down(admin_server(brick));
}

/* --- partial heals ---------------------------------------------------------------------------- */

/* No write changes the last page of a fragment, but the heal cuts the sink before it. */
static void a_truncate_to_whole_stripes_keeps_the_last_page(void)
{
    image_begin(dispersed, SIZE);
    crash_brick(STALE_BRICK);
    image_truncate(MISSED + 2 * PAGE);
    image_sync();
    image_rest();
    image_expect_partial(COST_MAX);
}

/* Seeds 3 and 4 of four have an arbiter and shards. */
static void one_write_costs_the_same_in_ten_times_the_file(void)
{
    if (world_seed % 4 == 0)
        plugins_enable("shard");
    image_begin(world_seed % 4 == 3   ? with_arbiter
                : world_seed % 4 == 2 ? dispersed
                                      : replica_3,
                SIZE);
    miss_one_write();
    image_expect_partial(COST_MAX);
    const struct heal_cost small = heal_cost;
    while (image_size < (uint64_t)10 * SIZE)
        image_write(image_size, 32 * PAGE);
    image_rest();
    run_await_cold();
    crash_brick(STALE_BRICK);
    image_write(9 * SIZE + MISSED, PAGE);
    image_expect_partial(COST_MAX);
    if (heal_cost.data_requests > small.data_requests || heal_cost.requests > small.requests)
        wrong("%u requests (%u for data) have become %u (%u)", small.requests, small.data_requests,
              heal_cost.requests, heal_cost.data_requests);
}

static void random_change(void)
{
    const uint64_t offset = chance((uint32_t)image_size + 16 * PAGE);
    const uint32_t bytes = 1 + chance(chance(2) ? 100 : 8 * PAGE);

    switch (chance(9)) {
    case 0:
        return image_truncate(MIB + chance(SIZE));
    case 1:
        return image_change_space(FOP_DISCARD, offset, bytes);
    case 2:
        return image_change_space(FOP_ZEROFILL, offset, bytes);
    case 3:
        return image_change_space(FOP_FALLOCATE, offset, bytes);
    case 4:
        return image_copy(0, offset + bytes, bytes);
    case 5:
        return image_sync();
    case 6:
        return sleep_ms(chance(1500));
    default:
        return image_write(offset, bytes);
    }
}

static void random_changes(unsigned count)
{
    while (count-- > 0)
        random_change();
}

static uint64_t version_on_disk(unsigned brick)
{
    uint64_t versions[2] = { 0 };

    (void)!getxattr(image_disk_path(brick), FRAGMENT_VERSION_XATTR, versions, sizeof(versions));
    return versions[0];
}

/* Returns whether a fragment has fallen back to an earlier version. */
static bool crash_loses_version(unsigned brick, bool is_power_loss)
{
    const uint64_t before = version_on_disk(brick);

    fault_crash(admin_server(brick), is_power_loss);
    return version_on_disk(brick) != before;
}

/* Also on 2+1, and with two sinks. No record may reach back to a version that a power cut has
 * restored, and the heal is then a full one. */
static void every_kind_of_change_is_recorded(void)
{
    image_begin(world_seed % 4 == 0 ? (struct shape){ 1, 3, 0, 1 } : either_shape(), SIZE);
    for (unsigned round = 0; round < 3; round++) {
        const unsigned brick = chance(brick_count());
        random_changes(chance(8));
        bool is_older = crash_loses_version(brick, chance(2));
        image_write(MISSED, PAGE); /* a change that fails beside a lost brick stays unfinished */
        random_changes(chance(4));
        if (brick_count() == 6 && chance(2))
            is_older |= crash_loses_version((brick + 1) % 6, chance(2));
        random_changes(16);
        image_heal();
        if (image_heals(NULL) == 0 && !(is_older && image_heals("no-record") > 0))
            wrong("there was no partial heal");
        fault_crash(HEALER, false);
    }
}

static void a_power_cut_undoes_the_end_of_a_burst(void)
{
    image_begin(dispersed, SIZE);
    for (unsigned attempt = 0; attempt < 20; attempt++) {
        image_write(OTHER, PAGE);
        image_rest();
        const bool is_older = crash_loses_version(STALE_BRICK, true);
        image_write(MISSED, PAGE);
        if (is_older)
            return image_expect_full("no-record");
        image_expect_partial(UINT64_MAX);
    }
    wrong("no power cut has restored an earlier version");
}

static void a_sink_loses_unsynced_writes(void)
{
    image_begin(either_shape(), SIZE);
    for (unsigned i = 0; i < 8; i++)
        image_write(OTHER + (uint64_t)i * 8 * PAGE, PAGE);
    fault_crash(admin_server(STALE_BRICK), true);
    image_write(MISSED, PAGE);
    image_expect_partial(9 * COST_MAX + head_cost());
}

static void a_clean_restart_keeps_the_record(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    for (unsigned round = 0; round < 2; round++) {
        each_source(shut_down);
        each_source(boot_brick);
    }
    image_write(OTHER, PAGE);
    image_expect_partial(2 * COST_MAX);
}

static void a_burst_that_never_ends_keeps_a_short_record(void)
{
    volumes_get_checksums = false; /* those in doubt after the cut would be settled and counted */
    image_begin(either_shape(), SIZE);
    for (unsigned i = 0; i < 100; i++) {
        image_write((uint64_t)i * 4 * PAGE, 4 * PAGE);
        image_sync();
        sleep_ms(300);
    }
    image_write(OTHER, PAGE);
    fault_crash(admin_server(STALE_BRICK), true);
    image_write(MISSED, PAGE);
    image_expect_partial(20 * 4 * 3 * PAGE + head_cost()); /* a fifth of those writes */
}

static void cut_sources(void)
{
    for (unsigned brick = 0; brick < brick_count(); brick++)
        if (brick != STALE_BRICK)
            network_cut(first.client->program.host, admin_server(brick));
}

/* The client dies, and the second one takes over. */
static void write_to_sink_only(uint64_t offset)
{
    cut_sources();
    image_try_write(offset);
    sleep_ms(100);
    fault_crash(first.client->program.host, true);
}

static void take_over(void)
{
    sleep_ms(15000);
    image_reopen();
    image_write(MISSED, PAGE);
}

/* The sink's own record has it, or its undo log. */
static void a_write_reaches_only_a_brick_that_stays_up(void)
{
    image_begin(either_shape(), SIZE);
    image_write(MISSED, PAGE);
    write_to_sink_only(OTHER);
    if (image_is_dispersed())
        crash_brick(STALE_BRICK);
    take_over();
    image_expect_partial(3 * COST_MAX);
}

/* A small file's first write travels with its mark, so the sources never hear of it. */
static void an_early_write_reaches_only_the_sink(void)
{
    image_begin(replica_3, MIB);
    image_write(0, PAGE); /* shows the client that the bricks take compound requests */
    image_rest();
    write_to_sink_only(MIB / 2);
    crash_brick(STALE_BRICK);
    take_over();
    image_expect_partial(COST_MAX + HEAD_COST);
}

static void (*interruption)(void);
static bool is_interrupting;

static void interruption_run(void *unused)
{
    (void)unused;
    TAKE(interruption)();
    is_interrupting = false;
}

/* Holds the request with which the healer begins to copy, and which needs no replica's lock. */
static int interrupt_heal(struct xlator *xl, struct call *call, enum fop op, const void *args,
                          void *reply)
{
    if (call->pid == PID_SELF_HEAL && op == (image_is_dispersed() ? FOP_WRITEV : FOP_RCHECKSUM) &&
        interruption && !is_interrupting) {
        is_interrupting = true;
        run_later(0, interruption_run, NULL);
        env_sleep(NS_PER_MS);
        while (is_interrupting && !image_is_dispersed())
            env_sleep(NS_PER_MS);
    }
    return request_serve(xl, call, op, args, reply);
}

static void write_beside_heal(void)
{
    image_write(MISSED + 100, 100);
    image_write(OTHER, PAGE);
    image_truncate(SIZE - 100);
}

static void writes_go_on_during_the_heal(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    image_write(SIZE - PAGE, PAGE);
    image_hook = interrupt_heal;
    interruption = write_beside_heal;
    image_expect_partial(4 * COST_MAX);
    assert(!interruption && !is_interrupting);
}

/* Holds the healer's first lock until it has reached the first brick too. */
static int connect_first_brick(struct xlator *xl, struct call *call, enum fop op, const void *args,
                               void *reply)
{
    if (call->pid == PID_SELF_HEAL && op == FOP_INODELK) {
        image_hook = NULL;
        network_mend(HEALER, admin_server(0));
        env_sleep(3 * NS_PER_S);
    }
    return request_serve(xl, call, op, args, reply);
}

static void a_source_connects_after_the_heal_has_begun(void)
{
    image_begin(dispersed, SIZE);
    miss_one_write();
    network_cut(HEALER, admin_server(0));
    image_hook = connect_first_brick;
    image_expect_partial(COST_MAX);
}

static void miss_another_write(void)
{
    network_cut(first.client->program.host, admin_server(STALE_BRICK));
    image_write(OTHER, PAGE);
    network_mend(first.client->program.host, admin_server(STALE_BRICK));
}

static void lose_power_again(void)
{
    fault_crash(admin_server(STALE_BRICK), true);
    image_write(OTHER, PAGE);
    server_boot(admin_server(STALE_BRICK));
}

/* A fragment whose heal has begun has no version to go back to. */
static void a_second_outage_strikes_during_the_heal(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    image_hook = interrupt_heal;
    interruption = world_seed % 4 == 1 ? miss_another_write : lose_power_again;
    image_heal_unchecked();
    while (is_interrupting)
        sleep_ms(100);
    if (image_is_dispersed())
        image_expect_full("unfinished");
    else
        image_expect_partial(4 * COST_MAX + HEAD_COST);
}

/* --- full heals. Most spoil the sink, so that a partial one would be noticed ------------------ */

static void expect_spoiled_sink_healed(const char *reason)
{
    image_spoil(STALE_BRICK);
    image_expect_full(reason);
}

static void checksums_leave_rot_to_the_scrub(void)
{
    plugins_enable("bitrot");
    image_begin(either_shape(), SIZE);
    bitrot_damage(STALE_BRICK);
    miss_one_write();
    image_heal_unchecked();
    demand(image_heals(NULL) > 0, "a heal of the changed ranges");
    bitrot_await_repair();
    image_heal();
}

/* On a dispersed set, any one record will do. */
static void a_source_crashes(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    for (unsigned brick = 2; brick < brick_count(); brick++) {
        sim_disk_sync(admin_server(brick)); /* or its last dirty mark may come back */
        fault_crash(admin_server(brick), world_seed / 2 % 2);
    }
    if (image_is_dispersed()) {
        image_expect_partial(COST_MAX);
        miss_one_write();
        each_source(crash_brick);
    }
    each_source(boot_brick);
    image_write(OTHER, PAGE);
    expect_spoiled_sink_healed("no-record");
}

static void a_write_reaches_only_a_sink_that_crashes(void)
{
    image_begin(world_seed % 2 ? replica_3 : with_arbiter, SIZE);
    image_write(MISSED, PAGE);
    write_to_sink_only(OTHER);
    crash_brick(STALE_BRICK);
    take_over();
    image_expect_full("unfinished");
}

static void serve_by_other_software(unsigned brick)
{
    disk_remove(admin_server(brick), BRICK_UNLINK_DIR "/" HANDOVER_PREFIX "ranges");
}

static void change_while_stopped(unsigned brick)
{
    const struct timespec tick = { .tv_nsec = 20000000 }; /* the kernel's clock is real */

    nanosleep(&tick, NULL);
    image_spoil(brick);
    image_spoil(brick);
}

/* GlusterFS and earlier releases empty .glusterfs/unlink when they start. */
static void something_else_has_had_the_stopped_sources(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    each_source(shut_down);
    each_source(world_seed / 2 % 2 ? serve_by_other_software : change_while_stopped);
    expect_spoiled_sink_healed("no-record");
}

static int hide_request(struct xlator *xl, struct call *call, enum fop op, const void *args,
                        void *reply)
{
    if (op == FOP_XATTROP && ((const struct xattrop_args *)args)->xdata)
        dict_remove(((const struct xattrop_args *)args)->xdata, RANGES_KEY);
    return request_serve(xl, call, op, args, reply);
}

/* Adds to the first word of an xattr, whose lowest byte is at that offset. */
static void mark_by_hand(unsigned brick, const char *key, size_t offset, size_t bytes)
{
    uint8_t value[16] = { 0 };

    (void)getxattr(image_disk_path(brick), key, value, bytes);
    value[offset]++;
    assert(setxattr(image_disk_path(brick), key, value, bytes, 0) == 0);
}

/* An older client, an administrator, or a GlusterFS client that was changing the fragment. */
static void something_else_has_set_marks(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    if (image_is_dispersed()) {
        mark_by_hand(STALE_BRICK, FRAGMENT_DIRTY_XATTR, 7, 16);
    } else if (world_seed % 4 == 1) {
        mark_by_hand(0, MARKS_PREFIX VOLUME "-client-1", 3, 12);
    } else {
        image_hook = hide_request;
        image_write(OTHER, PAGE);
        image_rest();
        image_hook = NULL;
    }
    expect_spoiled_sink_healed("no-record");
}

static void clear_dirty_mark(unsigned brick)
{
    static const uint64_t zeros[2];

    assert(setxattr(image_disk_path(brick), FRAGMENT_DIRTY_XATTR, zeros, sizeof(zeros), 0) == 0);
}

/* As GlusterFS's heal daemon does when all versions are equal. */
static void the_marks_of_fragments_with_logs_are_cleared(void)
{
    image_begin(dispersed, SIZE);
    image_write(OTHER, PAGE);
    fault_crash(first.client->program.host, false);
    crash_brick(STALE_BRICK);
    each_source(clear_dirty_mark);
    take_over();
    image_expect_full("no-record");
}

static void the_sink_is_restored_or_replaced(void)
{
    image_begin(either_shape(), SIZE);
    const unsigned host = admin_server(STALE_BRICK);
    disk_back_up(host);
    image_write(OTHER, PAGE);
    image_rest();
    server_boot(HEALER);
    sleep_ms(5000);
    miss_one_write();
    demand(admin_reset_brick(STALE_BRICK, "start"), "reset-brick start");
    if (world_seed / 2 % 2)
        disk_restore(host);
    else
        disk_replace(host);
    server_boot(host);
    sleep_ms(3000);
    admin_commit_reset(STALE_BRICK);
    image_expect_full("new-copy");
}

/* No standing shows that. */
static void one_file_of_the_sink_is_put_back(void)
{
    static uint8_t data[SIZE], value[256];
    const char *key = world_seed % 2 ? "trusted.glusterfs.mdata" : FRAGMENT_VERSION_XATTR;

    image_begin(either_shape(), SIZE);
    AUTO_FD fd = must(open(image_disk_path(STALE_BRICK), O_RDWR | O_CLOEXEC), "open a copy");
    const ssize_t bytes = pread(fd, data, sizeof(data), 0);
    const ssize_t value_bytes = fgetxattr(fd, key, value, sizeof(value));
    sleep_ms(10000);
    image_write(OTHER, PAGE);
    image_rest();
    miss_one_write();
    assert(bytes > 0 && pwrite(fd, data, (size_t)bytes, 0) == bytes);
    assert(value_bytes > 0 && fsetxattr(fd, key, value, (size_t)value_bytes, 0) == 0);
    image_expect_full(image_is_dispersed() ? "no-record" : "new-copy");
}

static void restart_healer(void)
{
    fault_crash(HEALER, false);
    server_boot(HEALER);
}

/* The interrupted heal has given it the right size, which was the only sign. */
static void a_sink_that_was_cut_short_stays_distrusted(void)
{
    image_begin(either_shape(), SIZE);
    miss_one_write();
    assert(truncate(image_disk_path(STALE_BRICK), MIB / 4) == 0);
    image_hook = interrupt_heal;
    interruption = restart_healer;
    image_expect_full(image_is_dispersed() ? "unfinished" : "no-record");
}

static int fail_sync(struct xlator *xl, struct call *call, enum fop op, const void *args,
                     void *reply)
{
    if (op != FOP_FSYNC || sim_self() != admin_server(STALE_BRICK))
        return request_serve(xl, call, op, args, reply);
    sim_fail_at(sim_self(), SIM_FAIL_FILES, 1, false);
    const int ret = request_serve(xl, call, op, args, reply);
    sim_fail_at(sim_self(), SIM_FAIL_FILES, 0, false);
    return ret;
}

static void the_disk_of_the_sink_fails_a_sync(void)
{
    const uint64_t until_ns = env_now_ns() + 60 * NS_PER_S;

    image_begin(replica_3, SIZE);
    while (sim_faults() == 0 && env_now_ns() < until_ns) {
        image_write(MISSED, PAGE);
        image_hook = fail_sync;
        must(app_run(&first, FOP_FSYNC, &(struct fsync_args){ .fd = image->fd, .datasync = 1 }),
             "sync");
        image_hook = NULL;
    }
    expect_spoiled_sink_healed("damaged");
}

static int refuse_dirty_marks(struct xlator *xl, struct call *call, enum fop op, const void *args,
                              void *reply)
{
    int64_t request = 0;

    if (op == FOP_XATTROP && sim_self() != admin_server(STALE_BRICK) &&
        dict_get_int(((const struct xattrop_args *)args)->xdata, RANGES_KEY, &request) == 0 &&
        request == RANGES_BEGIN)
        return -ENOSPC;
    return request_serve(xl, call, op, args, reply);
}

/* Only the sink is dirty, as after an early write, but the write is anywhere. */
static void the_sources_have_had_no_room_for_a_mark(void)
{
    image_begin(replica_3, SIZE);
    image_hook = refuse_dirty_marks;
    image_write(MISSED, PAGE);
    image_hook = NULL;
    write_to_sink_only(OTHER);
    crash_brick(STALE_BRICK);
    take_over();
    image_expect_full("no-record");
}

/* --- a planted bug ---------------------------------------------------------------------------- */

static int drop_ranges(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    __attribute__((cleanup(writer_fini))) struct writer w = { 0 };
    const int ret = request_serve(xl, call, op, args, reply);
    struct dict *xdata = op == FOP_XATTROP ? ((struct xattrop_reply *)reply)->xdata : NULL;
    RANGE_RECORD record = { 0 };

    if (range_record_get(xdata, &record) < 0)
        return ret;
    range_map_clear(&record.map);
    range_record_write(&w, &record);
    return dict_set_bytes(xdata, RANGES_KEY, w.data, (uint32_t)w.used) ?: ret;
}

static void a_dropped_range_is_noticed(void)
{
    int status;

    image_begin(either_shape(), SIZE);
    miss_one_write();
    image_hook = drop_ranges;
    image_heal_unchecked();
    fflush(stdout);
    const pid_t child = fork();
    if (child == 0) {
        close(STDOUT_FILENO);
        close(STDERR_FILENO);
        replicas_compare();
        _exit(0);
    }
    if (child < 0 || waitpid(child, &status, 0) != child || WEXITSTATUS(status) != EXIT_WRONG)
        wrong("the comparison of the bricks has missed the planted bug");
}

const struct scenario changed_range_scenarios[] = {
    { "range-cost", one_write_costs_the_same_in_ten_times_the_file },
    { "range-kinds", every_kind_of_change_is_recorded },
    { "range-last-page", a_truncate_to_whole_stripes_keeps_the_last_page },
    { "range-unsynced", a_sink_loses_unsynced_writes },
    { "range-restart", a_clean_restart_keeps_the_record },
    { "range-endless-burst", a_burst_that_never_ends_keeps_a_short_record },
    { "range-lost-version", a_power_cut_undoes_the_end_of_a_burst },
    { "range-lone-write", a_write_reaches_only_a_brick_that_stays_up },
    { "range-early-write", an_early_write_reaches_only_the_sink },
    { "range-writes-beside", writes_go_on_during_the_heal },
    { "range-late-source", a_source_connects_after_the_heal_has_begun },
    { "range-second-outage", a_second_outage_strikes_during_the_heal },
    { "range-rot", checksums_leave_rot_to_the_scrub },
    { "range-source-crash", a_source_crashes },
    { "range-lone-write-crash", a_write_reaches_only_a_sink_that_crashes },
    { "range-other-server", something_else_has_had_the_stopped_sources },
    { "range-other-marks", something_else_has_set_marks },
    { "range-cleared-marks", the_marks_of_fragments_with_logs_are_cleared },
    { "range-restored", the_sink_is_restored_or_replaced },
    { "range-put-back", one_file_of_the_sink_is_put_back },
    { "range-cut-short", a_sink_that_was_cut_short_stays_distrusted },
    { "range-failed-sync", the_disk_of_the_sink_fails_a_sync },
    { "range-no-room", the_sources_have_had_no_room_for_a_mark },
    { "range-planted", a_dropped_range_is_noticed },
    { 0 },
};
