/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Self-heal and rebalance beside an application, on disks that serve one request at a time. */
#include "bulk.h"
#include "fop/fop_codec.h"
#include "rpc/command.h"

#define MIB (UINT64_C(1) << 20)
#define FILE_BYTES (32 * MIB)
#define SEEK_NS (500 * NS_PER_US)
#define NS_PER_MIB (10 * NS_PER_MS)

static struct fmutex disks[MANAGER];
/* From the first large request of the background work to its last. */
static struct {
    uint64_t first_ns, last_ns, disk_ns, bytes, written;
} work;
static struct {
    uint64_t every_ns; /* 0: as fast as it can */
    unsigned writes;   /* during the work */
    bool must_stop;
    struct fd *fd;
} guest;

static void disk_serve(const struct call *call, enum fop op, const void *args)
{
    if (op != FOP_READV && op != FOP_WRITEV)
        return;
    const uint64_t bytes = op == FOP_READV ? ((const struct readv_args *)args)->size
                                           : ((const struct writev_args *)args)->payload.bytes;
    const uint64_t service_ns = SEEK_NS + bytes * NS_PER_MIB / MIB;
    FLOCK(&disks[sim_self()]);
    const bool is_work = call->pid < 0 && bytes > 4096;
    if (is_work && !work.first_ns)
        work.first_ns = env_now_ns();
    env_sleep(service_ns);
    if (!is_work)
        return;
    work.last_ns = env_now_ns();
    work.disk_ns += service_ns;
    work.written += op == FOP_WRITEV ? bytes : 0;
}

static void guest_run(void *unused)
{
    static char page[4096];

    (void)unused;
    for (uint64_t due_ns = env_now_ns(); !guest.must_stop; due_ns += guest.every_ns) {
        struct writev_args args = { .fd = guest.fd };
        payload_add_borrowed(&args.payload, page, sizeof(page));
        env_sleep(due_ns - MIN(due_ns, env_now_ns()));
        must(app_run(&first, FOP_WRITEV, &args), "write");
        guest.writes += work.first_ns && work.written < work.bytes;
    }
}

static void guest_start(uint64_t every_ns)
{
    guest.fd = open_file(&first, make_file(ROOT, NAME_A, 0))->fd;
    guest.every_ns = every_ns;
    run_later(0, guest_run, NULL);
}

static void disks_slow_down(uint64_t bytes)
{
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++)
        fmutex_init(&disks[host]);
    work.bytes = bytes;
    before_serving = disk_serve;
}

static void miss_a_file(struct shape shape)
{
    begin_unhealed(shape);
    set_option("performance.write-behind", "off");
    crash_brick(shape.replica - 1);
    bulk_create(0, 1, FILE_BYTES);
    sleep_ms(3000);
    boot_brick(shape.replica - 1);
    disks_slow_down(FILE_BYTES / (shape.redundancy ? shape.replica - shape.redundancy : 1));
}

static void work_await(uint64_t bytes)
{
    for (const uint64_t since_ns = env_now_ns(); work.written < bytes; sleep_ms(10))
        demand(env_now_ns() < since_ns + 100 * NS_PER_S, "the background work");
}

static void heal_enable(void)
{
    json_decref(heal_rows("enable", ""));
}

/* Returns the KiB a second that were written. */
static uint64_t work_finish(void)
{
    work_await(work.bytes);
    guest.must_stop = true;
    const uint64_t rate = work.bytes / 1024 * NS_PER_S / (work.last_ns - work.first_ns);
    tell("COUNT: %llu KiB/s", (unsigned long long)rate);
    return rate;
}

static uint64_t percent_on_disks(void)
{
    return 100 * work.disk_ns / (work.last_ns - work.first_ns);
}

static void an_idle_set_heals_without_pauses(void)
{
    miss_a_file(replica_3);
    heal_enable();
    work_finish();
    at_most(100 - percent_on_disks(), 10, "percent of the time without a disk at work");
    bulk_verify();
}

static void progress_check(void)
{
    json_auto_t *rows = heal_rows("progress", "");
    int64_t left = 0, seconds = 0;
    bool is_yielding = false;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (json_array_size(json_object_get(row, "active")) == 0)
            continue;
        left = command_number(row, "bytes-left", -1);
        seconds = command_number(row, "seconds-left", -1);
        is_yielding = command_truth(row, "is-yielding");
    }
    demand(is_yielding && seconds > 0 && left >= (int64_t)(FILE_BYTES / 4) &&
               left <= (int64_t)(FILE_BYTES * 3 / 4),
           "heal progress");
}

static void an_application_keeps_its_rate(void)
{
    miss_a_file(replica_3);
    guest_start(5 * NS_PER_MS);
    heal_enable();
    work_await(FILE_BYTES / 2);
    progress_check();
    work_finish();
    const uint64_t wanted = (work.last_ns - work.first_ns) / guest.every_ns;
    at_most(100 - MIN(100 * guest.writes / wanted, 100), 10, "percent of the writes lost");
    at_most(percent_on_disks(), 40, "percent of the time for the heal");
    bulk_verify();
}

static void rate_expect(uint64_t least_mib, uint64_t most_mib)
{
    const uint64_t rate = work_finish();

    if (rate < least_mib * 1024 || rate > most_mib * 1024)
        wrong("the rate is %llu KiB/s, not %llu to %llu MiB/s", (unsigned long long)rate,
              (unsigned long long)least_mib, (unsigned long long)most_mib);
}

/* The first windows pass before the load is known, and the last one has no pause after it. */
static void a_busy_set_heals_at_the_minimum_rate(void)
{
    miss_a_file(replica_3);
    guest_start(0);
    heal_enable();
    rate_expect(8, 16);
    bulk_verify();
}

static void a_last_copy_has_priority(void)
{
    miss_a_file((struct shape){ 1, 2, 0, 0 });
    guest_start(0);
    heal_enable();
    rate_expect(30, 50);
    bulk_verify();
}

static void the_maximum_rate_holds(void)
{
    miss_a_file(world_seed % 2 ? replica_3 : (struct shape){ 1, 3, 0, 1 });
    set_option("cluster.background-rate-max", "2MB");
    heal_enable();
    rate_expect(1, 3);
    bulk_verify();
}

static void rebalance_yields_too(void)
{
    begin(one_brick);
    set_option("performance.write-behind", "off");
    bulk_create(0, 1, FILE_BYTES);
    guest_start(0);
    demand(admin_add_set(), "add-brick");
    if (world_seed % 2 == 0)
        set_option("cluster.background-rate-max", "2MB");
    disks_slow_down(FILE_BYTES);
    demand(admin_remove_set(0, "start"), "remove-brick start");
    rate_expect(world_seed % 2 ? 8 : 1, world_seed % 2 ? 20 : 3);
    demand(admin_await_task(60) && admin_remove_set(0, "commit"), "remove-brick commit");
}

const struct scenario pace_scenarios[] = {
    { "pace-idle", an_idle_set_heals_without_pauses },
    { "pace-guest", an_application_keeps_its_rate },
    { "pace-minimum", a_busy_set_heals_at_the_minimum_rate },
    { "pace-urgent", a_last_copy_has_priority },
    { "pace-maximum", the_maximum_rate_holds },
    { "pace-rebalance", rebalance_yields_too },
    { 0 },
};
