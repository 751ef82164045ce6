/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Renames and removals that a crash interrupts. Whatever is not removed keeps one name.
 *
 *     sim-replicate-names [NAME [SEED]]        with a seed: one run that prints every step */
#include <fcntl.h>

#include "fop/fop_codec.h"
#include "replicas.h"

#define CONTENTS "synced contents"

enum {
    LAYOUTS = 2,
    DEATHS = 36,  /* before and after each of the brick's first requests */
    VARIANTS = 8, /* of the scenarios that only `chance` varies */
};

/* The last bytes of gfids. The subject starts as left/old. */
enum object {
    NONE,
    ROOT,
    LEFT,
    RIGHT,
    SUBJECT,
    VICTIM,
    FILLER,
};

struct scenario {
    const char *name;
    void (*run)(void);
    unsigned variants;
    enum object target; /* the parent of the new name; NONE: the subject is removed */
    bool has_victim, is_file;
};

static const struct scenario *current;
static struct mount mine, other;
/* The bricks take turns in each role. */
static unsigned dying, staying, absent;
static unsigned steps_left;
static unsigned unreached; /* a bit for each brick */
static bool is_watching;

static struct inode *inode_of(const struct mount *mount, enum object object)
{
    return inode_get(mount->graph->inodes, &(gfid_t){ .bytes[15] = (uint8_t)object });
}

static int call_on(struct mount *mount, enum fop op, const void *args)
{
    union fop_reply reply;

    memset(&reply, 0, sizeof(reply));
    int ret = fop_call(mount->graph->top, &mount->call, op, args, &reply);
    fop_reply_fini(op, &reply);
    return ret;
}

static void make(enum object parent, const char *name, enum object object)
{
    AUTO(inode) dir = inode_of(&mine, parent);
    AUTO(inode) inode = inode_of(&mine, object);
    AUTO(dict) xdata = dict_new();
    const struct mkdir_args in = { .parent = dir, .name = name, .mode = 0755, .xdata = xdata };

    must(dict_set_gfid(xdata, "gfid-req", &inode->gfid), "request a gfid");
    must(call_on(&mine, FOP_MKDIR, &in), "make a directory");
}

static enum object find(struct mount *mount, enum object parent, const char *name)
{
    AUTO(inode) dir = inode_of(mount, parent);
    const struct lookup_args in = { .parent = dir, .name = name };
    struct lookup_reply out = { 0 };
    int ret = fop_lookup(mount->graph->top, &mount->call, &in, &out);
    const enum object found = ret < 0 ? NONE : out.stat.gfid.bytes[15];

    lookup_reply_fini(&out);
    if (ret != -ENOENT && !is_watching)
        must(ret, "look up a name");
    return found;
}

static int move(enum object from, const char *old_name, enum object to, const char *new_name)
{
    AUTO(inode) old_parent = inode_of(&mine, from);
    AUTO(inode) new_parent = inode_of(&mine, to);
    const struct rename_args in = {
        .oldparent = old_parent, .oldname = old_name, .newparent = new_parent, .newname = new_name
    };

    return call_on(&mine, FOP_RENAME, &in);
}

static int discard(enum object parent, const char *name)
{
    AUTO(inode) dir = inode_of(&mine, parent);

    return current->is_file
               ? call_on(&mine, FOP_UNLINK, &(struct unlink_args){ .parent = dir, .name = name })
               : call_on(&mine, FOP_RMDIR, &(struct rmdir_args){ .parent = dir, .name = name });
}

static int change(void)
{
    return current->target ? move(LEFT, "old", current->target, "new") : discard(LEFT, "old");
}

static void settle(void)
{
    env_sleep(4 * NS_PER_S);
}

static void restart(unsigned brick)
{
    replicas_start_brick(brick);
    settle();
    settle();
}

static void make_file(enum object parent, const char *name, enum object object)
{
    AUTO(fd) fd = NULL;

    must(mount_make(&mine, "file", false, &(gfid_t){ .bytes[15] = (uint8_t)object }), "create");
    must(mount_open(&mine, "file", O_RDWR, &fd), "open");
    must(mount_write(&mine, fd, CONTENTS, sizeof(CONTENTS), 0), "write");
    must(mount_fsync(&mine, fd), "fsync");
    must(move(ROOT, "file", parent, name), "rename");
}

static void populate(void)
{
    (current->is_file ? make_file : make)(LEFT, "old", SUBJECT);
    if (current->has_victim)
        (current->is_file ? make_file : make)(current->target, "new", VICTIM);
    settle();
}

/* A lookup heals its name, so it matters which come before the heal daemon. */
static void heal_in_any_order(void)
{
    for (unsigned count = chance(3); count > 0; count--)
        (void)(chance(2) ? find(&mine, LEFT, "old") : find(&mine, current->target ?: LEFT, "new"));
    replicas_heal();
    replicas_compare();
}

/* --- one brick dies, and the others complete the operation ------------------------------------ */

static void step(void)
{
    if (sim_self() == FIRST_BRICK + dying && steps_left > 0 && --steps_left == 0)
        sim_kill(sim_self());
}

static int die_in_time(struct call *call, enum fop op, const void *args, void *reply)
{
    step();
    int ret = brick_call(call, op, args, reply);
    step();
    return ret;
}

static void watch(void *arg)
{
    (void)arg;
    while (is_watching) {
        env_sleep(chance(2000) * NS_PER_US);
        (void)(chance(2) ? find(&other, LEFT, "old")
                         : find(&other, current->target ?: LEFT, "new"));
    }
}

static void mount_other(void *arg)
{
    (void)arg;
    replicas_mount(&other);
    replicas_await_bricks(&other);
}

static void completed(void)
{
    run_on(FIRST_CLIENT + 1, mount_other, NULL);
    populate();
    steps_left = 1 + world_seed / (LAYOUTS * BRICKS) % DEATHS;
    brick_hook = die_in_time;
    is_watching = true;
    must(sim_start(FIRST_CLIENT + 1, "watch", watch, NULL), "start a fiber");
    int ret = change();
    env_sleep(20 * NS_PER_MS);
    is_watching = false;
    settle();
    brick_hook = NULL;
    if (ret < 0)
        wrong("it fails with '%s', and the old name %s", strerror(-ret),
              find(&mine, LEFT, "old") ? "stays" : "is gone");
    restart(dying);
    heal_in_any_order();
    if (find(&mine, LEFT, "old") != NONE)
        wrong("the old name is back");
    if (current->target && find(&mine, current->target, "new") != SUBJECT)
        wrong("the new name is lost");
}

/* --- a rename reaches one brick --------------------------------------------------------------- */

static int die_before_rename(struct call *call, enum fop op, const void *args, void *reply)
{
    if (op == FOP_RENAME && sim_self() == FIRST_BRICK + dying)
        sim_kill(sim_self());
    return brick_call(call, op, args, reply);
}

static void check_contents(const char *name)
{
    char text[sizeof(CONTENTS)] = "";
    AUTO(fd) fd = NULL;

    must(mount_open(&mine, name, O_RDONLY, &fd), "open");
    must(mount_read(&mine, fd, text, sizeof(text), 0), "read");
    if (memcmp(text, CONTENTS, sizeof(text)) != 0)
        wrong("the file has lost its contents");
}

static void check_one_name(void)
{
    static const struct {
        enum object parent;
        const char *name;
    } places[] = {
        { LEFT, "old" },
        { RIGHT, "new" },
        { LEFT, "old.00000000-0000-0000-0000-000000000004" },
        { RIGHT, "new.00000000-0000-0000-0000-000000000004" },
    };
    unsigned count = 0;

    for (unsigned i = 0; i < ARRAY_SIZE(places); i++) {
        if (find(&mine, places[i].parent, places[i].name) != SUBJECT)
            continue;
        count++;
        must(move(places[i].parent, places[i].name, ROOT, "found"), "rename");
    }
    if (count != 1)
        wrong("the subject has %u names", count);
    settle();
    replicas_compare(); /* it sees only the root's entries */
    if (current->is_file)
        check_contents("found");
}

/* The brick that has renamed becomes the only source of the old parent, and one that has not
 * becomes that of the new parent. The third may never have had the subject. */
static void torn(void)
{
    if (chance(2))
        sim_kill(FIRST_BRICK + absent);
    populate();
    sim_kill(FIRST_BRICK + absent);
    brick_hook = die_before_rename;
    if (change() != -ENOTCONN)
        wrong("the rename has a result without quorum");
    brick_hook = NULL;
    restart(absent);
    make(LEFT, "filler", FILLER);
    if (chance(2))
        make(LEFT, "old", FILLER + 1);
    settle();
    sim_kill(FIRST_BRICK + staying);
    restart(dying);
    make(RIGHT, "filler", FILLER + 2);
    settle();
    restart(staying);
    heal_in_any_order();
    check_one_name();
}

static int die_with_the_client(struct call *call, enum fop op, const void *args, void *reply)
{
    if (op != FOP_RENAME || !(unreached & 1U << (sim_self() - FIRST_BRICK)))
        return brick_call(call, op, args, reply);
    env_sleep(50 * NS_PER_MS);
    sim_kill(FIRST_CLIENT + 1);
    return -ENOTCONN;
}

static void rename_as_other(void *arg)
{
    AUTO(inode) from = inode_of(&other, LEFT);
    AUTO(inode) to = inode_of(&other, current->target);
    const struct rename_args in = {
        .oldparent = from, .oldname = "old", .newparent = to, .newname = "new"
    };

    (void)arg;
    (void)call_on(&other, FOP_RENAME, &in);
    wrong("the client has outlived its rename");
}

/* The client dies when only some bricks have its request. A third of the time, one is down. */
static void abandoned(void)
{
    const unsigned variant = world_seed / (LAYOUTS * BRICKS) % 3;

    run_on(FIRST_CLIENT + 1, mount_other, NULL);
    populate();
    if (variant == 2)
        sim_kill(FIRST_BRICK + absent);
    settle();
    unreached = 1U << dying | (variant == 1) << absent;
    brick_hook = die_with_the_client;
    must(sim_start(FIRST_CLIENT + 1, "rename", rename_as_other, NULL), "start a fiber");
    settle();
    brick_hook = NULL;
    if (chance(2))
        restart(absent);
    for (unsigned count = chance(3); count > 0; count--)
        (void)(chance(2) ? find(&mine, LEFT, "old") : find(&mine, current->target, "new"));
    restart(absent);
    heal_in_any_order();
    const enum object old = find(&mine, LEFT, "old"), new = find(&mine, current->target, "new");
    if (old == SUBJECT ? new != (current->has_victim ? VICTIM : NONE) : old || new != SUBJECT)
        wrong("the old name leads to %d, and the new one to %d", old, new);
    must(old ? move(LEFT, "old", ROOT, "found") : move(current->target, "new", ROOT, "found"),
         "rename");
    settle();
    replicas_compare();
    check_contents("found");
}

/* One brick misses the rename and another the removal, so a file has links on a majority. */
static void removed_later(void)
{
    populate();
    brick_hook = die_before_rename;
    must(change(), "rename");
    brick_hook = NULL;
    settle();
    restart(dying);
    sim_kill(FIRST_BRICK + absent);
    must(discard(RIGHT, "new"), "remove");
    settle();
    sim_kill(FIRST_BRICK + staying);
    restart(absent);
    (void)find(&mine, LEFT, "old");
    restart(staying);
    heal_in_any_order();
    if (find(&mine, LEFT, "old") || find(&mine, RIGHT, "new"))
        wrong("a removed name is back");
}

/* The third brick has also missed the file's creation, so the others still blame it for that. */
static void removed_by_a_latecomer(void)
{
    sim_kill(FIRST_BRICK + staying);
    populate();
    restart(staying);
    brick_hook = die_before_rename;
    must(change(), "rename");
    brick_hook = NULL;
    settle();
    restart(dying);
    sim_kill(FIRST_BRICK + absent);
    if (world_seed % LAYOUTS == 0 && chance(2)) /* with an arbiter, its data may be out of reach */
        make_file(RIGHT, "new", FILLER);
    else
        must(discard(RIGHT, "new"), "remove");
    settle();
    restart(absent);
    heal_in_any_order();
    if (find(&mine, LEFT, "old") || find(&mine, RIGHT, "new") == SUBJECT)
        wrong("a removed name is back");
}

static const struct scenario scenarios[] = {
    { "rename-in-place", completed, DEATHS, .target = LEFT },
    { "rename-to-another-parent", completed, DEATHS, .target = RIGHT },
    { "rename-over-a-directory", completed, DEATHS, .target = RIGHT, .has_victim = true },
    { "rmdir", completed, DEATHS, .target = NONE },
    { "torn-directory", torn, VARIANTS, .target = RIGHT },
    { "torn-directory-over-another", torn, VARIANTS, .target = RIGHT, .has_victim = true },
    { "torn-file", torn, VARIANTS, .target = RIGHT, .is_file = true },
    { "torn-file-over-another", torn, VARIANTS, RIGHT, .has_victim = true, .is_file = true },
    { "abandoned-in-place", abandoned, 3 * VARIANTS, .target = LEFT, .is_file = true },
    { "abandoned-to-another-parent", abandoned, 3 * VARIANTS, .target = RIGHT, .is_file = true },
    { "abandoned-over-another", abandoned, 3 * VARIANTS, LEFT, .has_victim = true,
      .is_file = true },
    { "directory-removed-later", removed_later, VARIANTS, .target = RIGHT },
    { "file-removed-later", removed_later, VARIANTS, .target = RIGHT, .is_file = true },
    { "file-removed-by-a-latecomer", removed_by_a_latecomer, VARIANTS, RIGHT, .is_file = true },
};

static void client_main(void *arg)
{
    (void)arg;
    replicas_mount(&mine);
    replicas_await_bricks(&mine);
    make(ROOT, "left", LEFT);
    make(ROOT, "right", RIGHT);
    settle();
    current->run();
}

static void seed_main(void)
{
    dying = world_seed / LAYOUTS % BRICKS;
    staying = (dying + 1) % BRICKS;
    absent = (dying + 2) % BRICKS;
    replicas_begin(world_seed % LAYOUTS ? ARBITER : REPLICA_3);
    run_on(FIRST_CLIENT, client_main, NULL);
}

int main(int argc, char **argv)
{
    replicas_open();
    for (current = scenarios; current < scenarios + ARRAY_SIZE(scenarios); current++)
        for (unsigned seed = 0; seed < LAYOUTS * BRICKS * current->variants; seed++)
            scenario_try(argc, argv, current->name, seed, seed_main);
    return world_report();
}
