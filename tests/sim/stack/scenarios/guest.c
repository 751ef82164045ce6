/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "guest.h"

#include <glob.h>
#include <stdlib.h>

#include "../compare.h"

uint64_t guest_block_bytes = 4 * MIB;
uint64_t guest_offset = MIB / 4; /* a smaller block has no record of changed ranges */

void guests_begin(struct shape shape)
{
    plugins_enable("shard");
    plugins_enable("write-through");
    begin_without_heal(shape);
}

struct guest *guest_thin(struct app *app, unsigned name, unsigned blocks)
{
    struct guest *guest = calloc(1, sizeof(*guest));

    assert(guest && blocks <= GUEST_BLOCKS_MAX);
    guest->blocks = blocks;
    guest->file = file_create(app, ROOT, name);
    demand(guest->file, "create");
    const struct ftruncate_args args = { .fd = guest->file->fd,
                                         .offset = blocks * guest_block_bytes };
    must(app_run(app, FOP_FTRUNCATE, &args), "truncate");
    must(guest_sync(guest), "sync");
    must(directory_sync(app, ROOT), "sync a directory");
    return guest;
}

struct guest *guest_cold(struct app *app, unsigned name, unsigned blocks)
{
    struct guest *guest = guest_thin(app, name, blocks);

    guest_write_all(guest);
    must(guest_sync(guest), "sync");
    must(file_close(guest->file), "close");
    sleep_ms(GUEST_IDLE_MS);
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        sim_disk_sync(admin_server(brick));
    guest->file = open_file(app, guest->file->object);
    return guest;
}

struct guest *guest_begin_warm(struct shape shape, unsigned blocks)
{
    guests_begin(shape);
    struct guest *guest = guest_cold(&first, NAME_A, blocks);
    expect_marked(0);
    guest_write_all(guest);
    sleep_ms(GUEST_IDLE_MS);
    expect_marked(blocks);
    memcpy(guest->synced, guest->written, sizeof(guest->synced)); /* by the idle bursts */
    return guest;
}

static int bytes_write(const struct guest *guest, uint64_t offset, void *data, uint32_t bytes)
{
    struct writev_args args = { .fd = guest->file->fd, .offset = offset };

    payload_add_borrowed(&args.payload, data, bytes);
    return app_run(guest->file->app, FOP_WRITEV, &args);
}

int guest_try_write(struct guest *guest, unsigned block)
{
    guest->written[block]++;
    return bytes_write(guest, block * guest_block_bytes + guest_offset, &guest->written[block],
                       sizeof(guest->written[block]));
}

void guest_write(struct guest *guest, unsigned block)
{
    must(guest_try_write(guest, block), "write");
}

void guest_write_all(struct guest *guest)
{
    for (unsigned block = 0; block < guest->blocks; block++)
        guest_write(guest, block);
}

void guest_stream(struct guest *guest, unsigned block)
{
    static char chunk[MIB];

    guest_write(guest, block);
    for (uint64_t offset = MIB; offset <= guest_block_bytes / 2; offset += MIB)
        must(bytes_write(guest, block * guest_block_bytes + offset, chunk, MIB), "write");
    sleep_ms(100);
}

int guest_sync(struct guest *guest)
{
    const struct fsync_args args = { .fd = guest->file->fd, .datasync = 1 };
    const int ret = app_run(guest->file->app, FOP_FSYNC, &args);

    if (ret >= 0)
        memcpy(guest->synced, guest->written, sizeof(guest->synced));
    return ret;
}

void guest_check(struct guest *guest)
{
    for (unsigned block = 0; block < guest->blocks; block++) {
        uint32_t value;
        const struct readv_args args = { .fd = guest->file->fd,
                                         .offset = block * guest_block_bytes + guest_offset,
                                         .size = sizeof(value) };
        union fop_reply reply;
        must(app_call(guest->file->app, FOP_READV, &args, &reply), "read");
        demand(reply.readv.payload.iov[0].iov_len == sizeof(value), "reading a whole counter");
        memcpy(&value, reply.readv.payload.iov[0].iov_base, sizeof(value));
        fop_reply_fini(FOP_READV, &reply);
        if (value < guest->synced[block] || value > guest->written[block])
            wrong("block %u has %u, not %u to %u", block, value, guest->synced[block],
                  guest->written[block]);
    }
}

void guest_verify(struct guest *guest)
{
    file_close(guest->file);
    image_heal_unchecked();
    replicas_compare();
    host_crash(clients[1].program.host, false);
    client_mount(&clients[1]);
    client_await_bricks(&clients[1]);
    guest->file = open_file(&second, guest->file->object);
    guest_check(guest);
}

unsigned marked_on(unsigned brick)
{
    glob_t found = { 0 };
    char pattern[512];

    snprintf(pattern, sizeof(pattern), "%s/.glusterfs/indices/dirty/?[!i]*",
             disk_path(admin_server(brick))); /* all but "dirty-ID", to which they are links */
    glob(pattern, GLOB_NOSORT, NULL, &found);
    const size_t count = found.gl_pathc;
    globfree(&found);
    return (unsigned)count;
}

void expect_marked(unsigned count)
{
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        if (marked_on(brick) != count)
            wrong("brick %u has %u marked files, not %u", brick, marked_on(brick), count);
}

uint64_t ms_since(uint64_t began_ns)
{
    return (env_now_ns() - began_ns) / NS_PER_MS;
}
