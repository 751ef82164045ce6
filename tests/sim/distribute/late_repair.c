/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: a client completes a directory's rename, its own or one that it has found
 * half done. A RENAME is delayed while bricks restart and another client looks up the other name.
 * Then the first client dies. One name must remain.
 *
 *     sim-distribute-late-repair FIRST COUNT     runs seeds; with one number, traces that seed */
#include "volume.h"

enum phase {
    RENAMING,
    HALF_RENAMED,
    REPAIRING,
    DELAYING,
    DELAYED,
    CALM
};

static char names[2][16];
static enum phase phase;
static unsigned repaired; /* the index of the name that the delayed client looks up */
static bool is_busy, wants_rival, delays_renamer;

static void delay_request(void)
{
    const uint32_t bricks = chance(2) ? ~0u : chance(1u << brick_count());

    for (unsigned i = 0; i < brick_count(); i++)
        if (bricks & 1u << i)
            sim_power_loss(FIRST_BRICK + i);
    env_sleep(NS_PER_S);
    wants_rival = true;
    env_sleep(2 * NS_PER_S);
}

static void inject(unsigned host, enum fop op)
{
    (void)host;
    if (phase == RENAMING && op == FOP_RENAME) {
        phase = delays_renamer ? REPAIRING : HALF_RENAMED;
    } else if (phase == REPAIRING && op == FOP_RENAME) {
        phase = DELAYING;
        delay_request();
        phase = DELAYED;
    } else if (phase == DELAYING) { /* a parallel request goes ahead, or is as late */
        env_sleep(chance(2) * (3 * NS_PER_S - NS_PER_MS));
    } else if (phase == DELAYED || (phase == HALF_RENAMED && op == FOP_RENAME)) {
        is_busy = false;
        sim_kill(MIGRATOR);
    }
}

static void rename_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    AUTO(inode) root = inode_get(mount.graph->inodes, &gfid_root);
    AUTO(dict) xdata = gfid_request();
    const struct mkdir_args in = { .parent = root, .name = names[0], .mode = 0755, .xdata = xdata };
    must(dht_run(mount.graph->top, &mount.call, FOP_MKDIR, &in), "make the directory");
    for (unsigned i = 0; i < brick_count(); i++)
        sim_disk_sync(FIRST_BRICK + i);
    const int ret = mount_rename(&mount, names[0], names[1], 0);
    if (phase != DELAYED)
        wrong("the rename has ended undisturbed, with %d", ret);
    is_busy = false;
}

static bool is_found(struct mount *mount, const char *name)
{
    struct iatt stat;

    return mount_lookup(mount, name, &stat) == 0;
}

static void repair_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    is_found(&mount, names[repaired]);
    is_busy = false;
}

static void rival_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    is_found(&mount, names[!repaired]);
}

static void verify_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    const bool has_old_name = is_found(&mount, names[0]);
    if (has_old_name == is_found(&mount, names[1]))
        wrong("the directory has %s", has_old_name ? "two names" : "no name");
    is_busy = false;
}

static void run_client(enum phase first, fiber_fn *fn)
{
    phase = first;
    is_busy = true;
    must(sim_start(MIGRATOR, "client", fn, NULL), "start a client");
    for (; is_busy; env_sleep(20 * NS_PER_MS)) {
        volume_start_bricks();
        if (wants_rival)
            must(sim_start(CLIENTS, "rival", rival_main, NULL), "start a client");
        wants_rival = false;
    }
    if (sim_is_alive(MIGRATOR))
        sim_kill(MIGRATOR);
    env_sleep(NS_PER_S); /* a rival that has waited for its locks finishes */
}

static void story(void)
{
    snprintf(names[0], sizeof(names[0]), "old%u", chance(100));
    snprintf(names[1], sizeof(names[1]), "new%u", chance(100));
    delays_renamer = world_seed % 2;
    repaired = delays_renamer ? 1 : chance(2);
    before_request = inject;
    volume_begin();
    run_client(RENAMING, rename_main);
    if (!delays_renamer)
        run_client(REPAIRING, repair_main);
    run_client(CALM, verify_main);
}

int main(int argc, char **argv)
{
    volume_open();
    seeds_run(argc, argv, story);
    return world_report();
}
