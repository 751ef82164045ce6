/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The copier's final fsync is the oracle. If it reports no loss, another client must have seen the
 * whole tree before that fsync, and O_EXCL has had one winner. */
#include "trees.h"

#include <fcntl.h>

#include "clients.h"
#include "fop/fop_codec.h"
#include "mgmt/config/records/delegation.h"
#include "rpc/command.h"
#include "servers.h"

enum {
    TREES_MAX = 8,
    TRIALS_MAX = 11,
    ENTRIES = 14,
    MTIME = 1000000,
};

struct entry {
    const struct entry *dir;
    char name[16];
    gfid_t gfid; /* also a file's data */
    bool is_dir, is_made, is_synced;
};

struct tree {
    struct entry entries[ENTRIES], rival;
    struct app copier, other;
    bool is_complete, has_rival_running;
};

static struct entry root, top = { .dir = &root, .name = TREES_NAME, .is_dir = true };
static struct tree trees[TREES_MAX];
static struct entry trials[TRIALS_MAX];
static unsigned tree_count, trial_count;

/* It stays referenced, as by a kernel. NULL: the client is down. */
static struct inode *inode_of(struct app *app, const struct entry *entry)
{
    struct graph *graph = program_graph(&app->client->program);
    struct inode *inode = graph ? inode_get(graph->inodes, &entry->gfid) : NULL;

    if (inode)
        inode->type = entry->is_dir ? S_IFDIR : S_IFREG;
    return inode;
}

static int set_attributes(struct app *app, const struct entry *entry)
{
    const struct setattr_args args = { .inode = inode_of(app, entry),
                                       .stat = { .mode = 0750, .uid = 7, .mtime.sec = MTIME },
                                       .valid = VALID_MODE | VALID_UID | VALID_MTIME };

    return app_run(app, FOP_SETATTR, &args);
}

static int make(struct app *app, struct entry *entry, const char *name)
{
    AUTO(dict) xdata = gfid_request();
    const unsigned mount = app->client->mount;
    struct fd *fd = fd_new(NULL, O_WRONLY, app->call.pid);
    const struct mkdir_args dir = {
        .parent = inode_of(app, entry->dir), .name = name, .mode = 0700, .xdata = xdata
    };
    const struct create_args file = { .parent = dir.parent,
                                      .name = name,
                                      .fd = fd,
                                      .flags = O_WRONLY | O_CREAT | O_EXCL,
                                      .mode = S_IFREG | 0600,
                                      .xdata = xdata };
    struct writev_args data = { .fd = fd };

    int ret = entry->is_dir ? app_run(app, FOP_MKDIR, &dir) : app_run(app, FOP_CREATE, &file);
    must(dict_get_gfid(xdata, "gfid-req", &entry->gfid), "read a gfid");
    payload_add_borrowed(&data.payload, &entry->gfid, sizeof(entry->gfid));
    if (ret == 0 && !entry->is_dir)
        ret = app_run(app, FOP_WRITEV, &data)
                  ?: app_run(app, FOP_FLUSH, &(struct flush_args){ .fd = fd });
    ret = ret ?: set_attributes(app, entry);
    if (ret == 0 && name != entry->name)
        ret = app_run(app, FOP_RENAME,
                      &(struct rename_args){ .oldparent = dir.parent,
                                             .newparent = dir.parent,
                                             .oldname = name,
                                             .newname = entry->name });
    app_release(app, fd, mount);
    entry->is_made = ret == 0;
    return app_tell(app, ret, "make %s/%s", entry->dir->name, entry->name);
}

static int sync_entry(struct app *app, const struct entry *entry)
{
    struct inode *inode = inode_of(app, entry);
    struct fd *fd = inode ? fd_new(inode, O_RDONLY, app->call.pid) : NULL;
    const unsigned mount = app->client->mount;

    if (!fd)
        return -ENOTCONN;
    fd->is_dir = entry->is_dir;
    const int ret = entry->is_dir
                        ? app_run(app, FOP_OPENDIR, &(struct opendir_args){ inode, fd, NULL })
                              ?: app_run(app, FOP_FSYNCDIR, &(struct fsyncdir_args){ .fd = fd })
                        : app_run(app, FOP_OPEN, &(struct open_args){ .inode = inode, .fd = fd })
                              ?: app_run(app, FOP_FSYNC, &(struct fsync_args){ .fd = fd });
    app_release(app, fd, mount);
    return app_tell(app, ret, "fsync %s", entry->name);
}

/* Returns what is wrong with the entry. An outage hides that. */
static const char *inspect(struct app *app, const struct entry *entry)
{
    const struct lookup_args args = { .parent = inode_of(app, entry->dir), .name = entry->name };
    union fop_reply reply;
    gfid_t data = { 0 };
    int ret = app_tell(app, app_call(app, FOP_LOOKUP, &args, &reply), "inspect %s", entry->name);
    const struct iatt stat = reply.lookup.stat;

    fop_reply_fini(FOP_LOOKUP, &reply);
    if (ret < 0)
        return outcome_of(ret) == OUTCOME_OPEN ? NULL : "is missing";
    if (!gfid_equal(&stat.gfid, &entry->gfid))
        return "is another file";
    if ((stat.mode & 07777) != 0750 || stat.uid != 7)
        return "has wrong attributes";
    struct inode *inode = inode_of(app, entry);
    if (entry->is_dir || !inode)
        return NULL;
    ret = app_call(app, FOP_READV,
                   &(struct readv_args){ .fd = fd_anonymous(inode), .size = sizeof(data) }, &reply);
    payload_copy_out(&reply.readv.payload, &data);
    fop_reply_fini(FOP_READV, &reply);
    if (outcome_of(ret) != OUTCOME_OPEN && !gfid_equal(&data, &entry->gfid))
        return "has wrong data";
    return stat.mtime.sec == MTIME ? NULL : "has a wrong mtime";
}

static void compete(void *arg)
{
    struct tree *tree = arg;

    make(&tree->other, &tree->rival, tree->rival.name);
    tree->has_rival_running = false;
}

/* The last entry is a file in the first one, and the rival wants its name. */
static int copy(struct tree *tree, void (*disturb)(void))
{
    const unsigned rival_at = 1 + chance(2 * ENTRIES), mount = tree->copier.client->mount;
    struct entry *entries = tree->entries;
    int ret = 0;

    for (unsigned i = 0; i < ENTRIES && ret == 0 && tree->copier.client->mount == mount; i++) {
        const struct entry *near = i == 0 ? &top : &entries[i == ENTRIES - 1 ? 0 : chance(i)];
        entries[i].dir = near->is_dir ? near : near->dir;
        entries[i].is_dir = i == 0 || (i < ENTRIES - 1 && chance(4) == 0);
        snprintf(entries[i].name, sizeof(entries[i].name), "t%u-%u", tree_count, i);
        if (i == rival_at) {
            tree->rival.dir = entries;
            snprintf(tree->rival.name, sizeof(tree->rival.name), "t%u-%u", tree_count, ENTRIES - 1);
            tree->has_rival_running = true;
            run_later(chance(2 * NS_PER_MS), compete, tree);
        }
        const bool is_renamed = !entries[i].is_dir && i < ENTRIES - 1 && chance(3) == 0;
        ret = make(&tree->copier, &entries[i], is_renamed ? "temporary" : entries[i].name);
        if (chance(8) == 0)
            disturb();
        env_sleep(chance(chance(6) ? NS_PER_MS : 20 * NS_PER_MS));
    }
    return ret;
}

void trees_copy(void (*disturb)(void))
{
    assert(tree_count < TREES_MAX);
    struct tree *tree = &trees[tree_count++];
    const unsigned client = chance(2), mount = clients[client].mount;
    const struct entry *seen = tree->entries + ENTRIES;
    const char *flaw = NULL;

    tree->copier = app_new(&clients[client]);
    tree->other = app_new(&clients[!client]);
    tree->copier.call.may_defer = true;
    const int ret = copy(tree, disturb);
    for (const bool looks = chance(2); looks && !flaw && seen > tree->entries;)
        flaw = (--seen)->is_made ? inspect(&tree->other, seen) : NULL;
    while (tree->has_rival_running)
        sleep_ms(100);
    tree->is_complete = tree->entries[0].is_made && (ret == 0 || ret == -EEXIST) &&
                        sync_entry(&tree->copier, tree->entries) == 0 &&
                        clients[client].mount == mount;
    if (tree->is_complete && flaw && !history_has_power_loss())
        wrong("a deferred change is hidden: %s %s", seen->name, flaw);
    if (!tree->is_complete || chance(2) || sync_entry(&tree->copier, &top) < 0)
        return;
    for (struct entry *entry = tree->entries; entry < tree->entries + ENTRIES; entry++)
        entry->is_synced = entry->is_made && entry->dir->is_synced && !tree->rival.is_made &&
                           sync_entry(&tree->copier, entry) == 0 && clients[client].mount == mount;
}

static bool defers(void)
{
    struct app app = app_new(&clients[0]);
    struct entry *dir = &trials[trial_count], file = { .dir = dir, .name = "file" };

    *dir = (struct entry){ .dir = &top, .is_dir = true };
    snprintf(dir->name, sizeof(dir->name), "try%u", trial_count++);
    app.call.may_defer = true;
    must(make(&app, dir, dir->name), "make a directory");
    const uint64_t begun_ns = env_now_ns();
    must(make(&app, &file, "temporary"), "make a file");
    return env_now_ns() < begun_ns + 20 * NS_PER_US; /* less than any round trip */
}

void trees_set_option(const char *value)
{
    json_auto_t *reply = pool_command(
        json_pack("{s:s, s:[[s, s]]}", "command", "volume-set", "pairs", DELEGATION_OPTION, value));

    must((int)command_number(reply, "ret", -1), "set the delegation option");
}

void trees_prepare(void)
{
    struct app app = app_new(&clients[0]);

    trees_set_option("on");
    sleep_ms(100);
    root = (struct entry){ .gfid = gfid_root, .is_dir = true };
    must(make(&app, &top, top.name) ?: sync_entry(&app, &root), "make a directory");
    top.is_synced = true;
    for (; !defers(); sleep_ms(200))
        if (trial_count == TRIALS_MAX) /* a snapshot may be in the way */
            wrong("a file in a new directory waits for the bricks");
}

static void verify_entry(struct app *app, const struct entry *entry, bool is_stored)
{
    const bool must_exist = entry->is_synced ||
                            (entry->is_made && is_stored && !history_has_power_loss());
    const char *flaw = must_exist ? inspect(app, entry) : NULL;

    if (flaw)
        wrong("a deferred change is lost: %s %s", entry->name, flaw);
}

void trees_verify(void)
{
    struct app app = app_new(&clients[0]);

    must_succeed = true;
    for (const struct tree *tree = trees; tree < trees + tree_count; tree++) {
        verify_entry(&app, &tree->rival, true);
        for (unsigned i = 0; i < ENTRIES; i++)
            verify_entry(&app, &tree->entries[i], tree->is_complete);
    }
    /* A set that has missed a directory's new owner gets it from the next lookup. */
    for (unsigned i = 0; i < trial_count; i++)
        inspect(&app, &trials[i]);
    must_succeed = false;
}
