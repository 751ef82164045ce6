/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Turns a removal into a move to the trash. It runs as the caller, so the bricks check the same
 * permissions as for the removal itself.
 *
 *     the last name of a file       is renamed
 *     a file that a rename replaces is linked first
 *     a directory, or another name  is removed, and leaves a record
 */
#include <fnmatch.h>

#include "core/env.h"
#include "fop/path_restore.h"
#include "fop/path_xattrs.h"
#include "fop/rename_flags.h"
#include "fop/xattr_rules.h"
#include "graph/fanout.h"
#include "xlators/features/trash/trash.h"

enum {
    TRIES_MAX = 16,
    ROOM_TRIES_MAX = 8,
    BYPASS_REPORT_S = 60,
    NOT_KEPT = 1, /* a result: the operation is to run as it came */
    START_OVER,   /* a result: nothing has changed */
};

struct removal {
    struct trash *trash;
    struct trash_io io;
    struct call *call;
    enum fop op;
    const union fop_args *args;
    union fop_reply *reply;
    struct inode *parent;
    const char *name, *path; /* the path is the parent's */
    struct iatt stat;
    struct iatt_time series_began;
    struct trash_place place;
    unsigned room_tries;
};

static int forward(const struct removal *removal)
{
    const int ret = trash_forward(removal->io.xl, removal->call, removal->op, removal->args,
                                  removal->reply);

    return MIN(ret, 0);
}

/* --- a directory's mtime from before `rm -r` began to empty it -------------------------------- */

static struct iatt_time time_now(void)
{
    const struct timespec now = env_wallclock();

    return (struct iatt_time){ now.tv_sec, (uint32_t)now.tv_nsec };
}

static struct iatt_time mtime_before(const struct removal *removal, const struct iatt *dir)
{
    AUTO(inode) inode = trash_inode(&removal->io, &dir->gfid);
    const struct trash_node *node = inode ? slot_get(&inode->slots, removal->io.xl) : NULL;
    HOLD(&removal->trash->mutex);

    if (!node || !node->own_until.sec)
        return dir->mtime;
    const bool is_own = iatt_time_compare(dir->mtime, node->own_reported) == 0 ||
                        (iatt_time_compare(dir->mtime, node->own_from) >= 0 &&
                         iatt_time_compare(dir->mtime, node->own_until) <= 0);
    return is_own ? node->mtime : dir->mtime;
}

static void mtime_remember(const struct removal *removal, const struct iatt *before,
                           struct iatt_time began)
{
    const struct iatt_time mtime = mtime_before(removal, before);
    struct trash_node *node = trash_node_get(removal->io.xl, removal->parent);
    HOLD(&removal->trash->mutex);

    if (!node)
        return;
    node->mtime = mtime;
    node->own_from = began;
    node->own_until = time_now();
    node->own_reported = removal->op == FOP_RMDIR ? removal->reply->rmdir.postparent.mtime
                                                  : removal->reply->unlink.postparent.mtime;
}

/* --- what is kept ----------------------------------------------------------------------------- */

static bool begins_with_path(const char *path, const char *item, size_t bytes)
{
    for (; bytes > 0 && *item == '/'; bytes--)
        item++;
    while (bytes > 0 && item[bytes - 1] == '/')
        bytes--;
    path += strspn(path, "/");
    return bytes > 0 && strncmp(path, item, bytes) == 0 && (!path[bytes] || path[bytes] == '/');
}

/* A pattern without a slash is for the name alone. Any other is a path from the root. */
static bool matches_pattern(const char *path, const char *item, size_t bytes)
{
    if (strcspn(item, "*?[") >= bytes)
        return false;
    AUTO_FREE char *pattern = strndup(item, bytes - (item[bytes - 1] == '/'));
    if (!pattern)
        return false;
    if (!memchr(item, '/', bytes))
        return fnmatch(pattern, strrchr(path, '/') + 1, 0) == 0;
    return fnmatch(pattern + strspn(pattern, "/"), path + strspn(path, "/"),
                   FNM_PATHNAME | FNM_LEADING_DIR) == 0;
}

static bool is_excluded(const struct removal *removal)
{
    struct trash *trash = removal->trash;
    AUTO_FREE char *path = NULL;

    if (asprintf(&path, "%s/%s", removal->path, removal->name) < 0) {
        path = NULL;
        return false;
    }
    HOLD(&trash->mutex);
    for (const char *item = trash->excluded; *item; item += strspn(item, ",")) {
        const size_t bytes = strcspn(item, ",");
        if (begins_with_path(path, item, bytes) || matches_pattern(path, item, bytes))
            return true;
        item += bytes;
    }
    return begins_with_path(path, trash->dir_name, strlen(trash->dir_name));
}

static bool is_wanted(const struct removal *removal)
{
    const struct iatt *stat = &removal->stat;

    if (S_ISDIR(stat->mode) != (removal->op == FOP_RMDIR) ||
        name_is_restore_temporary(removal->name) ||
        (S_ISREG(stat->mode) && stat->size > removal->trash->file_bytes_max))
        return false;
    return removal->op != FOP_RENAME || (stat->nlink == 1 && stat->size > 0);
}

static int bypass(const struct removal *removal, int reason)
{
    struct trash *trash = removal->trash;

    if (env_now_ns() >= trash->quiet_until_ns) {
        trash->quiet_until_ns = env_now_ns() + BYPASS_REPORT_S * NS_PER_S;
        log_warn(removal->io.xl, reason, "the trash cannot take files: they are deleted for good");
        trash_note_event(&trash->root, TRASH_BYPASSED_XATTR);
    }
    return NOT_KEPT;
}

/* What follows from a failure to put something into the trash. EXDEV comes from project quotas. */
static int failure_handle(struct removal *removal, int ret)
{
    const bool is_full = ret == -ENOSPC || ret == -EDQUOT;

    if (is_full && removal->room_tries++ < ROOM_TRIES_MAX &&
        (trash_room_make(removal->trash, removal->trash->rooms, NULL) || removal->room_tries == 1))
        return START_OVER; /* the first time also because another may have made room */
    if (is_full || ret == -EXDEV || ret == -EMLINK || ret == -ENAMETOOLONG || ret == -ELOOP)
        return bypass(removal, ret);
    if (ret == -EEXIST)
        trash_batch_end(removal->trash, removal->place.batch_id);
    else if (trash_is_gone(ret))
        trash_place_forget(removal->io.xl, removal->parent);
    else
        return ret;
    return START_OVER;
}

/* --- files ------------------------------------------------------------------------------------ */

static int name_choose(const struct removal *removal, bool is_numbered, bool is_record,
                       char text[NAME_MAX + 1])
{
    struct trash_name name = { .serial = is_numbered ? ++removal->trash->serial : 0,
                               .is_record = is_record };

    snprintf(name.stem, sizeof(name.stem), "%s", removal->name);
    return trash_name_format(&name, removal->place.batch_id, text);
}

static int file_put(const struct removal *removal, bool is_numbered, char name[NAME_MAX + 1])
{
    const gfid_t *mirror = &removal->place.mirror;
    const struct trash_io caller = { removal->io.xl, .call = call_clone(removal->call) };
    struct rename_reply out = { 0 };
    int ret = name_choose(removal, is_numbered, false, name);

    if (ret < 0 || removal->op == FOP_RENAME)
        return ret ?: trash_link(&removal->io, &removal->stat.gfid, mirror, name);
    ret = trash_move(&caller, &removal->parent->gfid, removal->name, mirror, name, &out);
    removal->reply->unlink.preparent = out.preoldparent;
    removal->reply->unlink.postparent = out.postoldparent;
    rename_reply_fini(&out);
    return ret;
}

/* After a failure the rename may still have run, so the link goes only if the file has its name. */
static int file_replace(const struct removal *removal, const char *link)
{
    const int ret = forward(removal);
    struct iatt stat;

    if (ret < 0 && trash_lookup(&removal->io, &removal->parent->gfid, removal->name, &stat) == 0 &&
        gfid_equal(&stat.gfid, &removal->stat.gfid))
        (void)trash_erase(&removal->io, &removal->place.mirror, link, false); /* or it expires */
    return ret;
}

static int file_keep(struct removal *removal)
{
    char name[NAME_MAX + 1];

    trash_space_prepare(removal->trash);
    int ret = file_put(removal, false, name);
    if (ret == -EEXIST)
        ret = file_put(removal, true, name);
    if (ret < 0)
        return failure_handle(removal, ret);
    if (removal->op == FOP_RENAME)
        ret = file_replace(removal, name);
    if (ret == 0)
        trash_space_add(removal->trash, &removal->stat);
    AUTO(inode) file = inode_find(removal->io.xl->graph->inodes, &removal->stat.gfid);
    struct trash_node *node = file && ret == 0 ? trash_node_get(removal->io.xl, file) : NULL;
    if (node)
        node->is_deleted = true;
    removal->trash->has_new_entries = true;
    return ret;
}

/* --- records ---------------------------------------------------------------------------------- */

/* Saves the xattrs whose names begin with `prefix`. */
static int record_write(const struct removal *removal, const struct dict *xattrs,
                        const char *prefix)
{
    AUTO(inode) mirror = trash_inode(&removal->io, &removal->place.mirror);
    AUTO(dict) xdata = gfid_request();
    char name[NAME_MAX + 1], saved[DICT_KEY_BYTES_MAX];
    const struct mknod_args in = {
        .parent = mirror, .name = name, .mode = S_IFREG | 0600, .xdata = xdata
    };
    const struct dict_value *value;
    const char *key;

    if (!mirror || !xdata || dict_set_int(xdata, TRASH_KEY, 1) < 0)
        return -ENOMEM;
    int ret = trash_record_put(xdata, &removal->stat, removal->name);
    for (uint32_t i = 0; ret == 0 && (key = dict_at(xattrs, i, &value)); i++) {
        snprintf(saved, sizeof(saved), TRASH_SAVED_PREFIX "%s", key);
        if (value->data && strncmp(key, prefix, strlen(prefix)) == 0 &&
            !xattr_is_excluded(key, COPIER_GEOREP))
            ret = dict_set_bytes(xdata, saved, value->data, value->bytes);
    }
    return ret ?: name_choose(removal, true, true, name)
               ?: trash_call(&removal->io, FOP_MKNOD, &in, NULL);
}

/* The record comes last, so that nobody gets one for what they may not remove. */
static int record_keep(struct removal *removal)
{
    AUTO(dict) xattrs = NULL;
    int ret = 0;

    if (removal->op == FOP_RMDIR) {
        removal->stat.mtime = mtime_before(removal, &removal->stat);
        removal->stat.ctime = removal->series_began;
        ret = trash_getxattr(&removal->io, &removal->stat.gfid, "", &xattrs);
    }
    if (ret < 0)
        return ret == -E2BIG ? NOT_KEPT : failure_handle(removal, ret);
    ret = forward(removal);
    if (ret < 0)
        return ret;
    ret = record_write(removal, xattrs, "");
    if (trash_is_gone(ret) ||
        (ret == -ENOSPC && trash_room_make(removal->trash, removal->trash->rooms, NULL))) {
        trash_place_forget(removal->io.xl, removal->parent);
        ret = trash_place_find(&removal->io, removal->parent, removal->path, &removal->place)
                  ?: record_write(removal, xattrs, "");
    }
    if (ret == 0)
        return 0;
    const bool has_acls = xattrs && record_write(removal, xattrs, "system.") == 0;
    log_warn(removal->io.xl, ret, "the trash lacks %s of %s in %s",
             has_acls ? "the xattrs" : "a record", removal->name, removal->path);
    return 0;
}

/* --- the operation ---------------------------------------------------------------------------- */

static int removal_try(struct removal *removal)
{
    const struct trash_io *io = &removal->io;
    AUTO(dict) answer = NULL;
    int ret = trash_lookup(io, &removal->parent->gfid, removal->name, &removal->stat);

    if (ret == -ENOENT && removal->op == FOP_RENAME)
        return NOT_KEPT;
    if (ret < 0)
        return ret;
    if (gfid_equal(&removal->stat.gfid, &trash_top))
        return -EPERM;
    if (!is_wanted(removal))
        return NOT_KEPT;
    ret = trash_getxattr(io, &removal->parent->gfid, ANCESTRY_PATH_XATTR, &answer);
    removal->path = dict_get_str(answer, ANCESTRY_PATH_XATTR);
    if (ret < 0 || !removal->path)
        return failure_handle(removal, ret ?: -EIO);
    if (is_excluded(removal))
        return NOT_KEPT;
    if (trash_room_check(removal->trash) < 0)
        return bypass(removal, -ENOSPC);
    ret = trash_place_find(io, removal->parent, removal->path, &removal->place);
    if (ret < 0)
        return failure_handle(removal, ret);
    return removal->op == FOP_RMDIR || removal->stat.nlink > 1 ? record_keep(removal)
                                                               : file_keep(removal);
}

static int removal_run(struct removal *removal)
{
    for (unsigned tries = 0; tries < TRIES_MAX; tries++) {
        const int ret = removal_try(removal);
        if (ret != START_OVER)
            return ret == NOT_KEPT ? forward(removal) : ret;
    }
    log_error(removal->io.xl, 0, "%s is not deleted, because the trash cannot be reached",
              removal->name);
    return -EIO;
}

static bool may_replace(const struct rename_args *in)
{
    return !(rename_flags(in) & (RENAME_NOREPLACE | RENAME_EXCHANGE)) &&
           (in->oldparent != in->newparent || strcmp(in->oldname, in->newname) != 0);
}

int trash_remove(struct xlator *xl, struct call *call, enum fop op, const void *args, void *reply)
{
    const struct rename_args *rename = op == FOP_RENAME ? args : NULL;
    struct removal removal = {
        .trash = xl->state,
        .io = { xl, .call = call_clone(call) },
        .call = call,
        .op = op,
        .args = args,
        .reply = reply,
        .parent = rename ? rename->newparent : fop_subject(op, args),
        .name = rename ? rename->newname : fop_subject_name(op, args),
    };
    struct stat_reply parent = { 0 };

    if (call->uid == UID_UNKNOWN || call->gid == UID_UNKNOWN) /* then root keeps the entry */
        removal.io.call.uid = removal.io.call.gid = 0;
    if (trash_owns(&removal.parent->gfid) || (rename && !may_replace(rename)))
        return forward(&removal);
    if (rename)
        return removal_run(&removal);
    const int found = trash_call(&removal.io, FOP_STAT,
                                 &(struct stat_args){ .inode = removal.parent }, &parent);
    const struct iatt_time began = time_now();
    removal.series_began = trash_series_extend(removal.trash, call->pid, began, op == FOP_UNLINK);
    const int ret = removal_run(&removal);
    if (ret == 0 && found == 0)
        mtime_remember(&removal, &parent.stat, began);
    stat_reply_fini(&parent);
    return ret;
}
