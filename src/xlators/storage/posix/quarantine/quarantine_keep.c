/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What enters the quarantine. The brick recognizes self-heal by the pid of its requests, so this
 * works for the heal daemons of GlusterFS too.
 *
 * Self-heal removes a file in one of three ways: it unlinks it; it parks it, or a directory above
 * it, and unlinks it later; or it has a tree moved to the landfill. The last two lose the path, so
 * it is first noted on what is moved. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/path_xattrs.h"
#include "xlators/storage/posix/handle.h"
#include "xlators/storage/posix/quarantine/quarantine.h"
#include "xlators/storage/posix/xattr.h"

enum {
    COPY_BYTES = 64 << 20
};
static const char parking_prefix[] = "/" PARKING_PREFIX;

static bool is_heal(const struct call *call)
{
    return call->pid == PID_SELF_HEAL || call->pid == PID_GLFS_HEAL;
}

/* --- paths ------------------------------------------------------------------------------------ */

/* Both return memory to free, or NULL. */
static char *origin_read(const struct object *object)
{
    char *path = NULL;
    size_t bytes;

    return object_getxattr_all(object, XATTR_ORIGIN, &path, &bytes) == 0 ? path : NULL;
}

static char *joined(const char *directory, const char *separator, const char *rest)
{
    char *path;

    if (!directory)
        return NULL;
    bool is_root = strcmp(directory, "/") == 0;
    return asprintf(&path, "%s%s%s", is_root ? "" : directory, separator, rest) < 0 ? NULL : path;
}

static bool is_parked(const char *path)
{
    return strncmp(path, parking_prefix, strlen(parking_prefix)) == 0;
}

/* For /PARKING/TOP/REST: the origin of TOP, and REST. */
static char *unparked_path(struct posix *posix, const char *path)
{
    const char *top = strchr(path + 1, '/');
    if (!top)
        return NULL;

    const char *rest = strchrnul(top + 1, '/');
    AUTO_FREE char *parking = strndup(path + 1, (size_t)(top - path - 1));
    AUTO_FREE char *name = strndup(top + 1, (size_t)(rest - top - 1));
    AUTO_FD dir = parking && name ? env_openat(posix->root_fd, parking,
                                               O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0)
                                  : -1;
    const struct object object = object_at(dir, name);
    AUTO_FREE char *origin = dir < 0 ? NULL : origin_read(&object);
    return joined(origin, "", rest);
}

/* The path that applications knew. In the landfill, NULL also means that it was not heal's. */
static char *origin_of(struct posix *posix, const struct call *call,
                       const struct quarantine_place *place)
{
    AUTO_FREE char *directory = NULL;

    if (call->pid == PID_TRASH) {
        const struct object tree = object_fd(place->dir);
        directory = origin_read(&tree);
        return joined(directory, "/", place->name);
    }
    if (dir_path(posix, place->parent, &directory) < 0)
        return NULL;
    AUTO_FREE char *path = joined(directory, "/", place->name);
    return path && is_parked(path) ? unparked_path(posix, path) : TAKE(path);
}

/* Without the note an entry can still be restored, by its id. */
static void origin_write(const struct object *object, const char *path)
{
    if (!path || object_setxattr(object, XATTR_ORIGIN, path, strlen(path), 0) < 0)
        best_effort(object_removexattr(object, XATTR_ORIGIN));
}

static bool is_parking(struct posix *posix, const gfid_t *directory)
{
    AUTO_FREE char *path = NULL;

    return dir_path(posix, directory, &path) == 0 && is_parked(path);
}

void quarantine_note_origin(struct posix *posix, const struct call *call,
                            const struct quarantine_place *from, const gfid_t *new_parent)
{
    const struct object object = object_at(from->dir, from->name);

    if (!posix->keeps_quarantine || (!is_heal(call) && call->pid != PID_TRASH))
        return;
    bool is_leaving = !new_parent || is_parking(posix, new_parent);
    AUTO_FREE char *path = is_leaving ? origin_of(posix, call, from) : NULL;
    /* The janitor keeps only the files of trees that have a note. */
    origin_write(&object, !path && !new_parent && is_heal(call) ? parking_prefix : path);
}

/* Empty files are placeholders on arbiters, on sinks and for distribute. */
static bool has_contents(const struct stat *st)
{
    return S_ISLNK(st->st_mode) || (S_ISREG(st->st_mode) && st->st_size > 0);
}

static void log_not_kept(struct posix *posix, int ret, const char *path)
{
    AUTO_FREE char *shown = path ? quarantine_path_escape(path) : NULL;

    log_warn(posix->xl, ret, "self-heal discards %s, which cannot be kept in the quarantine",
             shown ? shown : "a file");
}

/* --- copies ----------------------------------------------------------------------------------- */

/* Holes stay holes. A file system with reflinks shares the blocks. */
static int data_copy(int from, int to, uint64_t size)
{
    for (uint64_t offset = 0; offset < size;) {
        int64_t start = env_lseek(from, (int64_t)offset, SEEK_DATA);
        if (start == -ENXIO)
            break;
        int64_t end = start < 0 ? start : env_lseek(from, start, SEEK_HOLE);
        if (end < 0)
            return (int)end;
        ssize_t bytes = env_copy_file_range(from, (uint64_t)start, to, (uint64_t)start,
                                            (size_t)MIN(end - start, (int64_t)COPY_BYTES));
        if (bytes <= 0)
            return bytes < 0 ? (int)bytes : -EIO;
        offset = (uint64_t)(start + bytes);
    }
    return env_ftruncate(to, size);
}

static int attributes_copy(const struct object *from, const struct object *to,
                           const struct stat *st)
{
    AUTO_FREE char *names = NULL;
    size_t bytes = 0;
    int ret = object_chown(to, st->st_uid, st->st_gid);

    if (ret == 0)
        ret = object_chmod(to, st->st_mode & 07777);
    if (ret == 0)
        ret = object_listxattr_for_copy(from, &names, &bytes);
    for (size_t at = 0; ret == 0 && at < bytes; at += strlen(names + at) + 1) {
        AUTO_FREE char *value = NULL;
        size_t value_bytes;
        if (object_getxattr_all(from, names + at, &value, &value_bytes) == 0)
            ret = object_setxattr(to, names + at, value, value_bytes, 0);
    }
    return ret < 0 ? ret : object_utimes(to, (struct timespec[]){ st->st_atim, st->st_mtim });
}

/* The copy is made in unlink/, which the next start empties. */
static int copy_keep(struct posix *posix, const struct object *file, const struct stat *st,
                     const char *path, enum quarantine_reason reason)
{
    char name[sizeof("copy-") + UUID_TEXT_SIZE], text[UUID_TEXT_SIZE];
    struct stat copied;
    gfid_t fresh;

    if (!quarantine_fits(posix, st, true))
        return -ENOSPC;
    quarantine_trim(posix, (uint64_t)st->st_blocks * 512);
    AUTO_FD from = env_openat(file->at, file->path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC, 0);
    if (from < 0)
        return from;
    gfid_generate(&fresh);
    snprintf(name, sizeof(name), "copy-%s", gfid_format(&fresh, text));
    AUTO_FD to = env_openat(posix->unlink_fd, name, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0600);
    if (to < 0)
        return to;

    const struct object copy = object_fd(to);
    int ret = data_copy(from, to, (uint64_t)st->st_size);
    if (ret == 0)
        ret = attributes_copy(file, &copy, st);
    origin_write(&copy, path);
    if (ret == 0)
        ret = env_fsync(to, false);
    if (ret == 0)
        ret = env_fstat(to, &copied);
    if (ret == 0)
        ret = quarantine_add(posix, posix->unlink_fd, name, reason, &copied, st);
    if (ret == 0)
        return env_fsync(posix->quarantine->dir, false);
    best_effort(env_unlinkat(posix->unlink_fd, name, 0)); /* or at the next start */
    return ret;
}

/* --- removed files ---------------------------------------------------------------------------- */

bool quarantine_wants(struct posix *posix, const struct call *call,
                      const struct quarantine_place *place, const struct stat *st)
{
    const struct object tree = object_fd(place->dir);

    if (!posix->keeps_quarantine || !has_contents(st))
        return false;
    return is_heal(call) ||
           (call->pid == PID_TRASH && object_getxattr(&tree, XATTR_ORIGIN, NULL, 0) > 0);
}

bool quarantine_take(struct posix *posix, const struct call *call,
                     const struct quarantine_place *place, const struct stat *st, bool is_open)
{
    const struct object object = object_at(place->dir, place->name);
    AUTO_FREE char *origin = origin_of(posix, call, place);
    const char *path = origin && !is_parked(origin) ? origin : NULL;
    int ret = -ENOSPC;

    if (is_open) {
        ret = copy_keep(posix, &object, st, path, QUARANTINE_REMOVED);
    } else if (quarantine_fits(posix, st, false)) {
        origin_write(&object, path);
        ret = quarantine_add(posix, place->dir, place->name, QUARANTINE_REMOVED, st, st);
    }
    if (ret < 0)
        log_not_kept(posix, ret, path);
    return ret == 0 && !is_open;
}

/* --- the losers of a split-brain -------------------------------------------------------------- */

struct copy_request {
    struct posix *posix;
    struct inode *inode;
};

static void copy_hop(void *arg)
{
    static const char path_key[] = GFID_PATH_XATTR;
    const struct copy_request *request = arg;
    struct call call = { .pid = PID_SELF_HEAL };
    AUTO(dict) answer = dict_new();
    LOCATED file = {};
    int ret = answer ? locate(request->posix, request->inode, &file) : -ENOMEM;

    if (ret == 0 && !(S_ISREG(file.st.st_mode) && has_contents(&file.st)))
        return;
    if (ret == 0)
        best_effort(virtual_getxattr(request->posix, &call, file.node, &file.object, &file.st,
                                     path_key, answer)); /* the path may be unknown */
    const char *path = dict_get_str(answer, path_key);
    if (ret == 0)
        ret = copy_keep(request->posix, &file.object, &file.st, path, QUARANTINE_SPLIT_BRAIN);
    if (ret < 0)
        log_not_kept(request->posix, ret, path);
}

void quarantine_copy(struct posix *posix, const struct call *call, const struct dict *xdata,
                     struct inode *inode)
{
    struct copy_request request = { .posix = posix, .inode = inode };

    if (is_heal(call) && posix->keeps_quarantine && dict_get(xdata, QUARANTINE_KEY))
        hop(pool_data(), copy_hop, &request);
}
