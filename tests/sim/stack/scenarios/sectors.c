/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "sectors.h"

#include <fcntl.h>

#include "fop/fop_codec.h"

enum {
    SECTOR = 512,
    SECTOR_WORDS = SECTOR / sizeof(uint64_t),
    PAGE_SECTORS = PAGE / SECTOR,
    SECTORS_MAX = 1024 * PAGE_SECTORS,
    REQUEST_SECTORS_MAX = 32 * PAGE_SECTORS,
};

/* Writes are numbered from 1. A hole has write 0. */
static struct {
    uint32_t acknowledged, synced;
    uint32_t seen; /* 1 + the write that a read has returned; 0: none, or it may change */
    bool is_open;  /* its latest write has failed */
} sectors[SECTORS_MAX];
static unsigned sector_count;
static uint32_t write_count;
static struct file *file;
sectors_writer_fn *sectors_writer;
sectors_reader_fn *sectors_reader;

static uint64_t word_of(unsigned sector, uint32_t write)
{
    return write ? (uint64_t)write << 32 | sector : 0;
}

static uint32_t sector_check(unsigned sector, const uint64_t *words, const char *where)
{
    const uint32_t write = (uint32_t)(words[0] >> 32);

    for (unsigned i = 0; i < SECTOR_WORDS; i++)
        if (words[i] != word_of(sector, write) || write > write_count)
            wrong("wrong bytes: page %u is damaged in %s", sector / PAGE_SECTORS, where);
    if (write < sectors[sector].acknowledged)
        wrong("a write is lost: page %u has write %u in %s, not %u", sector / PAGE_SECTORS, write,
              where, sectors[sector].acknowledged);
    return write;
}

static int range_write(unsigned start, unsigned count)
{
    static uint64_t words[REQUEST_SECTORS_MAX * SECTOR_WORDS];
    struct writev_args args = { .fd = file->fd, .offset = (uint64_t)start * SECTOR };
    const uint32_t write = ++write_count;

    for (unsigned i = 0; i < count * SECTOR_WORDS; i++)
        words[i] = word_of(start + i / SECTOR_WORDS, write);
    payload_add_borrowed(&args.payload, words, count * SECTOR);
    const int ret = sectors_writer ? sectors_writer(file->object, &args)
                                   : app_run(file->app, FOP_WRITEV, &args);
    for (unsigned i = start; i < start + count; i++) {
        sectors[i].is_open = ret < 0;
        sectors[i].acknowledged = ret < 0 ? sectors[i].acknowledged : write;
        sectors[i].seen = 0;
    }
    return app_tell(file->app, ret, "write %u to %u sectors from %u", write, count, start);
}

static int range_read(unsigned start, unsigned count)
{
    static uint64_t words[REQUEST_SECTORS_MAX * SECTOR_WORDS];
    const struct readv_args args = { .fd = file->fd,
                                     .offset = (uint64_t)start * SECTOR,
                                     .size = count * SECTOR };
    union fop_reply reply = { 0 };
    const int ret = sectors_reader ? sectors_reader(file->object, &args, &reply.readv)
                                   : app_call(file->app, FOP_READV, &args, &reply);

    app_tell(file->app, ret, "read %u sectors from %u", count, start);
    if (ret >= 0 && reply.readv.payload.bytes != args.size)
        wrong("wrong bytes: a read of page %u is short", start / PAGE_SECTORS);
    if (ret >= 0)
        payload_copy_out(&reply.readv.payload, words);
    fop_reply_fini(FOP_READV, &reply);
    for (unsigned i = start; ret >= 0 && i < start + count; i++) {
        const uint32_t write = sector_check(i, &words[(i - start) * SECTOR_WORDS], "a read");
        if (sectors[i].seen && sectors[i].seen != write + 1)
            wrong("a read is undone: page %u had write %u, and has %u", i / PAGE_SECTORS,
                  sectors[i].seen - 1, write);
        sectors[i].seen = sectors[i].is_open ? 0 : write + 1;
    }
    return MIN(ret, 0);
}

void sectors_create(unsigned pages)
{
    sector_count = 2 * pages * PAGE_SECTORS;
    assert(sector_count <= SECTORS_MAX);
    file = file_create(&first, ROOT, NAME_A);
    demand(file, "create");
    const struct ftruncate_args size = { .fd = file->fd,
                                         .offset = (uint64_t)sector_count * SECTOR };
    for (unsigned at = 0; at < sector_count / 2; at += REQUEST_SECTORS_MAX)
        must(range_write(at, MIN(sector_count / 2 - at, REQUEST_SECTORS_MAX)), "write");
    must(app_run(&first, FOP_FTRUNCATE, &size), "extend");
    must(sectors_sync(), "sync");
    must(directory_sync(&first, ROOT), "sync a directory");
}

unsigned sectors_pages(void)
{
    return sector_count / PAGE_SECTORS;
}

int sectors_write_pages(unsigned page, unsigned count)
{
    return range_write(page * PAGE_SECTORS, count * PAGE_SECTORS);
}

int sectors_write_page(unsigned page)
{
    return sectors_write_pages(page, 1);
}

int sectors_write_anywhere(void)
{
    const unsigned start = chance(sector_count);
    const unsigned count = 1 + chance(chance(4) ? 2 * PAGE_SECTORS : REQUEST_SECTORS_MAX);

    return chance(2) ? sectors_write_page(start / PAGE_SECTORS)
                     : range_write(start, MIN(count, sector_count - start));
}

int sectors_sync(void)
{
    const int ret = app_run(file->app, FOP_FSYNC, &(struct fsync_args){ .fd = file->fd });

    for (unsigned i = 0; ret >= 0 && i < sector_count; i++)
        sectors[i].synced = sectors[i].acknowledged;
    return app_tell(file->app, ret, "sync");
}

int sectors_read_page(unsigned page)
{
    return range_read(page * PAGE_SECTORS, PAGE_SECTORS);
}

int sectors_read_all(void)
{
    int ret = 0;

    for (unsigned at = 0; ret == 0 && at < sector_count; at += REQUEST_SECTORS_MAX)
        ret = range_read(at, MIN(sector_count - at, REQUEST_SECTORS_MAX));
    return ret;
}

void sectors_lose_unsynced(void)
{
    for (unsigned i = 0; i < sector_count; i++) {
        sectors[i].acknowledged = sectors[i].synced;
        sectors[i].seen = 0;
    }
}

void sectors_reopen(void)
{
    client_mount(&clients[0]);
    client_await_bricks(&clients[0]);
    file = open_file(&first, file->object);
}

void sectors_check_copy(unsigned brick)
{
    AUTO_FD fd = must(open(image_disk_path(brick), O_RDONLY | O_CLOEXEC), "open a copy");
    uint64_t words[SECTOR_WORDS];
    char where[32];

    snprintf(where, sizeof(where), "the copy on host %u", admin_server(brick));
    for (unsigned i = 0; i < sector_count; i++) {
        if (pread(fd, words, SECTOR, (off_t)i * SECTOR) != SECTOR)
            wrong("wrong bytes: %s is short", where);
        sector_check(i, words, where);
    }
}
