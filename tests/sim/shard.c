/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* features/shard under power loss and client crashes. Usage: sim-shard FIRST_SEED COUNT */
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdlib.h>

#include "world.h"

enum {
    BLOCK_BYTES = 4 << 20,
    BLOCKS = 30,
    RECORD_BYTES = 64
};

/* Record i straddles the end of block i. */
static struct {
    uint8_t fill[BLOCKS];
    uint64_t size;
    bool is_unlinking;
} model;

static void must(int ret, const char *what)
{
    if (ret < 0)
        wrong("%s: %s", what, strerror(-ret));
}

static uint64_t record_offset(uint64_t index)
{
    return (index + 1) * BLOCK_BYTES - RECORD_BYTES / 2;
}

static void record_write(struct mount *mount, struct fd *fd, unsigned index)
{
    uint8_t record[RECORD_BYTES];

    model.fill[index] = (uint8_t)(1 + chance(255));
    model.size = MAX(model.size, record_offset(index) + RECORD_BYTES);
    memset(record, model.fill[index], sizeof(record));
    must(mount_write(mount, fd, record, sizeof(record), record_offset(index)), "write");
}

static void truncate_before(struct mount *mount, struct fd *fd, unsigned index)
{
    const struct ftruncate_args in = { .fd = fd, .offset = record_offset(index) };
    struct ftruncate_reply out = { 0 };

    model.size = in.offset;
    memset(model.fill + index, 0, BLOCKS - index);
    must(fop_ftruncate(mount->graph->top, &mount->call, &in, &out), "truncate");
    ftruncate_reply_fini(&out);
}

/* Makes its changes durable with O_SYNC, fsync or fdatasync. */
static void write_file(void *arg)
{
    static struct mount mount;
    bool is_sync = chance(3) == 0;
    struct fsync_reply out = { 0 };
    AUTO(fd) fd = NULL;

    (void)arg;
    mount_begin(&mount, 1);
    must(mount_create(&mount, "f", O_RDWR | (is_sync ? O_SYNC : 0), &fd), "create");
    must(mount_sync_root(&mount), "sync of the root");
    for (unsigned left = 1 + chance(40); left > 0; left--) {
        (!is_sync && chance(12) == 0 ? truncate_before : record_write)(&mount, fd, chance(BLOCKS));
        const struct fsync_args in = { .fd = fd, .datasync = chance(2) };
        if (!is_sync && (left == 1 || chance(20) == 0))
            must(fop_fsync(mount.graph->top, &mount.call, &in, &out), "fsync");
        fsync_reply_fini(&out);
    }
}

static void check_contents(struct mount *mount, const struct iatt *stat)
{
    uint8_t got[RECORD_BYTES], expected[RECORD_BYTES];
    AUTO(fd) fd = NULL;

    if (stat->size != model.size)
        wrong("the size is %lu, not %lu", stat->size, model.size);
    must(mount_open(mount, "f", O_RDWR, &fd), "open");
    record_write(mount, fd, BLOCKS - 1); /* exposes anything that survived past the end */
    for (unsigned i = 0; i < BLOCKS; i++) {
        memset(expected, model.fill[i], sizeof(expected));
        if (mount_read(mount, fd, got, sizeof(got), record_offset(i)) != RECORD_BYTES ||
            memcmp(got, expected, sizeof(got)) != 0)
            wrong("record %u differs", i);
    }
}

static void check_none(const char *name)
{
    char pattern[PATH_MAX];
    glob_t found;

    snprintf(pattern, sizeof(pattern), "%s/.shard/%s", brick_directory(), name);
    if (glob(pattern, 0, NULL, &found) != GLOB_NOMATCH)
        wrong("%s is left", found.gl_pathv[0]);
}

static void check_file(void *arg)
{
    static struct mount mount;
    struct iatt stat;

    (void)arg;
    mount_begin(&mount, 2);
    int ret = mount_lookup(&mount, "f", &stat);
    if (model.is_unlinking)
        env_sleep(900 * NS_PER_S); /* the brick keeps the files of a vanished client open */
    check_none(".remove_me/*");
    if (ret == -ENOENT && model.is_unlinking) {
        check_none("*");
        return;
    }
    must(ret, "lookup");
    check_contents(&mount, &stat);
}

static void synced_writes_survive_power_loss(void)
{
    must(brick_start(), "the brick's start");
    application_run(write_file, NULL);
    sim_kill(CLIENT);
    sim_power_loss(BRICK);
    must(brick_start(), "the brick's restart");
    application_run(check_file, NULL);
}

static void unlink_file(void *arg)
{
    static struct mount mount;

    (void)arg;
    mount_begin(&mount, 3);
    model.is_unlinking = true;
    must(mount_unlink(&mount, "f"), "unlink");
}

static void interrupted_unlink_leaves_all_or_nothing(void)
{
    must(brick_start(), "the brick's start");
    application_run(write_file, NULL);
    env_sleep(2 * NS_PER_S);
    sim_slow(CLIENT, BRICK, NS_PER_MS, 0);
    must(sim_start(CLIENT, "unlink", unlink_file, NULL), "the client's start");
    while (!model.is_unlinking)
        env_sleep(NS_PER_MS);
    env_sleep(chance(40) * NS_PER_MS);
    sim_kill(CLIENT);
    env_sleep(NS_PER_S);
    application_run(check_file, NULL);
}

static void take_lock(void *has_lock)
{
    static struct mount mount;
    struct fd *fd = NULL;

    mount_begin(&mount, 4);
    must(mount_open(&mount, "f", O_RDWR, &fd), "open");
    must(mount_lock(&mount, fd, LOCK_WAIT, false), "the second client's lock");
    *(bool *)has_lock = true;
}

static void lose_lock(void *arg)
{
    static struct mount mount;
    bool is_lost = false;
    AUTO(fd) fd = NULL;

    (void)arg;
    mount_begin(&mount, 5);
    must(mount_create(&mount, "f", O_RDWR, &fd), "create");
    must(mount_lock(&mount, fd, LOCK_TRY, false), "lock");
    record_write(&mount, fd, 3);
    sim_cut(CLIENT, BRICK);
    must(sim_start(CLIENT + 1, "rival", take_lock, &is_lost), "the second client's start");
    while (!is_lost)
        env_sleep(NS_PER_S);
    sim_mend(CLIENT, BRICK);
    mount_recover(&mount);
    if (mount_write(&mount, fd, "x", 1, record_offset(3)) >= 0)
        wrong("a block was written under a lost lock");
}

static void lost_lock_stops_writes_to_blocks(void)
{
    must(brick_start(), "the brick's start");
    application_run(lose_lock, NULL);
}

static void overwrite_under_lock(void *is_done)
{
    static struct mount mount;
    struct fd *fd = NULL;

    mount_begin(&mount, 6);
    must(mount_open(&mount, "f", O_RDWR, &fd), "open");
    must(mount_lock(&mount, fd, LOCK_WAIT, false), "the second client's lock");
    must(mount_write(&mount, fd, "new", 3, BLOCK_BYTES + 100), "the second client's write");
    *(bool *)is_done = true;
    env_sleep(60 * NS_PER_S);
    char got[3];
    if (mount_read(&mount, fd, got, 3, BLOCK_BYTES + 100) != 3 || memcmp(got, "new", 3) != 0)
        wrong("the former holder's write came after the new holder's");
}

static void mend_later(void *is_done)
{
    while (!*(bool *)is_done)
        env_sleep(10 * NS_PER_MS);
    sim_mend(CLIENT, BRICK);
}

static void write_while_cut_off(void *arg)
{
    static struct mount mount;
    static bool is_done;
    AUTO(fd) fd = NULL;
    AUTO(fd) second = NULL;

    (void)arg;
    mount_begin(&mount, 5);
    must(mount_create(&mount, "f", O_RDWR, &fd), "create");
    must(mount_open(&mount, "f", O_RDWR, &second), "open");
    must(mount_lock(&mount, fd, LOCK_TRY, false), "lock");
    struct fd *used = chance(2) ? fd : second;
    must(mount_write(&mount, used, "first", 5, BLOCK_BYTES + 100), "write");
    sim_cut(CLIENT, BRICK);
    must(sim_start(CLIENT + 1, "rival", overwrite_under_lock, &is_done), "the rival's start");
    must(sim_start(SIM_WORLD, "mend", mend_later, &is_done), "the repair's start");
    if (mount_write(&mount, used, "old", 3, BLOCK_BYTES + 100) >= 0)
        wrong("a write under a lost lock has succeeded");
    env_sleep(70 * NS_PER_S);
}

static void delayed_write_does_not_outlive_its_lock(void)
{
    must(brick_start(), "the brick's start");
    application_run(write_while_cut_off, NULL);
}

enum {
    APPEND_US = 3000 /* about as long as an append takes */
};

static bool is_rival_done;

static void append_as_rival(void *arg)
{
    static struct mount mount;
    AUTO(fd) fd = NULL;

    (void)arg;
    mount_begin(&mount, 5);
    must(mount_open(&mount, "f", O_RDWR | O_APPEND, &fd), "open");
    must(mount_write(&mount, fd, "rival", 5, 0), "the rival's append");
    is_rival_done = true;
}

static void cut_and_start_rival(void *arg)
{
    (void)arg;
    env_sleep(chance(APPEND_US) * NS_PER_MS / 1000);
    sim_cut(CLIENT, BRICK);
    must(sim_start(CLIENT + 1, "rival", append_as_rival, NULL), "the rival's start");
    mend_later(&is_rival_done);
}

static void append_while_cut_off(void *arg)
{
    static struct mount mount;
    AUTO(fd) fd = NULL;
    char found[16] = "";

    (void)arg;
    mount_begin(&mount, 5);
    must(mount_create(&mount, "f", O_RDWR | O_APPEND, &fd), "create");
    must(sim_start(SIM_WORLD, "cut", cut_and_start_rival, NULL), "the cut's start");
    int slow_result = mount_write(&mount, fd, "mine.", 5, 0);
    env_sleep(70 * NS_PER_S);
    must(mount_read(&mount, fd, found, sizeof(found) - 1, 0), "read");
    if (!strstr(found, "rival") || (slow_result >= 0 && !strstr(found, "mine.")))
        wrong("an acknowledged append is lost: the file holds '%s'", found);
}

static void delayed_append_overwrites_no_other(void)
{
    must(brick_start(), "the brick's start");
    application_run(append_while_cut_off, NULL);
}

static void (*const scenarios[])(void) = {
    synced_writes_survive_power_loss,   interrupted_unlink_leaves_all_or_nothing,
    lost_lock_stops_writes_to_blocks,   delayed_write_does_not_outlive_its_lock,
    delayed_append_overwrites_no_other,
};

int main(int argc, char **argv)
{
    uint64_t first = argc > 1 ? strtoull(argv[1], NULL, 10) : 1;
    uint64_t count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1, failed = 0;

    world_open();
    world_prepare();
    world_is_loud = count == 1;
    mount_options = "end-volume\nvolume shard\n type features/shard\n subvolumes client\n"
                    " option shard-block-size 4MB\n option shard-lru-limit 20\n";
    for (uint64_t seed = first; seed < first + count; seed++)
        failed += seed_run(seed, scenarios[seed % ARRAY_SIZE(scenarios)]) != 0;
    world_close();
    printf("%lu passed, %lu failed, 0 skipped\n", count - failed, failed);
    return failed > 0;
}
