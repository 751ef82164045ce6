/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "quota.h"

#include <dirent.h>
#include <endian.h>
#include <sys/xattr.h>

#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "fop/trash.h"
#include "mgmt/config/records/quota.h"
#include "rpc/command.h"
#include "servers.h"

enum {
    PATH_BYTES = 512,
    INODES_MAX = 1024,
    PATIENCE_S = 60,
    LIMITED_GID = 4000,
    GROUP_LIMIT_MAX = 6,
};

static const char *const paths[] = { "/", "/p", "/q", "/p/p", "/p/q", "/q/p" };

static json_t *quota_run(const char *verb, const char *path, json_int_t limit)
{
    json_t *reply = pool_command(json_pack("{s:s, s:s, s:[s*], s:I}", "command", "volume-quota",
                                           "verb", verb, "paths", path, "limit", limit));

    tell("ADMIN: quota %s %s %lld: %s", verb, path ?: "", limit,
         command_text(reply, "message", "success"));
    return reply;
}

/* id: negative for all. */
static json_t *owner_run(const char *verb, enum quota_owner_type type, json_int_t id,
                         json_int_t limit)
{
    json_t *reply = pool_command(json_pack("{s:s, s:s, s:s, s:o, s:I}", "command", "volume-quota",
                                           "verb", verb, "owner-type", quota_owner_names[type],
                                           "ids", id < 0 ? json_array() : json_pack("[I]", id),
                                           "limit", limit));

    tell("ADMIN: quota %s %s %lld %lld: %s", verb, quota_owner_names[type], id, limit,
         command_text(reply, "message", "success"));
    return reply;
}

/* Only limits on objects are tight: block counts depend on the real disk, and must not steer. */
void quota_operate(struct app *app)
{
    const char *path = paths[chance(ARRAY_SIZE(paths))];

    (void)app;
    if (!quota_is_on(pool_volume())) {
        json_decref(quota_run("enable", NULL, 0));
        path = "/";
    }
    json_decref(quota_run("limit-usage", path, (json_int_t)1 << 40));
    if (strcmp(path, "/") != 0 && chance(2))
        json_decref(quota_run("limit-objects", path, 1 + chance(4)));
    if (chance(2))
        json_decref(owner_run(chance(4) ? "limit-usage" : "remove", QUOTA_USER, QUOTA_ANY_ID,
                              (json_int_t)1 << 40));
}

/* --- du, straight from the disks -------------------------------------------------------------- */

struct tally {
    bool is_for_owners;
    int64_t bytes, files, dirs;
    ino_t seen[INODES_MAX];
    const struct quota_owner *owner; /* NULL: everybody */
};

static bool is_tallied(const struct stat *st, const struct tally *tally)
{
    return !tally->owner ||
           tally->owner->id == (tally->owner->type == QUOTA_USER ? st->st_uid : st->st_gid);
}

static void file_tally(const char *path, const struct stat *st, struct tally *tally)
{
    const int64_t sectors = MIN(st->st_blocks, (st->st_size + 511) / 512);
    uint64_t words[4];

    if (!is_tallied(st, tally) ||
        (st->st_mode == LINKTO_MODE && lgetxattr(path, LINKTO_XATTR, NULL, 0) > 0))
        return;
    for (int64_t i = 0; i < tally->files; i++)
        if (tally->seen[i] == st->st_ino)
            return;
    assert(tally->files < INODES_MAX);
    tally->seen[tally->files++] = st->st_ino;
    if (lgetxattr(path, "trusted.glusterfs.shard.file-size", words, sizeof(words)) > 0)
        tally->bytes += 512 * MAX((int64_t)be64toh(words[2]), 0);
    else if (lgetxattr(path, "trusted.ec.size", words, sizeof(words)) > 0)
        tally->bytes += 512 * MIN(sectors * (pool_volume()->disperse - pool_volume()->redundancy),
                                  ((int64_t)be64toh(words[0]) + 511) / 512);
    else
        tally->bytes += 512 * sectors;
}

/* The trash and its records count for a directory, but for no owner. */
static bool is_uncounted(const char *name, const struct tally *tally)
{
    if (strcmp(name, TRASH_DIR_DEFAULT) == 0)
        return tally->is_for_owners;
    return name[0] == '.' && !strchr(name, '~');
}

static void tree_tally(const char *path, struct tally *tally)
{
    DIR *dir = opendir(path);
    char below[PATH_BYTES];
    struct stat st;

    tally->dirs += dir && lstat(path, &st) == 0 && is_tallied(&st, tally);
    for (const struct dirent *entry; dir && (entry = readdir(dir)) != NULL;) {
        if (is_uncounted(entry->d_name, tally))
            continue;
        snprintf(below, sizeof(below), "%.250s/%.250s", path, entry->d_name);
        must(lstat(below, &st), "stat a file of a brick");
        if (S_ISDIR(st.st_mode))
            tree_tally(below, tally);
        else
            file_tally(below, &st, tally);
    }
    if (dir)
        closedir(dir);
}

static bool row_is_right(const json_t *row, const struct quota_owner *owner, bool must_be)
{
    const struct volume *volume = pool_volume();
    const unsigned size = volume_set_size(volume);
    int64_t least = 0, bytes = 0, files = 0, dirs = 0; /* holes may differ between replicas */
    char path[PATH_BYTES];

    for (unsigned first = 0; first < volume->brick_count; first += size) {
        int64_t set_least = INT64_MAX, set_bytes = 0, set_files = 0;
        for (unsigned i = first; i < first + size; i++) {
            static struct tally tally;
            tally = (struct tally){ .owner = owner,
                                    .is_for_owners = !json_object_get(row, "path") };
            snprintf(path, sizeof(path), "%s%s", volume->bricks[i].path,
                     command_text(row, "path", ""));
            tree_tally(path, &tally);
            set_bytes = MAX(set_bytes, tally.bytes);
            if (!volume->arbiter || i + 1 < first + size)
                set_least = MIN(set_least, tally.bytes);
            set_files = MAX(set_files, tally.files);
            dirs = MAX(dirs, tally.dirs);
        }
        least += set_least;
        bytes += set_bytes;
        files += set_files;
    }
    bool is_right = command_number(row, "used", -1) >= least &&
                    command_number(row, "used", -1) <= bytes &&
                    command_number(row, "files", -1) == files &&
                    command_number(row, "dirs", -1) == dirs;
    if (!is_right && must_be)
        wrong("quota is wrong: du finds %lld bytes, %lld files and %lld directories, not %s",
              (long long)bytes, (long long)files, (long long)dirs, json_dumps(row, 0));
    return is_right;
}

/* A brick notices within 5 s that a lookup has repaired a handle. */
static bool usage_is_right(bool must_be)
{
    json_auto_t *reply = quota_run("list", NULL, 0);
    const json_t *rows = json_object_get(reply, "limits");
    bool is_right = true;

    if (!rows)
        wrong("unavailable: quota list fails");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (command_truth(row, "provisional") && must_be)
            wrong("unavailable: the recount of %s does not end", command_text(row, "path", ""));
        is_right &= !command_truth(row, "provisional") && row_is_right(row, NULL, must_be);
    }
    return is_right;
}

/* Each row is right, and together they have all the files that are below the root. */
static bool owners_are_right(enum quota_owner_type type, bool must_be)
{
    json_auto_t *reply = owner_run("list", type, -1, 0);
    const json_t *rows = json_object_get(reply, "owners");
    int64_t files = 0, dirs = 0, bytes = 0;
    bool is_right = rows && !command_truth(reply, "provisional");

    if (!is_right && must_be)
        wrong("unavailable: the usage by %s stays unknown", quota_owner_names[type]);
    for (size_t i = 0; is_right && i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        const struct quota_owner owner = { type,
                                           (uint32_t)command_number(row, "id", QUOTA_ANY_ID) };
        if (owner.id == QUOTA_ANY_ID)
            continue;
        is_right = row_is_right(row, &owner, must_be);
        bytes += command_number(row, "used", 0);
        files += command_number(row, "files", 0);
        dirs += command_number(row, "dirs", 0);
    }
    json_auto_t *sum = json_pack("{s:I, s:I, s:I}", "used", (json_int_t)bytes, "files",
                                 (json_int_t)files, "dirs", (json_int_t)dirs);
    return is_right && row_is_right(sum, NULL, must_be);
}

static bool all_is_right(bool must_be)
{
    return usage_is_right(must_be) && owners_are_right(QUOTA_USER, must_be) &&
           owners_are_right(QUOTA_GROUP, must_be);
}

static void usage_await(void)
{
    const uint64_t until_ns = env_now_ns() + PATIENCE_S * NS_PER_S;

    while (!all_is_right(env_now_ns() > until_ns))
        sleep_ms(6000);
}

/* --- a group's limit -------------------------------------------------------------------------- */

struct group_file {
    char name[32];
    gfid_t gfid;
};

/* NULL: the client is down. */
static struct inode *inode_of(const struct app *app, const gfid_t *gfid, uint32_t type)
{
    struct graph *graph = program_graph(&app->client->program);
    struct inode *inode = graph ? inode_get(graph->inodes, gfid) : NULL;

    if (inode)
        inode->type = type;
    return inode;
}

static int group_file_make(struct client_host *client, struct group_file *file)
{
    struct app app = app_new(client);
    AUTO(dict) xdata = gfid_request();
    const struct mknod_args args = { .parent = inode_of(&app, &gfid_root, S_IFDIR),
                                     .name = file->name,
                                     .mode = S_IFREG | 0600,
                                     .xdata = xdata };

    app.call.gid = LIMITED_GID;
    must(dict_get_gfid(xdata, "gfid-req", &file->gfid), "read a gfid");
    const int ret = app_run(&app, FOP_MKNOD, &args);
    tell("mknod %s: %d", file->name, ret);
    return ret;
}

static int group_file_give(struct app *app, const struct group_file *file, uint32_t uid)
{
    struct fd *fd = fd_anonymous(inode_of(app, &file->gfid, S_IFREG));
    const struct fsetattr_args args = { .fd = fd, .stat.uid = uid, .valid = VALID_UID };
    const int ret = app_run(app, FOP_FSETATTR, &args);

    app_release(app, fd, app->client->mount);
    return app_tell(app, ret, "chown %s", file->name);
}

/* The clients take turns, each while the others still have their grants. */
static void group_limit_check(struct app *app)
{
    const unsigned limit = 1 + chance(GROUP_LIMIT_MAX);
    json_auto_t *reply = owner_run("limit-objects", QUOTA_GROUP, LIMITED_GID, limit);
    struct group_file files[GROUP_LIMIT_MAX + CLIENTS];

    if (command_number(reply, "ret", -1) < 0)
        wrong("unavailable: a group cannot get a limit");
    for (unsigned i = 0; i < limit + client_count; i++) {
        struct client_host *client = &clients[i % client_count];
        snprintf(files[i].name, sizeof(files[i].name), "of-group-%u", i);
        const int ret = group_file_make(program_graph(&client->program) ? client : app->client,
                                        &files[i]);
        if (ret != (i < limit ? 0 : -EDQUOT))
            wrong("quota is wrong: file %u of a group with a limit of %u gets %d", i + 1, limit,
                  ret);
    }
    for (unsigned i = 0; i < limit; i++)
        if (group_file_give(app, &files[i], 1 + chance(3)) < 0)
            wrong("quota is wrong: a file of a full group cannot get another user");
    usage_await();
    for (unsigned i = 0; i < limit; i++) {
        const struct unlink_args args = { .parent = inode_of(app, &gfid_root, S_IFDIR),
                                          .name = files[i].name };
        if (app_tell(app, app_run(app, FOP_UNLINK, &args), "unlink %s", args.name) < 0)
            wrong("quota is wrong: a group at its limit cannot delete");
    }
}

void quota_check(struct app *app)
{
    if (!quota_is_on(pool_volume()))
        quota_operate(app);
    usage_await();
    json_auto_t *reply = quota_run("verify", NULL, 0);
    const json_t *rows = json_object_get(reply, "verified");
    if (!rows)
        wrong("unavailable: quota verify fails");
    for (size_t i = 0; i < json_array_size(rows); i++)
        if (command_number(json_array_get(rows, i), "bytes-corrected", 1) ||
            command_number(json_array_get(rows, i), "objects-corrected", 1))
            wrong("quota is wrong: a recount corrects %s", json_dumps(json_array_get(rows, i), 0));
    if (command_number(reply, "owners-corrected", 1))
        wrong("quota is wrong: a recount corrects users or groups");
    group_limit_check(app);
}
