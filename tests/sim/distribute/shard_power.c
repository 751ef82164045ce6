/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/shard over cluster/distribute, where a file's blocks are on disks that lose different
 * changes in a power cut, and behind links that fail one by one.
 *
 *     sim-shard-power FIRST COUNT     runs seeds; with one number, traces that seed */
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <unistd.h>

#include "fop/cluster_keys.h"
#include "fop/glusterfs_writers.h"
#include "volume.h"

enum {
    BLOCK_BYTES = 4 << 20,
    BLOCKS = 5,
    RECORD_BYTES = 64, /* at the start of each block */
    FILE_BYTES = (BLOCKS - 1) * BLOCK_BYTES + RECORD_BYTES,
    RIVAL_BYTES = FILE_BYTES + 1,
    TRUNCATE_REQUESTS = 45, /* about as many as a mount and a truncate send */
};

static unsigned requests_left; /* until the fault */
static void (*fault)(void);
static char fill = 'x';
static uint64_t old_size = FILE_BYTES, cut_size = FILE_BYTES;
static bool is_busy, is_done, has_rival, has_lost_power;
static bool awaits_write; /* the requests count from a WRITE on */
static unsigned writes_sent;

/* --- clients --- */

static void run_client(fiber_fn *fn)
{
    volume_start_bricks();
    is_busy = true;
    must(sim_start(MIGRATOR, "client", fn, NULL), "start a client");
    while (is_busy || has_rival) {
        env_sleep(10 * NS_PER_MS);
        if (has_lost_power)
            volume_start_bricks();
        has_lost_power = false;
    }
    if (sim_is_alive(MIGRATOR))
        sim_kill(MIGRATOR);
}

static struct fd *open_file(struct mount *mount, uint32_t flags)
{
    struct fd *fd = NULL;

    volume_mount(mount, "");
    must(mount_open(mount, "f", flags, &fd), "open");
    return fd;
}

static uint64_t size_of_file(struct mount *mount)
{
    struct iatt stat;

    must(mount_lookup(mount, "f", &stat), "find the file");
    return stat.size;
}

static int resize(struct mount *mount, struct fd *fd, uint64_t size)
{
    const struct ftruncate_args args = { .fd = fd, .offset = size };

    return dht_run(mount->graph->top, &mount->call, FOP_FTRUNCATE, &args);
}

static void write_records(struct mount *mount, struct fd *fd)
{
    char record[RECORD_BYTES];

    memset(record, fill, sizeof(record));
    for (uint64_t at = 0; at < old_size; at += BLOCK_BYTES)
        must(mount_write(mount, fd, record, sizeof(record), at), "write");
}

static void write_unsynced(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = NULL;

    (void)unused;
    volume_mount(&mount, "");
    must(mount_create(&mount, "f", O_RDWR, &fd), "create");
    write_records(&mount, fd);
    is_busy = false;
}

static void sync_file(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDONLY);

    (void)unused;
    must(mount_fsync(&mount, fd), "fsync");
    is_busy = false;
}

static void unlink_file(void *unused)
{
    static struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    must(mount_unlink(&mount, "f"), "unlink");
    env_sleep(2 * NS_PER_S);
    is_busy = false;
}

static void truncate_file(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, cut_size ? O_RDWR : O_RDWR | O_TRUNC);
    int ret = cut_size ? resize(&mount, fd, cut_size) : 0;

    (void)unused;
    if (ret != -ENOTCONN)
        must(ret, "truncate");
    is_done = ret >= 0 && fill == 'x';
    is_busy = false;
}

static void allocate_too_much(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);
    const struct fallocate_args args = { .fd = fd,
                                         .offset = chance(2) * (BLOCKS + 2) * BLOCK_BYTES + 100,
                                         .size = (BLOCKS + 2) * BLOCK_BYTES };

    (void)unused;
    allocations_left = 1 + chance(BLOCKS + 2);
    if (dht_run(mount.graph->top, &mount.call, FOP_FALLOCATE, &args) != -ENOSPC)
        wrong("fallocate has not failed");
    if (size_of_file(&mount) != old_size)
        wrong("a failed fallocate has changed the size");
    is_busy = false;
}

/* Its truncate waits for the lock. A truncate that it has seen must not take effect again. */
static void rewrite_as_rival(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    if (size_of_file(&mount) == cut_size)
        cut_size = RIVAL_BYTES;
    must(resize(&mount, fd, RIVAL_BYTES), "extend");
    fill = 'y';
    write_records(&mount, fd);
    must(mount_fsync(&mount, fd), "fsync");
    old_size = RIVAL_BYTES;
    is_done = has_rival = false;
}

static uint64_t far_offset;
static bool is_written, is_gone;

static void write_far(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    is_written = mount_write(&mount, fd, "far", 3, far_offset) >= 0;
    is_busy = false;
}

/* In any of the ways that skip a range. */
static void extend_past_far(struct mount *mount, struct fd *fd)
{
    const uint64_t end = far_offset + 5000 + chance(2) * BLOCK_BYTES;
    const struct fallocate_args args = { .fd = fd, .offset = far_offset, .size = end - far_offset };
    const uint32_t way = chance(3);

    must(way == 0   ? resize(mount, fd, end)
         : way == 1 ? mount_write(mount, fd, "", 1, end)
                    : dht_run(mount->graph->top, &mount->call, FOP_FALLOCATE, &args),
         "extend");
}

/* The bricks with the file's size lose power just before the write. */
static void overwrite_far_durably(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, chance(2) ? O_RDWR : O_RDWR | O_SYNC);

    (void)unused;
    for (unsigned i = 0; i < brick_count(); i++) {
        char path[PATH_MAX];
        snprintf(path, sizeof(path), "%s/f", world_brick_directory(i));
        if (access(path, F_OK) == 0)
            sim_power_loss(FIRST_BRICK + i);
    }
    has_lost_power = true;
    is_written = mount_write(&mount, fd, "far", 3, far_offset) >= 0 &&
                 ((fd->flags & O_SYNC) || mount_fsync(&mount, fd) >= 0);
    is_busy = false;
}

static void fill_far(void *unused)
{
    static struct mount mount;
    static const char page[4096] = { 1 };
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    must(mount_write(&mount, fd, page, sizeof(page), far_offset), "write");
    is_busy = false;
}

static void extend_as_rival(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    extend_past_far(&mount, fd);
    has_rival = false;
}

/* Below features/shard, like a client of an earlier release: the data, and later the size. */
static void write_as_older(struct mount *mount, struct fd *fd)
{
    static char data[] = "far";
    struct xlator *shard = mount->graph->top;
    AUTO(dict) xdata = dict_new();
    struct writev_args args = { .fd = fd, .offset = far_offset, .flags = O_SYNC, .xdata = xdata };

    payload_add_borrowed(&args.payload, data, 3);
    must(dict_set_uint(xdata, SHARD_WRITE_KEY, 4), "build the request");
    must(dht_run(first_child(shard), &mount->call, FOP_WRITEV, &args), "write");
}

static void raise_as_older(struct mount *mount, struct fd *fd)
{
    const uint64_t words[4] = { htobe64(far_offset + 3) };
    AUTO(dict) dict = dict_new();
    const struct xattrop_args args = { .inode = fd->inode,
                                       .op = XATTROP_RAISE_AND_ADD,
                                       .dict = dict };

    must(dict_set_bytes(dict, "trusted.glusterfs.shard.file-size", words, sizeof(words)),
         "build the request");
    must(dht_run(first_child(mount->graph->top), &mount->call, FOP_XATTROP, &args), "raise");
}

static uint64_t older_delay_ns, older_stall_ns;

static void write_far_as_older(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    env_sleep(older_delay_ns);
    write_as_older(&mount, fd);
    env_sleep(older_stall_ns);
    if (is_written)
        raise_as_older(&mount, fd);
    has_rival = false;
}

static int extension_result;

static void try_to_extend(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    extension_result = chance(2) ? resize(&mount, fd, far_offset + 5000)
                                 : mount_write(&mount, fd, "", 1, far_offset + 5000);
    if (extension_result != -EBUSY)
        must(extension_result, "extend");
    is_busy = false;
}

static void keep_size(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    must(resize(&mount, fd, size_of_file(&mount)), "keep the size");
    is_busy = false;
}

static void truncate_after_power_cut(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = NULL;

    (void)unused;
    volume_mount(&mount, "");
    must(mount_create(&mount, "f", O_RDWR, &fd), "create");
    write_records(&mount, fd);
    must(mount_fsync(&mount, fd), "fsync");
    env_sleep(5 * NS_PER_S);
    for (unsigned i = 0; i < brick_count(); i++) {
        sim_disk_sync(FIRST_BRICK + i);
        sim_power_loss(FIRST_BRICK + i);
    }
    has_lost_power = true;
    env_sleep(60 * NS_PER_S);
    (void)mount_fsync(&mount, fd); /* it may report the base file's attributes as lost */
    must(resize(&mount, fd, cut_size), "truncate");
    is_done = true;
    is_busy = false;
}

static void fill_hole_and_die(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = NULL;

    (void)unused;
    volume_mount(&mount, "");
    must(mount_create(&mount, "f", O_RDWR, &fd), "create");
    must(resize(&mount, fd, FILE_BYTES), "extend");
    must(mount_write(&mount, fd, "far", 3, BLOCK_BYTES), "write");
    is_busy = false;
}

/* --- checks --- */

static void check_usage(void *unused)
{
    static struct mount mount;
    struct iatt stat;

    (void)unused;
    volume_mount(&mount, "");
    must(mount_lookup(&mount, "f", &stat), "find the file");
    if (stat.blocks == 0)
        wrong("a file with data seems to be one hole");
    is_busy = false;
}

static void check_far(struct mount *mount, struct fd *fd, const char *expected)
{
    char found[3] = "";

    must(mount_read(mount, fd, found, sizeof(found), far_offset), "read");
    if (memcmp(found, expected, sizeof(found)) != 0)
        wrong(*expected ? "an acknowledged write is lost" : "data past the end has come back");
}

static void check_far_is_gone(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDWR);

    (void)unused;
    if (size_of_file(&mount) <= far_offset) {
        if (chance(2))
            must(resize(&mount, fd, size_of_file(&mount)), "keep the size");
        extend_past_far(&mount, fd);
        check_far(&mount, fd, "\0\0\0");
        is_gone = true;
        is_written = false;
    }
    is_busy = false;
}

static void check_far_stays(void *unused)
{
    static struct mount mount;
    AUTO(fd) fd = open_file(&mount, O_RDONLY);

    (void)unused;
    if (is_written)
        check_far(&mount, fd, "far");
    else if (is_gone && size_of_file(&mount) > far_offset)
        check_far(&mount, fd, "\0\0\0");
    is_busy = false;
}

static void check_no_blocks(void)
{
    char pattern[PATH_MAX];
    glob_t found;

    /* A file that was half unlinked may count as open for the brick's grace period. */
    env_sleep(60 * NS_PER_S);
    for (unsigned i = 0; i < brick_count(); i++) {
        snprintf(pattern, sizeof(pattern), "%s/.shard/*", world_brick_directory(i));
        if (glob(pattern, 0, NULL, &found) != GLOB_NOMATCH)
            wrong("%s is left", found.gl_pathv[0]);
    }
}

/* Inside the size all is kept, and no kind of extension brings back what was past it. */
static void check_records(struct mount *mount, uint64_t size)
{
    char record[RECORD_BYTES];
    AUTO(fd) fd = NULL;

    if (size != cut_size && (size != old_size || is_done))
        wrong("the size is %llu", (unsigned long long)size);
    must(mount_open(mount, "f", O_RDWR, &fd), "open");
    must(chance(2) ? resize(mount, fd, RIVAL_BYTES) : mount_write(mount, fd, "", 1, FILE_BYTES),
         "extend");
    for (uint64_t start = 0; start < FILE_BYTES; start += BLOCK_BYTES) {
        must(mount_read(mount, fd, record, sizeof(record), start), "read");
        for (uint64_t at = start; at < start + RECORD_BYTES; at++)
            if (record[at - start] != (at < size ? fill : 0))
                wrong("byte %llu is wrong", (unsigned long long)at);
    }
}

static void check_file(void *unused)
{
    static struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    check_records(&mount, size_of_file(&mount));
    is_busy = false;
}

static void check_file_or_nothing(void *unused)
{
    static struct mount mount;
    struct iatt stat;

    (void)unused;
    volume_mount(&mount, "");
    if (mount_lookup(&mount, "f", &stat) == -ENOENT)
        check_no_blocks();
    else
        check_records(&mount, size_of_file(&mount));
    is_busy = false;
}

static void check_file_or_its_removal(void)
{
    if (chance(4)) {
        run_client(check_file);
        return;
    }
    volume_start_bricks();
    env_sleep(40 * NS_PER_S); /* the bricks stop waiting for earlier clients */
    run_client(unlink_file);
    check_no_blocks();
}

/* --- faults --- */

static void inject(unsigned brick_host, enum fop op)
{
    (void)brick_host;
    writes_sent += op == FOP_WRITEV;
    if (awaits_write && writes_sent == 0)
        return;
    if (requests_left > 0 && --requests_left == 0)
        fault();
}

static void kill_client(void)
{
    is_busy = false;
    sim_kill(MIGRATOR);
}

static void cut_power(void)
{
    tell("POWER CUT");
    for (unsigned i = 0; i < brick_count(); i++)
        sim_power_loss(FIRST_BRICK + i);
    if (is_busy)
        kill_client();
}

/* The client stalls before a request and loses some links. It may die soon after they return. */
static void let_rival_overtake(void)
{
    const uint32_t bricks = 1 + chance((1u << brick_count()) - 1);

    tell("CUT OFF from %x", bricks);
    for (unsigned i = 0; i < brick_count(); i++)
        if (bricks & 1u << i)
            sim_cut(MIGRATOR, FIRST_BRICK + i);
    has_rival = true;
    must(sim_start(CLIENTS, "rival", rewrite_as_rival, NULL), "start the rival");
    env_sleep(20 * NS_PER_S);
    for (unsigned i = 0; i < brick_count(); i++)
        sim_mend(MIGRATOR, FIRST_BRICK + i);
    fault = kill_client;
    requests_left = chance(20);
}

static void stall(void)
{
    env_sleep(10 * NS_PER_S);
}

static void let_rival_extend(void)
{
    has_rival = true;
    must(sim_start(CLIENTS, "rival", extend_as_rival, NULL), "start the rival");
    env_sleep(chance(14000) * NS_PER_MS);
}

/* If the client ends before the fault, only a power cut still happens. */
static void run_faulty_client(fiber_fn *fn, void (*kind)(void), unsigned requests_max)
{
    fault = kind;
    requests_left = 1 + chance(requests_max);
    run_client(fn);
    if (requests_left > 0 && kind == cut_power)
        cut_power();
    requests_left = 0;
}

/* --- scenarios --- */

static void create_file(uint64_t size)
{
    old_size = cut_size = size;
    run_client(write_unsynced);
    run_client(sync_file);
    env_sleep(10 * NS_PER_S); /* the bricks close the files of those clients */
}

static void unlink_removes_all_or_nothing(void)
{
    create_file(FILE_BYTES);
    run_faulty_client(unlink_file, cut_power, 150);
    run_client(check_file_or_nothing);
}

static void fsync_covers_another_clients_blocks(void)
{
    create_file(FILE_BYTES);
    cut_power();
    run_client(check_file);
}

static void truncate_cuts_all_or_nothing(void)
{
    const uint32_t blocks = chance(4) ? BLOCKS : 1;

    create_file((blocks - 1) * BLOCK_BYTES + RECORD_BYTES);
    cut_size = chance(5) ? chance(blocks) * BLOCK_BYTES + RECORD_BYTES / 2 : 0;
    run_faulty_client(truncate_file, chance(2) ? cut_power : kill_client, TRUNCATE_REQUESTS);
    check_file_or_its_removal();
}

static void truncate_stops_when_its_lock_is_lost(void)
{
    create_file(FILE_BYTES);
    cut_size = chance(BLOCKS - 1) * BLOCK_BYTES + RECORD_BYTES / 2;
    run_faulty_client(truncate_file, let_rival_overtake, TRUNCATE_REQUESTS);
    run_client(check_file);
}

static void failed_fallocate_keeps_the_size(void)
{
    create_file(chance(2) ? FILE_BYTES : RECORD_BYTES);
    run_client(allocate_too_much);
    check_file_or_its_removal();
}

/* In the last block, the next one, one that needs a record, or one that only a listing finds. */
static void write_far_with(void (*kind)(void))
{
    static const uint64_t distances[] = { 0, 1, 40, 3000 };

    create_file(chance(2) ? FILE_BYTES : RECORD_BYTES);
    far_offset = old_size + chance(2) * 9000 +
                 distances[chance(ARRAY_SIZE(distances))] * BLOCK_BYTES;
    awaits_write = true;
    writes_sent = 0;
    run_faulty_client(write_far, kind, 3);
}

static void extension_brings_back_no_unfinished_write(void)
{
    write_far_with(chance(2) ? cut_power : kill_client);
    run_client(check_far_is_gone);
    if (!is_gone)
        return;
    cut_power();
    run_client(check_far_stays);
}

static void extension_loses_no_slow_write(void)
{
    write_far_with(let_rival_extend);
    run_client(check_far_stays);
}

/* Another client may have overwritten it meanwhile. */
static void slow_write_is_not_repeated(void)
{
    write_far_with(stall);
    if (writes_sent != 1)
        wrong("%u writes were sent", writes_sent);
}

static void fsync_notices_that_anothers_size_is_lost(void)
{
    create_file(FILE_BYTES);
    far_offset = FILE_BYTES;
    run_client(fill_far);
    run_client(overwrite_far_durably);
    run_client(check_far_stays);
}

static void start_older_writer(uint64_t delay_ns, uint64_t stall_ns)
{
    older_delay_ns = delay_ns;
    older_stall_ns = stall_ns;
    has_rival = true;
    must(sim_start(CLIENTS, "older", write_far_as_older, NULL), "start the GlusterFS writer");
}

static void extend_after_older_write(void *unused)
{
    env_sleep(NS_PER_S);
    try_to_extend(unused);
}

/* It writes before, during or after the removal of another writer's unfinished data. */
static void extension_loses_no_older_write(void)
{
    create_file(RECORD_BYTES);
    far_offset = 9000;
    fault = kill_client;
    awaits_write = true;
    writes_sent = 0;
    requests_left = 2;
    run_client(write_far);
    requests_left = 0;
    far_offset += 9000;
    is_written = true;
    const uint32_t delay_ms = chance(2) ? chance(14000) : 10900 + chance(500);
    start_older_writer(delay_ms * NS_PER_MS, chance(2) * 30 * NS_PER_S);
    run_client(extend_after_older_write);
    run_client(check_far_stays);
}

static void glusterfs_writers_data_stays_until_a_truncate(void)
{
    create_file(RECORD_BYTES);
    far_offset = 9000;
    start_older_writer(0, 0);
    while (has_rival)
        env_sleep(NS_PER_S);
    cut_power();
    run_client(try_to_extend);
    if (extension_result != -EBUSY)
        wrong("the bricks have forgotten a GlusterFS writer");
    run_client(keep_size);
    run_client(check_far_is_gone);
    if (!is_gone)
        wrong("a refused extension has changed the size");
}

static void an_earlier_power_cut_fails_no_truncate(void)
{
    cut_size = RECORD_BYTES / 2;
    run_client(truncate_after_power_cut);
    run_client(check_file);
}

static void data_counts_after_its_writer_has_died(void)
{
    run_client(fill_hole_and_die);
    run_client(check_usage);
}

static void story(void)
{
    static void (*const scenarios[])(void) = {
        unlink_removes_all_or_nothing,
        fsync_covers_another_clients_blocks,
        truncate_cuts_all_or_nothing,
        truncate_stops_when_its_lock_is_lost,
        failed_fallocate_keeps_the_size,
        extension_brings_back_no_unfinished_write,
        extension_loses_no_slow_write,
        slow_write_is_not_repeated,
        fsync_notices_that_anothers_size_is_lost,
        extension_loses_no_older_write,
        glusterfs_writers_data_stays_until_a_truncate,
        an_earlier_power_cut_fails_no_truncate,
        data_counts_after_its_writer_has_died,
    };

    before_request = inject;
    volume_begin();
    scenarios[world_seed % ARRAY_SIZE(scenarios)]();
}

int main(int argc, char **argv)
{
    is_sharded = true;
    volume_open();
    seeds_run(argc, argv, story);
    return world_report();
}
