/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* IPC: the journal of lock holders (graph/ipc.h), an empty file for each.
 * Promises: an answer of success is on disk, whatever becomes of the process or the host. A request
 *           for several that fails may have been carried out for some.
 *
 *   .glusterfs/mortar/holders/<uuid>      made at the first lock of a session, not before: a brick
 *                                         of genuine clients has no such directory
 *   .glusterfs/mortar/proxied/<uuid>      likewise, for an NFS client's locks on one file */
#include <errno.h>
#include <stdio.h>

#include "brick/contents.h"
#include "fop/keys.h"
#include "fop/migration.h"
#include "fop/glusterfs_writers.h"
#include "graph/ipc.h"
#include "xlators/storage/posix/health.h"
#include "xlators/storage/posix/migration/seal.h"
#include "xlators/storage/posix/posix.h"
#include "xlators/storage/posix/standing.h"

enum { DIR_MODE = 0700, FILE_MODE = 0600 };

/* --- the directory ---------------------------------------------------------------------------- */
/* The directory of that name, whose own name is on disk. */
static int open_below(int dir, const char *name)
{
    int ret = env_mkdirat(dir, name, DIR_MODE);
    if (ret < 0 && ret != -EEXIST)
        return ret;
    ret = env_fsync(dir, false); /* also when it was there: who made it may have died here */
    if (ret < 0)
        return ret;
    return env_openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

static int make_holders(const struct posix *posix, const char *name)
{
    AUTO_FD dir = open_below(posix->handle_fd, "mortar");
    return dir < 0 ? dir : open_below(dir, name);
}

static int find_holders(const struct posix *posix, const char *name)
{
    char path[32];

    snprintf(path, sizeof(path), "mortar/%s", name);
    return env_openat(posix->handle_fd, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC, 0);
}

/* --- the three requests ----------------------------------------------------------------------- */
static int add_one(int dir, const char *name)
{
    int fd = env_openat(dir, name, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, FILE_MODE);
    if (fd < 0)
        return fd;
    return env_close(fd);
}

static int drop_one(int dir, const char *name)
{
    int ret = env_unlinkat(dir, name, 0);
    return ret == -ENOENT ? 0 : ret;
}

/* do_one for every uuid that the request names, then one sync. */
static int change(int dir, const struct dict *xdata, int (*do_one)(int dir, const char *name))
{
    const struct dict_value *unused;
    char name[UUID_TEXT_SIZE];
    const char *text;
    gfid_t uuid;
    int ret = 0;

    for (uint32_t i = 0; ret == 0 && (text = dict_at(xdata, i, &unused)) != NULL; i++) {
        ret = gfid_parse(text, &uuid);
        if (ret == 0)
            ret = do_one(dir, gfid_format(&uuid, name));
    }
    return ret < 0 ? ret : env_fsync(dir, false);
}

static int add(const struct posix *posix, const char *name, const struct dict *xdata)
{
    AUTO_FD dir = make_holders(posix, name);
    return dir < 0 ? dir : change(dir, xdata, add_one);
}

static int drop(const struct posix *posix, const char *name, const struct dict *xdata)
{
    AUTO_FD dir = find_holders(posix, name);
    if (dir == -ENOENT)
        return 0;
    return dir < 0 ? dir : change(dir, xdata, drop_one);
}

static int list_names(struct dirent64 *first, ssize_t bytes, struct dict *names)
{
    int ret = 0;

    for (ssize_t at = 0; at < bytes && ret == 0;) {
        struct dirent64 *entry = (struct dirent64 *)(void *)((char *)first + at);
        gfid_t uuid;
        if (gfid_parse(entry->d_name, &uuid) == 0)
            ret = dict_set_int(names, entry->d_name, 1);
        at += entry->d_reclen;
    }
    return ret;
}

static int list(const struct posix *posix, const char *name, struct dict **ret_names)
{
    union {
        struct dirent64 first;
        char bytes[8192];
    } buffer;
    ssize_t bytes = 0;
    int ret = 0;

    AUTO_FD dir = find_holders(posix, name);
    if (dir == -ENOENT)
        return 0;
    if (dir < 0)
        return dir;
    if (!*ret_names && !(*ret_names = dict_new()))
        return -ENOMEM;
    while (ret == 0 && (bytes = env_getdents(dir, buffer.bytes, sizeof(buffer.bytes))) > 0)
        ret = list_names(&buffer.first, bytes, *ret_names);
    return ret < 0 ? ret : (int)bytes;
}

static int ipc_work(struct posix *posix, struct call *call, const struct ipc_args *in,
                    struct ipc_reply *out)
{
    (void)call;
    switch (in->op) {
    case 0: /* registrations of translators that this brick does not have (changelog, upcall) */
        return 0;
    case MIGRATION_CLIENTS:
        if (!(out->xdata = dict_new()))
            return -ENOMEM;
        return dict_set_int(out->xdata, MIGRATION_INODES_KEY,
                            (int64_t)brick_estimate_inodes(posix->root_fd));
    case MIGRATION_SEAL:
    case MIGRATION_UNSEAL:
    case MIGRATION_CANCEL:
        return seal_command(posix, in);
    case IPC_HOLDER_ADD:
        return add(posix, HOLDERS_DIR, in->xdata);
    case IPC_HOLDER_DROP:
        return drop(posix, HOLDERS_DIR, in->xdata);
    case IPC_HOLDER_LIST:
        return list(posix, HOLDERS_DIR, &out->xdata);
    case IPC_PROXIED_ADD:
        return add(posix, PROXIED_DIR, in->xdata);
    case IPC_PROXIED_DROP:
        return drop(posix, PROXIED_DIR, in->xdata);
    case IPC_PROXIED_LIST:
        return list(posix, PROXIED_DIR, &out->xdata);
    default:
        return -EOPNOTSUPP;
    }
}

POSIX_HOPPED(ipc)

int brick_ipc(struct xlator *xl, struct call *call, const struct ipc_args *in,
              struct ipc_reply *out)
{
    if (in->op == SYNC_ALL)
        return brick_sync_all(xl->state, dict_get(in->xdata, BEST_EFFORT_KEY) != NULL);
    if (in->op == GLUSTERFS_WRITERS_HOLD)
        return glusterfs_writers_hold(xl->state);
    if (in->op == STANDING_GET || in->op == STANDING_SET)
        return brick_standing_command(xl->state, in, out);
    return ipc_hopped(xl->state, call, in, out);
}
