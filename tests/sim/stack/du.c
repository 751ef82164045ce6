/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "du.h"

#include "admin.h"
#include "core/map.h"
#include "fop/du.h"
#include "fop/trash.h"
#include "names.h"
#include "rpc/json_fields.h"
#include "servers.h"
#include "trash.h"

#define FIXED_NAME JUNK_PREFIX "-du"

enum {
    ROWS = 1000,
    SECTOR_BYTES = 512,
    YEAR_S = 365 * 24 * 3600,
    MEMORY = 16 << 10,
    FIXED_FILES = 4,
    FILE_BYTES = 4096, /* a directory's size too */
    SETTLE_MS = 3000,
    WATCH_MS = 300,
};

static json_t *du_run(const char *path, json_int_t memory)
{
    json_t *reply = pool_command(json_pack("{s:s, s:s, s:i, s:I}", "command", "volume-du", "path",
                                           path, "count", ROWS, "memory", memory));

    tell("ADMIN: du %s: %s", path, command_text(reply, "message", "success"));
    return reply;
}

/* The mount keeps it, as the kernel would. */
static struct inode *inode_of(struct app *app, const gfid_t *gfid, uint32_t type)
{
    struct inode *inode = inode_get(program_graph(&app->client->program)->inodes, gfid);

    inode->type = type;
    return inode;
}

/* --- under faults ----------------------------------------------------------------------------- */

static bool has_fixed, is_watching;

static void file_make(struct app *app, struct inode *dir, unsigned number)
{
    static char data[FILE_BYTES] = "du";
    const char name[] = { (char)('a' + number), '\0' };
    AUTO(dict) xdata = gfid_request();
    struct fd *fd = fd_new(NULL, O_WRONLY, app->call.pid);
    const struct create_args create = { .parent = dir,
                                        .name = name,
                                        .fd = fd,
                                        .flags = O_WRONLY | O_CREAT | O_EXCL,
                                        .mode = S_IFREG | 0644,
                                        .xdata = xdata };
    struct writev_args write = { .fd = fd };
    gfid_t gfid;

    payload_add_borrowed(&write.payload, data, sizeof(data));
    must(app_run(app, FOP_CREATE, &create), "create a file");
    must(app_run(app, FOP_WRITEV, &write), "write a file");
    must(app_run(app, FOP_FSYNC, &(struct fsync_args){ .fd = fd }), "sync a file");
    must(dict_get_gfid(xdata, "gfid-req", &gfid), "read a gfid");
    const struct setattr_args aged = { .inode = inode_of(app, &gfid, S_IFREG),
                                       .stat.mtime.sec = 1000,
                                       .valid = VALID_MTIME };
    if (number % 2)
        must(app_run(app, FOP_SETATTR, &aged), "set a file's time");
    app_release(app, fd, app->client->mount);
}

static void fixed_check(void)
{
    json_auto_t *reply = du_run("/" FIXED_NAME, DU_MEMORY_MAX);
    const bool is_certain = command_number(reply, "ret", -1) < 0
                                ? field_is(reply, "message", "The volume has no such directory")
                                : field_count(reply, "warnings") == 0;

    if (is_certain && (field_number(reply, "files") != FIXED_FILES ||
                       field_number(reply, "bytes") != (FIXED_FILES + 1) * FILE_BYTES ||
                       field_number(reply, "unchanged-bytes") != FIXED_FILES / 2 * FILE_BYTES))
        wrong("du is wrong without a warning: %s", json_dumps(reply, 0));
}

static void watcher_main(void *unused)
{
    (void)unused;
    for (; has_fixed; sleep_ms(WATCH_MS))
        fixed_check();
    is_watching = false;
}

void du_prepare(struct app *app)
{
    AUTO(dict) xdata = gfid_request();
    const struct mkdir_args args = {
        .parent = app_inode(app, ROOT), .name = FIXED_NAME, .mode = 0755, .xdata = xdata
    };
    gfid_t gfid;

    must(app_run(app, FOP_MKDIR, &args), "make a directory");
    must(dict_get_gfid(xdata, "gfid-req", &gfid), "read a gfid");
    for (unsigned i = 0; i < FIXED_FILES; i++)
        file_make(app, inode_of(app, &gfid, S_IFDIR), i);
    sleep_ms(SETTLE_MS);
    for (unsigned i = 0; i < pool_volume()->brick_count; i++)
        sim_disk_sync(admin_server(i));
    has_fixed = is_watching = true;
    must(fiber_start("du", watcher_main, NULL), "start a fiber");
}

void du_operate(struct app *app)
{
    json_auto_t *reply = du_run(chance(2) ? "/" : "/p", DU_MEMORY_MIN);
    long long larger = field_number(reply, "bytes");

    (void)app;
    for_each_in(row, reply, "directories") {
        if (field_number(row, "bytes") > larger ||
            field_number(row, "unchanged-bytes") > field_number(row, "bytes") ||
            field_number(row, "files") > field_number(reply, "files"))
            wrong("du is wrong: its figures disagree: %s", json_dumps(reply, 0));
        larger = field_number(row, "bytes");
    }
}

/* --- du through a mount ----------------------------------------------------------------------- */

static json_t *names_of(struct app *app, struct inode *dir)
{
    struct fd *fd = fd_new(dir, O_RDONLY | O_DIRECTORY, app->call.pid);
    struct readdirp_args args = { .fd = fd, .size = 4096 };
    json_t *names = json_object();

    fd->is_dir = true;
    must(app_run(app, FOP_OPENDIR, &(struct opendir_args){ .inode = dir, .fd = fd }), "opendir");
    for (bool has_more = true; has_more;) {
        union fop_reply reply;
        must(app_call(app, FOP_READDIRP, &args, &reply), "list a directory");
        has_more = reply.readdirp.entries.first;
        for (const struct dirent_entry *at = reply.readdirp.entries.first; at; at = at->next) {
            json_object_set_new(names, at->name, json_true());
            args.offset = at->off;
        }
        fop_reply_fini(FOP_READDIRP, &reply);
    }
    app_release(app, fd, app->client->mount);
    json_object_del(names, ".");
    json_object_del(names, "..");
    if (gfid_is_root(&dir->gfid))
        json_object_set_new(names, TRASH_DIR_DEFAULT, json_true()); /* listings hide it */
    return names;
}

/* Adds the tree's inodes to `above`, and its row to `rows`. */
static void tree_read(struct app *app, const gfid_t *gfid, const char *path, struct map *above,
                      json_t *rows)
{
    struct inode *dir = inode_of(app, gfid, S_IFDIR);
    json_auto_t *names = names_of(app, dir), *row = json_object();
    struct map inodes = map_of(sizeof(struct iatt));
    const struct iatt *stat;

    *(struct iatt *)map_put(&inodes, gfid, sizeof(*gfid)) = (struct iatt){
        .gfid = *gfid, .mode = S_IFDIR, .size = 4096, .blocks = 8
    };
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at)) {
        const struct lookup_args args = { .parent = dir, .name = json_object_iter_key(at) };
        json_auto_t *below = json_sprintf("%s/%s", path, args.name);
        union fop_reply reply;
        const int ret = app_call(app, FOP_LOOKUP, &args, &reply);
        const struct iatt found = reply.lookup.stat;
        fop_reply_fini(FOP_LOOKUP, &reply);
        if (ret == -ENOENT)
            continue;
        must(ret, "look a name up");
        if (S_ISDIR(found.mode))
            tree_read(app, &found.gfid, json_string_value(below), &inodes, rows);
        else
            *(struct iatt *)map_put(&inodes, &found.gfid, sizeof(found.gfid)) = found;
    }
    map_each(&inodes, stat) {
        const long long bytes = (long long)stat->blocks * SECTOR_BYTES;
        const bool is_file = !S_ISDIR(stat->mode);
        field_add(row, "bytes", bytes);
        field_add(row, "files", is_file);
        field_add(row, "unchanged-bytes",
                  is_file && stat->mtime.sec < env_wallclock().tv_sec - YEAR_S ? bytes : 0);
        *(struct iatt *)map_put(above, &stat->gfid, sizeof(stat->gfid)) = *stat;
    }
    json_object_set(rows, *path ? path : "/", row);
    map_clear(&inodes, NULL);
}

static json_t *mount_rows(struct app *app)
{
    struct map inodes = map_of(sizeof(struct iatt));
    json_t *rows = json_object();

    tree_read(app, &gfid_root, "", &inodes, rows);
    map_clear(&inodes, NULL);
    return rows;
}

static void row_check(const json_t *row, json_t *expected)
{
    const char *path = field_text(row, "path");
    const json_t *found = json_object_get(expected, path);
    /* Holes may differ between the bricks of a set, and a mount shows any one's. */
    const bool has_one_size = volume_set_size(pool_volume()) == 1;

    if (!found || field_number(row, "files") != field_number(found, "files") ||
        (has_one_size &&
         (field_number(row, "bytes") != field_number(found, "bytes") ||
          field_number(row, "unchanged-bytes") != field_number(found, "unchanged-bytes"))))
        wrong("du is wrong: it has %s, and a mount finds %s", json_dumps(row, 0),
              found ? json_dumps(found, 0) : "nothing");
    json_object_del(expected, path);
}

void du_check(struct app *app)
{
    json_auto_t *expected = mount_rows(app), *reply = du_run("/", MEMORY);

    if (command_number(reply, "ret", -1) < 0)
        wrong("unavailable: du fails: %s", field_text(reply, "message"));
    for (has_fixed = false; is_watching;)
        sleep_ms(WATCH_MS);
    row_check(reply, expected);
    for_each_in(row, reply, "directories")
        row_check(row, expected);
    if (json_object_size(expected) > 0 && field_count(reply, "directories") < ROWS)
        wrong("du is wrong: it lacks %s", json_dumps(expected, 0));
}
