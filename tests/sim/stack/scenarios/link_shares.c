/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What streams and small requests get of links that are full. */
#include "mgmt/config/volume.h"
#include "streams.h"

static const uint64_t mib = MIB;

/* Six seeds cover the layouts. */
static void begin_any_layout(void)
{
    static const struct shape shapes[] = {
        { 2, 3, 0, 0 }, { 1, 3, 0, 0 }, { 1, 6, 0, 2 },
        { 1, 1, 0, 0 }, { 1, 3, 1, 0 }, { 1, 3, 0, 0 },
    };

    if (world_seed % ARRAY_SIZE(shapes) == 5)
        plugins_enable("shard");
    plugins_enable("write-through");
    begin_without_heal(shapes[world_seed % ARRAY_SIZE(shapes)]);
}

static void a_large_write_leaves_the_client_once(void)
{
    begin_without_heal((struct shape){ 1, 3, world_seed % 3 == 0, 0 });
    links_limit(LINK_KBIT);
    struct stream stream = stream_new(NAME_A, 8 * mib);
    const uint64_t sent = host_sent(FIRST_CLIENT);
    stream.depth = 1; /* write-behind must keep the route busy */
    stream.request_bytes = world_seed % 2 ? MIB : 64 << 10;
    at_least(stream_run(&stream, FOP_WRITEV, 200 * mib), 90, "percent of the link");
    at_most((host_sent(FIRST_CLIENT) - sent) / (2 * mib), 104, "bytes sent for 100 written");
    expect_undisturbed();
}

static void a_free_link_needs_no_second_connection(void)
{
    begin_any_layout();
    struct stream stream = stream_new(NAME_A, 8 * mib);
    stream_run(&stream, FOP_READV, 8 * mib);
    at_most(dumped_by_bricks("bulk-pushed-bytes"), 0, "pushed bytes");
    at_most(dumped_by_bricks("bulk-pulled-bytes"), 0, "pulled bytes");
}

/* Either the client's link is fast, or the bricks cannot reach each other. */
static void relaying_stops_where_it_gains_nothing(void)
{
    begin_without_heal(replica_3);
    links_limit(LINK_KBIT / 10);
    if (world_seed % 2)
        sim_set_rate(FIRST_CLIENT, LINK_KBIT);
    for (unsigned i = 0; i < 3 && world_seed % 2 == 0; i++)
        network_cut(admin_server(i), admin_server((i + 1) % 3));
    struct stream stream = stream_new(NAME_A, 4 * mib);
    stream_run(&stream, FOP_WRITEV, 40 * mib);
    at_most(dumped(&clients[0].program, "relaying-pays"), 0, "sets that relay");
    const uint64_t relayed = dumped_by_bricks("bulk-relayed-bytes");
    stream_run(&stream, FOP_WRITEV, 8 * mib);
    at_most(dumped_by_bricks("bulk-relayed-bytes") - relayed, 0, "relayed bytes");
    expect_undisturbed();
}

/* The client learns from a first stream that the link is full, and remembers that over a pause. */
static void start_on_full_link(struct stream *stream, enum fop op)
{
    stream->depth = 2;
    stream_run(stream, op, 12 * mib);
    sleep_ms(40000);
    stream->depth = 16;
    stream_start(stream, op, UINT64_MAX);
    sleep_ms(50);
}

static void small_requests_pass_a_stream(void)
{
    begin_any_layout();
    struct stream stream = stream_new(NAME_A, 16 * mib), small = stream_new(NAME_B, mib);

    links_limit(LINK_KBIT);
    for (unsigned round = 0; round < 2; round++) {
        uint64_t most = 0;
        start_on_full_link(&stream, round ? FOP_READV : FOP_WRITEV);
        for (unsigned i = 0; i < 20; i++, sleep_ms(5)) {
            const uint64_t before = host_sent(FIRST_CLIENT) + host_received(FIRST_CLIENT);
            must(range_write(small.file, 0, 4096, 0), "write");
            most = MAX(most, host_sent(FIRST_CLIENT) + host_received(FIRST_CLIENT) - before);
        }
        at_most(most >> 10, 768, "KiB that pass during a small write");
        stream_stop(&stream);
    }
}

static void streams_share_a_link_evenly(void)
{
    begin_any_layout();
    struct stream deep = stream_new(NAME_A, 16 * mib), shallow = stream_new(NAME_B, 4 * mib);

    links_limit(LINK_KBIT);
    shallow.request_bytes = 512 << 10;
    for (unsigned round = 0; round < 2; round++) {
        const enum fop op = round ? FOP_READV : FOP_WRITEV;
        start_on_full_link(&deep, op);
        const uint64_t before = deep.done_bytes;
        stream_run(&shallow, op, 64 * mib); /* only whole requests count, and 16 are under way */
        /* Each brick has its own window, and the blocks of a file are read from all three. */
        const bool has_three_windows = round && volume_has(pool_volume(), "features.shard");
        at_most((deep.done_bytes - before) / mib, has_three_windows ? 192 : 96,
                "MiB of a deep queue beside 64 of another");
        at_least((deep.done_bytes - before) / mib, 40, "MiB of it");
        stream_stop(&deep);
    }
}

/* In odd seeds another client reads under cache leases, in even ones the writer under its lock. */
static void a_fast_client_reads_from_every_copy(void)
{
    uint64_t before[3];

    begin_without_heal(replica_3);
    struct stream stream = stream_new(NAME_A, 8 * mib);
    if (world_seed % 2) {
        sleep_ms(5000);
        stream.file = open_file(&second, stream.file->object);
    }
    links_limit(LINK_KBIT);
    sim_set_rate(stream.file->app->client->program.host, 4 * LINK_KBIT);
    stream_run(&stream, FOP_READV, 8 * mib);
    for (unsigned i = 0; i < 3; i++)
        before[i] = host_sent(admin_server(i));
    at_least(stream_run(&stream, FOP_READV, 60 * mib), 250, "percent of a server's link");
    for (unsigned i = 0; i < 3; i++)
        at_least((host_sent(admin_server(i)) - before[i]) / mib, 16, "MiB from one brick");
}

static void reads_avoid_a_slow_server_until_it_recovers(void)
{
    begin_without_heal(replica_3);
    struct stream stream = stream_new(NAME_A, 8 * mib);
    const unsigned slow = admin_server(world_seed % 3);

    sleep_ms(5000);
    links_limit(LINK_KBIT);
    sim_set_rate(slow, LINK_KBIT / 10);
    stream.depth = 2;
    stream_run(&stream, FOP_READV, 8 * mib);
    uint64_t before = host_sent(slow);
    at_least(stream_run(&stream, FOP_READV, 128 * mib), 90, "percent of the client's link");
    at_most((host_sent(slow) - before) / mib, 4, "MiB from the slow brick");
    at_most(dumped(&clients[0].program, "spreading-pays"), 0, "sets that split reads");

    for (unsigned i = 0; i < 3; i++)
        sim_set_rate(admin_server(i), admin_server(i) == slow ? LINK_KBIT : LINK_KBIT / 10);
    sleep_ms(10000);
    before = host_sent(slow);
    stream_run(&stream, FOP_READV, 32 * mib);
    at_least((host_sent(slow) - before) / mib, 20, "MiB from the recovered brick");
}

const struct scenario link_share_scenarios[] = {
    { "write-once", a_large_write_leaves_the_client_once },
    { "free-link", a_free_link_needs_no_second_connection },
    { "needless-relay", relaying_stops_where_it_gains_nothing },
    { "small-requests", small_requests_pass_a_stream },
    { "even-shares", streams_share_a_link_evenly },
    { "fast-client", a_fast_client_reads_from_every_copy },
    { "slow-server", reads_avoid_a_slow_server_until_it_recovers },
    { 0 },
};
