/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/storage/posix/migration/migration.h"

#include <errno.h>

#include "xlators/storage/posix/entry.h"

#define CLIENT_WROTE_KEY "trusted.glusterfs.protect.writes"
#define MIGRATOR_KEY "glusterfs.avoid.overwrite"

bool object_is_linkto(const struct object *object, const struct stat *st)
{
    return st->st_mode == (S_IFREG | S_ISVTX) &&
           object_getxattr(object, "trusted.glusterfs.dht.linkto", NULL, 0) > 0;
}

void linkto_replace(struct posix *posix, int dir, const gfid_t *parent, const char *name,
                    const struct dict *xdata)
{
    const struct object object = object_at(dir, name);
    struct stat st;

    if (dict_get(xdata, "force-replace") && object_stat(&object, &st) == 0 && st.st_size == 0 &&
        object_is_linkto(&object, &st))
        best_effort(entry_remove_file(posix, dir, parent, name)); /* the caller then gets EEXIST */
}

bool migration_is_guarded(const struct dict *xdata)
{
    return dict_get(xdata, CLIENT_WROTE_KEY) || dict_get(xdata, MIGRATOR_KEY);
}

struct guard {
    int fd;
    bool is_migrator;
    int ret;
};

static void guard_work(void *arg)
{
    struct guard *guard = arg;
    ssize_t found = env_fgetxattr(guard->fd, CLIENT_WROTE_KEY, NULL, 0);

    if (found >= 0)
        guard->ret = guard->is_migrator ? -EBUSY : 0;
    else if (found != -ENODATA)
        guard->ret = (int)found;
    else if (!guard->is_migrator)
        guard->ret = env_fsetxattr(guard->fd, CLIENT_WROTE_KEY, "1", sizeof("1"), 0);
}

int migration_guard(int fd, const struct dict *xdata)
{
    struct guard guard = { .fd = fd, .is_migrator = dict_get(xdata, MIGRATOR_KEY) != NULL };

    if (migration_is_guarded(xdata))
        hop(pool_default(), guard_work, &guard);
    return guard.ret;
}

void migration_unguard(const struct object *object, const struct dict *xdata)
{
    if (dict_get(xdata, "glusterfs.clean.writexattr"))
        best_effort(object_removexattr(object, CLIENT_WROTE_KEY)); /* usually there is none */
}
