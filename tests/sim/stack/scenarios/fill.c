/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A new brick gets small files in batches. What that costs, and what may happen meanwhile. */
#include <sys/xattr.h>

#include "../compare.h"
#include "bulk.h"
#include "fop/fop_codec.h"
#include "fop/keys.h"
#include "image.h"

enum {
    SINK = 2,
    FILES = 6, /* enough for a shared sync */
};

static const struct shape four_and_two = { 1, 6, 0, 2 };

static bool is_heal(const struct call *call)
{
    return call->pid == PID_SELF_HEAL && strcmp(call->client->kind, "glustershd") == 0;
}

static void sink_replace(void)
{
    sleep_ms(3000);
    demand(admin_replace_brick(SINK), "replace-brick");
    sleep_ms(3000);
}

/* --- the cost --------------------------------------------------------------------------------- */

static unsigned requests, syncs;

/* Those on the root belong to the daemon's routine. */
static void request_count(const struct call *call, enum fop op, const void *args)
{
    const struct inode *inode = fop_subject(op, args)
                                    ?: op == FOP_LOOKUP ? ((const struct lookup_args *)args)->parent
                                                        : NULL;
    const struct dict *xdata = *fop_args_xdata(op, (void *)(uintptr_t)args);
    const bool is_compound_step = op == FOP_INODELK && dict_get(xdata, COMPOUND_START_KEY);

    if (!is_heal(call))
        return;
    requests += !is_compound_step && inode && !gfid_is_root(&inode->gfid);
    syncs += op == FOP_FSYNC || op == FOP_FSYNCDIR || dict_get(xdata, DURABLE_KEY) ||
             (op == FOP_IPC && ((const struct ipc_args *)args)->op == SYNC_ALL);
}

static void fill_counted(struct shape shape, unsigned count)
{
    begin_unhealed(shape);
    bulk_directory = make_directory(ROOT);
    bulk_create(0, count, 3000);
    sink_replace();
    before_serving = request_count;
    switch_heal(true);
    sleep_ms(2000);
    before_serving = NULL;
    replicas_compare();
}

static void a_small_fragment_takes_few_requests_and_no_sync_of_its_own(void)
{
    const unsigned count = scaled(8);

    fill_counted(four_and_two, count);
    at_most(requests, 49 * count / 2 + 200, "requests");
    at_most(syncs, count / 16 + 30, "syncs");
    bulk_verify();
}

static void a_small_file_takes_few_requests_and_no_sync_of_its_own(void)
{
    const unsigned count = scaled(32);

    fill_counted(replica_3, count);
    at_most(requests, 29 * count / 2 + 180, "requests");
    at_most(syncs, count / 16 + 30, "syncs");
    bulk_verify();
}

/* --- disturbances ----------------------------------------------------------------------------- */

static struct {
    unsigned steps_left; /* of the batch, for the chosen file */
    gfid_t gfid;
    void (*run)(void *);
    bool has_begun;
} disturbance;
static struct file *target;
static unsigned sink;

static void disturb_at_step(const struct call *call, enum fop op, const void *args)
{
    const struct inode *inode = fop_subject(op, args);
    const bool is_step = op == FOP_IPC ? ((const struct ipc_args *)args)->op == SYNC_ALL
                         : op == FOP_MKNOD
                             ? strcmp(fop_subject_name(op, args), name_texts[NAME_A]) == 0
                             : op != FOP_INODELK && inode &&
                                   gfid_equal(&inode->gfid, &disturbance.gfid);

    if (!is_heal(call) || !is_step || disturbance.has_begun || disturbance.steps_left-- > 0)
        return;
    disturbance.has_begun = true;
    run_later(0, disturbance.run, NULL);
    sleep_ms(chance(2) ? 20 : 3000); /* the client's burst is open or has ended */
}

/* The seed chooses the layout, and one of the steps that a file takes with the syncs. */
static void fill_disturbed(void (*run)(void *), bool is_cut_off)
{
    const struct {
        struct shape shape;
        unsigned steps;
    } layouts[] = {
        { replica_3, 12 }, { { 1, 3, 0, 1 }, 13 }, { { 1, 2, 0, 0 }, 11 }, { four_and_two, 18 }
    };
    const unsigned layout = world_seed % ARRAY_SIZE(layouts);

    cell_distance = 520;
    begin_unhealed(layouts[layout].shape);
    const unsigned object = make_file(ROOT, NAME_A, 1);
    sink = layouts[layout].shape.replica - 1;
    bulk_create(0, FILES, 3000);
    sleep_ms(3000);
    demand(admin_replace_brick(sink), "replace-brick");
    sleep_ms(3000);
    target = file_by_handle(&first, object);
    if (is_cut_off)
        network_cut(FIRST_CLIENT, admin_server(sink));
    sleep_ms(8000);
    disturbance.steps_left = world_seed / ARRAY_SIZE(layouts) % layouts[layout].steps;
    disturbance.gfid = objects[object].gfid;
    disturbance.run = run;
    before_serving = disturb_at_step;
    switch_heal(true);
    sleep_ms(15000);
    demand(disturbance.has_begun, "reaching the step");
    if (is_cut_off)
        network_mend(FIRST_CLIENT, admin_server(sink));
    bulk_verify();
    for (unsigned cell = 0; cell <= OWNER; cell++)
        must(file_read(target, cell), "read");
}

/* It keeps the size, so that only the marks show the change. */
static void overwrite(void *unused)
{
    (void)unused;
    if (file_write(target, chance(4) ? 0 : OWNER) >= 0)
        file_sync(target);
}

static void sink_lose_power(void *unused)
{
    const unsigned host = admin_server(sink);

    (void)unused;
    fault_crash(host, true);
    sleep_ms(1000);
    server_boot(host);
}

static void healer_die(void *unused)
{
    (void)unused;
    fault_crash(HEALER, false);
    sleep_ms(1000);
    server_boot(HEALER);
}

static void a_write_at_any_step_reaches_the_new_brick(void)
{
    fill_disturbed(overwrite, false);
}

static void also_from_a_client_that_cannot_reach_it(void)
{
    fill_disturbed(overwrite, true);
}

static void a_power_cut_at_any_step_leaves_no_file_unfilled(void)
{
    fill_disturbed(sink_lose_power, false);
}

static void nor_does_the_death_of_the_daemon(void)
{
    fill_disturbed(healer_die, false);
}

/* Without a replica, nothing has marked what the old brick has not synced. */
static void a_first_replica_gets_nothing_that_its_source_can_lose(void)
{
    begin(one_brick);
    bulk_directory = make_directory(ROOT);
    bulk_create(0, world_seed % 2 ? FILES : 1, 3000);
    demand(admin_raise_replica(2, 0), "add-brick");
    run_settle();
    fault_crash(admin_server(0), true);
    boot_brick(0);
    run_settle();
    replicas_compare();
}

/* --- beside a full brick ---------------------------------------------------------------------- */

static int refuse_stale_writes(struct xlator *xl, struct call *call, enum fop op, const void *args,
                               void *reply)
{
    if (op == FOP_WRITEV && sim_self() == admin_server(STALE_BRICK))
        return -ENOSPC;
    return request_serve(xl, call, op, args, reply);
}

static uint8_t byte_on_disk(unsigned brick, off_t offset)
{
    const int fd = open(image_disk_path(brick), O_RDONLY);
    uint8_t byte = 0;

    demand(pread(fd, &byte, 1, offset) == 1 && close(fd) == 0, "reading a copy");
    return byte;
}

static bool has_data_mark(unsigned brick, const char *name)
{
    uint32_t counters[3];

    return getxattr(image_disk_path(brick), name, counters, sizeof(counters)) > 0 && counters[0];
}

static void a_full_brick_keeps_nothing_from_the_new_one(void)
{
    image_begin(replica_3, 2 * MIB);
    image_hook = refuse_stale_writes;
    image_write(PAGE, PAGE);
    image_write(MIB + PAGE, PAGE);
    image_sync();
    image_rest();
    server_boot(HEALER);
    sink_replace();
    sleep_ms(20000);
    demand(byte_on_disk(SINK, MIB + PAGE) == byte_on_disk(0, MIB + PAGE), "filling the new brick");
    demand(byte_on_disk(STALE_BRICK, PAGE) != byte_on_disk(0, PAGE), "leaving the full one stale");
    demand(has_data_mark(SINK, "trusted.afr.v-client-1") &&
               has_data_mark(0, "trusted.afr.v-client-1"),
           "blaming the full brick");
    demand(!has_data_mark(SINK, "trusted.afr.dirty") && !has_data_mark(0, "trusted.afr.v-client-2"),
           "making the new copy a source");
    image_hook = NULL;
    image_heal();
}

const struct scenario fill_scenarios[] = {
    { "fill-cost", a_small_file_takes_few_requests_and_no_sync_of_its_own },
    { "fill-cost-dispersed", a_small_fragment_takes_few_requests_and_no_sync_of_its_own },
    { "fill-write", a_write_at_any_step_reaches_the_new_brick },
    { "fill-write-cut-off", also_from_a_client_that_cannot_reach_it },
    { "fill-power-cut", a_power_cut_at_any_step_leaves_no_file_unfilled },
    { "fill-daemon-dies", nor_does_the_death_of_the_daemon },
    { "fill-unsynced-source", a_first_replica_gets_nothing_that_its_source_can_lose },
    { "fill-beside-full", a_full_brick_keeps_nothing_from_the_new_one },
    { 0 },
};
