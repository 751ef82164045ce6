/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Threads write, punch, sync and read the blocks of one file while their mount crashes.
 *
 * Each block has the set of versions that it may hold. A successful fsync takes the older ones out,
 * unless the program has heard of a loss since it began the write. Direct writes need no fsync for
 * that while the servers keep their power. */
#include <stdlib.h>

#include "../../verify.h"
#include "../scenarios.h"
#include "storm.h"

#define NAME "f"
#define BIT(version) (UINT64_C(1) << (version))

enum {
    BLOCKS = 24,
    GROUP = 8, /* in an image, each further group lies across the border of two shards */
    SHARD_BYTES = 4 << 20,
    RUN_MAX = 3,
    SECTOR = 512,
    VERSIONS = 64,
};

struct block {
    uint64_t possible; /* bits of versions, as the next two; version 0 is a hole */
    uint64_t unsynced; /* what a loss may bring back */
    uint64_t holes;
    unsigned latest, acknowledged; /* the latter is 0 after a loss has been heard */
    bool is_busy;
};

static struct block blocks[BLOCKS];
static struct linux_file *file; /* of all writers */
static int flags;
static unsigned kinds, losses_heard, users;
static bool is_broken, is_syncing, is_locked;

static uint64_t offset_of(unsigned index)
{
    if (!(flags & O_DIRECT) || index < GROUP)
        return (uint64_t)index * LINUX_PAGE;
    return (uint64_t)(index / GROUP) * SHARD_BYTES + (uint64_t)(index % GROUP) * LINUX_PAGE -
           GROUP / 2 * (uint64_t)LINUX_PAGE;
}

/* --- what blocks may hold --------------------------------------------------------------------- */

static void fill(uint8_t *data, unsigned index, unsigned version)
{
    for (unsigned i = 0; i < LINUX_PAGE; i++)
        data[i] = (uint8_t)(i % 3 == 0 ? version : i % 3 == 1 ? index : i / SECTOR);
}

static bool sector_is_possible(const uint8_t *data, unsigned index, unsigned sector,
                               uint64_t possible)
{
    static const uint8_t zeros[SECTOR];
    const size_t start = (size_t)sector * SECTOR;
    const unsigned version = data[(start + 2) / 3 * 3];
    uint8_t wanted[LINUX_PAGE];

    if (memcmp(data + start, zeros, SECTOR) == 0)
        return possible & blocks[index].holes;
    fill(wanted, index, version);
    return version < VERSIONS && (possible & BIT(version) & ~blocks[index].holes) &&
           memcmp(data + start, wanted + start, SECTOR) == 0;
}

static uint64_t possible_now(unsigned index, bool may_be_lost)
{
    return blocks[index].possible | (may_be_lost ? blocks[index].unsynced : 0);
}

/* Whether changes that were acknowledged, and not synced, may be gone. */
static bool may_lose(void)
{
    return (kinds & STORM_POWER) || (!(flags & O_DIRECT) && machines[0].died_ns);
}

/* Without faults of the servers, a direct writer goes on as if nothing had happened. */
static bool has_succeeded(int ret, const char *what)
{
    if (ret >= 0)
        return true;
    world_note("cannot %s: %s", what, strerror(-ret));
    if (!machines[0].died_ns && !(kinds & (STORM_POWER | STORM_LAGS)))
        must(ret, what);
    if ((flags & O_DIRECT) && !(kinds & (STORM_POWER | STORM_LAGS)))
        must(ret, what);
    return false;
}

static void hear_of_loss(void)
{
    losses_heard++;
    for (unsigned i = 0; i < BLOCKS; i++)
        blocks[i].acknowledged = 0;
}

/* --- operations ------------------------------------------------------------------------------- */

static int read_block(struct linux_thread *thread, struct linux_file *through, unsigned index,
                      uint8_t data[LINUX_PAGE])
{
    uint64_t possible = possible_now(index, true);
    const uint64_t certain = blocks[index].possible;

    memset(data, 0, LINUX_PAGE);
    const int ret = linux_pread(thread, through, data, LINUX_PAGE, offset_of(index));
    possible = may_lose() ? possible : certain;
    for (unsigned sector = 0; ret >= 0 && sector < LINUX_PAGE / SECTOR; sector++)
        if (!sector_is_possible(data, index, sector, possible))
            wrong("a block is wrong: %u has version %u in sector %u, of %#lx, with %d bytes", index,
                  data[(sector * SECTOR + 2) / 3 * 3], sector, possible, ret);
    return ret;
}

static void change_run(struct linux_thread *thread, unsigned first, unsigned count, bool is_punch)
{
    AUTO_FREE uint8_t *data = malloc((size_t)count * LINUX_PAGE);
    const uint64_t bytes = (uint64_t)count * LINUX_PAGE;
    const unsigned heard = losses_heard;

    for (unsigned i = 0; i < count; i++) {
        struct block *block = &blocks[first + i];
        fill(data + (size_t)i * LINUX_PAGE, first + i, ++block->latest);
        block->possible |= BIT(block->latest);
        block->unsynced |= BIT(block->latest);
        block->holes |= is_punch ? BIT(block->latest) : 0;
    }
    tell("%s %u blocks from %u, version %u", is_punch ? "punch" : "write", count, first,
         blocks[first].latest);
    const int ret = is_punch ? linux_punch(thread, file, offset_of(first), bytes)
                             : linux_pwrite(thread, file, data, bytes, offset_of(first));
    tell("the change from %u returns %d", first, ret);
    if (!has_succeeded(ret, is_punch ? "punch" : "write")) {
        is_broken = true;
        if (!is_punch && !(flags & O_DIRECT)) /* a later open is not told again */
            hear_of_loss();
        return;
    }
    for (unsigned i = first; i < first + (is_punch ? count : (unsigned)ret / LINUX_PAGE); i++) {
        blocks[i].possible = BIT(blocks[i].latest);
        blocks[i].acknowledged = heard == losses_heard ? blocks[i].latest : 0;
    }
}

static void sync_all(struct linux_thread *thread)
{
    unsigned covered[BLOCKS];

    for (unsigned i = 0; i < BLOCKS; i++)
        covered[i] = blocks[i].acknowledged;
    const unsigned heard = losses_heard;
    is_syncing = true;
    const int ret = linux_fsync(thread, file);
    is_syncing = false;
    tell("fsync returns %d", ret);
    if (!has_succeeded(ret, "sync")) {
        hear_of_loss();
        is_broken = chance(2) || is_broken;
    }
    for (unsigned i = 0; heard == losses_heard && i < BLOCKS; i++) {
        blocks[i].unsynced &= ~(BIT(covered[i]) - 1);
        blocks[i].possible &= blocks[i].unsynced;
    }
}

static unsigned run_take(unsigned first)
{
    unsigned count = 0;

    for (const unsigned most = 1 + chance(RUN_MAX);
         count < most && first % GROUP + count < GROUP && !blocks[first + count].is_busy &&
         blocks[first + count].latest < VERSIONS - 1;
         count++)
        blocks[first + count].is_busy = true;
    return count;
}

static void step(struct linux_thread *thread)
{
    const unsigned first = chance(BLOCKS), kind = chance(10), count = run_take(first);
    uint8_t data[LINUX_PAGE];

    if (kind == 0 && !is_syncing)
        sync_all(thread);
    else if (count > 0 && kind < 4)
        is_broken = !has_succeeded(read_block(thread, file, first, data), "read") || is_broken;
    else if (count > 0)
        change_run(thread, first, count, kind < 6);
    for (unsigned i = 0; i < count; i++)
        blocks[first + i].is_busy = false;
}

/* An exit closes files too, so a close does not count as hearing of what a crash has lost. It is
 * the last report of a write that a brick has refused. */
static void reopen(struct linux_thread *thread)
{
    users++;
    is_locked = false;
    if (!has_succeeded(linux_close(thread, TAKE(file)), "close") &&
        (kinds & (STORM_POWER | STORM_LAGS)))
        hear_of_loss();
    while (!has_succeeded(linux_open(thread, NAME, flags, &file), "open"))
        sleep_ms(500);
    tell("the file is open again");
    is_broken = false;
    users--;
}

static void writer_main(void *unused)
{
    struct linux_thread *thread = linux_thread_new(machines[0].kernel);

    (void)unused;
    for (; !storm_is_over(); storm_pause()) {
        if (users == 0 && (is_broken || (!is_locked && chance(30) == 0)))
            reopen(thread);
        if (is_broken || !file)
            continue;
        users++;
        step(thread);
        users--;
    }
}

/* --- the run ---------------------------------------------------------------------------------- */

static struct linux_file *open_on(struct linux_thread *thread, int how)
{
    struct linux_file *opened;

    must(linux_open(thread, NAME, how, &opened), "open");
    return opened;
}

static void rival_main(void *unused)
{
    struct linux_thread *thread = linux_thread_new(machines[1].kernel);
    struct linux_file *own = open_on(thread, flags);

    (void)unused;
    must(linux_flock(thread, own, F_WRLCK), "lock");
    if (is_locked)
        wrong("a lock has two holders");
}

/* The crashed mount's old and new descriptors, and another mount, must agree. */
static void compare_views(struct linux_file *old)
{
    struct linux_thread *threads[] = { linux_thread_new(machines[1].kernel),
                                       linux_thread_new(machines[0].kernel),
                                       linux_thread_new(machines[0].kernel) };
    static uint8_t wanted[BLOCKS][LINUX_PAGE], data[LINUX_PAGE];
    struct fuse_attr attrs[ARRAY_SIZE(threads)];

    for (unsigned view = 0; view < ARRAY_SIZE(threads); view++) {
        struct linux_file *through = view == 1 ? old : open_on(threads[view], flags);
        for (unsigned i = 0; i < BLOCKS; i++) {
            const int ret = read_block(threads[view], through, i, view ? data : wanted[i]);
            if (ret < 0 && through == old && kinds != STORM_CALM)
                continue; /* it could not be opened again */
            must(ret, "read at the end");
            if (view && memcmp(data, wanted[i], LINUX_PAGE) != 0)
                wrong("a block is wrong: view %u differs in block %u", view, i);
        }
        must(linux_stat(threads[view], NAME, &attrs[view]), "stat");
        if (attrs[view].size != attrs[0].size)
            wrong("a size is wrong: %lu and %lu", attrs[view].size, attrs[0].size);
    }
}

static void blocks_run(int chosen_flags, unsigned chosen_kinds)
{
    struct linux_thread *thread = linux_thread_new(machines[0].kernel);

    flags = chosen_flags;
    kinds = chosen_kinds;
    for (unsigned i = 0; i < BLOCKS; i++)
        blocks[i] = (struct block){ .possible = 1, .unsynced = 1, .holes = 1 };
    file = open_on(thread, flags | O_CREAT);
    if (chance(2))
        must(linux_ftruncate(thread, file, offset_of(BLOCKS - 1) + LINUX_PAGE), "extend");
    must(linux_fsync(thread, file), "sync");
    for (unsigned host = FIRST_SERVER; host < MANAGER; host++) /* for the name */
        if (server_has_volume_brick(host))
            sim_disk_sync(host);
    struct linux_file *old = open_on(thread, flags); /* the kernel cannot forget the file now */
    if ((flags & O_DIRECT) && kinds == STORM_CALM) {
        must(linux_flock(thread, file, F_WRLCK), "lock");
        is_locked = true;
        run_later(0, rival_main, NULL);
    }
    storm_start(kinds);
    for (unsigned i = 1 + chance(4); i > 0; i--)
        storm_spawn(writer_main, NULL);
    storm_await();
    sleep_ms(kinds & (STORM_POWER | STORM_LAGS) ? 10000 : 0);
    if (chance(2))
        reopen(thread);
    sync_all(thread);
    reopen(thread);
    if (kinds & STORM_POWER)
        run_settle();
    sleep_ms(3500);
    compare_views(old);
}

void crash_files_run(void)
{
    storm_begin(2);
    blocks_run(O_RDWR, chance(3) ? chance(STORM_KINDS) : STORM_CALM);
}

void crash_image_run(void)
{
    storm_begin(2);
    blocks_run(O_RDWR | O_DIRECT, chance(3) ? chance(STORM_KINDS) : STORM_CALM);
}

/* Some bricks still hold a write or punch of the dead process when its successor repeats it. */
void crash_held_image_run(void)
{
    storm_begin_dispersed(2);
    blocks_run(O_RDWR | O_DIRECT, STORM_BARRIER | (chance(3) ? STORM_LAGS : 0));
}
