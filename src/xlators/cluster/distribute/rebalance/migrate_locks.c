/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The migrator's part in moving fcntl and flock locks. While the file is frozen it asks the clients
 * to take their locks on the target too (follow.c), and commits only when all are there. */
#include "xlators/cluster/distribute/rebalance/migrate.h"

enum {
    POLLS = 11, /* after 1, 2, 4 ... ms: two seconds in all */
    REMINDER = 7,
};

static struct fanout *list_locks(struct migration *migration, struct subvol *subvol, struct fd *fd)
{
    const struct fgetxattr_args args = { .fd = fd, .name = ALL_LOCKS_XATTR };

    return subvol_bricks_call(subvol, &migration->call, FOP_FGETXATTR, &args);
}

static bool has_locks(const struct fanout *lists)
{
    struct migration_lock lock;

    for (uint32_t i = 0; i < lists->count; i++)
        if (migration_lock_at(lists->leg[i].reply.fgetxattr.dict, 0, &lock))
            return true;
    return false;
}

static bool is_copied(const struct dict *list, const struct dict *copies)
{
    struct migration_lock lock;

    for (size_t i = 0; migration_lock_at(list, i, &lock); i++)
        if (migration_locks_covering(copies, &lock) < migration_locks_covering(list, &lock))
            return false;
    return true;
}

/* A replica that was down when a lock was taken lacks it, so the locks of all replicas count. */
static bool are_all_copied(const struct fanout *source, const struct fanout *target)
{
    for (uint32_t from = 0; from < source->count; from++)
        for (uint32_t to = 0; to < target->count; to++)
            if (!is_copied(source->leg[from].reply.fgetxattr.dict,
                           target->leg[to].reply.fgetxattr.dict))
                return false;
    return true;
}

static int ask_clients(struct migration *migration)
{
    AUTO(dict) xdata = dht_migration_request(&migration->stat.gfid, NULL);
    const struct ipc_args args = { .op = MIGRATION_COPY_LOCKS, .xdata = xdata };

    if (!xdata || dict_set_str(xdata, MIGRATION_LINKTO_KEY, migration->target->xl->name) < 0)
        return -ENOMEM;
    return subvol_bricks_run(migration->source, &migration->call, FOP_IPC, &args);
}

int migration_copy_locks(struct migration *migration)
{
    for (unsigned poll = 0;; poll++) {
        AUTO(fanout) source = list_locks(migration, migration->source, migration->source_fd);
        AUTO(fanout) target = list_locks(migration, migration->target, migration->target_fd);
        int ret = dht_first_error(source);
        if (ret == 0)
            ret = dht_first_error(target);
        if (ret < 0)
            return ret == -ENODATA || ret == -EOPNOTSUPP ? 0 : ret; /* no features/locks */
        /* Copies from an earlier attempt prove nothing: their holders are about to drop them. */
        if (poll == 0 && has_locks(target))
            return -EBUSY;
        if (are_all_copied(source, target))
            return 0;
        if (poll == POLLS)
            return -EBUSY;
        ret = poll == 0 || poll >= REMINDER ? ask_clients(migration) : 0;
        if (ret < 0)
            return ret;
        env_sleep(NS_PER_MS << poll);
    }
}
