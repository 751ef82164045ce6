/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "changed_names_steps.h"

#include <limits.h>

#include "../compare.h"
#include "fop/fop_codec.h"

enum {
    FOLDERS_MAX = 4,
    LINKS_PER_FILE = 50,
};

bool is_dispersed;
request_fn *folder_hook;

static struct folder folders[FOLDERS_MAX], root = { .gfid = { .bytes[15] = 1 } };
static unsigned folder_count;

bool request_is_in(const struct folder *folder, enum fop op, const void *args)
{
    const struct lookup_args *lookup = args;
    const struct inode *inode = op == FOP_LOOKUP && lookup->parent ? lookup->parent
                                                                   : fop_subject(op, args);

    return inode && gfid_equal(&inode->gfid, &folder->gfid);
}

static int request_count(struct xlator *xl, struct call *call, enum fop op, const void *args,
                         void *reply)
{
    for (struct folder *folder = folders; folder < folders + folder_count; folder++) {
        if (call->pid != PID_SELF_HEAL || !request_is_in(folder, op, args))
            continue;
        folder->requests++;
        folder->lookups += op == FOP_LOOKUP && ((const struct lookup_args *)args)->parent;
        folder->listings += op == FOP_READDIR || op == FOP_READDIRP;
    }
    return (folder_hook ?: request_serve)(xl, call, op, args, reply);
}

/* --- changes ---------------------------------------------------------------------------------- */

static struct inode *inode_of(const struct app *app, const gfid_t *gfid, uint32_t type)
{
    struct inode *inode = inode_get(program_graph(&app->client->program)->inodes, gfid);

    inode->type = type;
    return inode; /* it stays referenced, as in the kernel */
}

static int expect_name(struct folder *folder, const char *name, bool exists, int ret)
{
    bool *expected = map_put(&folder->names, name, strlen(name));

    *expected = exists;
    if (ret < 0)
        map_remove(&folder->names, expected);
    return ret;
}

static int make(struct app *app, struct folder *folder, const char *name, bool is_dir, gfid_t *gfid)
{
    struct inode *parent = inode_of(app, &folder->gfid, S_IFDIR);
    struct dict *xdata = dict_new(); /* a brick may still use it when the client has died */
    const struct mkdir_args dir = { .parent = parent, .name = name, .mode = 0755, .xdata = xdata };
    const struct mknod_args file = {
        .parent = parent, .name = name, .mode = S_IFREG | 0644, .xdata = xdata
    };

    gfid_generate(gfid);
    must(dict_set_gfid(xdata, "gfid-req", gfid), "request a gfid");
    return is_dir ? app_run(app, FOP_MKDIR, &dir) : app_run(app, FOP_MKNOD, &file);
}

int folder_try_add(struct app *app, struct folder *folder, const char *name, bool is_dir)
{
    gfid_t gfid;

    return expect_name(folder, name, true, make(app, folder, name, is_dir, &gfid));
}

int folder_try_remove(struct app *app, struct folder *folder, const char *name, bool is_dir)
{
    struct inode *parent = inode_of(app, &folder->gfid, S_IFDIR);
    const struct rmdir_args dir = { .parent = parent, .name = name };
    const struct unlink_args file = { .parent = parent, .name = name };

    return expect_name(folder, name, false,
                       is_dir ? app_run(app, FOP_RMDIR, &dir) : app_run(app, FOP_UNLINK, &file));
}

void folder_add(struct folder *folder, const char *name)
{
    must(folder_try_add(&second, folder, name, false), "create a file");
}

void folder_remove(struct folder *folder, const char *name)
{
    must(folder_try_remove(&second, folder, name, false), "remove a file");
}

void folder_link(struct folder *folder, const char *name)
{
    static unsigned links;
    static gfid_t linked;
    char original[32];

    snprintf(original, sizeof(original), "linked-%u", links);
    if (links++ % LINKS_PER_FILE == 0)
        must(make(&second, &root, original, false, &linked), "create a file");
    const struct link_args in = { .inode = inode_of(&second, &linked, S_IFREG),
                                  .newparent = inode_of(&second, &folder->gfid, S_IFDIR),
                                  .newname = name };

    must(expect_name(folder, name, true, app_run(&second, FOP_LINK, &in)), "link");
}

void folder_move(struct folder *from, const char *old_name, struct folder *to, const char *name)
{
    const struct rename_args in = { .oldparent = inode_of(&second, &from->gfid, S_IFDIR),
                                    .oldname = old_name,
                                    .newparent = inode_of(&second, &to->gfid, S_IFDIR),
                                    .newname = name };

    must(app_run(&second, FOP_RENAME, &in), "rename");
    expect_name(from, old_name, false, 0);
    expect_name(to, name, true, 0);
}

/* --- directories ------------------------------------------------------------------------------ */

void folders_begin(void)
{
    is_dispersed = world_seed % 2 == 0;
    begin_without_heal(is_dispersed ? (struct shape){ 1, 6, 0, 2 } : replica_3);
    request_hook = request_count;
}

static struct folder *folder_new(const char *name)
{
    assert(folder_count < FOLDERS_MAX);
    struct folder *folder = &folders[folder_count++];

    snprintf(folder->path, sizeof(folder->path), "/%s", name);
    folder->names = map_of(sizeof(uint64_t));
    return folder;
}

struct folder *folder_make(const char *name, unsigned links)
{
    struct folder *folder = folder_new(name);
    char link[32];

    must(make(&second, &root, name, true, &folder->gfid), "make a directory");
    for (unsigned i = 0; i < links; i++) {
        snprintf(link, sizeof(link), "old-%u", i);
        folder_link(folder, link);
    }
    return folder;
}

struct folder *folder_watch(const char *name, const char *gfid)
{
    struct folder *folder = folder_new(name);

    must(gfid_parse(gfid, &folder->gfid), "parse a gfid");
    return folder;
}

const char *folder_disk_path(const struct folder *folder, unsigned brick, const char *name)
{
    static char path[PATH_MAX];

    snprintf(path, sizeof(path), "%s%s/%s", disk_path(admin_server(brick)), folder->path, name);
    return path;
}

/* --- outages and heals ------------------------------------------------------------------------ */

void folders_rest(void)
{
    sleep_ms(4000);
}

void outage_begin(void)
{
    folders_rest();
    for (struct folder *folder = folders; folder < folders + folder_count; folder++)
        folder->requests = folder->lookups = folder->listings = 0;
    crash_brick(SINK);
}

void folders_heal_unchecked(void)
{
    folders_rest();
    for (unsigned brick = 0; brick < pool_volume()->brick_count; brick++)
        server_boot(admin_server(brick));
    sleep_ms(5000);
    server_boot(HEALER);
    run_settle();
}

void folders_heal(void)
{
    const bool *exists;

    folders_heal_unchecked();
    replicas_compare();
    for (const struct folder *folder = folders; folder < folders + folder_count; folder++) {
        map_each(&folder->names, exists) {
            const char *name = map_key(&folder->names, exists);
            if ((access(folder_disk_path(folder, SINK, name), F_OK) == 0) != *exists)
                wrong("%s/%s is %s", folder->path, name, *exists ? "lost" : "back");
        }
    }
}

void expect_partial_heal(const struct folder *folder)
{
    if (folder->listings || !folder->requests)
        wrong("the heal of %s takes %u listings and %u requests", folder->path, folder->listings,
              folder->requests);
}

void expect_full_heal(const struct folder *folder)
{
    if (!folder->listings)
        wrong("the heal of %s trusts a record that may be incomplete", folder->path);
}

unsigned heals_counted(const char *reason)
{
    json_auto_t *request = json_pack("{s:s, s:s}", "command", "ask", "what", "heal-progress");
    json_auto_t *reply = NULL;
    json_int_t sum = 0;
    const char *id;
    json_t *brick;

    must(program_ask(servers_healer(), request, &reply), "ask the heal daemon");
    json_object_foreach(json_object_get(reply, "bricks"), id, brick)
    {
        const json_t *counts = json_object_get(json_object_get(brick, "scopes"), "names");
        sum += json_integer_value(reason ? json_object_get(json_object_get(counts, "full"), reason)
                                         : json_object_get(counts, "partial"));
    }
    return (unsigned)sum;
}
