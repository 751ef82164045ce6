/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Large direct calls that extend a file, whose requests a brick writes in runs. Each request must
 * succeed or fail as if it had run alone. */
#include <fcntl.h>

#include "../brick_counters.h"
#include "../trace.h"
#include "core/buf.h"
#include "fop/fop_codec.h"
#include "steps.h"

enum {
    PIECE_BYTES = 64 << 10,
    CALL_PIECES = 8,
    CALLS = 4,
    FIRST_PIECE = 16, /* beyond the history's cells, and beyond early writes */
};

static struct piece {
    bool is_written, is_synced;
} pieces[CALLS * CALL_PIECES];
static struct file *file;
static unsigned running;
static uint64_t joined_writes;

static uint64_t offset_of(const struct piece *piece)
{
    return (uint64_t)(FIRST_PIECE + (piece - pieces)) * PIECE_BYTES;
}

static int serve_and_check(struct xlator *xl, struct call *call, enum fop op, const void *args,
                           void *reply)
{
    const struct writev_args *in = args;
    const struct writev_reply *out = reply;
    const int ret = request_serve(xl, call, op, args, reply);

    if (op != FOP_WRITEV || ret <= 0 || !(in->flags & O_DIRECT))
        return ret;
    if (out->poststat.size < MAX(out->prestat.size, in->offset + (uint64_t)ret))
        wrong("attributes are wrong: the file ends before a write to it");
    joined_writes = MAX(joined_writes, brick_joined_writes(xl));
    return ret;
}

static void piece_write(void *arg)
{
    struct piece *piece = arg;
    struct writev_args args = { .fd = file->fd,
                                .offset = offset_of(piece),
                                .flags = O_RDWR | O_DIRECT };

    must(payload_alloc(&args.payload, PIECE_BYTES), "allocate");
    memset(args.payload.iov[0].iov_base, 1 + (int)(piece - pieces), PIECE_BYTES);
    piece->is_written = app_run(&first, FOP_WRITEV, &args) == 0;
    payload_fini(&args.payload);
    running--;
}

/* Now and then a request is late, which leaves a gap in the run. */
static void call_run(struct piece *start)
{
    for (unsigned i = 0; i < CALL_PIECES; i++, running++)
        run_later(chance(6) ? i : chance(NS_PER_MS), piece_write, start + i);
    while (running > 0)
        sleep_ms(5);
    if (app_run(&first, FOP_FSYNC, &(struct fsync_args){ .fd = file->fd }) < 0)
        return;
    for (unsigned i = 0; i < CALL_PIECES; i++)
        start[i].is_synced = start[i].is_written;
}

static void piece_check(const struct file *reader, const struct piece *piece)
{
    static uint8_t bytes[PIECE_BYTES];
    const struct readv_args args = { .fd = reader->fd,
                                     .offset = offset_of(piece),
                                     .size = PIECE_BYTES };
    union fop_reply reply;

    memset(bytes, 0, sizeof(bytes));
    must(app_call(reader->app, FOP_READV, &args, &reply), "read");
    payload_copy_out(&reply.readv.payload, bytes);
    fop_reply_fini(FOP_READV, &reply);
    for (unsigned i = 0; i < PIECE_BYTES; i++)
        if (bytes[i] != 1 + (piece - pieces) && (bytes[i] || piece->is_synced))
            wrong("wrong bytes: piece %u has %u at %u", (unsigned)(piece - pieces), bytes[i], i);
}

static void run_calls(bool cuts_power)
{
    const struct shape shape = world_seed % 3 ? replica_3 : one_brick;

    plugins_enable("write-through");
    if (world_seed % 2)
        plugins_enable("bitrot");
    begin(shape);
    file = open_file(&first, make_file(ROOT, NAME_A, 0));
    request_hook = serve_and_check;
    for (unsigned call = 0; call < CALLS - 1; call++)
        call_run(&pieces[call * CALL_PIECES]);
    demand(joined_writes > 0, "writing a run");
    history_expect_power_loss(true);
    for (unsigned brick = 0; cuts_power && brick < shape.replica; brick++)
        sim_die_at(admin_server(brick), chance(60), true);
    call_run(&pieces[(CALLS - 1) * CALL_PIECES]);
    for (unsigned brick = 0; brick < shape.replica; brick++) {
        sim_die_at(admin_server(brick), 0, false);
        boot_brick(brick);
    }
    history_expect_power_loss(false);
    const unsigned object = file->object;
    file_close(file);
    run_verify();
    struct app reader = app_new(&clients[0]);
    file = open_file(&reader, object);
    for (unsigned i = 0; i < ARRAY_SIZE(pieces); i++) {
        demand(cuts_power || pieces[i].is_synced, "a write");
        piece_check(file, &pieces[i]);
    }
}

static void a_run_writes_each_piece_in_its_place(void)
{
    run_calls(false);
}

static void a_power_cut_in_a_run_loses_nothing_synced(void)
{
    run_calls(true);
}

const struct scenario write_run_scenarios[] = {
    { "run-without-faults", a_run_writes_each_piece_in_its_place },
    { "run-with-power-cut", a_power_cut_in_a_run_loses_nothing_synced },
    { 0 },
};
