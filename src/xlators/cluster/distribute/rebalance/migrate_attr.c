/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Copying the attributes of a file that is frozen for migration. */
#include <stdio.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "fop/retention_left.h"
#include "xlators/cluster/distribute/rebalance/migrate.h"

#define ACL_XATTR "system.posix_acl_access"
#define LOCK_COUNT_KEY "glusterfs.inodelk-count"
#define DOMAIN_COUNT_PREFIX "glusterfs.inodelk-dom-prefix:"

static int request_lock_count(struct dict *xdata, const char *domain, const char *suffix)
{
    char key[DICT_KEY_BYTES_MAX];

    snprintf(key, sizeof(key), DOMAIN_COUNT_PREFIX "%s%s", domain, suffix);
    return dict_set_int(xdata, key, 1);
}

/* Locks in domains other than those that the migrator holds, such as shard's or heal's. */
static bool has_foreign_locks(const struct dict *counts)
{
    const struct dict_value *value;
    int64_t foreign = 0, count;
    const char *key;

    for (uint32_t i = 0; (key = dict_at(counts, i, &value)); i++) {
        bool is_own = strncmp(key, DOMAIN_COUNT_PREFIX, strlen(DOMAIN_COUNT_PREFIX)) == 0;
        if ((is_own || strcmp(key, LOCK_COUNT_KEY) == 0) && dict_get_int(counts, key, &count) == 0)
            foreign += is_own ? -count : count;
    }
    return foreign > 0;
}

static struct fanout *read_all(struct migration *migration, struct subvol *subvol)
{
    static const char *const keys[] = { "list-xattr", "security.selinux", TIMES_XATTR,
                                        LOCK_COUNT_KEY, RETENTION_LEFT_KEY };
    AUTO(dict) xdata = dict_new();
    const struct lookup_args args = { .inode = migration->inode, .name = "", .xdata = xdata };

    for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
        if (!xdata || dict_set_int(xdata, keys[i], 1) < 0)
            return NULL;
    const struct xlator *replicas = subvol_replicas(subvol);
    if (request_lock_count(xdata, LINK_DOMAIN, "") < 0 ||
        (replicas && (request_lock_count(xdata, replicas->name, "") < 0 ||
                      request_lock_count(xdata, replicas->name, METADATA_DOMAIN_SUFFIX) < 0)))
        return NULL;
    return subvol_bricks_call(subvol, &migration->call, FOP_LOOKUP, &args);
}

/* Marks against bricks that have left the replica set do not count. */
static bool is_mark_of(const struct xlator *replicas, const char *xattr)
{
    static const char prefix[] = "trusted.afr.";

    if (replicas && replicas->type->children_hold == CHILDREN_HOLD_FRAGMENTS)
        return strcmp(xattr, FRAGMENT_DIRTY_XATTR) == 0;
    if (!replicas || strncmp(xattr, prefix, strlen(prefix)) != 0)
        return false;
    const char *name = xattr + strlen(prefix);
    for (uint32_t i = 0; i < replicas->child_count; i++)
        if (strcmp(name, replicas->children[i]->name) == 0)
            return true;
    return strcmp(name, "dirty") == 0;
}

bool migration_needs_heal(const struct xlator *replicas, const struct dict *xattrs)
{
    const struct dict_value *value;
    const char *name;

    for (uint32_t i = 0; (name = dict_at(xattrs, i, &value)); i++)
        if (value->data && is_mark_of(replicas, name))
            for (uint32_t at = 0; at < value->bytes; at++)
                if (((const char *)value->data)[at])
                    return true;
    return false;
}

int migration_read_attributes(struct migration *migration, struct lookup_reply *ret_source)
{
    const struct xlator *replicas = subvol_replicas(migration->source);
    AUTO(fanout) fan = read_all(migration, migration->source);

    int ret = dht_first_error(fan);
    if (ret < 0)
        return ret;
    for (uint32_t i = 0; i < fan->count; i++) {
        const struct lookup_reply *reply = &fan->leg[i].reply.lookup;
        if (migration_needs_heal(replicas, reply->xdata) || has_foreign_locks(reply->xdata))
            return -EBUSY;
        if (reply->stat.nlink != migration->names.count)
            return -EAGAIN;
    }
    fanout_take(fan, 0, ret_source);
    migration->stat = ret_source->stat;
    return 0;
}

/* Clears the entries that mirror the mode, as chmod 0 would. Restoring the mode restores them. */
static int mask_acl(struct dict *xattrs)
{
    enum {
        HEADER = 4,
        ENTRY = 8,
        OWNER = 1,
        GROUP = 4,
        MASK = 16,
        OTHER = 32
    };
    const struct dict_value *value = dict_get(xattrs, ACL_XATTR);
    AUTO_FREE uint8_t *acl = value ? malloc(value->bytes + 1) : NULL;

    if (!acl)
        return value ? -ENOMEM : 0;
    memcpy(acl, value->data, value->bytes);
    uint8_t group_class = value->bytes > HEADER + 3 * ENTRY ? MASK : GROUP;
    for (uint32_t at = HEADER; at + ENTRY <= value->bytes; at += ENTRY)
        if (acl[at] == OWNER || acl[at] == group_class || acl[at] == OTHER)
            acl[at + 2] = 0;
    return dict_set_bytes(xattrs, ACL_XATTR, acl, value->bytes);
}

/* The owner comes first, because changing it drops file capabilities. */
int migration_copy_attributes(struct migration *migration, const struct lookup_reply *source)
{
    AUTO(fanout) have = read_all(migration, migration->target);
    AUTO(dict) set = dict_new();
    AUTO(dict) remove = dict_new();
    bool sets_mode = !S_ISREG(source->stat.mode) && !S_ISLNK(source->stat.mode);
    AUTO(dict) retention = NULL;
    struct setattr_args attributes = {
        .inode = migration->inode,
        .stat = source->stat,
        .valid = VALID_UID | VALID_GID | VALID_ATIME | VALID_MTIME | (sets_mode ? VALID_MODE : 0),
    };
    const struct removexattr_args removal = { .inode = migration->inode,
                                              .name = "",
                                              .xdata = remove };
    const struct removexattr_args old_times = { .inode = migration->inode, .name = TIMES_XATTR };
    const struct setxattr_args xattrs = { .inode = migration->inode, .dict = set };

    int ret = set && remove ? dht_first_error(have) : -ENOMEM;
    for (uint32_t i = 0; ret == 0 && i < have->count; i++)
        ret = dht_xattrs_diff(source->xdata, have->leg[i].reply.lookup.xdata, set, remove);
    if (ret == 0 && S_ISREG(source->stat.mode))
        ret = mask_acl(set);
    if (ret == 0)
        ret = retention_left_pass(source->xdata, &retention);
    attributes.xdata = retention;
    if (ret == 0)
        ret = subvol_bricks_run(migration->target, &migration->call, FOP_SETATTR, &attributes);
    /* Stored times only move forward. They may be in memory only, so a failure means nothing. */
    if (ret == 0 && dict_get(have->leg[0].reply.lookup.xdata, TIMES_XATTR))
        subvol_bricks_run(migration->target, &migration->call, FOP_REMOVEXATTR, &old_times);
    if (ret == 0 && dict_count(remove) > 0)
        ret = subvol_bricks_run(migration->target, &migration->call, FOP_REMOVEXATTR, &removal);
    if (ret < 0 || dict_count(set) == 0)
        return ret;
    ret = subvol_bricks_run(migration->target, &migration->call, FOP_SETXATTR, &xattrs);
    return ret == -ENOSPC ? -E2BIG : ret; /* they exceed its inode, however empty the disk is */
}
