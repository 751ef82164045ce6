/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "workload.h"

#include <fcntl.h>

enum {
    FILES = 2,
    PAGES = 4,     /* of a file; page n is written by client n % CLIENTS only */
    OWNER = PAGES, /* the cell that is the file's uid, set by the client with the file's number */
    MODE_FILE = 1, /* its cell is the mode instead, which travels with its lock */
    DENSE_SEEDS_FROM = 4000,
    FIRST_MODE = 0644,
    NAMES = 2,      /* of each client */
    STEPS_MAX = 12, /* of each of a client's two fibers */
    MEANINGS_MAX = 2 * STEPS_MAX + 1,
};

/* A counter in a file. It must never be read as less than `synced`. */
struct cell {
    uint32_t attempted, acknowledged, synced;
};

/* A name must mean what it did at the last sync, or what a later operation may have made of it. */
struct name {
    char text[8];
    gfid_t allowed[MEANINGS_MAX], current; /* the null gfid: it does not exist */
    unsigned count;
    bool is_known;
    bool has_unsynced_mkdir; /* a crash inside mkdir leaves a directory that gets a new gfid */
};

struct application {
    struct mount mount;
    struct fd *fd[FILES];
    struct name names[NAMES];
    unsigned file_steps, name_steps;
};

#define OUR_GFID_TAG "ours" /* the last bytes of every gfid that the workload requests */
#define tag_of(gfid) ((char *)(gfid) + sizeof(gfid_t) - sizeof(OUR_GFID_TAG))

static const char *const file_names[FILES] = { "small", "sparse" };
static struct cell cells[FILES][PAGES + 1];
static struct application applications[CLIENTS];
static void (*hook)(void);
static unsigned step_count;
static bool is_verifying;

static unsigned self(void)
{
    return sim_self() - FIRST_CLIENT;
}

static bool succeeded(int ret, const char *what, const char *name)
{
    tell("%s %s: %s", what, name, ret < 0 ? strerror(-ret) : "done");
    if (ret < 0 && is_verifying)
        wrong("cannot %s %s: %s", what, name, strerror(-ret));
    return ret >= 0;
}

/* --- files ------------------------------------------------------------------------------------ */

/* Page 0 is for racing writes. The sparse file is large enough for a record of changed ranges, and
 * in half of the seeds too large for early writes. */
static uint64_t offset_of(unsigned file, unsigned page)
{
    const uint64_t start = world_seed / FILES % 2 ? 1 << 20 : 1 << 16;

    return file ? start + (uint64_t)(page + 1) * 36864 : (uint64_t)(page + 1) * 4096;
}

static unsigned writer_of(unsigned file, unsigned cell)
{
    return cell == OWNER ? file : cell % CLIENTS;
}

static int set_attribute(struct mount *mount, struct fd *fd, int32_t valid, uint32_t value)
{
    const struct fsetattr_args in = {
        .fd = fd, .stat.uid = value, .stat.mode = FIRST_MODE + value, .valid = valid
    };
    struct fsetattr_reply out = { 0 };
    const int ret = fop_fsetattr(mount->graph->top, &mount->call, &in, &out);

    fsetattr_reply_fini(&out);
    return ret;
}

static void write_cell(struct mount *mount, struct fd *fd, unsigned file, unsigned index)
{
    struct cell *cell = &cells[file][index];
    uint32_t value = ++cell->attempted;

    tell("cell %u of %s becomes %u", index, file_names[file], value);
    int ret = index == OWNER
                  ? set_attribute(mount, fd, file == MODE_FILE ? VALID_MODE : VALID_UID, value)
                  : mount_write(mount, fd, &value, sizeof(value), offset_of(file, index));
    if (succeeded(ret, "write", file_names[file]))
        cell->acknowledged = value;
}

/* After an error other than ENOTCONN, later syncs no longer cover the earlier writes. */
static void note_file_sync(unsigned file, int ret)
{
    for (unsigned i = 0; i <= OWNER; i++) {
        struct cell *cell = &cells[file][i];
        if (writer_of(file, i) == self() && ret >= 0)
            cell->synced = cell->acknowledged;
        else if (writer_of(file, i) == self() && ret != -ENOTCONN)
            cell->acknowledged = cell->synced;
    }
}

static void check_cell(unsigned file, unsigned index, uint32_t value, uint32_t synced)
{
    if (value < synced || value > cells[file][index].attempted)
        wrong("cell %u of %s reads %u, but %u was synced", index, file_names[file], value, synced);
}

static void check_file(struct mount *mount, unsigned file)
{
    const char *name = file_names[file];
    struct cell before[PAGES + 1];
    AUTO(fd) fd = NULL;
    struct iatt stat;

    memcpy(before, cells[file], sizeof(before));
    if (!succeeded(mount_lookup(mount, name, &stat), "look up", name))
        return;
    check_cell(file, OWNER, file == MODE_FILE ? (stat.mode & ~S_IFMT) - FIRST_MODE : stat.uid,
               before[OWNER].synced);
    if (!succeeded(mount_open(mount, name, O_RDONLY, &fd), "open", name))
        return;
    for (unsigned page = 0; page < PAGES; page++) {
        uint32_t value = 0;
        if (!succeeded(mount_read(mount, fd, &value, sizeof(value), offset_of(file, page)), "read",
                       name))
            return;
        check_cell(file, page, value, before[page].synced);
    }
}

static void file_step(struct application *app, struct mount *mount)
{
    unsigned file = chance(3) ? world_seed % FILES : chance(FILES), choice = chance(10);
    const char *name = file_names[file];

    if (!app->fd[file] && !succeeded(mount_open(mount, name, O_RDWR, &app->fd[file]), "open", name))
        return;
    if (choice == 0) {
        check_file(mount, file);
    } else if (choice <= 2 || app->file_steps == step_count - 1) {
        int ret = mount_fsync(mount, app->fd[file]);
        succeeded(ret, "fsync", name);
        note_file_sync(file, ret);
    } else if (choice <= 5 && file == self()) {
        write_cell(mount, app->fd[file], file, OWNER);
    } else {
        write_cell(mount, app->fd[file], file, self() + CLIENTS * chance(PAGES / CLIENTS));
    }
}

/* --- names ------------------------------------------------------------------------------------ */

static bool is_allowed(const struct name *name, const gfid_t *gfid)
{
    for (unsigned i = 0; i < name->count; i++)
        if (gfid_equal(&name->allowed[i], gfid))
            return true;
    return false;
}

/* Before the operation, since the client may die during it. */
static void allow(struct name *name, const gfid_t *gfid)
{
    name->is_known = false;
    if (is_allowed(name, gfid))
        return;
    assert(name->count < MEANINGS_MAX);
    name->allowed[name->count++] = *gfid;
}

static void check_name(struct mount *mount, const struct name *name)
{
    struct iatt stat = { 0 };
    char gfid[UUID_TEXT_SIZE];
    int ret = mount_lookup(mount, name->text, &stat);

    if (ret >= 0 && name->has_unsynced_mkdir &&
        memcmp(tag_of(&stat.gfid), OUR_GFID_TAG, sizeof(OUR_GFID_TAG)) != 0)
        return;
    if (succeeded(ret == -ENOENT ? 0 : ret, "look up", name->text) && !is_allowed(name, &stat.gfid))
        wrong("%s is %s, which undoes a synced change", name->text, gfid_format(&stat.gfid, gfid));
}

/* Client 1 uses directories, client 0 files. */
static void toggle_name(struct mount *mount, struct name *name)
{
    gfid_t gfid = gfid_null;
    int ret;

    if (gfid_is_null(&name->current)) {
        gfid_generate(&gfid);
        memcpy(tag_of(&gfid), OUR_GFID_TAG, sizeof(OUR_GFID_TAG));
        name->has_unsynced_mkdir = self();
    }
    allow(name, &gfid);
    name->current = gfid;
    if (!gfid_is_null(&gfid))
        ret = mount_make(mount, name->text, self(), &gfid);
    else
        ret = self() ? mount_rmdir(mount, name->text) : mount_unlink(mount, name->text);
    name->is_known = succeeded(ret, gfid_is_null(&gfid) ? "remove" : "create", name->text);
}

static void rename_name(struct mount *mount, struct name *from, struct name *to)
{
    /* Otherwise both may be links to one file, and then a rename does nothing. */
    bool is_known = from->is_known;

    for (unsigned i = 0; i < from->count; i++)
        allow(to, &from->allowed[i]);
    to->has_unsynced_mkdir |= from->has_unsynced_mkdir;
    allow(from, &gfid_null);
    if (!succeeded(mount_rename(mount, from->text, to->text, 0), "rename", from->text))
        return;
    to->current = from->current;
    from->current = gfid_null;
    from->is_known = to->is_known = is_known;
}

static void note_directory_sync(struct application *app, int ret)
{
    for (struct name *name = app->names; name < app->names + NAMES; name++) {
        if (ret < 0 && ret != -ENOTCONN)
            name->is_known = false;
        if (ret >= 0 && name->is_known) {
            name->allowed[0] = name->current;
            name->count = 1;
            name->has_unsynced_mkdir = false;
        }
    }
}

/* Both clients change the same thing at the same moment. The copies must end up equal. */
static void race(struct application *app, struct mount *mount)
{
    struct fd *fd = app->fd[world_seed % FILES];
    uint32_t value = chance(UINT32_MAX);

    env_sleep(NS_PER_S / 2 - env_now_ns() % (NS_PER_S / 2));
    if (fd && world_seed % (2 * FILES) == 0)
        succeeded(set_attribute(mount, fd, VALID_MODE, value % STEPS_MAX), "race", "to chmod");
    else if (fd)
        succeeded(mount_write(mount, fd, &value, sizeof(value), 0), "race", "to write");
}

static void name_step(struct application *app, struct mount *mount)
{
    unsigned index = chance(NAMES), choice = chance(10);
    struct name *name = &app->names[index];

    if (choice == 0) {
        check_name(mount, name);
    } else if (choice <= 1 || app->name_steps == step_count - 1) {
        int ret = mount_sync_root(mount);
        succeeded(ret, "fsync", "the root");
        note_directory_sync(app, ret);
    } else if (choice <= 3) {
        race(app, mount);
    } else if (choice <= 7 && !gfid_is_null(&name->current)) {
        rename_name(mount, name, &app->names[(index + 1) % NAMES]);
    } else {
        toggle_name(mount, name);
    }
}

/* --- clients ---------------------------------------------------------------------------------- */

/* In these seeds the clients take many turns, so faults meet suspended bursts. */
static bool is_dense(void)
{
    return world_seed >= DENSE_SEEDS_FROM;
}

static void run_steps(unsigned *steps, void (*step)(struct application *, struct mount *))
{
    struct application *app = &applications[self()];
    struct mount mount = app->mount; /* a call of its own */

    for (; *steps < step_count; ++*steps) {
        env_sleep(is_dense() && chance(8) ? chance(20 * NS_PER_MS)
                  : chance(3)             ? chance(NS_PER_MS)
                                          : chance(1500) * NS_PER_MS);
        hook();
        step(app, &mount);
    }
}

static void run_names(void *arg)
{
    run_steps(arg, name_step);
}

static void run_files(void *arg)
{
    run_steps(arg, file_step);
}

static void start_fibers(struct application *app)
{
    must(fiber_start("files", run_files, &app->file_steps), "start a fiber");
    must(fiber_start("names", run_names, &app->name_steps), "start a fiber");
}

static void restart(void *arg)
{
    struct application *app = arg;

    for (unsigned file = 0; file < FILES; file++) {
        app->fd[file] = NULL;
        note_file_sync(file, -EIO);
    }
    note_directory_sync(app, -EIO);
    replicas_mount(&app->mount);
    start_fibers(app);
}

void workload_restart(unsigned client)
{
    if (!sim_is_alive(FIRST_CLIENT + client))
        must(sim_start(FIRST_CLIENT + client, "client", restart, &applications[client]), "restart");
}

static void set_up(void *arg)
{
    struct application *app = arg;
    unsigned file = self();

    for (unsigned i = 0; i < NAMES; i++) {
        snprintf(app->names[i].text, sizeof(app->names[i].text), "%c%u", "fd"[self()], i);
        allow(&app->names[i], &gfid_null);
    }
    replicas_mount(&app->mount);
    replicas_await_bricks(&app->mount);
    must(mount_create(&app->mount, file_names[file], O_RDWR, &app->fd[file]), "create a file");
    must(mount_write(&app->mount, app->fd[file], "new", 3, 0), "write");
    if (file == 0)
        return;
    must(mount_write(&app->mount, app->fd[file], "end", 3, offset_of(file, 1) + 4), "write");
    struct xlator *xl = replicas_translator(&app->mount);
    xl->type->quiesce(xl); /* a record begins with a burst */
}

static void start(void *arg)
{
    start_fibers(arg);
}

void workload_begin(void (*before_operation)(void))
{
    hook = before_operation;
    step_count = chance(8) && !is_dense() ? 3 : STEPS_MAX; /* most seeds are short, to be cheap */
    for (unsigned i = 0; i < CLIENTS; i++)
        run_on(FIRST_CLIENT + i, set_up, &applications[i]);
    for (unsigned i = 0; i < BRICKS; i++)
        sim_disk_sync(FIRST_BRICK + i);
    for (unsigned i = 0; i < CLIENTS; i++)
        must(sim_start(FIRST_CLIENT + i, "client", start, &applications[i]), "start a client");
}

bool workload_is_done(void)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        if (applications[i].file_steps < step_count || applications[i].name_steps < step_count)
            return false;
    return true;
}

static void finish_bursts(void *mount)
{
    struct xlator *xl = replicas_translator(mount);

    replicas_await_bricks(mount);
    env_sleep(100 * NS_PER_MS); /* a brick's return opens bursts for unsynced changes */
    xl->type->quiesce(xl);
}

void workload_end(void)
{
    for (unsigned i = 0; i < CLIENTS; i++)
        run_on(FIRST_CLIENT + i, finish_bursts, &applications[i].mount);
}

static void verify(void *arg)
{
    struct mount *mount = arg;

    replicas_await_bricks(mount);
    for (unsigned file = 0; file < FILES; file++)
        check_file(mount, file);
    for (unsigned i = 0; i < CLIENTS * NAMES; i++)
        check_name(mount, &applications[i / NAMES].names[i % NAMES]);
}

void workload_verify(void)
{
    unsigned client = chance(CLIENTS);

    is_verifying = true;
    run_on(FIRST_CLIENT + client, verify, &applications[client].mount);
}
