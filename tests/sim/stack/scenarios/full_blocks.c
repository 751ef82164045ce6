/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Moves, heals and geo-replication of files that exceed what these keep for one file
 * (docs/spec/mortar-ranges.md#bounds). Most are sparse, so they have a block's real size. */
#include <fcntl.h>
#include <linux/falloc.h>
#include <unistd.h>

#include "../capacity.h"
#include "../compare.h"
#include "../georep.h"
#include "bulk.h"
#include "fop/allocation.h"
#include "fop/fop_codec.h"
#include "fop/journal.h"
#include "xlators/protocol/server/migration/passes.h"

#define MIB (UINT64_C(1) << 20)
#define BLOCK_BYTES (UINT64_C(64) << 30)

enum {
    PAGE = 4096,
    WRITERS = 32,
    CHUNK = 256 * 1024,
};

static struct fd *guest_fd;
static uint64_t background_bytes; /* that others than the guest have read or compared */

static void background_count(const struct call *call, enum fop op, const void *args)
{
    const union fop_args *in = args;

    if (call->pid != first.call.pid)
        background_bytes += op == FOP_READV       ? in->readv.size
                            : op == FOP_RCHECKSUM ? in->rchecksum.size
                                                  : 0;
}

static void image_open(uint64_t size)
{
    guest_fd = open_file(&first, make_file(ROOT, NAME_A, 0))->fd;
    must(app_run(&first, FOP_FTRUNCATE, &(struct ftruncate_args){ .fd = guest_fd, .offset = size }),
         "truncate");
}

static void begin_quiet(struct shape shape)
{
    client_count = 1;
    plugins_enable("write-through");
    begin_without_heal(shape);
}

static int bytes_write(uint64_t offset, uint32_t bytes, uint64_t value)
{
    AUTO_FREE uint64_t *words = malloc(bytes);
    struct writev_args args = { .fd = guest_fd, .offset = offset };

    for (size_t i = 0; i < bytes / sizeof(*words); i++)
        words[i] = value;
    payload_add_borrowed(&args.payload, words, bytes);
    return app_run(&first, FOP_WRITEV, &args);
}

static const char *copy_path(unsigned host)
{
    static char path[600];

    snprintf(path, sizeof(path), "%s/%s", disk_path(host), name_texts[NAME_A]);
    return path;
}

static void value_expect(int fd, uint64_t offset, uint64_t value)
{
    uint64_t found = 0;

    if (pread(fd, &found, sizeof(found), (off_t)offset) != sizeof(found) || found != value)
        wrong("the copy has %llu at %llu, not %llu", (unsigned long long)found,
              (unsigned long long)offset, (unsigned long long)value);
}

static void removal_finish(unsigned limit_s)
{
    demand(admin_await_task(limit_s) && admin_remove_set(0, "commit"), "remove-brick commit");
}

/* --- scattered writes ------------------------------------------------------------------------- */

static struct {
    unsigned count, next, running;
    uint64_t distance;
} scatter;

static void scatter_main(void *unused)
{
    (void)unused;
    for (unsigned page; (page = ++scatter.next) <= scatter.count;)
        must(bytes_write(page * scatter.distance, PAGE, page), "write");
    scatter.running--;
}

static void scatter_write(unsigned count, uint64_t size)
{
    scatter = (typeof(scatter)){ count, 0, WRITERS, size / (count + 1) / PAGE * PAGE };
    for (unsigned i = 0; i < WRITERS; i++)
        run_later(0, scatter_main, NULL);
    while (scatter.running > 0)
        sleep_ms(10);
}

static void scatter_expect(const char *path)
{
    AUTO_FD fd = must(open(path, O_RDONLY | O_CLOEXEC), "open the copy");

    for (unsigned page = 1; page <= scatter.count; page++)
        value_expect(fd, page * scatter.distance, page);
}

static bool is_copy_held, has_copy_begun;

static void copy_hold(const struct call *call, enum fop op, const void *args)
{
    has_copy_begun |= call->pid == PID_REBALANCE && op == FOP_WRITEV;
    while (call->pid == PID_REBALANCE && op == FOP_WRITEV && is_copy_held)
        sleep_ms(10);
    if (call->pid == PID_REBALANCE && op == FOP_SEEK) { /* what a full block would have to read */
        int64_t end;
        const struct seek_args *in = args;
        if (dict_get_int(in->xdata, ALLOCATED_KEY, &end) == 0 && !is_copy_held && end < INT64_MAX)
            background_bytes += (uint64_t)end - in->offset;
    }
    if (call->pid == PID_REBALANCE)
        background_count(call, op, args);
}

/* Returns while the first pass waits. */
static void removal_begin_held(void)
{
    is_copy_held = true;
    before_serving = copy_hold;
    demand(admin_remove_set(0, "start"), "remove-brick start");
    while (!has_copy_begun)
        sleep_ms(10);
}

static void a_move_copies_only_what_has_changed(void)
{
    const unsigned count = PASS_PAGE_RANGES + 1000;

    begin_quiet(one_brick);
    image_open(BLOCK_BYTES);
    demand(admin_add_set(), "add-brick");
    removal_begin_held();
    scatter_write(count, BLOCK_BYTES);
    is_copy_held = false;
    removal_finish(300);
    at_most(background_bytes, (uint64_t)count * PAGE + MIB, "bytes copied");
    scatter_expect(copy_path(admin_server(0)));
}

static void geo_replication_reads_only_what_has_changed(void)
{
    const unsigned count = 3 * EXTENTS_MAX;
    const uint64_t size = 128 * MIB; /* the survey of the secondary reads it all */
    char path[600];

    plugins_enable("georep");
    begin_quiet(one_brick);
    image_open(size);
    georep_operate(&first);
    georep_await_checkpoint();
    before_serving = background_count;
    const uint64_t began_ns = env_now_ns();
    scatter_write(count, size);
    at_most((env_now_ns() - began_ns) / NS_PER_MS, 1500, "ms for the writes, in two intervals");
    georep_await_checkpoint();
    at_most(background_bytes, (uint64_t)count * PAGE + MIB, "bytes read");
    snprintf(path, sizeof(path), "%s/mortar/secondary/%s", disk_work_path(MANAGER),
             name_texts[NAME_A]);
    scatter_expect(path);
}

/* The record has a word for each 256 KiB, and 49,152 words. A discard fills it at little cost. */
static void a_heal_compares_eight_pages_for_one(void)
{
    const unsigned count = 500;

    begin_quiet((struct shape){ 1, 3, 0, 0 });
    image_open(BLOCK_BYTES);
    sleep_ms(5000);
    crash_brick(1);
    must(app_run(&first, FOP_DISCARD,
                 &(struct discard_args){
                     .fd = guest_fd, .offset = BLOCK_BYTES / 2, .size = BLOCK_BYTES / 2 }),
         "discard");
    scatter_write(count, BLOCK_BYTES / 2);
    sleep_ms(3000);
    boot_brick(1);
    before_serving = background_count;
    server_boot(HEALER);
    run_settle();
    at_most(background_bytes, (uint64_t)count * PAGE * (1 + 2 * 8), "bytes read or compared");
    scatter_expect(copy_path(admin_server(1)));
}

/* --- a guest that never rests ----------------------------------------------------------------- */

enum {
    RESTLESS_WRITERS = 48, /* they have more in flight than a small pass has */
    RESTLESS_ROUNDS = 2,
    RESTLESS_CHUNKS = RESTLESS_WRITERS * RESTLESS_ROUNDS,
};

static struct {
    uint64_t values[RESTLESS_CHUNKS], longest_ns;
    unsigned started, running;
    bool must_stop;
} restless;
static struct fmutex target_disk;

static void restless_main(void *unused)
{
    const unsigned own = restless.started++;

    (void)unused;
    for (unsigned i = 0; !restless.must_stop; i++, sleep_ms(150)) {
        const unsigned chunk = own + i % RESTLESS_ROUNDS * RESTLESS_WRITERS;
        const uint64_t began_ns = env_now_ns();
        must(bytes_write((uint64_t)(chunk + 1) * CHUNK, CHUNK, ++restless.values[chunk]), "write");
        restless.longest_ns = MAX(restless.longest_ns, env_now_ns() - began_ns);
    }
    restless.running--;
}

/* 16 MiB/s, which is a fifth of the guest's rate. */
static void copy_slow_down(const struct call *call, enum fop op, const void *args)
{
    if (call->pid != PID_REBALANCE || op != FOP_READV)
        return;
    FLOCK(&target_disk);
    env_sleep(((const struct readv_args *)args)->size * NS_PER_S / (16 * MIB));
}

static void a_guest_that_outruns_the_copy_is_moved(void)
{
    begin_quiet(world_seed % 2 ? one_brick : replica_3);
    image_open((RESTLESS_CHUNKS + 1) * CHUNK);
    demand(admin_add_set(), "add-brick");
    fmutex_init(&target_disk);
    before_serving = copy_slow_down;
    for (; restless.running < RESTLESS_WRITERS; restless.running++)
        run_later(0, restless_main, NULL);
    sleep_ms(300);
    demand(admin_remove_set(0, "start"), "remove-brick start");
    removal_finish(60);
    for (restless.must_stop = true; restless.running > 0;)
        sleep_ms(10);
    at_most(restless.longest_ns / NS_PER_MS, 5000, "ms for the slowest write");
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++) {
        AUTO_FD fd = must(open(copy_path(admin_server(brick)), O_RDONLY | O_CLOEXEC), "open");
        for (unsigned chunk = 0; chunk < RESTLESS_CHUNKS; chunk++)
            value_expect(fd, (uint64_t)(chunk + 1) * CHUNK, restless.values[chunk]);
    }
}

/* --- space ------------------------------------------------------------------------------------ */

static unsigned tight_host;
static uint64_t least_free = UINT64_MAX;

static void free_space_watch(const struct call *call, enum fop op, const void *args)
{
    (void)args;
    if (call->pid == PID_REBALANCE && op == FOP_WRITEV)
        sleep_ms(20); /* so that all copies run at once */
    least_free = MIN(least_free, capacity_free_on(tight_host));
}

/* Three files fit the tight brick above min-free-disk, and a fourth below it. */
static void copies_that_run_at_once_keep_min_free_disk(void)
{
    const bool has_arbiter = world_seed % 2 == 0;
    const unsigned width = has_arbiter ? 3 : 1;
    const uint64_t disk_bytes = 17 * MIB / 2;

    begin_quiet(has_arbiter ? (struct shape){ 1, 3, 1, 0 } : one_brick);
    set_option("cluster.min-free-disk", "10%");
    bulk_create(0, 16, 2 * MIB);
    for (unsigned i = 0; i < 2; i++)
        demand(admin_add_set(), "add-brick");
    tight_host = admin_server(width + width / 2);
    capacity_bytes_on[tight_host] = disk_bytes;
    if (has_arbiter) /* it stores no data, so it must hold no space for the other 13 */
        capacity_bytes_on[admin_server(2 * width + 2)] = disk_bytes;
    before_serving = free_space_watch;
    demand(admin_remove_set(0, "start"), "remove-brick start");
    removal_finish(120);
    at_most(disk_bytes - least_free, disk_bytes * 9 / 10, "bytes on the tight brick");
    demand(least_free < disk_bytes, "a move to the tight brick");
}

static void filler_make(unsigned host, uint64_t bytes)
{
    char path[600];

    snprintf(path, sizeof(path), "%s/filler", disk_path(host));
    AUTO_FD fd = must(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600), "create the filler");
    must(fallocate(fd, 0, 0, (off_t)bytes), "fill the disk");
}

static void copy_hold_and_watch(const struct call *call, enum fop op, const void *args)
{
    if (call->pid == PID_REBALANCE && op == FOP_WRITEV && !tight_host)
        tight_host = sim_self();
    copy_hold(call, op, args);
    if (tight_host)
        least_free = MIN(least_free, capacity_free_on(tight_host));
}

/* Others take the space that the brick had held. The copy is thin, so it has reserved nothing. */
static void a_copy_gives_way_to_applications(void)
{
    const uint64_t disk_bytes = 16 * MIB;

    begin_quiet(one_brick);
    set_option("storage.reserve", "1");
    image_open(BLOCK_BYTES);
    scatter_write(500, BLOCK_BYTES);
    for (unsigned i = 0; i < 2; i++)
        demand(admin_add_set(), "add-brick");
    capacity_bytes_on[admin_server(1)] = capacity_bytes_on[admin_server(2)] = disk_bytes;
    const unsigned hosts = admin_server(1) + admin_server(2);
    is_copy_held = true;
    before_serving = copy_hold_and_watch;
    demand(admin_remove_set(0, "start"), "remove-brick start");
    while (!has_copy_begun)
        sleep_ms(10);
    filler_make(tight_host, disk_bytes - MIB);
    is_copy_held = false;
    removal_finish(120);
    at_most(disk_bytes - least_free, disk_bytes * 98 / 100, "bytes on the disk");
    scatter_expect(copy_path(hosts - tight_host));
}

/* --- allocation ------------------------------------------------------------------------------- */

static void space_change(enum fop op, uint32_t flags, uint64_t offset, uint64_t bytes)
{
    union fop_args in;

    if (op == FOP_DISCARD)
        in.discard = (struct discard_args){ .fd = guest_fd, .offset = offset, .size = bytes };
    else
        in.fallocate = (struct fallocate_args){
            .fd = guest_fd, .flags = flags, .offset = offset, .size = bytes
        };
    must(app_run(&first, op, &in), fop_info[op].title);
}

static struct allocation *allocation_of(const char *path)
{
    AUTO_FD fd = must(open(path, O_RDONLY | O_CLOEXEC), "open a copy");
    struct allocation *map;

    must(allocation_read(fd, 0, INT64_MAX, &map), "map a copy");
    return map;
}

static void allocation_expect(const struct allocation *wanted, const char *path)
{
    AUTO_FREE struct allocation *found = allocation_of(path);

    for (uint64_t at = 0, end, found_end; at < wanted->end; at = MIN(end, found_end))
        if (allocation_at(wanted, at, &end) != allocation_at(found, at, &found_end))
            wrong("the copy's allocation differs at %llu", (unsigned long long)at);
}

static void a_move_keeps_reservations_and_holes(void)
{
    static const struct shape shapes[] = { { 1, 1, 0, 0 }, { 1, 3, 1, 0 }, { 1, 3, 0, 1 } };

    begin_quiet(shapes[world_seed % ARRAY_SIZE(shapes)]);
    image_open(32 * MIB);
    space_change(FOP_FALLOCATE, 0, 2 * MIB, 8 * MIB);
    must(bytes_write(4 * MIB, CHUNK, 1), "write");
    must(bytes_write(12 * MIB, CHUNK, 2), "write");
    demand(admin_add_set(), "add-brick");
    removal_begin_held();
    space_change(FOP_DISCARD, 0, 4 * MIB + 2 * PAGE, 2 * PAGE);
    space_change(FOP_DISCARD, 0, 6 * MIB, MIB);
    space_change(FOP_DISCARD, 0, 12 * MIB, CHUNK);
    space_change(FOP_FALLOCATE, 0, 12 * MIB, 2 * MIB);
    if (!pool_volume()->disperse)
        space_change(FOP_FALLOCATE, FALLOC_FL_KEEP_SIZE, 40 * MIB, MIB);
    sleep_ms(3000);
    AUTO_FREE struct allocation *before = allocation_of(copy_path(admin_server(0)));
    demand(before->knows_reservations && before->allocated.count >= 4, "mapping the source");
    before_serving = background_count;
    is_copy_held = false;
    removal_finish(60);
    allocation_expect(before, copy_path(admin_server(0)));
    at_most(background_bytes, 2 * MIB, "bytes read by two bricks");
}

const struct scenario full_block_scenarios[] = {
    { "block-move", a_move_copies_only_what_has_changed },
    { "block-georep", geo_replication_reads_only_what_has_changed },
    { "block-heal", a_heal_compares_eight_pages_for_one },
    { "block-restless", a_guest_that_outruns_the_copy_is_moved },
    { "block-space", copies_that_run_at_once_keep_min_free_disk },
    { "block-gives-way", a_copy_gives_way_to_applications },
    { "block-allocation", a_move_keeps_reservations_and_holes },
    { 0 },
};
