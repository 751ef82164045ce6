/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The rules of docs/spec/mortar-replication.md for refusals, dirty copies and locks, one at a time.
 *
 *     sim-replicate-rules [NAME SEED]        with arguments: one run that prints every step */
#include <endian.h>
#include <fcntl.h>

#include "fop/cache_lease.h"
#include "fop/cluster_keys.h"
#include "fop/fop_codec.h"
#include "replicas.h"
#include "xlators/cluster/replicate/operations.h"

#define expect(condition) ((condition) ? (void)0 : wrong("line %d: not so: " #condition, __LINE__))
#define OLD "old contents, which are longer"

enum {
    TEXT_BYTES = 64
};

static struct mount mine, other;
static struct fd *file, *others_file;
/* The bricks take turns in each role. */
static unsigned odd, second, third;

static brick_set refusing;
static enum fop refused_op;
static int refusal;

static int refuse(struct call *call, enum fop op, const void *args, void *reply)
{
    if (op == refused_op && (refusing & BRICK_BIT(sim_self() - FIRST_BRICK)))
        return refusal;
    return brick_call(call, op, args, reply);
}

static void refuse_on(brick_set bricks, enum fop op, int error)
{
    refusing = bricks;
    refused_op = op;
    refusal = error;
    brick_hook = refuse;
}

static int put(struct mount *mount, struct fd *fd, const char *text)
{
    return mount_write(mount, fd, text, (uint32_t)strlen(text), 0);
}

static bool reads(const char *expected)
{
    char text[TEXT_BYTES] = "";
    AUTO(fd) fd = NULL;

    must(mount_open(&mine, "file", O_RDONLY, &fd), "open");
    must(mount_read(&mine, fd, text, sizeof(text) - 1, 0), "read");
    tell("the file has '%s'", text);
    return strcmp(text, expected) == 0;
}

static int call_on(struct xlator *xl, struct call call, enum fop op, const void *args)
{
    union fop_reply reply;

    memset(&reply, 0, sizeof(reply));
    int ret = fop_call(xl, &call, op, args, &reply);
    fop_reply_fini(op, &reply);
    return ret;
}

static void settle(void)
{
    env_sleep(4 * NS_PER_S);
}

static void restart_brick(unsigned brick)
{
    replicas_start_brick(brick);
    settle();
    replicas_await_bricks(&mine);
}

static void expect_after_heal(const char *text)
{
    brick_hook = NULL;
    settle();
    replicas_heal();
    replicas_compare();
    expect(reads(text));
}

/* --- refusals --------------------------------------------------------------------------------- */

static void a_write_that_a_quorum_refuses_changes_nothing(void)
{
    refuse_on(BRICK_BIT(second) | BRICK_BIT(third), FOP_WRITEV, -ENOSPC);
    expect(put(&mine, file, "a refused write, which is the longest of all") == -ENOSPC);
    expect(reads(OLD));
    expect_after_heal(OLD);
}

static void a_write_that_one_of_two_bricks_refuses_changes_nothing(void)
{
    sim_kill(FIRST_BRICK + third);
    refuse_on(BRICK_BIT(second), FOP_WRITEV, -ENOSPC);
    expect(put(&mine, file, "a refused write, which is the longest of all") == -ENOSPC);
    expect(reads(OLD));
    sim_kill(FIRST_BRICK + second);
    replicas_start_brick(third);
    settle();
    char text[TEXT_BYTES];
    expect(mount_read(&mine, file, text, sizeof(text), 0) == -ENOTCONN);
    restart_brick(second);
    expect_after_heal(OLD);
}

static void a_rename_that_a_quorum_refuses_changes_nothing(void)
{
    struct iatt stat;

    refuse_on(BRICK_BIT(second) | BRICK_BIT(third), FOP_RENAME, -ENOSPC);
    expect(mount_rename(&mine, "file", "renamed", 0) == -ENOSPC);
    expect(mount_lookup(&mine, "renamed", &stat) == -ENOENT);
    expect_after_heal(OLD);
    expect(mount_lookup(&mine, "renamed", &stat) == -ENOENT);
}

static int set_attribute(const char *value, uint32_t flags)
{
    AUTO(dict) dict = dict_new();

    must(dict_set_bytes(dict, "user.a", value, (uint32_t)strlen(value)), "fill a dict");
    return call_on(mine.graph->top, mine.call, FOP_SETXATTR,
                   &(struct setxattr_args){ .inode = file->inode, .dict = dict, .flags = flags });
}

/* The odd brick misses the attribute, and is then needed for the quorum. */
static void make_stale_and_needed(void)
{
    sim_kill(FIRST_BRICK + odd);
    must(set_attribute("first", 0), "set an xattr");
    settle();
    restart_brick(odd);
    sim_kill(FIRST_BRICK + third);
}

static unsigned stale_requests;

static int count_on_stale(struct call *call, enum fop op, const void *args, void *reply)
{
    stale_requests += op == FOP_SETXATTR && sim_self() == FIRST_BRICK + odd;
    return brick_call(call, op, args, reply);
}

static void a_stale_brick_never_gets_what_a_current_one_refuses(void)
{
    enum {
        CREATE_ONLY = 1
    };

    make_stale_and_needed();
    brick_hook = count_on_stale;
    expect(set_attribute("second", CREATE_ONLY) == -EEXIST);
    expect(stale_requests == 0);
    restart_brick(third);
    expect_after_heal(OLD);
}

static void a_stale_brick_cannot_refuse_what_a_current_one_has_done(void)
{
    const struct removexattr_args args = { .inode = file->inode, .name = "user.a" };

    make_stale_and_needed();
    expect(call_on(mine.graph->top, mine.call, FOP_REMOVEXATTR, &args) == 0);
    restart_brick(third);
    expect_after_heal(OLD);
    expect(call_on(mine.graph->top, mine.call, FOP_REMOVEXATTR, &args) == -ENODATA);
}

/* --- reads ------------------------------------------------------------------------------------ */

#define NEW "NEW contents, which are longer"

static struct mount *reader;
static struct fd *readers_file;

static void mount_cached_reader(void *arg)
{
    static struct mount cached;

    (void)arg;
    reader = &cached;
    replicas_mount_cached(reader);
    replicas_await_bricks(reader);
    must(mount_open(reader, "file", O_RDONLY, &readers_file), "open");
}

static void read_old(void *arg)
{
    char text[TEXT_BYTES] = "";

    (void)arg;
    must(mount_read(reader, readers_file, text, sizeof(text) - 1, 0), "read");
    expect(strcmp(text, OLD) == 0);
}

static void stat_as_reader(void *arg)
{
    const struct fstat_args args = { .fd = readers_file };

    (void)arg;
    must(call_on(reader->graph->top, reader->call, FOP_FSTAT, &args), "fstat");
}

static void read_new_or_fail(void *may_fail)
{
    char text[TEXT_BYTES] = "";
    const int ret = mount_read(reader, readers_file, text, sizeof(text) - 1, 0);

    expect(strcmp(text, NEW) == 0 || (ret == -ENOTCONN && *(bool *)may_fail));
}

/* The reader has just chosen a brick. Each one misses a write in turn. */
static void check_reads_after_missed_writes(uint64_t pause_ns, bool cuts_reader)
{
    for (unsigned missed = 0; missed < BRICKS; missed++) {
        link_cut(FIRST_CLIENT, FIRST_BRICK + missed);
        while (xlator_link(replicas_translator(&mine)->children[missed]).connection)
            env_sleep(NS_PER_S);
        run_on(FIRST_CLIENT + 1, read_old, NULL);
        env_sleep(pause_ns);
        for (unsigned i = 1; cuts_reader && i < BRICKS; i++)
            link_cut(FIRST_CLIENT + 1, FIRST_BRICK + (missed + i) % BRICKS);
        run_on(FIRST_CLIENT + 1, stat_as_reader, NULL);
        must(put(&mine, file, NEW), "write");
        run_on(FIRST_CLIENT + 1, read_new_or_fail, &cuts_reader);
        for (unsigned i = 0; cuts_reader && i < BRICKS; i++)
            link_mend(FIRST_CLIENT + 1, FIRST_BRICK + i);
        link_mend(FIRST_CLIENT, FIRST_BRICK + missed);
        replicas_await_bricks(&mine);
        expect_after_heal(NEW);
        must(put(&mine, file, OLD), "write");
        settle();
        replicas_await_bricks(reader);
    }
}

static void a_reader_without_leases_avoids_a_brick_that_has_just_missed_a_write(void)
{
    reader = &other;
    readers_file = others_file;
    check_reads_after_missed_writes(0, false);
}

static void a_reader_with_leases_avoids_a_brick_that_has_just_missed_a_write(void)
{
    run_on(FIRST_CLIENT + 1, mount_cached_reader, NULL);
    check_reads_after_missed_writes(0, false);
}

static void a_reader_that_is_cut_off_trusts_no_brick_after_its_lease(void)
{
    run_on(FIRST_CLIENT + 1, mount_cached_reader, NULL);
    check_reads_after_missed_writes(CACHE_TERM_NS - 100 * NS_PER_MS, true);
}

/* As GlusterFS's client leaves it while its post-op is delayed: all are dirty, none is blamed. */
static void a_reader_avoids_a_dirty_copy_that_is_older_than_the_others(void)
{
    const uint32_t dirty[3] = { htobe32(1) };
    const struct xlator *xl = replicas_translator(&mine);
    AUTO(dict) marks = dict_new();
    struct writev_args args = { .fd = file };
    char text[] = NEW;

    must(dict_set_bytes(marks, MARKS_DIRTY_XATTR, dirty, sizeof(dirty)), "fill a dict");
    payload_add_borrowed(&args.payload, text, (uint32_t)strlen(text));
    reader = &other;
    readers_file = others_file;
    for (unsigned i = 0; i < BRICKS; i++) {
        const struct call call = { .times = TIMES_MTIME | TIMES_CTIME,
                                   .ctime_sec = (uint64_t)env_wallclock().tv_sec };
        must(call_on(xl->children[i], mine.call, FOP_XATTROP,
                     &(struct xattrop_args){ .inode = file->inode, .dict = marks }),
             "mark");
        if (i != sources_choose(xl->state, &file->inode->gfid, BRICK_BIT(BRICKS) - 1))
            must(call_on(xl->children[i], call, FOP_WRITEV, &args), "write");
    }
    run_on(FIRST_CLIENT + 1, read_new_or_fail, &(bool){ false });
}

static void reads_go_to_another_brick_after_an_io_error(void)
{
    static const enum fop ops[] = { FOP_READV, FOP_LOOKUP,   FOP_STAT,    FOP_FSTAT,  FOP_OPEN,
                                    FOP_SEEK,  FOP_GETXATTR, FOP_READDIR, FOP_ACCESS, FOP_STATFS };
    struct xlator *top = mine.graph->top;
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    struct inode *inode = file->inode;

    must(set_attribute("value", 0), "set an xattr");
    for (unsigned i = 0; i < ARRAY_SIZE(ops); i++) {
        AUTO(fd) dir = fd_anonymous(root);
        dir->is_dir = true;
        env_sleep(40 * NS_PER_S); /* until nothing is cached */
        refuse_on(BRICK_BIT(odd), ops[i], -EIO);
        expect(reads(OLD));
        must(call_on(top, mine.call, FOP_STAT, &(struct stat_args){ .inode = inode }), "stat");
        must(call_on(top, mine.call, FOP_FSTAT, &(struct fstat_args){ .fd = file }), "fstat");
        must(call_on(top, mine.call, FOP_SEEK, &(struct seek_args){ .fd = file }), "seek");
        must(call_on(top, mine.call, FOP_ACCESS, &(struct access_args){ .inode = inode }),
             "access");
        must(call_on(top, mine.call, FOP_STATFS, &(struct statfs_args){ .inode = root }), "statfs");
        must(call_on(top, mine.call, FOP_READDIR,
                     &(struct readdir_args){ .fd = dir, .size = 4096 }),
             "list");
        must(call_on(top, mine.call, FOP_GETXATTR,
                     &(struct getxattr_args){ .inode = inode, .name = "user.a" }),
             "get an xattr");
    }
}

static bool is_unlocked, has_read;

/* Holds back one reply to this client's unlock. The odd brick then fails writes. */
static int hold_unlock(struct call *call, enum fop op, const void *args, void *reply)
{
    const unsigned brick = sim_self() - FIRST_BRICK;

    if (op == FOP_WRITEV && brick == odd && is_unlocked)
        return -EIO;
    const int ret = brick_call(call, op, args, reply);
    if (op == FOP_INODELK && brick == second && !is_unlocked &&
        ((const struct inodelk_args *)args)->type == RANGE_UNLOCK)
        for (is_unlocked = true; !has_read;)
            env_sleep(NS_PER_MS);
    return ret;
}

static void write_as_other(void *text)
{
    must(put(&other, others_file, text), "write");
}

static void a_burst_that_has_unlocked_vouches_for_no_brick(void)
{
    char text[TEXT_BYTES] = "";

    must(put(&mine, file, "one"), "write");
    brick_hook = hold_unlock;
    while (!is_unlocked) {
        must(mount_read(&mine, file, text, 3, 0), "read");
        env_sleep(70 * NS_PER_MS);
    }
    run_on(FIRST_CLIENT + 1, write_as_other, "two");
    must(mount_read(&mine, file, text, 3, 0), "read");
    has_read = true;
    expect(strcmp(text, "two") == 0);
}

/* --- dirty copies ----------------------------------------------------------------------------- */

/* What a client leaves that dies in a write which has reached only the odd brick. */
static void interrupt_write(const char *text)
{
    struct replicate *rep = replicas_translator(&mine)->state;
    struct cluster_view view = view_internal(&rep->cluster, 0);
    AUTO(fd) fd = fd_anonymous(file->inode);
    struct writev_args args = { .fd = fd };
    struct marks marks;

    must(marks_add(&view, rep->cluster.all, file->inode,
                   &(struct mark_delta){ .dirty[MARK_DATA] = 1 }, &marks),
         "mark");
    payload_add_borrowed(&args.payload, (void *)(uintptr_t)text, (uint32_t)strlen(text));
    view.call.times = TIMES_CTIME | TIMES_MTIME;
    view.call.ctime_sec = (uint64_t)env_wallclock().tv_sec + 100;
    fanout_free(view_fanout(&view, BRICK_BIT(odd), FOP_WRITEV, &args));
}

static void a_larger_copy_does_not_beat_a_majority(void)
{
    interrupt_write("an interrupted write, which is the longest of all");
    expect(reads(OLD));
    expect_after_heal(OLD);
}

static void a_newer_copy_does_not_beat_a_majority(void)
{
    interrupt_write("new");
    expect_after_heal(OLD);
}

static void rewrite_and_die(void *arg)
{
    (void)arg;
    must(call_on(other.graph->top, other.call, FOP_FTRUNCATE,
                 &(struct ftruncate_args){ .fd = others_file }),
         "truncate");
    must(put(&other, others_file, "new"), "write");
}

/* A data brick loses what a dead client wrote. With an arbiter, no majority of copies exists. */
static void lose_unsynced_write(unsigned brick)
{
    run_on(FIRST_CLIENT + 1, rewrite_and_die, NULL);
    sim_kill(FIRST_CLIENT + 1);
    sim_power_loss(FIRST_BRICK + brick);
    settle();
}

static void a_copy_that_lost_power_does_not_beat_one_that_did_not(void)
{
    lose_unsynced_write(odd % 2);
    restart_brick(odd % 2);
    expect(reads("new"));
    expect_after_heal("new");
}

/* After the fsync, the good copies have been through a reboot too. */
static void fsync_keeps_what_was_read(bool is_back)
{
    lose_unsynced_write(odd % 2);
    expect(reads("new"));
    if (is_back)
        restart_brick(odd % 2);
    must(mount_fsync(&mine, file), "fsync");
    for (unsigned i = 0; i < BRICKS; i++)
        sim_power_loss(FIRST_BRICK + i);
    for (unsigned i = 0; i < BRICKS; i++)
        replicas_start_brick(i);
    env_sleep(20 * NS_PER_S);
    expect(reads("new"));
    expect_after_heal("new");
}

static void fsync_outranks_a_copy_that_is_away(void)
{
    fsync_keeps_what_was_read(false);
}

static void fsync_outranks_a_copy_that_has_returned(void)
{
    fsync_keeps_what_was_read(true);
}

static void a_missed_rename_does_not_show_in_the_link_count(void)
{
    struct iatt stat;

    sim_kill(FIRST_BRICK + odd);
    must(mount_rename(&mine, "file", "renamed", 0), "rename");
    restart_brick(odd);
    must(mount_lookup(&mine, "renamed", &stat), "look up");
    expect(stat.nlink == 1);
}

static void mark_root(brick_set accusers, brick_set accused, int32_t count)
{
    struct replicate *rep = replicas_translator(&mine)->state;
    struct cluster_view view = view_internal(&rep->cluster, 0);
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    struct mark_delta delta = { 0 };
    struct marks marks;

    for_each_brick(i, accused) {
        delta.pending[i][MARK_DATA] = delta.pending[i][MARK_METADATA] = count;
        delta.pending[i][MARK_ENTRY] = 1;
    }
    must(marks_add(&view, accusers, root, &delta, &marks), "mark");
}

/* What an earlier release leaves when one replica becomes three and the old brick is away. */
static void empty_bricks_without_standings_do_not_empty_the_full_one(void)
{
    const brick_set added = BRICK_BIT(second) | BRICK_BIT(third);
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    struct cluster_view view = view_internal(replicas_translator(&mine)->state, 0);

    fanout_free(view_fanout(&view, added, FOP_UNLINK,
                            &(struct unlink_args){ .parent = root, .name = "file" }));
    mark_root(BRICK_BIT(odd), added, 1);
    mark_root(added, BRICK_BIT(odd), 0);
    expect_after_heal(OLD);
}

/* --- locks ------------------------------------------------------------------------------------ */

static int lock(struct xlator *xl, struct mount *mount, struct fd *fd, uint32_t cmd, uint32_t type)
{
    const struct lk_args args = {
        .fd = fd, .cmd = cmd, .type = type, .lock = { .type = type, .owner = mount->call.owner }
    };

    return call_on(xl ? xl : mount->graph->top, mount->call, FOP_LK, &args);
}

static void a_refused_upgrade_keeps_the_read_lock(void)
{
    struct xlator *others_first = replicas_translator(&other)->children[0];

    must(lock(NULL, &mine, file, LOCK_TRY, RANGE_READ), "lock");
    refuse_on(BRICK_BIT(BRICKS - 1), FOP_LK, -EAGAIN);
    expect(lock(NULL, &mine, file, LOCK_TRY, RANGE_WRITE) == -EAGAIN);
    brick_hook = NULL;
    expect(lock(others_first, &other, others_file, LOCK_TRY, RANGE_WRITE) == -EAGAIN);
    must(lock(NULL, &other, others_file, LOCK_TRY, RANGE_READ), "share the lock");
}

static void a_downgrade_reaches_a_brick_that_was_away(void)
{
    struct xlator *others_odd = replicas_translator(&other)->children[odd];

    must(lock(NULL, &mine, file, LOCK_TRY, RANGE_WRITE), "lock");
    sim_kill(FIRST_BRICK + odd);
    settle();
    must(lock(NULL, &mine, file, LOCK_TRY, RANGE_READ), "downgrade");
    restart_brick(odd);
    env_sleep(10 * NS_PER_S);
    expect(lock(others_odd, &other, others_file, LOCK_TRY, RANGE_WRITE) == -EAGAIN);
    must(lock(NULL, &other, others_file, LOCK_TRY, RANGE_READ), "share the lock");
}

static void take_over(void *arg)
{
    (void)arg;
    must(lock(NULL, &other, others_file, LOCK_WAIT, RANGE_WRITE), "take the lock over");
    must(put(&other, others_file, "B"), "write");
    must(mount_fsync(&other, others_file), "fsync");
}

static unsigned writes;

static int count_writes(struct call *call, enum fop op, const void *args, void *reply)
{
    writes += op == FOP_WRITEV;
    return brick_call(call, op, args, reply);
}

static void a_lost_lock_is_fenced_on_a_brick_that_never_had_it(void)
{
    sim_kill(FIRST_BRICK + odd);
    must(lock(NULL, &mine, file, LOCK_TRY, RANGE_WRITE), "lock");
    for (unsigned i = 0; i < BRICKS; i++)
        link_cut(FIRST_CLIENT, FIRST_BRICK + i);
    replicas_start_brick(odd);
    env_sleep(20 * NS_PER_S);
    run_on(FIRST_CLIENT + 1, take_over, NULL);
    for (unsigned i = 0; i < BRICKS; i++)
        link_mend(FIRST_CLIENT, FIRST_BRICK + i);
    env_sleep(20 * NS_PER_S);
    brick_hook = count_writes;
    expect(put(&mine, file, "A") == -EBADFD);
    expect(writes == 0);
    expect_after_heal("Bld contents, which are longer");
}

#define RULE(fn, layouts)                                                                          \
    {                                                                                              \
#fn, fn, layouts                                                                           \
    }
#define THREE (1 << REPLICA_3 | 1 << ARBITER)

static const struct rule {
    const char *name;
    void (*fn)(void);
    unsigned layouts;
} rules[] = {
    RULE(a_write_that_a_quorum_refuses_changes_nothing, 1 << REPLICA_3),
    RULE(a_write_that_one_of_two_bricks_refuses_changes_nothing, 1 << REPLICA_3),
    RULE(a_rename_that_a_quorum_refuses_changes_nothing, THREE),
    RULE(a_stale_brick_never_gets_what_a_current_one_refuses, THREE),
    RULE(a_stale_brick_cannot_refuse_what_a_current_one_has_done, THREE),
    RULE(a_reader_without_leases_avoids_a_brick_that_has_just_missed_a_write, 1 << REPLICA_3),
    RULE(a_reader_with_leases_avoids_a_brick_that_has_just_missed_a_write, 1 << REPLICA_3),
    RULE(a_reader_that_is_cut_off_trusts_no_brick_after_its_lease, 1 << REPLICA_3),
    RULE(a_reader_avoids_a_dirty_copy_that_is_older_than_the_others, 1 << REPLICA_3),
    RULE(a_burst_that_has_unlocked_vouches_for_no_brick, 1 << REPLICA_3),
    RULE(reads_go_to_another_brick_after_an_io_error, THREE),
    RULE(a_larger_copy_does_not_beat_a_majority, 1 << REPLICA_3),
    RULE(a_newer_copy_does_not_beat_a_majority, 1 << REPLICA_3),
    RULE(a_copy_that_lost_power_does_not_beat_one_that_did_not, THREE),
    RULE(fsync_outranks_a_copy_that_is_away, THREE),
    RULE(fsync_outranks_a_copy_that_has_returned, THREE),
    RULE(a_missed_rename_does_not_show_in_the_link_count, THREE),
    RULE(empty_bricks_without_standings_do_not_empty_the_full_one, 1 << REPLICA_3),
    RULE(a_refused_upgrade_keeps_the_read_lock, THREE),
    RULE(a_downgrade_reaches_a_brick_that_was_away, THREE),
    RULE(a_lost_lock_is_fenced_on_a_brick_that_never_had_it, THREE),
};

static const struct rule *current;

static void mount_other(void *arg)
{
    (void)arg;
    replicas_mount(&other);
    replicas_await_bricks(&other);
    must(mount_open(&other, "file", O_RDWR, &others_file), "open");
}

static void client_main(void *arg)
{
    (void)arg;
    replicas_mount(&mine);
    replicas_await_bricks(&mine);
    must(mount_create(&mine, "file", O_RDWR, &file), "create");
    must(put(&mine, file, OLD), "write");
    must(mount_fsync(&mine, file), "fsync");
    must(mount_sync_root(&mine), "sync the root");
    settle();
    run_on(FIRST_CLIENT + 1, mount_other, NULL);
    current->fn();
}

static void seed_main(void)
{
    odd = world_seed / 2 % BRICKS;
    second = (odd + 1) % BRICKS;
    third = (odd + 2) % BRICKS;
    replicas_begin((enum layout)(world_seed % 2));
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(int argc, char **argv)
{
    replicas_open();
    for (current = rules; current < rules + ARRAY_SIZE(rules); current++)
        for (unsigned seed = 0; seed < 2 * BRICKS * soak_factor(argc, 20); seed++)
            if (current->layouts >> seed % 2 & 1)
                scenario_try(argc, argv, current->name, seed, seed_main);
    return world_report();
}
