/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bulk connections that fail, and what slow links do to locks and to unfinished writes. */
#include "../bulk_links.h"
#include "streams.h"

static const uint64_t mib = MIB;
static unsigned packets_left, faulty_path, faults;

/* The paths are: to a brick, to a client, and each direction between two bricks. */
static enum sim_verdict damage_one(unsigned from, unsigned to, char *data, size_t bytes)
{
    const unsigned path = from >= FIRST_CLIENT ? 0 : to >= FIRST_CLIENT ? 1 : 2 + (from < to);

    if (path != faulty_path || packets_left == 0 || --packets_left > 0)
        return SIM_DELIVER;
    faults++;
    return packet_damage(data, bytes);
}

/* Each round begins without bulk connections, so that faults also meet their first packets. */
static void a_bulk_connection_may_fail_at_any_step(void)
{
    const bool is_dispersed = world_seed % 4 == 0;

    begin_without_heal(is_dispersed ? (struct shape){ 1, 3, 0, 1 } : replica_3);
    if (!is_dispersed)
        set_option("cluster.relay-writes", "always");
    links_limit(LINK_KBIT);
    struct stream stream = stream_new(NAME_A, 2 * mib);
    stream.request_bytes = 512 << 10;
    stream_run(&stream, FOP_READV, 8 * mib);
    sim_set_filter(damage_one);
    for (unsigned round = 0; round < 12; round++) {
        sleep_ms(31000);
        faulty_path = round % (is_dispersed ? 2 : 4);
        packets_left = 1 + chance(chance(2) ? 4 : 140);
        stream.version++;
        stream_run(&stream, FOP_WRITEV, 2 * mib);
        stream_run(&stream, FOP_READV, 2 * mib);
        expect_undisturbed();
    }
    at_least(faults, 6, "faults");
    at_least(dumped_by_bricks("bulk-pulled-bytes"), 8 * mib, "pulled bytes");
    at_least(dumped_by_bricks(is_dispersed ? "bulk-pushed-bytes" : "bulk-relayed-bytes"), 4 * mib,
             "pushed bytes");
}

static void a_stream_survives_any_brick_of_its_route(void)
{
    begin(replica_3);
    links_limit(LINK_KBIT);
    struct stream stream = stream_new(NAME_A, 8 * mib);
    stream.version++;
    stream_start(&stream, FOP_WRITEV, UINT64_MAX);
    sleep_ms(100 + chance(50));
    const uint64_t crashed_ns = env_now_ns();
    fault_crash(admin_server(world_seed % 3), chance(2));
    while (stream.done_bytes < 20 * mib)
        sleep_ms(10);
    at_most((env_now_ns() - crashed_ns) / NS_PER_MS, 5000, "ms of pause");
    stream_stop(&stream);
    stream_run(&stream, FOP_READV, 8 * mib);
    boot_brick(world_seed % 3);
    bulk_verify();
}

static void delay_write_on_one_brick(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    (void)args;
    if (op == FOP_WRITEV && sim_self() == admin_server(world_seed % 3))
        sleep_ms(3000);
}

static void write_new_version(void *file)
{
    range_write(file, 2 * mib, MIB, 1);
}

/* One brick applies a write three seconds late. The writer is the reader's own client, another
 * one, or one that dies meanwhile. */
static void unequal_copies_are_not_mixed(void)
{
    plugins_enable("write-through");
    begin_without_heal(replica_3);
    set_option("cluster.spread-reads", "always");
    struct stream stream = stream_new(NAME_A, 4 * mib);
    const unsigned variant = world_seed / 3 % 3;
    struct file *reader = variant ? open_file(&second, stream.file->object) : stream.file;
    int latest = 0;

    sleep_ms(5000);
    range_read(reader, 2 * mib, MIB);
    at_least(dumped(&reader->app->client->program, "spread-bytes"), MIB, "bytes spread");
    before_serving = delay_write_on_one_brick;
    run_later(0, write_new_version, stream.file);
    for (unsigned i = 0; i < 24; i++, sleep_ms(i < 12 ? 0 : 300)) {
        const int version = range_read(reader, 2 * mib, MIB);
        if (version < latest)
            wrong("data is wrong: old contents after new ones");
        latest = version;
        if (i == 14 && variant == 2)
            fault_crash(FIRST_CLIENT, false);
    }
    at_least((uint64_t)latest, 1, "as the last version");
}

/* --- shard's fence ---------------------------------------------------------------------------- */

static unsigned written_host;
static uint64_t late_offset;
static struct file *holder;

static void note_written_host(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    (void)args;
    written_host = op == FOP_WRITEV ? sim_self() : written_host;
}

static unsigned host_of_block(uint64_t offset)
{
    before_serving = note_written_host;
    must(range_write(holder, offset, 4096, 0), "write");
    return written_host;
}

static void write_next_page(void *unused)
{
    (void)unused;
    late_offset += 4096;
    range_write(holder, late_offset, 4096, 1);
}

/* The lock is on one brick. The holder has queued 15 s of writes for the other, when it is killed
 * or cut off from the first. */
static void a_former_lock_holders_write_does_not_land_late(void)
{
    plugins_enable("shard");
    plugins_enable("write-through");
    begin_without_heal(two_bricks);
    holder = file_create(&first, ROOT, NAME_A);
    const unsigned lock_host = host_of_block(0);
    while (host_of_block(late_offset) == lock_host)
        late_offset += 4 * mib;
    must(range_write(holder, late_offset, 2 * MIB, 0), "write");
    struct file *next = open_file(&second, holder->object);
    disturbance_begin();
    must(file_lock(holder), "lock");
    const uint64_t start = late_offset;
    sim_set_rate(host_of_block(start), 1000);
    for (unsigned i = 0; i < 450; i++)
        run_later(0, write_next_page, NULL);
    sleep_ms(100);
    if (world_seed % 2)
        network_cut(FIRST_CLIENT, lock_host);
    else
        fault_crash(FIRST_CLIENT, false);
    for (unsigned tries = 0; file_lock(next) < 0; tries++, sleep_ms(100))
        demand(tries < 200, "taking the lock");
    const unsigned writes = served[FOP_WRITEV];
    must(range_write(next, late_offset, 4096, 2), "write");
    sleep_ms(20000);
    if (range_read(next, late_offset, 4096) != 2 || served[FOP_WRITEV] != writes + 1)
        wrong("two lock holders: a write has landed after its lock was given away");
}

/* Payloads wait for longer than a check of the lock is valid. */
static void a_lock_holder_may_queue_writes_for_a_slow_link(void)
{
    plugins_enable("shard");
    plugins_enable("write-through");
    begin_without_heal(world_seed % 2 ? replica_3 : two_bricks);
    struct stream stream = stream_new(NAME_A, 20 * mib);
    must(file_lock(stream.file), "lock");
    links_limit(LINK_KBIT / 10);
    stream.depth = 16;
    stream_run(&stream, FOP_WRITEV, 20 * mib);
    const uint64_t sent = host_sent(FIRST_CLIENT);
    stream_run(&stream, FOP_WRITEV, 40 * mib);
    at_most((host_sent(FIRST_CLIENT) - sent) / mib, 49, "MiB sent for 40");
    must(file_close(stream.file), "close");
    expect_undisturbed();
}

const struct scenario link_fault_scenarios[] = {
    { "bulk-failures", a_bulk_connection_may_fail_at_any_step },
    { "route-crash", a_stream_survives_any_brick_of_its_route },
    { "unequal-copies", unequal_copies_are_not_mixed },
    { "late-write", a_former_lock_holders_write_does_not_land_late },
    { "queued-writes", a_lock_holder_may_queue_writes_for_a_slow_link },
    { 0 },
};
