/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The names of a file that is being migrated. */
#include <stdlib.h>

#include "xlators/cluster/distribute/rebalance/migrate.h"

#define NAME_XATTR_PREFIX "trusted.gfid2path."

static bool names_have(const struct file_names *names, const gfid_t *parent, const char *name)
{
    for (uint32_t i = 0; i < names->count; i++)
        if (gfid_equal(&names->list[i].parent, parent) && strcmp(names->list[i].name, name) == 0)
            return true;
    return false;
}

int file_names_add(struct file_names *names, const gfid_t *parent, const char *name)
{
    if (names_have(names, parent, name))
        return 0;
    AUTO_FREE char *copy = strdup(name);
    struct file_name *list = copy ? reallocarray(names->list, names->count + 1, sizeof(*list))
                                  : NULL;
    if (!list)
        return -ENOMEM;
    names->list = list;
    list[names->count++] = (struct file_name){ *parent, TAKE(copy) };
    return 0;
}

void file_names_fini(struct file_names *names)
{
    for (uint32_t i = 0; i < names->count; i++)
        free(names->list[i].name);
    free(names->list);
    *names = (struct file_names){ 0 };
}

#define FILE_NAMES __attribute__((cleanup(file_names_fini))) struct file_names

/* Each value is "PARENT-GFID/NAME". */
static int read_names(struct migration *migration, struct subvol *subvol, struct fd *fd,
                      struct file_names *names)
{
    const struct fgetxattr_args args = { .fd = fd };
    DHT_REPLY(fgetxattr) reply = { 0 };
    const struct dict_value *value;
    const char *key;

    int ret = fop_fgetxattr(subvol_first_brick(subvol), &migration->call, &args, &reply);
    for (uint32_t i = 0; ret >= 0 && (key = dict_at(reply.dict, i, &value)); i++) {
        const char *text = dict_get_str(reply.dict, key);
        char gfid[UUID_TEXT_SIZE] = "";
        gfid_t parent;
        if (strncmp(key, NAME_XATTR_PREFIX, strlen(NAME_XATTR_PREFIX)) != 0 || !text ||
            strlen(text) <= sizeof(gfid))
            continue;
        memcpy(gfid, text, sizeof(gfid) - 1);
        if (gfid_parse(gfid, &parent) == 0)
            ret = file_names_add(names, &parent, text + sizeof(gfid));
    }
    return MIN(ret, 0);
}

int migration_read_names(struct migration *migration)
{
    const struct fstat_args args = { .fd = migration->source_fd };
    DHT_REPLY(fstat) now = { 0 };
    FILE_NAMES names = { 0 };

    int ret = read_names(migration, migration->source, migration->source_fd, &names);
    if (ret == 0)
        ret = fop_fstat(subvol_first_brick(migration->source), &migration->call, &args, &now);
    if (ret < 0 || now.stat.nlink == 0)
        return ret < 0 ? ret : -ENOENT;
    migration->stat.nlink = now.stat.nlink;
    if (names.count != now.stat.nlink)
        return -EMLINK;
    struct file_names old = migration->names;
    migration->names = names;
    names = old;
    return 0;
}

static int check_entry(struct migration *migration, const struct dht_entry *entry)
{
    const struct lookup_args args = { .parent = entry->parent, .name = entry->name };
    DHT_REPLY(lookup) hidden = { 0 };

    if (entry->cached == migration->source &&
        gfid_equal(&entry->found.stat.gfid, &migration->stat.gfid)) {
        if (entry->hashed != migration->source)
            return 0;
        return migration->source->is_leaving ? -EBUSY : -ENOENT;
    }
    bool is_hidden = entry->cached &&
                     fop_lookup(migration->source->xl, &migration->call, &args, &hidden) >= 0 &&
                     gfid_equal(&hidden.stat.gfid, &migration->stat.gfid);
    return is_hidden ? -EEXIST : -EAGAIN;
}

int migration_lock_names(struct migration *migration, struct lockset *locks)
{
    const struct file_names *names = &migration->names;
    struct dht_entry *entries = migration->entries = calloc(names->count, sizeof(*entries));

    if (!entries)
        return -ENOMEM;
    for (uint32_t i = 0; i < names->count; i++) {
        entries[i].name = names->list[i].name;
        entries[i].parent = inode_get(migration->inode->table, &names->list[i].parent);
        if (!entries[i].parent)
            return -ENOMEM;
    }
    int ret = dht_entries_lock(migration->dht, &migration->call, locks, entries, names->count);
    if (dht_is_absent(ret))
        return -EAGAIN;
    for (uint32_t i = 0; i < names->count && ret == 0; i++)
        ret = check_entry(migration, &entries[i]);
    return ret;
}

void migration_unlock_names(struct migration *migration, struct lockset *locks)
{
    lockset_release(locks);
    for (uint32_t i = 0; migration->entries && i < migration->names.count; i++) {
        dht_entry_fini(&migration->entries[i]);
        inode_unref(migration->entries[i].parent);
    }
    free(TAKE(migration->entries));
}

int migration_check_names(struct migration *migration)
{
    for (uint32_t i = 0; i < migration->names.count; i++) {
        const struct lookup_args args = { .parent = migration->entries[i].parent,
                                          .name = migration->entries[i].name };
        DHT_REPLY(lookup) found = { 0 };
        const int ret = fop_lookup(subvol_first_brick(migration->source), &migration->call, &args,
                                   &found);
        if (ret < 0 || !gfid_equal(&found.stat.gfid, &migration->stat.gfid))
            return ret < 0 && !dht_is_absent(ret) ? ret : -EAGAIN;
    }
    return 0;
}

/* Under the name's lock: a rename may be replacing it by the linkto file of another file. */
static int remove_name(struct migration *migration, const struct file_name *name)
{
    AUTO(inode) parent = inode_get(migration->inode->table, &name->parent);
    const struct dht_entry entry = { .parent = parent, .name = name->name };
    const struct lookup_args args = { .parent = parent, .name = name->name };
    LOCKSET locks = lockset_init(migration->dht);
    DHT_REPLY(lookup) found = { 0 };

    if (!parent)
        return -ENOMEM;
    lockset_add_name(&locks, migration->target, parent, name->name);
    int ret = lockset_try(&locks);
    if (ret == 0 && fop_lookup(migration->target->xl, &migration->call, &args, &found) >= 0 &&
        gfid_equal(&found.stat.gfid, &migration->stat.gfid))
        ret = dht_linkto_remove(&migration->call, migration->target, &entry);
    return ret;
}

/* Stale linkto files of the file would turn into names of it. GlusterFS's client makes the linkto
 * file of a hard link without a lock, and relies on it if the file then moves there. */
static int remove_other_names(struct migration *migration)
{
    FILE_NAMES names = { 0 };

    int ret = read_names(migration, migration->target, migration->target_fd, &names);
    for (uint32_t i = 0; i < names.count && ret == 0; i++)
        if (!names_have(&migration->names, &names.list[i].parent, names.list[i].name))
            ret = migration->has_foreign_clients ? -EAGAIN : remove_name(migration, &names.list[i]);
    return ret;
}

int migration_name_target(struct migration *migration, bool is_thorough)
{
    int ret = 0;

    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++) {
        const struct dht_entry *entry = &migration->entries[i];
        if (entry->hashed != migration->target || !entry->has_linkto || entry->needs_repair)
            ret = dht_linkto_replace(&migration->call, migration->target, entry, &migration->stat,
                                     migration->source);
    }
    return ret == 0 && is_thorough ? remove_other_names(migration) : ret;
}

int migration_leave_source(struct migration *migration)
{
    AUTO(dict) xdata = dict_new();
    int ret = 0;

    assert(migration->entries);
    assert(migration->is_decisive || !migration->source_fd); /* only regular files are sealed */
    if (!xdata || dict_set_int(xdata, MIGRATED_KEY, 1) < 0 ||
        (S_ISREG(migration->stat.mode) && dict_set_int(xdata, ONLY_LINKTO_KEY, 1) < 0))
        return -ENOMEM;
    for (uint32_t i = 0; i < migration->names.count && ret == 0; i++) {
        struct dht_entry *entry = &migration->entries[i];
        const struct unlink_args args = { .parent = entry->parent,
                                          .name = entry->name,
                                          .xdata = xdata };
        entry->cached = migration->target;
        entry->linkto_gfid = migration->stat.gfid;
        ret = dht_linkto_repair(migration->dht, &migration->call, entry);
        if (ret == 0)
            ret = dht_run(migration->source->xl, &migration->call, FOP_UNLINK, &args);
    }
    return ret;
}
