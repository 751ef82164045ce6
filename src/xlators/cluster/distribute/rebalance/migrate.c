/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The steps of a migration:
 *
 *     step      source                       target                  authoritative
 *     copy      in use, changes tracked      linkto file with data   source
 *     freeze    requests wait                gets the rest and locks source
 *     seal      second                       first                   decided by recover.c
 *     unseal    refuses requests             ordinary file           target
 */
#include "xlators/cluster/distribute/rebalance/migrate.h"

#include <fcntl.h>
#include <stdio.h>

#include "fop/fragments.h"
#include "xlators/cluster/distribute/durable.h"

#define FOLLOW_NS NS_PER_S /* for clients to reopen the file, which our descriptor keeps alive */

static int open_on(struct migration *migration, struct subvol *subvol, uint32_t flags,
                   struct dict *xdata, struct fd **ret_fd)
{
    *ret_fd = fd_new(migration->inode, flags, PID_REBALANCE);
    const struct open_args args = {
        .inode = migration->inode, .fd = *ret_fd, .flags = flags, .xdata = xdata
    };

    return *ret_fd ? subvol_bricks_run(subvol, &migration->call, FOP_OPEN, &args) : -ENOMEM;
}

/* The bricks hold the copy's space for as long as it is open. */
static int open_with_space(struct migration *migration)
{
    const int64_t bytes = migration_measure(migration);
    const struct migration_space space = { (uint64_t)bytes,
                                           (uint64_t)(MIN(migration->free_share, 1.0) * 1e6) };
    AUTO(dict) xdata = NULL;

    if (bytes < 0)
        return (int)bytes;
    return words_put(&xdata, MIGRATION_SPACE_KEY, &space, sizeof(space))
               ?: open_on(migration, migration->target, O_RDWR, xdata, &migration->target_fd);
}

static int track(struct migration *migration)
{
    AUTO(fanout) fan = migration_command(migration, MIGRATION_TRACK, 0);

    migration->is_tracked = true;
    return dht_first_error(fan);
}

static bool mentions(const struct fanout *fan, const char *key)
{
    for (uint32_t i = 0; fan && i < fan->count; i++)
        if (dict_get(fan->leg[i].reply.ipc.xdata, key))
            return true;
    return false;
}

/* If this fails, the tracker ends with the connection or the freeze's time limit. */
static void end_tracking(struct migration *migration)
{
    AUTO(fanout)
    fan = migration->is_tracked ? migration_command(migration, MIGRATION_END, 0) : NULL;

    migration->is_tracked = false;
    migration->has_users |= mentions(fan, MIGRATION_USERS_KEY);
}

/* Only a linkto file may be overwritten, and no heal of it may run beside the copy. */
static int check_target(struct migration *migration)
{
    AUTO(dict) xdata = dht_lookup_request(NULL);
    const struct lookup_args args = { .inode = migration->inode, .name = "", .xdata = xdata };

    if (!xdata || dict_set_int(xdata, "list-xattr", 1) < 0)
        return -ENOMEM;
    AUTO(fanout) fan = subvol_bricks_call(migration->target, &migration->call, FOP_LOOKUP, &args);
    int ret = dht_first_error(fan);
    for (uint32_t i = 0; ret == 0 && i < fan->count; i++) {
        const struct lookup_reply *reply = &fan->leg[i].reply.lookup;
        ret = dht_is_linkto(&reply->stat, reply->xdata) ? 0 : -EEXIST;
        if (migration_needs_heal(subvol_replicas(migration->target), reply->xdata))
            ret = -EBUSY;
        migration->target_size = MAX(migration->target_size, reply->stat.size);
    }
    if (ret == -EBUSY)
        migration_index_target(migration);
    return ret;
}

static int open_target(struct migration *migration)
{
    LOCKSET locks = lockset_init(migration->dht);

    migration->target_connections = dht_connections(migration->target);
    int ret = check_target(migration);
    if (dht_is_absent(ret)) {
        ret = migration_lock_names(migration, &locks);
        if (ret == 0)
            ret = migration_name_target(migration, false);
        if (ret == 0)
            ret = check_target(migration);
    }
    if (ret == 0)
        ret = open_with_space(migration);
    migration_unlock_names(migration, &locks);
    return dht_is_absent(ret) ? -EAGAIN : ret;
}

static int seal(struct migration *migration, struct subvol *subvol, const char *record)
{
    bool is_source = subvol == migration->source;
    const struct subvol *other = is_source ? migration->target : migration->source;
    AUTO(dict) xdata = dht_migration_request(&migration->stat.gfid, record);
    const struct ipc_args args = { .op = MIGRATION_SEAL, .xdata = xdata };

    if (!xdata || dict_set_str(xdata, MIGRATION_LINKTO_KEY, other->xl->name) < 0 ||
        dict_set_uint(xdata, MIGRATION_NAMES_KEY, migration->names.count) < 0 ||
        (is_source && dict_set_int(xdata, MIGRATION_SOURCE_KEY, 1) < 0))
        return -ENOMEM;
    return subvol_bricks_run(subvol, &migration->call, FOP_IPC, &args);
}

static int seal_target(struct migration *migration, const char *record)
{
    const struct fstat_args args = { .fd = migration->target_fd };
    DHT_REPLY(fstat) written = { 0 };

    int ret = seal(migration, migration->target, record);
    if (ret == -EAGAIN) {
        ret = migration_name_target(migration, true);
        ret = ret < 0 ? ret : seal(migration, migration->target, record);
    }
    if (ret == 0)
        ret = fop_fstat(subvol_first_brick(migration->target), &migration->call, &args, &written);
    if (ret < 0)
        return ret;
    /* What was written must be what was sealed, on bricks that have not restarted. */
    if (written.stat.size != migration->stat.size || written.stat.nlink != migration->names.count)
        return -ESTALE;
    return dht_connections(migration->target) == migration->target_connections ? 0 : -ENOTCONN;
}

static int commit(struct migration *migration)
{
    struct migration_record record = { .mode = migration->stat.mode & 07777 };
    char text[MIGRATION_RECORD_SIZE];

    gfid_generate(&record.id);
    if (snprintf(record.source, sizeof(record.source), "%s", migration->source->xl->name) >=
            MIGRATION_NAME_SIZE ||
        snprintf(record.target, sizeof(record.target), "%s", migration->target->xl->name) >=
            MIGRATION_NAME_SIZE)
        return -ENAMETOOLONG;
    migration_record_format(&record, text);
    AUTO(dict) xdata = dht_migration_request(&migration->stat.gfid, text);
    const struct ipc_args unseal = { .op = MIGRATION_UNSEAL, .xdata = xdata };
    int ret = xdata ? seal_target(migration, text) : -ENOMEM;
    if (ret < 0)
        return ret;
    migration->is_decisive = true;
    ret = seal(migration, migration->source, text);
    if (ret == 0)
        ret = dht_run(subvol_first_brick(migration->target), &migration->call, FOP_IPC, &unseal);
    if (ret == 0 && subvol_replicas(migration->target))
        ret = subvol_bricks_run(migration->target, &migration->call, FOP_IPC, &unseal);
    if (ret < 0) /* if this fails too, the next client that needs the file does it */
        dht_recover(migration->dht, migration->source, &migration->stat.gfid);
    return ret;
}

static int finish_frozen(struct migration *migration)
{
    AUTO(fanout) changes = migration_command(migration, MIGRATION_FREEZE, 0);
    DHT_REPLY(lookup) source = { 0 };

    int ret = dht_first_error(changes);
    migration->has_foreign_clients = mentions(changes, MIGRATION_FOREIGN_KEY);
    if (ret == 0 && migration->has_foreign_clients)
        ret = migration_check_names(migration);
    if (ret == 0)
        ret = migration_read_attributes(migration, &source);
    if (ret < 0)
        return ret;
    migration->is_frozen = true;
    int64_t copied = migration_copy_changes(migration, changes);
    ret = copied < 0 ? (int)copied
                     : migration_copy_doubted(migration) ?: migration_copy_excess(migration);
    if (ret == 0)
        ret = migration_finish_fragments(migration);
    if (ret == 0)
        ret = migration_copy_attributes(migration, &source);
    if (ret == 0 && mentions(changes, MIGRATION_USERS_KEY))
        ret = migration_copy_locks(migration);
    return ret < 0 ? ret : commit(migration);
}

static int switch_over(struct migration *migration)
{
    LOCKSET locks = lockset_init(migration->dht);

    int ret = migration_name_target(migration, false);
    lockset_add_links(&locks, migration->source, migration->inode);
    lockset_add_replicas(&locks, migration->source, migration->inode);
    lockset_add_replicas(&locks, migration->target, migration->inode);
    if (ret == 0)
        ret = lockset_take(&locks);
    if (ret == 0)
        ret = finish_frozen(migration);
    end_tracking(migration);
    return ret;
}

/* The file may have been renamed or linked during the copy. */
static int lock_current_names(struct migration *migration, struct lockset *locks)
{
    for (unsigned tries = 0; tries < DHT_TRIES_MAX; tries++) {
        int ret = migration_lock_names(migration, locks);
        if (ret == 0 && migration->entries[0].found.stat.nlink != migration->names.count)
            ret = -EAGAIN;
        if (ret != -EAGAIN)
            return ret;
        migration_unlock_names(migration, locks);
        ret = migration_read_names(migration);
        if (ret < 0 && ret != -EMLINK)
            return ret;
    }
    return -EAGAIN;
}

/* Frees the blocks of a copy that descriptors, linkto names or a restarted brick keep. By a
 * descriptor, since a copy without a name can still come back as a linkto file. */
static void discard_copy(struct migration *migration, struct subvol *subvol)
{
    AUTO(fd) fd = fd_anonymous(migration->inode);

    assert(subvol == (migration->is_decisive ? migration->source : migration->target));
    if (fd && migration->has_fragments)
        migration_discard_fragments(migration, subvol, fd);
    else if (fd)
        subvol_bricks_run(subvol, &migration->call, FOP_FTRUNCATE,
                          &(struct ftruncate_args){ .fd = fd });
}

static int migrate_file(struct migration *migration)
{
    LOCKSET locks = lockset_init(migration->dht);

    int ret = migration->names.count == migration->stat.nlink ? 0 : migration_read_names(migration);
    if (ret == 0)
        ret = open_target(migration);
    if (ret < 0)
        return ret;
    ret = migration_note_versions(migration);
    if (ret == 0)
        ret = migration_copy(migration);
    if (ret == -EIO && migration->target_version && migration_is_disturbed(migration))
        ret = -EBUSY; /* bricks refuse our writes while the recovery has an undo log */
    if (ret == 0)
        ret = lock_current_names(migration, &locks);
    if (ret == 0)
        ret = switch_over(migration);
    if (ret == 0)
        ret = migration_leave_source(migration);
    migration_unlock_names(migration, &locks);
    if (ret == 0)
        discard_copy(migration, migration->source);
    if (ret < 0 && !migration->is_decisive)
        discard_copy(migration, migration->target);
    return ret;
}

int dht_migrate(struct migration *migration)
{
    AUTO(inode)
    inode = migration->inode = inode_get(migration->dht->xl->graph->inodes, &migration->stat.gfid);
    bool is_regular = S_ISREG(migration->stat.mode);
    int ret = inode ? 0 : -ENOMEM;

    assert(migration->source != migration->target && migration->names.count > 0);
    const struct xlator *set = subvol_replicas(migration->source);
    migration->call = dht_admin();
    migration->target_size = migration->target_version = 0; /* of an attempt before */
    migration->has_fragments = set && set->type->children_hold == CHILDREN_HOLD_FRAGMENTS;
    if (!migration->source->has_extensions || !migration->target->has_extensions)
        return -EOPNOTSUPP;
    if (ret == 0 && is_regular) /* this recalls descriptor leases, whose writes are not tracked */
        ret = open_on(migration, migration->source, O_RDONLY | O_NOATIME, NULL,
                      &migration->source_fd);
    if (ret == 0)
        ret = track(migration);
    if (ret == -ESTALE && is_regular)
        dht_recover(migration->dht, migration->source, &inode->gfid);
    if (ret == 0)
        ret = is_regular ? migrate_file(migration) : migrate_node(migration);
    end_tracking(migration);
    if (migration->has_users)
        env_sleep(FOLLOW_NS);
    migration->is_frozen = false;
    range_map_clear(&migration->doubted);
    fd_unref(TAKE(migration->source_fd));
    fd_unref(TAKE(migration->target_fd));
    return ret;
}
