/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Heal copies which ranges are allocated, and sends only data. image_heal compares that on the
 * bricks. Unless a scenario says otherwise, an odd seed has replica 3, and an even one 2+1. */
#include <fcntl.h>
#include <linux/falloc.h>

#include "../capacity.h"
#include "core/env_extents.h"
#include "fop/allocation.h"
#include "fop/standing.h"
#include "image.h"

enum {
    DATA = MIB / 2,
    SIZE = 12 * MIB,
    DATA_COST = 4 * DATA, /* of reading it, and of finding where it ends */
};

static struct shape either_shape(void)
{
    return world_seed % 2 ? replica_3 : (struct shape){ 1, 3, 0, 1 };
}

/* Before Linux 6.5, the simulated disks cannot tell their reservations. */
static void begin_small(struct shape shape)
{
    struct env_extent extent;

    image_begin(shape, DATA);
    AUTO_FD fd = must(open(image_disk_path(0), O_RDONLY | O_CLOEXEC), "open a copy");
    if (env_extents(fd, 0, &extent, 1) < 0) {
        puts("skipped: this kernel has no cachestat");
        fflush(stdout);
        _exit(0);
    }
}

static void begin_preallocated(struct shape shape)
{
    begin_small(shape);
    image_change_space(FOP_FALLOCATE, 0, SIZE);
    image_sync();
    image_rest();
}

static void replace_stale_brick(void)
{
    const unsigned host = admin_server(STALE_BRICK);

    image_rest();
    demand(admin_reset_brick(STALE_BRICK, "start"), "reset-brick start");
    crash_brick(STALE_BRICK);
    disk_replace(host);
    boot_brick(STALE_BRICK);
    admin_commit_reset(STALE_BRICK);
}

static uint64_t held_bytes(unsigned brick)
{
    struct stat st;

    must(stat(image_disk_path(brick), &st), "stat a copy");
    return (uint64_t)st.st_blocks * S_BLKSIZE;
}

static void expect_written(uint64_t bytes_max)
{
    if (heal_cost.bytes_written > bytes_max)
        wrong("heal has written %llu bytes", (unsigned long long)heal_cost.bytes_written);
}

/* Inside the file, at its end, and beyond. */
static void missed_reservations_are_made(void)
{
    begin_small(either_shape());
    image_truncate(SIZE / 2);
    image_rest();
    crash_brick(STALE_BRICK);
    image_change_space(FOP_FALLOCATE, 2 * MIB, 16 * PAGE);
    image_change_space(FOP_FALLOCATE, SIZE / 2, SIZE / 2);
    const struct fallocate_args beyond = {
        .fd = image->fd, .flags = FALLOC_FL_KEEP_SIZE, .offset = SIZE, .size = MIB
    };
    must(app_run(image->app, FOP_FALLOCATE, &beyond), "reserve");
    image_expect_partial(DATA_COST);
    expect_written(0);
    if (held_bytes(STALE_BRICK) != held_bytes(0))
        wrong("the reservation beyond the end is lost");
}

/* Nothing else has changed, so no size or byte shows that the brick lacks something. */
static void a_missed_reservation_alone_is_made(void)
{
    begin_small(either_shape());
    image_truncate(SIZE / 2);
    image_rest();
    crash_brick(STALE_BRICK);
    image_change_space(FOP_FALLOCATE, 2 * MIB, 16 * PAGE);
    image_expect_partial(DATA_COST);
    expect_written(0);
}

static void missed_trims_free_reserved_space_and_data(void)
{
    begin_preallocated(replica_3);
    crash_brick(STALE_BRICK);
    image_change_space(FOP_DISCARD, DATA / 2, SIZE - DATA);
    image_expect_partial(0);
    if (held_bytes(STALE_BRICK) != DATA)
        wrong("the sink holds %llu bytes", (unsigned long long)held_bytes(STALE_BRICK));
}

static void a_new_brick_gets_only_the_data(void)
{
    begin_preallocated(either_shape());
    image_write(SIZE - MIB, 16 * PAGE);
    image_change_space(FOP_DISCARD, 0, 16 * PAGE);
    replace_stale_brick();
    image_heal();
    expect_written(DATA);
    if (heal_cost.bytes_read > SIZE / 2)
        wrong("heal has read %llu bytes", (unsigned long long)heal_cost.bytes_read);
}

static void more_ranges_than_a_map_holds_are_copied(void)
{
    begin_small(either_shape());
    crash_brick(STALE_BRICK);
    for (uint64_t i = 0; i <= ALLOCATION_RANGES_MAX; i++)
        image_change_space(FOP_FALLOCATE, MIB + i * 4 * PAGE, 2 * PAGE);
    image_heal();
    expect_written(0);
}

/* The disk fills after the commit, which would refuse it otherwise. */
static void a_reservation_that_does_not_fit_is_left_out(void)
{
    begin_preallocated(either_shape());
    replace_stale_brick();
    capacity_taken_on[admin_server(STALE_BRICK)] = 50;
    image_heal_unchecked();
    if (held_bytes(STALE_BRICK) != (image_is_dispersed() ? DATA / 2 : DATA))
        wrong("the sink holds %llu bytes", (unsigned long long)held_bytes(STALE_BRICK));
    crash_brick(0); /* a dispersed file now depends on the sink */
    image_check();
}

static unsigned unaware_brick;

static int ignore_map_requests(struct xlator *xl, struct call *call, enum fop op, const void *args,
                               void *reply)
{
    const struct seek_args *seek = args;

    if (op == FOP_SEEK && seek->xdata && sim_self() == admin_server(unaware_brick))
        dict_remove(seek->xdata, ALLOCATED_KEY);
    return request_serve(xl, call, op, args, reply);
}

/* As with GlusterFS or ZFS. The block counts still show a file without holes, and a trim. */
static void a_brick_that_cannot_tell_is_healed_or_heals(void)
{
    begin_preallocated(replica_3);
    unaware_brick = world_seed % 2 ? STALE_BRICK : 0;
    image_hook = ignore_map_requests;
    replace_stale_brick();
    image_heal();
    expect_written(DATA);
    fault_crash(HEALER, false);
    crash_brick(STALE_BRICK);
    image_change_space(FOP_DISCARD, 0, unaware_brick == STALE_BRICK ? SIZE / 2 : DATA / 2);
    image_heal();
}

const struct scenario allocation_scenarios[] = {
    { "missed-reservation", missed_reservations_are_made },
    { "missed-reservation-alone", a_missed_reservation_alone_is_made },
    { "missed-trim", missed_trims_free_reserved_space_and_data },
    { "reserved-new-brick", a_new_brick_gets_only_the_data },
    { "many-reservations", more_ranges_than_a_map_holds_are_copied },
    { "reservation-too-large", a_reservation_that_does_not_fit_is_left_out },
    { "reservations-unknown", a_brick_that_cannot_tell_is_healed_or_heals },
    { 0 },
};
