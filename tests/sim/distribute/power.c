/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* cluster/distribute: changes of names that are interrupted by a client's death, by power cuts of
 * some or all bricks, or by both. Whatever the disks keep, no file is lost, hidden or duplicated.
 *
 *     sim-distribute-power FIRST COUNT     runs seeds; with one number, traces that seed
 *     sim-distribute-power covered ...     the same with runs of changes that wait for no sync
 *     sim-distribute-power replicas ...    those on two sets of three replicas */
#include <endian.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/xattr.h>

#include "volume.h"
#include "xlators/cluster/replicate/heal/heal.h"

enum {
    NAMES = 5,
    OBJECTS_MAX = 128,
    ENTRIES_MAX = 256,
    ROUNDS = 3,
    HANG_S = 900
};

struct object {
    gfid_t gfid;
    bool is_dir;
    bool must_exist; /* it was on disk, and no operation has tried to remove it */
    unsigned names_max;
};

struct entry {
    gfid_t parent;
    char name[8];
    struct iatt stat;
    bool must_exist; /* at most, other files were renamed over it */
};

struct tree {
    struct entry list[ENTRIES_MAX];
    unsigned count;
};

static struct object objects[OBJECTS_MAX];
static struct tree durable; /* what a power cut could not undo when the round began */
static struct tree renamed; /* the names that renames have given to files since then */
static unsigned object_count, moves, cuts, requests_left, files_on_bricks, others_on_bricks;
static bool is_busy, is_calm, client_survives, stalls, wants_bystander, runs_covered;
static unsigned interrupted_layouts;

static struct object *object_of(const gfid_t *gfid)
{
    for (unsigned i = 0; i < object_count; i++)
        if (gfid_equal(&objects[i].gfid, gfid))
            return &objects[i];
    wrong("an object that nobody created");
}

static struct inode *inode_of(const struct mount *mount, const gfid_t *gfid)
{
    return inode_get(mount->graph->inodes, gfid);
}

static int run(struct mount *mount, enum fop op, const void *args)
{
    int ret = dht_run(mount->graph->top, &mount->call, op, args);

    tell("%s: %d", fop_info[op].name, ret);
    return ret;
}

static int look_up(struct mount *mount, struct entry *entry)
{
    AUTO(inode) parent = inode_of(mount, &entry->parent);
    AUTO(dict) xdata = gfid_request();
    const struct lookup_args args = { .parent = parent, .name = entry->name, .xdata = xdata };
    DHT_REPLY(lookup) found = { 0 };

    int ret = fop_lookup(mount->graph->top, &mount->call, &args, &found);
    entry->stat = ret < 0 ? (struct iatt){ 0 } : found.stat;
    return ret;
}

/* --- changes --- */

/* A name in the root or in a directory below it. */
static struct entry pick(struct mount *mount)
{
    struct entry entry = { .parent = gfid_root };

    for (;;) {
        snprintf(entry.name, sizeof(entry.name), "n%u", chance(NAMES));
        int ret = look_up(mount, &entry);
        if (ret < 0 && ret != -ENOENT)
            entry.name[0] = '\0';
        if (!S_ISDIR(entry.stat.mode) || chance(3) == 0)
            return entry;
        entry.parent = entry.stat.gfid;
    }
}

/* If possible a file in the root, where the bystander looks. */
static struct entry pick_file(struct mount *mount)
{
    struct entry entry = pick(mount);

    for (unsigned tries = 0; tries < NAMES; tries++)
        if (!S_ISREG(entry.stat.mode) || !gfid_is_root(&entry.parent))
            entry = pick(mount);
    return entry;
}

static void may_lose_name(const struct entry *entry)
{
    for (unsigned i = 0; i < durable.count; i++)
        if (gfid_equal(&durable.list[i].parent, &entry->parent) &&
            strcmp(durable.list[i].name, entry->name) == 0)
            durable.list[i].must_exist = false;
}

/* A power cut can undo an unsynced rename after the name was picked, and so put its former file in
 * the way of an operation that removes or replaces whatever has the name. */
static void may_lose_file_in(const struct tree *tree, const struct entry *entry)
{
    for (unsigned i = 0; i < tree->count; i++)
        if (gfid_equal(&tree->list[i].parent, &entry->parent) &&
            strcmp(tree->list[i].name, entry->name) == 0)
            object_of(&tree->list[i].stat.gfid)->must_exist = false;
}

static void may_lose_former_file(const struct entry *entry)
{
    may_lose_file_in(&durable, entry);
    may_lose_file_in(&renamed, entry);
}

static void create(struct mount *mount, const struct entry *entry, struct inode *parent)
{
    struct object *object = &objects[object_count++];
    AUTO(dict) xdata = gfid_request();
    uint32_t kind = chance(7);

    must(dict_get_gfid(xdata, "gfid-req", &object->gfid), "make a gfid");
    object->names_max = 1;
    object->is_dir = kind < 2;
    if (object->is_dir)
        run(mount, FOP_MKDIR,
            &(struct mkdir_args){
                .parent = parent, .name = entry->name, .mode = 0755, .xdata = xdata });
    else if (kind == 2)
        run(mount, FOP_SYMLINK,
            &(struct symlink_args){
                .parent = parent, .name = entry->name, .target = "x", .xdata = xdata });
    else
        run(mount, FOP_MKNOD,
            &(struct mknod_args){
                .parent = parent, .name = entry->name, .mode = S_IFREG | 0644, .xdata = xdata });
}

static int remove_entry(struct mount *mount, const struct entry *entry)
{
    AUTO(inode) parent = inode_of(mount, &entry->parent);

    if (S_ISDIR(entry->stat.mode))
        return run(mount, FOP_RMDIR, &(struct rmdir_args){ .parent = parent, .name = entry->name });
    return run(mount, FOP_UNLINK, &(struct unlink_args){ .parent = parent, .name = entry->name });
}

static void change(struct mount *mount)
{
    const unsigned cuts_before = cuts;
    const struct entry from = stalls ? pick_file(mount) : pick(mount);
    const struct entry to = stalls && chance(3) ? pick_file(mount) : pick(mount);
    AUTO(inode) parent = inode_of(mount, &from.parent);
    AUTO(inode) new_parent = inode_of(mount, &to.parent);
    uint32_t kind = stalls ? 9 : chance(10);

    if (!from.name[0] || !to.name[0])
        return;
    tell("change %u of %s (%o) to %s (%o)", kind, from.name, from.stat.mode, to.name, to.stat.mode);
    if (!from.stat.mode) {
        create(mount, &from, parent);
    } else if (kind < 2) {
        object_of(&from.stat.gfid)->must_exist = false;
        may_lose_name(&from);
        remove_entry(mount, &from);
        if (cuts != cuts_before)
            may_lose_former_file(&from);
    } else if (kind < 4 && !S_ISDIR(from.stat.mode)) {
        AUTO(inode) inode = inode_of(mount, &from.stat.gfid);
        object_of(&from.stat.gfid)->names_max++;
        run(mount, FOP_LINK,
            &(struct link_args){ .inode = inode, .newparent = new_parent, .newname = to.name });
    } else {
        if (to.stat.mode)
            object_of(&to.stat.gfid)->must_exist = false;
        if (S_ISDIR(to.stat.mode))
            may_lose_name(&to); /* it is empty */
        may_lose_name(&from);
        run(mount, FOP_RENAME,
            &(struct rename_args){ .oldparent = parent,
                                   .oldname = from.name,
                                   .newparent = new_parent,
                                   .newname = to.name });
        if (cuts != cuts_before)
            may_lose_former_file(&to);
        if (!S_ISDIR(from.stat.mode)) {
            renamed.list[renamed.count] = to;
            renamed.list[renamed.count++].stat = from.stat;
        }
    }
}

/* --- checks --- */

static void list_dir(struct mount *mount, gfid_t gfid, struct tree *tree)
{
    AUTO(inode) dir = inode_of(mount, &gfid);
    AUTO(fd) fd = fd_new(dir, O_RDONLY | O_DIRECTORY, 1);
    struct readdirp_args args = { .fd = fd, .size = 65536 };

    fd->is_dir = true;
    must(run(mount, FOP_OPENDIR, &(struct opendir_args){ .inode = dir, .fd = fd }), "open a dir");
    for (bool has_more = true; has_more;) {
        DHT_REPLY(readdirp) page = { 0 };
        must(fop_readdirp(mount->graph->top, &mount->call, &args, &page), "list");
        has_more = page.entries.first;
        for (const struct dirent_entry *at = page.entries.first; at; at = at->next) {
            struct entry entry = { .parent = gfid, .must_exist = true };
            args.offset = at->off;
            if (dht_is_dot(at->name))
                continue;
            snprintf(entry.name, sizeof(entry.name), "%.7s", at->name);
            int ret = look_up(mount, &entry);
            if (ret == -ENOENT && at->type == iatt_dtype(S_IFDIR))
                continue; /* it was half renamed, and its other name came first */
            must(ret, "look up a listed name");
            if (at->stat->mode && !gfid_equal(&at->stat->gfid, &entry.stat.gfid))
                wrong("the listing and a lookup disagree about %s", at->name);
            tree->list[tree->count++] = entry;
        }
    }
}

static void walk(struct mount *mount, struct tree *tree)
{
    tree->count = 0;
    list_dir(mount, gfid_root, tree);
    for (unsigned i = 0; i < tree->count; i++)
        if (S_ISDIR(tree->list[i].stat.mode))
            list_dir(mount, tree->list[i].stat.gfid, tree);
}

static int count_file(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)type;
    if (strcmp(path + at->base, ".glusterfs") == 0)
        return FTW_SKIP_SUBTREE;
    if (!S_ISDIR(st->st_mode) && st->st_mode != LINKTO_MODE)
        files_on_bricks++;
    else if (S_ISDIR(st->st_mode) && at->level > 0)
        others_on_bricks++;
    uint32_t layout[LAYOUT_BYTES / sizeof(uint32_t)];
    interrupted_layouts += lgetxattr(path, LAYOUT_XATTR, layout, sizeof(layout)) > 0 &&
                           be32toh(layout[0]) == COMMIT_INTERRUPTED;
    tell("%s %o", path, st->st_mode);
    return FTW_CONTINUE;
}

static void count_bricks(void)
{
    files_on_bricks = others_on_bricks = interrupted_layouts = 0;
    for (unsigned i = 0; i < brick_count(); i++)
        nftw(world_brick_directory(i), count_file, 16, FTW_PHYS | FTW_ACTIONRETVAL);
}

static unsigned names_of(const struct tree *tree, const gfid_t *gfid)
{
    unsigned count = 0;

    for (unsigned i = 0; i < tree->count; i++)
        count += gfid_equal(&tree->list[i].stat.gfid, gfid);
    return count;
}

static void verify(struct mount *mount)
{
    static struct tree now;
    unsigned files = 0;

    walk(mount, &now);
    count_bricks();
    for (unsigned i = 0; i < object_count; i++) {
        unsigned names = names_of(&now, &objects[i].gfid);
        /* Self-heal merges replicas that have kept different steps of a file's renames. */
        const bool may_gain_links = replicas > 1 && !objects[i].is_dir && objects[i].names_max > 0;
        if ((names > objects[i].names_max && !may_gain_links) ||
            (names == 0 && objects[i].must_exist))
            wrong("%s %u has %u names", objects[i].is_dir ? "directory" : "file", i, names);
        files += objects[i].is_dir ? 0 : names;
        objects[i].must_exist = names > 0;
        objects[i].names_max = names;
    }
    if (files != files_on_bricks && replicas == 1)
        wrong("%u files are visible, but the bricks have %u", files, files_on_bricks);
    for (unsigned i = 0; i < durable.count; i++)
        if (durable.list[i].must_exist)
            must(look_up(mount, &durable.list[i]), "find a name that was only replaced");
    durable = now;
    renamed.count = 0;
}

/* --- the story --- */

static void cut_power(void)
{
    uint32_t bricks = chance(2) ? ~0u : chance(1u << brick_count());

    tell("POWER CUT of %x", bricks);
    cuts++;
    for (unsigned i = 0; i < brick_count(); i++)
        if (bricks & 1u << i && sim_is_alive(FIRST_BRICK + i))
            sim_power_loss(FIRST_BRICK + i);
}

/* Its lookups repair what it finds half done, while the first client waits to reconnect. */
static void bystander_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    for (unsigned i = 0; i < NAMES; i++) {
        struct entry entry = { .parent = gfid_root };
        snprintf(entry.name, sizeof(entry.name), "n%u", i);
        look_up(&mount, &entry);
    }
}

/* The request is sent late: its locks are gone, and another client has looked. Then its sender dies
 * before it can repair anything. */
static void stall(void)
{
    stalls = false;
    is_calm = true;
    cut_power();
    env_sleep(NS_PER_S);
    wants_bystander = true;
    env_sleep(2 * NS_PER_S);
    is_calm = client_survives = false;
    requests_left = 1 + chance(4);
}

static void inject(unsigned brick_host, enum fop op)
{
    (void)brick_host;
    if (stalls) {
        if (op == FOP_RENAME && !is_calm)
            stall();
        return;
    }
    if (is_calm || --requests_left > 0)
        return;
    is_calm = true;
    if (chance(2))
        env_sleep(chance(2000) * NS_PER_US); /* parallel requests arrive */
    if (client_survives || chance(3))
        cut_power();
    if (client_survives) {
        wants_bystander = true;
        return;
    }
    tell("THE CLIENT DIES");
    is_busy = false;
    sim_kill(MIGRATOR);
}

static void change_main(void *count)
{
    struct mount mount;

    volume_mount(&mount, "");
    for (uintptr_t left = (uintptr_t)count; left > 0; left--)
        change(&mount);
    is_busy = false;
}

/* Random changes seldom hit this. */
static void move_directory_main(void *unused)
{
    AUTO(inode) root = NULL;
    struct mount mount;
    char name[8];

    (void)unused;
    volume_mount(&mount, "");
    root = inode_of(&mount, &gfid_root);
    snprintf(name, sizeof(name), "m%u", moves++);
    for (unsigned i = 0; i < durable.count && is_busy; i++) {
        const struct entry *entry = &durable.list[i];
        if (!S_ISDIR(entry->stat.mode) || !gfid_is_root(&entry->parent))
            continue;
        may_lose_name(entry);
        is_calm = false;
        run(&mount, FOP_RENAME,
            &(struct rename_args){
                .oldparent = root, .oldname = entry->name, .newparent = root, .newname = name });
        break;
    }
    is_busy = false;
}

/* Returns the new directory, or else its parent. */
static gfid_t make_directory(struct mount *mount, const gfid_t *parent_gfid, const char *name)
{
    AUTO(inode) parent = inode_of(mount, parent_gfid);
    AUTO(dict) xdata = gfid_request();
    struct object *object = &objects[object_count++];
    const struct mkdir_args args = { .parent = parent, .name = name, .mode = 0755, .xdata = xdata };

    *object = (struct object){ .is_dir = true, .names_max = 1 };
    must(dict_get_gfid(xdata, "gfid-req", &object->gfid), "make a gfid");
    return run(mount, FOP_MKDIR, &args) < 0 ? *parent_gfid : object->gfid;
}

/* The client learns that the bricks leave tombstones. Returns a new directory. The root's marks
 * must expire, or a power cut would unsettle it. */
static gfid_t prepare_tombstones(struct mount *mount, struct inode *root)
{
    char name[8];

    for (unsigned i = 0; i < 2 * NAMES; i++) {
        AUTO(dict) xdata = gfid_request();
        snprintf(name, sizeof(name), "t%u", i);
        const struct mkdir_args args = {
            .parent = root, .name = name, .mode = 0755, .xdata = xdata
        };
        must(run(mount, FOP_MKDIR, &args), "make a directory");
        must(run(mount, FOP_RMDIR, &(struct rmdir_args){ .parent = root, .name = name }), "rmdir");
    }
    snprintf(name, sizeof(name), "m%u", moves++ % 10000);
    const gfid_t gfid = make_directory(mount, &gfid_root, name);
    env_sleep(25 * NS_PER_S);
    for (unsigned i = 0; i < brick_count(); i++)
        sim_disk_sync(FIRST_BRICK + i);
    return gfid;
}

/* The end of the list if there is none. */
static const struct entry *parent_of_a_file(void)
{
    const struct entry *dir = durable.list, *end = durable.list + durable.count;

    for (; dir < end; dir++)
        for (const struct entry *entry = dir; entry < end; entry++)
            if (!S_ISDIR(entry->stat.mode) && gfid_equal(&entry->parent, &dir->stat.gfid))
                return dir;
    return end;
}

/* Nor this. A part of the directory that returned alone would hide the files that have left it. */
static void remove_directory_main(void *unused)
{
    const struct entry *dir = durable.list, *end = durable.list + durable.count;
    struct mount mount;
    char name[8];

    (void)unused;
    volume_mount(&mount, "");
    AUTO(inode) root = inode_of(&mount, &gfid_root);
    const gfid_t refuge_gfid = runs_covered ? prepare_tombstones(&mount, root) : gfid_root;
    AUTO(inode) refuge = inode_of(&mount, &refuge_gfid);
    if (runs_covered)
        dir = parent_of_a_file();
    while (dir < end && !S_ISDIR(dir->stat.mode))
        dir++;
    for (const struct entry *entry = dir; entry < end; entry++) {
        if (!gfid_equal(&entry->parent, &dir->stat.gfid))
            continue;
        AUTO(inode) parent = inode_of(&mount, &entry->parent);
        snprintf(name, sizeof(name), "m%u", moves++);
        may_lose_name(entry);
        run(&mount, FOP_RENAME,
            &(struct rename_args){ .oldparent = parent,
                                   .oldname = entry->name,
                                   .newparent = refuge,
                                   .newname = name });
    }
    if (dir < end) {
        object_of(&dir->stat.gfid)->must_exist = false;
        may_lose_name(dir);
        is_calm = false;
        remove_entry(&mount, dir);
    }
    if (runs_covered && !is_calm && chance(2)) { /* before the sync in the background */
        is_calm = true;
        cut_power();
    }
    if (dir < end && runs_covered && chance(3) == 0) {
        AUTO(inode) parent = inode_of(&mount, &dir->parent);
        create(&mount, dir, parent); /* it must not hide a part that returns */
    }
    is_busy = false;
}

/* Moves the files that are on disk to covered names: in old directories, in new ones, and in one
 * that takes the name that a file has just left. */
static void scatter_main(void *unused)
{
    const unsigned cuts_at_start = cuts;
    struct entry vacated = { 0 };
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    for (const struct entry *from = durable.list; from < durable.list + durable.count; from++) {
        struct entry to = { .parent = from->parent, .stat = from->stat };
        if (S_ISDIR(from->stat.mode))
            continue;
        if (vacated.name[0] && chance(2))
            to = vacated;
        else
            snprintf(to.name, sizeof(to.name), "m%u", moves++ % 10000);
        for (unsigned depth = chance(3); depth > 0 && object_count < OBJECTS_MAX / 2; depth--) {
            to.parent = make_directory(&mount, &to.parent, to.name);
            snprintf(to.name, sizeof(to.name), "m%u", moves++ % 10000);
        }
        AUTO(inode) parent = inode_of(&mount, &from->parent);
        AUTO(inode) new_parent = inode_of(&mount, &to.parent);
        may_lose_name(from);
        const int ret = run(&mount, FOP_RENAME,
                            &(struct rename_args){ .oldparent = parent,
                                                   .oldname = from->name,
                                                   .newparent = new_parent,
                                                   .newname = to.name });
        vacated = *from;
        if (cuts != cuts_at_start)
            may_lose_former_file(&to);
        if (ret < 0 || cuts != cuts_at_start)
            break; /* names that it takes for free may be back */
    }
    is_busy = false;
}

static void heal_main(void *unused)
{
    struct mount mount;

    (void)unused;
    volume_mount(&mount, "");
    const struct xlator *dht = first_child(mount.graph->top);
    for (unsigned set = 0; set < dht->child_count; set++) {
        const struct replicate *rep = dht->children[set]->state;
        /* A sweep passes over a dirty mark that it sees for the first time. */
        for (unsigned clean = 0; clean < 3; env_sleep(2 * NS_PER_S))
            clean = heal_sweep(rep->cluster.heal) == 0 ? clean + 1 : 0;
    }
    is_busy = false;
}

/* The walk has looked up every directory. */
static void await_settled(void)
{
    env_sleep(10 * NS_PER_S);
    count_bricks();
    if (interrupted_layouts > 0)
        wrong("%u layouts stay unsettled", interrupted_layouts);
}

static void verify_main(void *is_last)
{
    struct mount mount;

    volume_mount(&mount, "");
    verify(&mount);
    if (runs_covered) {
        await_settled();
        verify(&mount);
    }
    for (unsigned i = durable.count; is_last && i > 0; i--)
        must(remove_entry(&mount, &durable.list[i - 1]), "remove the tree");
    count_bricks();
    if (is_last && replicas == 1 && files_on_bricks + others_on_bricks > 0)
        wrong("%u files and %u directories are left", files_on_bricks, others_on_bricks);
    is_busy = false;
}

static void run_client(fiber_fn *fn, uintptr_t arg)
{
    is_busy = true;
    must(sim_start(MIGRATOR, "client", fn, (void *)arg), "start a client");
    for (; is_busy; env_sleep(20 * NS_PER_MS)) {
        volume_start_bricks();
        if (wants_bystander && !sim_is_alive(CLIENTS))
            must(sim_start(CLIENTS, "bystander", bystander_main, NULL), "start a client");
        if (env_now_ns() > HANG_S * NS_PER_S)
            wrong("the client hangs");
    }
    if (sim_is_alive(MIGRATOR))
        sim_kill(MIGRATOR);
    if (sim_is_alive(CLIENTS))
        sim_kill(CLIENTS);
    wants_bystander = false;
    volume_start_bricks();
}

static void run_faulty_client(void)
{
    is_calm = chance(5) == 0;
    client_survives = is_calm || chance(4) == 0;
    requests_left = 1 + chance(is_calm ? 30 * brick_count() / 2 : 150);
    stalls = !is_calm && chance(3) == 0;
    run_client(is_calm ? move_directory_main : change_main, 1 + chance(8));
    stalls = false;
    is_calm = true;
}

static void run_directory_remover(void)
{
    client_survives = chance(2);
    requests_left = 1 + chance((runs_covered ? 16 : 8) * brick_count());
    run_client(remove_directory_main, 0);
    is_calm = true;
}

static void run_scatterer(void)
{
    is_calm = chance(2);
    client_survives = is_calm || chance(3) == 0;
    requests_left = 1 + chance(100 * brick_count());
    run_client(scatter_main, 0);
    is_calm = true;
}

static void run_verifier(bool is_last)
{
    if (replicas > 1)
        run_client(heal_main, 0);
    run_client(verify_main, is_last);
}

static void story(void)
{
    before_request = inject;
    is_calm = true;
    volume_begin();
    /* The next operations then overtake the removal of a linkto file. */
    for (unsigned i = 0; i < brick_count() && world_seed % 2 == 0; i++)
        sim_slow_disk(FIRST_BRICK + i, chance(30) * NS_PER_MS);
    run_client(change_main, 16);
    for (unsigned round = 0; round < ROUNDS; round++) {
        run_verifier(false);
        for (unsigned i = 0; i < brick_count(); i++)
            sim_disk_sync(FIRST_BRICK + i);
        if (runs_covered ? round > 0 && chance(2) : world_seed % 3 == 0 && round == 1)
            run_directory_remover();
        else if (runs_covered)
            run_scatterer();
        else
            run_faulty_client();
        /* It meets what the first one has left, before that is on disk. */
        if (!runs_covered && chance(2))
            run_faulty_client();
        cut_power();
        volume_start_bricks();
    }
    run_verifier(true);
}

int main(int argc, char **argv)
{
    replicas = argc > 1 && strcmp(argv[1], "replicas") == 0 ? 3 : 1;
    runs_covered = replicas > 1 || (argc > 1 && strcmp(argv[1], "covered") == 0);
    volume_open();
    seeds_run(argc - runs_covered, argv + runs_covered, story);
    return world_report();
}
