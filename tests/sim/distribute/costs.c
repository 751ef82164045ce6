/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What a change of names waits for on four sets of three replicas: round trips, and flushes of the
 * disks. Each is measured in virtual time, in a run in which only it takes long.
 *
 *     sim-distribute-costs [trace] */
#include "volume.h"

#define ROUND_TRIP_NS (20 * NS_PER_MS)
#define FLUSH_NS (200 * NS_PER_MS)

enum {
    SETS = 4,
    APPLICATION = FIRST_BRICK + 3 * SETS,
    NAMES = 32,
    NAME_SIZE = 16
};

static struct mount mount;
static struct inode *inbox, *outbox;
static bool is_done;

static void run(enum fop op, const void *args)
{
    tell("%s", fop_info[op].name);
    must(dht_run(mount.graph->top, &mount.call, op, args), fop_info[op].name);
}

static const char *name_of(char name[NAME_SIZE], char letter, unsigned number)
{
    snprintf(name, NAME_SIZE, "%c%u", letter, number);
    return name;
}

static struct inode *directory_new(struct inode *parent, const char *name)
{
    AUTO(dict) xdata = gfid_request();
    gfid_t gfid;

    must(dict_get_gfid(xdata, "gfid-req", &gfid), "make a gfid");
    run(FOP_MKDIR,
        &(struct mkdir_args){ .parent = parent, .name = name, .mode = 0755, .xdata = xdata });
    return inode_get(mount.graph->inodes, &gfid);
}

/* As the kernel does before it uses a new name. */
static void look_up_missing(struct inode *parent, const char *name)
{
    const struct lookup_args args = { .parent = parent, .name = name };

    if (dht_run(mount.graph->top, &mount.call, FOP_LOOKUP, &args) != -ENOENT)
        wrong("%s is not missing", name);
}

static void create_file(unsigned number)
{
    AUTO(dict) xdata = gfid_request();
    char name[NAME_SIZE];

    look_up_missing(inbox, name_of(name, 'f', number));
    run(FOP_MKNOD, &(struct mknod_args){
                       .parent = inbox, .name = name, .mode = S_IFREG | 0644, .xdata = xdata });
}

static void change_name(struct inode *parent, char from, char to, unsigned number)
{
    char old_name[NAME_SIZE], new_name[NAME_SIZE];

    look_up_missing(outbox, name_of(new_name, to, number));
    run(FOP_RENAME, &(struct rename_args){ .oldparent = parent,
                                           .oldname = name_of(old_name, from, number),
                                           .newparent = outbox,
                                           .newname = new_name });
}

static void move_file(unsigned number)
{
    change_name(inbox, 'f', 'g', number);
}

static void rename_file(unsigned number)
{
    change_name(outbox, 'g', 'h', number);
}

static void unlink_file(unsigned number)
{
    char name[NAME_SIZE];

    run(FOP_UNLINK, &(struct unlink_args){ .parent = outbox, .name = name_of(name, 'h', number) });
}

static void make_directory(unsigned number)
{
    char name[NAME_SIZE];

    look_up_missing(inbox, name_of(name, 'd', number));
    inode_unref(directory_new(inbox, name));
}

static void remove_directory(unsigned number)
{
    char name[NAME_SIZE];

    run(FOP_RMDIR, &(struct rmdir_args){ .parent = inbox, .name = name_of(name, 'd', number) });
}

/* Averages. A moved file needs a linkto file in three cases of four, and so has one later. */
static const struct budget {
    const char *name;
    void (*run)(unsigned number);
    double round_trips, flushes;
} budgets[] = {
    { "create", create_file, 1.4, 0.05 },  { "move", move_file, 4.4, 0.2 },
    { "rename", rename_file, 6.4, 0.2 },   { "unlink", unlink_file, 5, 0.1 },
    { "mkdir", make_directory, 2.5, 0.2 }, { "rmdir", remove_directory, 5.8, 0.2 },
};

static void slow_down(uint64_t round_trip_ns, uint64_t flush_ns)
{
    for (unsigned host = FIRST_BRICK; host < APPLICATION; host++) {
        sim_slow(APPLICATION, host, round_trip_ns, 0);
        sim_slow_disk(host, flush_ns);
    }
}

/* Both runs use the same names in the same directories, and so the same subvolumes. */
static void measure(uint64_t round_trip_ns, uint64_t flush_ns, double *ret_waits)
{
    slow_down(round_trip_ns, flush_ns);
    for (size_t i = 0; i < ARRAY_SIZE(budgets); i++) {
        const uint64_t start_ns = env_now_ns();
        for (unsigned number = 0; number < NAMES; number++)
            budgets[i].run(number);
        ret_waits[i] = (double)(env_now_ns() - start_ns) / NAMES /
                       (double)(round_trip_ns + flush_ns);
        env_sleep(3 * NS_PER_S);
    }
}

static void application_main(void *unused)
{
    double round_trips[ARRAY_SIZE(budgets)], flushes[ARRAY_SIZE(budgets)];
    bool are_within = true;

    (void)unused;
    volume_mount(&mount, "");
    AUTO(inode) root = inode_get(mount.graph->inodes, &gfid_root);
    env_sleep(40 * NS_PER_S); /* a brick that has just started expects files to be reopened */
    inbox = directory_new(root, "in");
    outbox = directory_new(root, "out");
    measure(ROUND_TRIP_NS, 0, round_trips);
    measure(0, FLUSH_NS, flushes);
    for (size_t i = 0; i < ARRAY_SIZE(budgets); i++) {
        printf("%s: %.2f round trips, %.2f flushes\n", budgets[i].name, round_trips[i], flushes[i]);
        are_within &= round_trips[i] >= 1 && round_trips[i] <= budgets[i].round_trips &&
                      flushes[i] <= budgets[i].flushes;
    }
    fflush(stdout);
    if (!are_within)
        wrong("an operation exceeds its budget");
    is_done = true;
}

static void story(void)
{
    volume_begin();
    must(sim_start(APPLICATION, "application", application_main, NULL), "start a client");
    while (!is_done)
        env_sleep(NS_PER_S);
}

int main(int argc, char **argv)
{
    (void)argv;
    replicas = 3;
    sets = SETS;
    is_cached = true;
    volume_open();
    world_is_loud = argc > 1;
    const bool has_failed = seed_run(1, story) != 0;
    world_close();
    printf("%d passed, %d failed\n", !has_failed, has_failed);
    return has_failed;
}
