/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Sharded files of so many blocks that clients ask the bricks about them. Ten seeds cover five
 * layouts at two sizes. */
#include <glob.h>

#include "bulk.h"

#define BLOCK_BYTES (UINT64_C(4) << 20)

/* Each cell is in a block of its own, with holes between them. */
static unsigned image_make(unsigned blocks_per_cell)
{
    static const struct shape shapes[] = {
        { 1, 3, 0, 0 }, { 2, 1, 0, 0 }, { 2, 3, 0, 0 }, { 1, 3, 1, 0 }, { 1, 6, 0, 2 },
    };

    plugins_enable("shard");
    plugins_enable("write-through");
    begin_without_heal(shapes[world_seed % ARRAY_SIZE(shapes)]);
    cell_distance = blocks_per_cell * BLOCK_BYTES;
    const unsigned object = make_file(ROOT, NAME_A, CELLS - 1);
    struct file *file = open_file(&first, object);
    for (unsigned cell = 0; cell < CELLS; cell++)
        must(file_write(file, cell), "write");
    must(file_sync(file), "sync");
    must(file_close(file), "close");
    sleep_ms(5000);
    return object;
}

static void boot_and_verify(void)
{
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        server_boot(admin_server(brick));
    server_boot(HEALER);
    client_mount(&clients[0]);
    run_verify();
}

static bool has_redundancy(void)
{
    return pool_volume()->brick_count > 2;
}

static uint64_t requests_per_brick(void)
{
    uint64_t total = 0;

    for (unsigned op = 0; op < FOP_COUNT; op++)
        total += served[op];
    return total / pool_volume()->brick_count;
}

static void a_first_flush_does_not_grow_with_the_image(void)
{
    struct file *file = open_file(&second, image_make(scaled(100)));

    if (has_redundancy() && chance(2))
        crash_brick(1);
    must(file_write(file, 1), "write");
    counting_begin();
    must(file_sync(file), "sync");
    at_most(requests_per_brick(), 25, "requests for each brick");
    must(file_close(file), "close");
    boot_and_verify();
}

static gfid_t base_gfid;
static bool is_block_synced;

static void note_block_sync(const struct call *call, enum fop op, const void *args)
{
    (void)call;
    is_block_synced |= op == FOP_FSYNC && !gfid_equal(&fop_subject(op, args)->gfid, &base_gfid);
}

/* A brick that loses the write before the flush must not win when it returns. */
static void a_flush_covers_what_another_client_has_left_unsynced(void)
{
    const unsigned object = image_make(scaled(100));
    struct file *writer = open_file(&first, object);

    must(file_write(writer, 2), "write");
    base_gfid = writer->fd->inode->gfid;
    before_serving = note_block_sync; /* by the writer too, if its burst ends first */
    must(file_close(writer), "close");
    if (chance(4))
        fault_crash(FIRST_CLIENT, true);
    if (has_redundancy() && chance(2))
        fault_crash(admin_server(0), true);
    struct file *reader = open_file(&second, object);
    must(file_read(reader, 2), "read");
    must(file_sync(reader), "sync");
    if (has_redundancy() && pool_volume()->type != VOLUME_DISPERSE && !is_block_synced)
        wrong("the flush leaves out a block with a dirty mark");
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        fault_crash(admin_server(brick), true);
    boot_and_verify();
}

static size_t blocks_on_disks(void)
{
    glob_t found = { 0 };
    char pattern[512];

    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++) {
        snprintf(pattern, sizeof(pattern), "%s/.shard/*.*", disk_path(admin_server(brick)));
        glob(pattern, brick ? GLOB_APPEND : 0, NULL, &found);
    }
    const size_t count = found.gl_pathc;
    globfree(&found);
    return count;
}

static void emptying_an_image_lists_nothing(void)
{
    struct file *file = open_file(&second, image_make(scaled(600)));
    const size_t copies = blocks_on_disks() / (CELLS - 1);

    demand(copies > 0, "finding the blocks");
    sleep_ms(5000); /* a new mount looks for deleted files */
    counting_begin();
    must(file_truncate(file, 0), "truncate");
    at_most(served[FOP_READDIR] + served[FOP_READDIRP], 0, "listings");
    /* A brick runs one again after it has recalled the leases. */
    at_most(served[FOP_UNLINK], 2 * copies * (CELLS - 1), "unlinks");
    at_most(blocks_on_disks(), 0, "remaining blocks");
    boot_and_verify();
}

const struct scenario large_image_scenarios[] = {
    { "first-flush", a_first_flush_does_not_grow_with_the_image },
    { "foreign-flush", a_flush_covers_what_another_client_has_left_unsynced },
    { "emptied-image", emptying_an_image_lists_nothing },
    { 0 },
};
