/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: a client dies while it renames a directory over an empty one, and so do the
 * clients whose lookups repair that. In the end, all bricks have the whole rename or none of it.
 *
 *     sim-replaced-directory FIRST COUNT     runs seeds; with one number, traces that seed */
#include <limits.h>

#include "volume.h"

enum {
    OLD,
    NEW,
    REPAIRS = 3,
    HANG_S = 900
};

static char names[2][8];
static gfid_t gfids[2];
static unsigned requests_left; /* after the first change; 0: the client survives */
static bool is_busy, has_changed;

static void inject(unsigned brick_host, enum fop op)
{
    (void)brick_host;
    if (has_changed && requests_left > 0 && --requests_left == 0) {
        tell("THE CLIENT DIES");
        is_busy = false;
        sim_kill(MIGRATOR);
    }
    has_changed |= op == FOP_RENAME || op == FOP_RMDIR;
}

static int look_up(struct mount *mount, unsigned which, gfid_t *ret_gfid)
{
    AUTO(inode) root = inode_get(mount->graph->inodes, &gfid_root);
    const struct lookup_args args = { .parent = root, .name = names[which] };
    DHT_REPLY(lookup) found = { 0 };

    const int ret = fop_lookup(mount->graph->top, &mount->call, &args, &found);
    *ret_gfid = found.stat.gfid;
    return ret;
}

static void rename_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    AUTO(inode) root = inode_get(mount.graph->inodes, &gfid_root);
    for (unsigned i = OLD; i <= NEW; i++) {
        AUTO(dict) xdata = gfid_request();
        const struct mkdir_args args = {
            .parent = root, .name = names[i], .mode = 0755, .xdata = xdata
        };
        must(dict_get_gfid(xdata, "gfid-req", &gfids[i]), "make a gfid");
        must(dht_run(mount.graph->top, &mount.call, FOP_MKDIR, &args), "make a directory");
    }
    const struct rename_args args = {
        .oldparent = root, .oldname = names[OLD], .newparent = root, .newname = names[NEW]
    };
    must(dht_run(mount.graph->top, &mount.call, FOP_RENAME, &args), "rename");
    is_busy = false;
}

static void repair_main(void *unused)
{
    struct mount mount;
    gfid_t gfid;

    (void)unused;
    volume_mount(&mount, "");
    look_up(&mount, chance(3) ? OLD : NEW, &gfid);
    is_busy = false;
}

static bool brick_has(unsigned brick, unsigned which)
{
    char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s/%s", world_brick_directory(brick), names[which]);
    return access(path, F_OK) == 0;
}

static void verify_main(void *unused)
{
    struct mount mount;
    gfid_t old, new;

    (void)unused;
    volume_mount(&mount, "");
    const bool is_renamed = look_up(&mount, OLD, &old) == -ENOENT;
    must(look_up(&mount, NEW, &new), "find the new name");
    if (!gfid_equal(&new, &gfids[is_renamed ? OLD : NEW]) ||
        (!is_renamed && !gfid_equal(&old, &gfids[OLD])))
        wrong("a name leads to the wrong directory");
    for (unsigned i = 0; i < brick_count(); i++)
        if (brick_has(i, OLD) == is_renamed || !brick_has(i, NEW))
            wrong("brick %u has other names than the volume", i);
    is_busy = false;
}

static void run_client(fiber_fn *fn, unsigned requests)
{
    is_busy = true;
    has_changed = false;
    requests_left = requests;
    must(sim_start(MIGRATOR, "client", fn, NULL), "start a client");
    for (; is_busy; env_sleep(20 * NS_PER_MS))
        if (env_now_ns() > HANG_S * NS_PER_S)
            wrong("the client hangs");
    if (sim_is_alive(MIGRATOR))
        sim_kill(MIGRATOR);
}

static void story(void)
{
    before_request = inject;
    volume_begin();
    snprintf(names[OLD], sizeof(names[OLD]), "a%u", chance(100));
    snprintf(names[NEW], sizeof(names[NEW]), "b%u", chance(100));
    run_client(rename_main, 1 + chance(3));
    for (unsigned i = 0; i < REPAIRS; i++)
        run_client(repair_main, 1 + chance(12));
    run_client(verify_main, 0);
}

int main(int argc, char **argv)
{
    volume_open();
    seeds_run(argc, argv, story);
    return world_report();
}
