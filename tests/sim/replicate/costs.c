/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a small file costs each brick of a replica set, delayed work included. The bricks have
 * the translators that glusterd gives to a new volume, with checksums and access control.
 *
 * On a real clock these counts depend on how often threads find each other awake, and on how much
 * a timer gathers. Here they are exact, and every wake-up is charged as if its thread had slept.
 * tests/replicate/costs.py counts the system calls of a real brick. */
#include <fcntl.h>
#include <sys/xattr.h>

#include "core/env_internal.h"
#include "mgmt/config/records/bitrot.h"
#include "mgmt/volgen/volgen.h"
#include "replicas.h"

#define ROUND_TRIP_NS (40 * NS_PER_MS)

enum {
    FILES = 250,
    DELAYED_WORK_S = 10,    /* with features.expiry-time at 2 s, checksums are then final too */
    CALLS_PER_HAND_OFF = 4, /* lane and worker each wake the other and wait */
};

static struct mount mine, other;
static struct inode *inodes[FILES];
static struct {
    unsigned calls, hand_offs;
} spent[SIM_HOSTS_MAX];

static const struct env_watch *disks;

static int counted_file_call(struct env_file_call *call)
{
    spent[sim_self()].calls++;
    return disks->before(call);
}

static void count_hand_off(void)
{
    spent[sim_self()].hand_offs++;
    spent[sim_self()].calls += CALLS_PER_HAND_OFF;
}

static void counted_hop(struct pool *pool, hop_fn *fn, void *arg)
{
    count_hand_off();
    env_sim.hop(pool, fn, arg);
}

static ssize_t counted_write(int fd, const struct iovec *iov, int count, uint64_t offset, int flags,
                             int rwf_flags)
{
    count_hand_off();
    return env_sim.writev_file(fd, iov, count, offset, flags, rwf_flags);
}

static int counted_fsync(int fd, bool data_only)
{
    count_hand_off();
    return env_sim.fsync(fd, data_only);
}

/* Also for the receive of the requests: the simulator splits those at random. */
static ssize_t counted_send(int fd, const struct iovec *iov, int count)
{
    spent[sim_self()].calls += 2;
    return env_sim.send(fd, iov, count);
}

static int counted_close(int fd)
{
    spent[sim_self()].calls++;
    return env_sim.close(fd);
}

static void counting_begin(void)
{
    static struct env_ops ops;
    static struct env_watch watch;

    ops = env_sim;
    ops.hop = counted_hop;
    ops.writev_file = counted_write;
    ops.fsync = counted_fsync;
    ops.send = counted_send;
    ops.close = counted_close;
    env_ops = &ops;
    disks = env_watch;
    watch = *disks;
    watch.before = counted_file_call;
    env_watch = &watch;
}

struct file {
    struct inode **inode;
    char name[16], new_name[16];
};

static void create_file(const struct file *file)
{
    static const char block[4096];
    struct flush_reply out = { 0 };
    AUTO(fd) fd = NULL;

    must(mount_create(&mine, file->name, O_WRONLY | O_EXCL, &fd), "create");
    must(mount_write(&mine, fd, block, sizeof(block), 0), "write");
    must(fop_flush(mine.graph->top, &mine.call, &(struct flush_args){ .fd = fd }, &out), "flush");
    flush_reply_fini(&out);
    *file->inode = inode_ref(fd->inode);
}

static void chmod_file(const struct file *file)
{
    const struct setattr_args in = { .inode = *file->inode,
                                     .stat.mode = 0600,
                                     .valid = VALID_MODE };
    struct setattr_reply out = { 0 };

    must(fop_setattr(mine.graph->top, &mine.call, &in, &out), "chmod");
    setattr_reply_fini(&out);
}

static void rename_file(const struct file *file)
{
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    const struct rename_args in = {
        .oldparent = root,
        .newparent = root,
        .oldname = file->name,
        .newname = file->new_name,
    };
    struct rename_reply out = { 0 };

    must(fop_rename(mine.graph->top, &mine.call, &in, &out), "rename");
    rename_reply_fini(&out);
}

static void unlink_file(const struct file *file)
{
    must(mount_unlink(&mine, file->new_name), "unlink");
    inode_unref(TAKE(*file->inode));
}

static const struct budget {
    const char *name;
    void (*run)(const struct file *file);
    double calls, hand_offs;
    unsigned round_trips;
} budgets[] = {
    { "create", create_file, 56, 3.3, 2 },
    { "chmod", chmod_file, 24, 1.2, 1 },
    { "rename", rename_file, 22, 1.2, 1 },
    { "unlink", unlink_file, 18, 1.2, 1 },
};

static void run_for(const struct budget *budget, unsigned number)
{
    struct file file = { .inode = &inodes[number] };

    snprintf(file.name, sizeof(file.name), "old%u", number);
    snprintf(file.new_name, sizeof(file.new_name), "new%u", number);
    budget->run(&file);
}

static void delay_requests(uint64_t ns)
{
    for (unsigned brick = 0; brick < BRICKS; brick++)
        sim_slow(FIRST_CLIENT, FIRST_BRICK + brick, ns, 0);
}

static bool is_within(const struct budget *budget)
{
    double calls = 0, hand_offs = 0;

    memset(spent, 0, sizeof(spent));
    for (unsigned number = 1; number < FILES; number++)
        run_for(budget, number);
    delay_requests(ROUND_TRIP_NS);
    const uint64_t start_ns = env_now_ns();
    run_for(budget, 0);
    const unsigned round_trips = (unsigned)((env_now_ns() - start_ns) / ROUND_TRIP_NS);
    delay_requests(0);
    env_sleep(DELAYED_WORK_S * NS_PER_S);
    for (unsigned host = FIRST_BRICK; host < FIRST_BRICK + BRICKS; host++) {
        calls = MAX(calls, (double)spent[host].calls / FILES);
        hand_offs = MAX(hand_offs, (double)spent[host].hand_offs / FILES);
    }
    replicas_compare(); /* no mark is left, so all delayed work has been counted */
    printf("%s: %.1f system calls, %.2f hand-offs, %u round trips\n", budget->name, calls,
           hand_offs, round_trips);
    fflush(stdout);
    return calls <= budget->calls && hand_offs >= 1 && hand_offs <= budget->hand_offs &&
           round_trips <= budget->round_trips;
}

static void look_up_missing(struct mount *mount)
{
    struct iatt stat;

    if (mount_lookup(mount, "missing", &stat) != -ENOENT)
        wrong("a missing name is found");
}

/* With a second holder of leases, a brick has to know what each removal removes. */
static void connect_mount(void *mount)
{
    replicas_mount_cached(mount);
    replicas_await_bricks(mount);
    look_up_missing(mount);
}

/* Like one that the mount has just created, the directory then needs no lookups of new names. */
static void list_root(void)
{
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    AUTO(fd) fd = fd_anonymous(root);
    const struct xlator *set = replicas_translator(&mine);
    const struct readdirp_args in = { .fd = fd, .size = 4096 };

    look_up_missing(&mine);
    for (unsigned brick = 0; brick < BRICKS; brick++) {
        struct readdirp_reply out = { 0 };
        must(fop_readdirp(set->children[brick], &mine.call, &in, &out), "list");
        readdirp_reply_fini(&out);
    }
}

static void client_main(void *arg)
{
    bool are_within = true;

    (void)arg;
    run_on(FIRST_CLIENT + 1, connect_mount, &other);
    connect_mount(&mine);
    env_sleep(40 * NS_PER_S); /* a brick that has just started expects files to be reopened */
    list_root();
    counting_begin();
    for (size_t i = 0; i < ARRAY_SIZE(budgets); i++)
        are_within &= is_within(&budgets[i]);
    if (!are_within)
        wrong("an operation exceeds its budget");
}

static void write_layers_of_glusterd(FILE *stream, const char *directory)
{
    AUTO(config) config = config_new();
    struct volume *volume = volume_new("v");
    AUTO_FREE char *text = NULL;
    char host[SIM_ADDRESS_SIZE];

    volume->type = VOLUME_REPLICATE;
    volume->replica = BRICKS;
    must(gfid_parse("11111111-2222-4333-8444-555555555555", &volume->id), "name the volume");
    for (unsigned i = 0; i < BRICKS; i++)
        if (!volume_add_brick(volume, sim_address(FIRST_BRICK + i, host), world_brick_directory(i)))
            wrong("no memory for a brick");
    must(bitrot_generation_renew(volume) ?: bitrot_default_keep(volume), "turn checksums on");
    must(volume_set_option(volume, "features.expiry-time", "2"), "shorten the delay");
    must(config_put_volume(config, volume), "configure the volume");
    must(volgen_brick_served(config, volume, sim_self() - FIRST_BRICK, &text), "make a volfile");
    if (!strstr(text, "option bitrot on") || !strstr(text, "features/access-control"))
        wrong("the brick lacks checksums or access control");
    if (setxattr(directory, "trusted.glusterfs.volume-id", &volume->id, sizeof(volume->id), 0) < 0)
        wrong("cannot give the brick its volume's ID");
    fwrite(text, 1, (size_t)(strstr(text, "volume v-server") - text), stream);
}

static void seed_main(void)
{
    replicas_begin(REPLICA_3);
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(void)
{
    brick_layers = write_layers_of_glusterd;
    replicas_open();
    const bool has_failed = seed_run(1, seed_main) != 0;
    world_close();
    printf("%d passed, %d failed\n", !has_failed, has_failed);
    return has_failed;
}
