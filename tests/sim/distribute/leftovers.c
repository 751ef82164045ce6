/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: an unlink or a rename returns before the old name's linkto file is gone.
 * Whoever uses that name again finds it free, also after a power cut of the file's brick.
 *
 *     sim-distribute-leftovers FIRST COUNT     runs seeds; with one number, traces that seed */
#include <sys/stat.h>

#include "volume.h"

#define FLUSH_NS (200 * NS_PER_MS)

enum sequel {
    OTHER_CLIENT_CREATES,
    CLIENT_DIES,
    SAME_CLIENT_CREATES,
    TIMES_ARE_SET,
    PROGRAM_EXITS,
    NOTHING_FOLLOWS,
    SEQUELS
};

static struct mount mine, other;
static enum sequel sequel;
static char name[16];
static int home;
static bool is_busy;

/* The only brick on which the name has that mode, or -1. */
static int brick_with(mode_t mode)
{
    int found = -1;

    for (unsigned i = 0; i < brick_count(); i++) {
        char path[PATH_MAX];
        struct stat st;
        snprintf(path, sizeof(path), "%s/%s", world_brick_directory(i), name);
        if (lstat(path, &st) < 0 || st.st_mode != mode)
            continue;
        if (found >= 0)
            wrong("%s is on two bricks", name);
        found = (int)i;
    }
    return found;
}

static void create(struct mount *mount, mode_t mode)
{
    AUTO(inode) root = inode_get(mount->graph->inodes, &gfid_root);
    AUTO(dict) xdata = gfid_request();
    const struct mknod_args args = { .parent = root, .name = name, .mode = mode, .xdata = xdata };

    must(dht_run(mount->graph->top, &mount->call, FOP_MKNOD, &args), "create the name");
}

static void rename_to_next(void)
{
    static unsigned number;
    char old_name[sizeof(name)];

    memcpy(old_name, name, sizeof(name));
    snprintf(name, sizeof(name), "n%u", number++);
    must(mount_rename(&mine, old_name, name, 0), "rename");
}

/* Leaves a file on disk whose name has a linkto file. */
static void prepare(void)
{
    snprintf(name, sizeof(name), "first%u", chance(100));
    create(&mine, S_IFREG | 0644);
    while (brick_with(LINKTO_MODE) < 0)
        rename_to_next();
    home = brick_with(S_IFREG | 0644);
    for (unsigned i = 0; i < brick_count(); i++)
        sim_disk_sync(FIRST_BRICK + i);
    sim_slow_disk(FIRST_BRICK + (unsigned)home, FLUSH_NS);
}

static void set_times(void)
{
    AUTO(inode) root = inode_get(mine.graph->inodes, &gfid_root);
    const struct setattr_args args = { .inode = root, .stat.mtime.sec = 1, .valid = VALID_MTIME };

    must(dht_run(mine.graph->top, &mine.call, FOP_SETATTR, &args), "set the times");
}

static void remove_main(void *unused)
{
    (void)unused;
    volume_mount(&mine, "");
    prepare();
    const uint64_t start_ns = env_now_ns(), broadcasts = dht_of(&mine)->broadcasts;
    must(world_seed / SEQUELS % 2 ? mount_unlink(&mine, name)
                                  : mount_rename(&mine, name, "elsewhere", 0),
         "remove the name");
    if (env_now_ns() - start_ns >= FLUSH_NS || brick_with(LINKTO_MODE) < 0)
        wrong("the operation has waited for the file's disk");
    if (sequel == SAME_CLIENT_CREATES)
        create(&mine, S_IFREG | 0600);
    else if (sequel == TIMES_ARE_SET)
        set_times();
    else if (sequel == PROGRAM_EXITS)
        graph_stop(mine.graph);
    else if (sequel == NOTHING_FOLLOWS)
        env_sleep(2 * FLUSH_NS);
    if (sequel >= SAME_CLIENT_CREATES && brick_with(LINKTO_MODE) >= 0)
        wrong("the linkto file is still there");
    if (dht_of(&mine)->broadcasts != broadcasts)
        wrong("the client has searched for a name that it has removed");
    is_busy = false;
}

static void mount_main(void *unused)
{
    (void)unused;
    volume_mount(&other, "");
    is_busy = false;
}

static void create_main(void *unused)
{
    (void)unused;
    create(&other, S_IFREG | 0600);
    is_busy = false;
}

static void run_on(unsigned host, fiber_fn *fn)
{
    is_busy = true;
    must(sim_start(host, "client", fn, NULL), "start a client");
    while (is_busy)
        env_sleep(NS_PER_MS);
}

static void ignore_request(unsigned host, enum fop op)
{
    (void)host;
    (void)op;
}

static void story(void)
{
    sequel = (enum sequel)(world_seed % SEQUELS);
    before_request = ignore_request;
    volume_begin();
    run_on(CLIENTS, mount_main);
    run_on(MIGRATOR, remove_main);
    if (sequel == CLIENT_DIES)
        sim_kill(MIGRATOR);
    if (sequel != SAME_CLIENT_CREATES)
        run_on(CLIENTS, create_main);
    sim_power_loss(FIRST_BRICK + (unsigned)home);
    if (brick_with(S_IFREG | 0644) >= 0)
        wrong("the old file is back beside the new one");
    if (brick_with(S_IFREG | 0600) < 0)
        wrong("the new file is missing");
}

int main(int argc, char **argv)
{
    volume_open();
    seeds_run(argc, argv, story);
    return world_report();
}
