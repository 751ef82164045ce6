/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Repair of a directory after add-brick, after a subvolume was down, or after a client died in the
 * middle of MKDIR, RMDIR or RENAME. A repair that fails is tried again by the next lookup. */
#include <endian.h>
#include <stdlib.h>

#include "fop/keys.h"
#include "graph/subdir.h"
#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/name_fence.h"
#include "xlators/cluster/distribute/resettle.h"

#define BRICK_REPAIR_PAUSE_NS (5 * NS_PER_S)

enum {
    OWNER_AND_MODE = VALID_MODE | VALID_UID | VALID_GID
};

static int read_attributes(struct subvol *subvol, struct inode *dir, struct lookup_reply *out)
{
    AUTO(dict) xdata = dict_new();
    const struct lookup_args args = { .inode = dir, .name = "", .xdata = xdata };
    struct call admin = dht_admin();

    if (!xdata || dict_set_int(xdata, "list-xattr", 1) < 0)
        return -ENOMEM;
    return fop_lookup(subvol->xl, &admin, &args, out);
}

int dht_dir_copy_attributes(struct dht *dht, const struct dir_view *view, struct subvol *to,
                            bool with_times)
{
    DHT_REPLY(lookup) want = { 0 };
    DHT_REPLY(lookup) have = { 0 };
    AUTO(dict) set = dict_new();
    AUTO(dict) remove = dict_new();
    struct call admin = dht_admin();

    int ret = set && remove ? read_attributes(to, view->inode, &have) : -ENOMEM;
    if (ret >= 0)
        ret = read_attributes(dht->subvol[view->best], view->inode, &want);
    if (ret >= 0)
        ret = dht_xattrs_diff(want.xdata, have.xdata, set, remove);
    const struct removexattr_args removal = { .inode = view->inode, .name = "", .xdata = remove };
    const struct setxattr_args xattrs = { .inode = view->inode, .dict = set };
    const struct setattr_args attributes = {
        .inode = view->inode,
        .stat = want.stat,
        .valid = OWNER_AND_MODE | (with_times ? VALID_ATIME | VALID_MTIME : 0),
    };
    if (ret >= 0 && dict_count(remove) > 0)
        ret = dht_run(to->xl, &admin, FOP_REMOVEXATTR, &removal);
    if (ret >= 0)
        ret = dht_run(to->xl, &admin, FOP_SETATTR, &attributes);
    if (ret >= 0 && dict_count(set) > 0)
        ret = dht_run(to->xl, &admin, FOP_SETXATTR, &xattrs);
    return ret;
}

static int32_t pending_changes(const struct dir_view *view)
{
    const struct dict_value *value = dict_get(view->fan->leg[view->best].reply.lookup.xdata,
                                              MDS_XATTR);
    uint32_t count = 0;

    if (value && value->data && value->bytes == sizeof(count))
        memcpy(&count, value->data, sizeof(count));
    return (int32_t)be32toh(count);
}

static bool attributes_differ(const struct dir_view *view, uint32_t index)
{
    const struct iatt *stat = &view->fan->leg[index].reply.lookup.stat;

    if (view->layout->authority < 0 || index == view->best ||
        !range_has_dir(&view->layout->range[index]))
        return false;
    return stat->mode != view->stat.mode || stat->uid != view->stat.uid ||
           stat->gid != view->stat.gid ||
           (pending_changes(view) != 0 && layout_count(view->layout, RANGE_UNKNOWN) == 0);
}

/* Returns false if it may not change them. */
static bool repair_attributes(struct dht *dht, struct dir_view *view)
{
    LOCKSET locks = lockset_init(dht);
    bool is_needed = false, is_done = true, is_permitted = true;

    for (uint32_t i = 0; i < dht->count; i++)
        is_needed |= attributes_differ(view, i);
    if (!is_needed)
        return true;
    lockset_add_attributes(&locks, dht->subvol[view->best], view->inode);
    if (lockset_take(&locks) < 0 || dht_dir_read(dht, view->inode, view) < 0)
        return true;
    for (uint32_t i = 0; i < dht->count; i++) {
        const int ret = attributes_differ(view, i)
                            ? dht_dir_copy_attributes(dht, view, dht->subvol[i], false)
                            : 0;
        is_done &= ret >= 0;
        is_permitted &= ret != -EPERM && ret != -EACCES;
    }
    if (is_done && pending_changes(view) != 0 && layout_count(view->layout, RANGE_UNKNOWN) == 0)
        dht_dir_add_pending(dht->subvol[view->best], view->inode,
                            (int32_t)(0u - (uint32_t)pending_changes(view)));
    return is_permitted;
}

/* A rename that is turned back may have replaced a directory that other subvolumes still have. */
static void restore_replaced(struct dht *dht, const struct dht_entry *entry, const gfid_t *moved)
{
    const struct lookup_args args = { .parent = entry->parent, .name = entry->name };
    struct call admin = dht_admin();
    AUTO(fanout) fan = dht_broadcast(dht, &admin, FOP_LOOKUP, &args);

    for (uint32_t i = 0; fan && i < dht->count; i++) {
        const struct iatt *stat = &fan->leg[i].reply.lookup.stat;
        DIR_VIEW view = { 0 };
        if (fan->leg[i].ret < 0 || !S_ISDIR(stat->mode) || gfid_equal(&stat->gfid, moved))
            continue;
        if (dht_dir_view(dht, &admin, &args, &stat->gfid, &view) == 0)
            dht_dir_create_missing(dht, &admin, entry, &view);
        return;
    }
}

/* The parent and the path that a directory has on one subvolume. */
static int place_read(struct subvol *subvol, struct inode *dir, struct inode **ret_parent,
                      char **ret_path)
{
    const struct lookup_args up = { .parent = dir, .name = ".." };
    DHT_REPLY(lookup) found = { 0 };
    struct call admin = dht_admin();

    *ret_path = dht_dir_path(subvol, dir);
    int ret = *ret_path ? fop_lookup(subvol->xl, &admin, &up, &found) : -ESTALE;
    if (ret < 0)
        return ret;
    *ret_parent = inode_get(dir->table, &found.stat.gfid);
    return *ret_parent ? 0 : -ENOMEM;
}

static uint32_t changed_last(const struct dir_view *view)
{
    uint32_t last = view->best;

    for (uint32_t i = 0; i < view->layout->count; i++) {
        const struct iatt_time *own = &view->fan->leg[i].reply.lookup.stat.ctime;
        const struct iatt_time *best = &view->fan->leg[last].reply.lookup.stat.ctime;
        if (range_has_dir(&view->layout->range[i]) &&
            (own->sec == best->sec ? own->nsec > best->nsec : own->sec > best->sec))
            last = i;
    }
    return last;
}

/* The name on the subvolume that has changed it last stands, if a lookup finds that name. */
bool dht_dir_is_displaced(struct dht *dht, struct inode *parent, const char *name,
                          const gfid_t *gfid)
{
    const struct lookup_args by_name = { .parent = parent, .name = name };
    struct call admin = dht_admin();
    AUTO(inode) other_parent = NULL;
    AUTO_FREE char *path = NULL;
    DIR_VIEW view = { 0 };

    if (!dht->is_frozen || dht_is_dot(name) ||
        dht_dir_view(dht, &admin, &by_name, gfid, &view) < 0 ||
        layout_count(view.layout, RANGE_MISSING) == 0 || dht_dir_read(dht, view.inode, &view) < 0 ||
        place_read(dht->subvol[changed_last(&view)], view.inode, &other_parent, &path) < 0)
        return false;
    DHT_ENTRY other = { .parent = other_parent, .name = strrchr(path, '/') + 1 };
    if (other_parent == parent && strcmp(other.name, name) == 0)
        return false;
    return dht_entry_resolve(dht, &admin, &other) == 0 && other.cached &&
           gfid_equal(&other.found.stat.gfid, gfid);
}

/* The subvolume has the directory under another name: a rename was interrupted. */
static int finish_rename(struct dht *dht, struct subvol *subvol, const struct dht_entry *entry,
                         struct inode *dir, struct dict *fence)
{
    AUTO(inode) parent = NULL;
    AUTO_FREE char *path = NULL;
    struct call admin = dht_admin();

    int ret = place_read(subvol, dir, &parent, &path);
    if (ret < 0)
        return ret;
    const struct rename_args args = { .oldparent = parent,
                                      .oldname = strrchr(path, '/') + 1,
                                      .newparent = entry->parent,
                                      .newname = entry->name,
                                      .xdata = fence };
    const struct dht_entry vacated = { .parent = parent, .name = args.oldname };
    ret = dht_run(subvol->xl, &admin, FOP_RENAME, &args);
    if (ret == 0)
        restore_replaced(dht, &vacated, &dir->gfid);
    return ret;
}

void dht_dir_vacate(struct dht *dht, const struct dht_entry *entry)
{
    const struct lookup_args args = { .parent = entry->parent, .name = entry->name };
    struct call admin = dht_admin();
    AUTO(fanout) fan = dht_broadcast(dht, &admin, FOP_LOOKUP, &args);

    assert(entry->hashed && !entry->cached);
    for (uint32_t i = 0; fan && i < dht->count; i++) {
        const struct iatt *stat = &fan->leg[i].reply.lookup.stat;
        if (fan->leg[i].ret < 0 || !S_ISDIR(stat->mode))
            continue;
        AUTO(inode) dir = inode_get(entry->parent->table, &stat->gfid);
        AUTO(inode) parent = NULL;
        AUTO_FREE char *path = NULL;
        if (dir && place_read(entry->hashed, dir, &parent, &path) == 0)
            dht_run(dht->xl, &admin, FOP_LOOKUP,
                    &(struct lookup_args){ .parent = parent, .name = strrchr(path, '/') + 1 });
        return;
    }
}

/* A linkto file may be all that leads to the directory, so bricks replace it in one step. */
static int mkdir_over_linkto(const struct dht *dht, struct call *call, struct subvol *subvol,
                             const struct dht_entry *entry, const struct mkdir_args *plain)
{
    AUTO(dict) xdata = dict_copy(plain->xdata);
    struct mkdir_args args = *plain;
    struct call admin = dht_admin();

    args.xdata = xdata;
    if (!xdata || dict_set_int(xdata, "force-replace", 1) < 0 ||
        dict_set_int(xdata, TOMBSTONE_KEY, 1) < 0 ||
        dht_cover_request(subvol, xdata, COVER_KEY) < 0)
        return -ENOMEM;
    const int ret = subvol == entry->hashed && dht_may_order_with_change(dht, subvol)
                        ? dht_run(subvol->xl, &admin, FOP_MKDIR, &args)
                        : -EEXIST;
    if (ret != -EEXIST)
        return ret;
    dht_linkto_remove(call, subvol, entry);
    return dht_run(subvol->xl, &admin, FOP_MKDIR, plain);
}

/* The layout comes last, from dht_layout_repair, which also copies the attributes. */
static int create_missing(struct dht *dht, struct call *call, struct subvol *subvol,
                          const struct dht_entry *entry, const struct dir_view *view,
                          struct dict *fence)
{
    AUTO(dict) xdata = dict_new();
    const struct mkdir_args args = { .parent = entry->parent,
                                     .name = entry->name,
                                     .mode = view->stat.mode & 07777,
                                     .xdata = xdata };
    const struct lookup_args by_gfid = { .inode = view->inode, .name = "" };
    const struct rmdir_args leftover = { .parent = entry->parent, .name = entry->name };
    const struct fanout_leg *other = &view->fan->leg[subvol->index];
    struct call admin = dht_admin();

    if (!xdata || dict_set_gfid(xdata, DHT_GFID_KEY, &view->inode->gfid) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    const bool has_other_dir = other->ret >= 0 && S_ISDIR(other->reply.lookup.stat.mode);
    const bool has_file = other->ret >= 0 && !has_other_dir;
    int ret = dht_run(subvol->xl, &admin, FOP_LOOKUP, &by_gfid);
    if (has_file && dht_is_absent(ret))
        return mkdir_over_linkto(dht, call, subvol, entry, &args);
    if (has_file && ret == 0)
        dht_linkto_remove(call, subvol, entry);
    if (ret == 0) /* this replaces the other directory in the same step */
        return finish_rename(dht, subvol, entry, view->inode, fence);
    if (has_other_dir)
        dht_run(subvol->xl, &admin, FOP_RMDIR, &leftover); /* of an earlier directory, if empty */
    return dht_is_absent(ret) ? dht_run(subvol->xl, &admin, FOP_MKDIR, &args) : ret;
}

/* fence: the xdata of the renames among the repairs, or NULL. */
static int create_all_missing(struct dht *dht, struct call *call, const struct dht_entry *entry,
                              const struct dir_view *view, struct dict *fence)
{
    int error = 0;

    for (uint32_t i = 0; i < dht->count; i++) {
        if (view->layout->range[i].state != RANGE_MISSING)
            continue;
        int ret = create_missing(dht, call, dht->subvol[i], entry, view, fence);
        if (ret < 0)
            log_debug(dht->xl, ret, "cannot create directory %s on %s", entry->name,
                      dht->subvol[i]->xl->name);
        error = error ?: MIN(ret, 0);
    }
    return error;
}

int dht_dir_create_missing(struct dht *dht, struct call *call, const struct dht_entry *entry,
                           const struct dir_view *view)
{
    return create_all_missing(dht, call, entry, view, NULL);
}

static bool layout_needs_repair(const struct layout *layout)
{
    return layout_count(layout, RANGE_UNKNOWN) == 0 &&
           (layout_count(layout, RANGE_UNSET) > 0 || !layout_is_complete(layout));
}

static bool needs_repair(const struct layout *layout)
{
    return layout_needs_repair(layout) ||
           (layout_count(layout, RANGE_MISSING) > 0 && layout_count(layout, RANGE_UNKNOWN) == 0);
}

static void repair_layout(struct dht *dht, struct dir_view *view)
{
    char gfid[UUID_TEXT_SIZE];

    if (!layout_needs_repair(view->layout))
        return;
    int ret = dht_layout_edit(dht, view, dht_layout_repair, NULL);
    if (ret < 0)
        log_debug(dht->xl, ret, "cannot repair the layout of %s",
                  gfid_format(&view->inode->gfid, gfid));
}

/* A half-renamed directory is found under both names, and the first repair decides. */
static int lock_directory(struct dht *dht, struct lockset *locks, struct inode *dir)
{
    int ret = -ESTALE;

    for (uint32_t i = 0; i < dht->count && dht_is_absent(ret); i++) {
        lockset_release(locks);
        lockset_add_attributes(locks, dht->subvol[i], dir);
        ret = lockset_take(locks);
    }
    return ret;
}

/* The directory's creation or renaming was interrupted, perhaps before a sync. A repair that has
 * lost its locks must not rename a part after another one has decided for the other name: each name
 * could then be missing from its hashed subvolume. So the whole directory is guarded everywhere. */
static int repair_interrupted(struct dht *dht, struct call *call, const struct lookup_args *in,
                              const struct dht_entry *entry, struct dir_view *view)
{
    AUTO(inode) dir = inode_ref(view->inode);
    AUTO(dict) fence = NULL;
    LOCKSET guards = dht_guards_init(entry);

    if (dht_guard_directory(dht, &guards, dir, NULL, &fence) < 0)
        return 0;
    const int ret = dht_dir_view(dht, call, in, &dir->gfid, view);
    if (ret < 0 || dht_sync_dir_everywhere(dht, in->parent, NULL, entry->connections) < 0)
        return ret;
    create_all_missing(dht, call, entry, view, fence);
    return dht_dir_read(dht, dir, view);
}

/* The name's lock waits for a MKDIR, RMDIR or RENAME that is still running. */
static int repair_name(struct dht *dht, struct call *call, const struct lookup_args *in,
                       struct dir_view *view)
{
    DHT_ENTRY entry = { .parent = in->parent, .name = in->name };
    AUTO(inode) dir = inode_ref(view->inode);
    LOCKSET locks = lockset_init(dht);
    LOCKSET dir_lock = lockset_init(dht);

    if (dht_entries_lock(dht, call, &locks, &entry, 1) < 0)
        return 0;
    int locked = lock_directory(dht, &dir_lock, dir);
    int ret = dht_dir_view(dht, call, in, &dir->gfid, view);
    if (ret < 0 || locked < 0 || layout_count(view->layout, RANGE_MISSING) == 0)
        return ret;
    if (!layout_is_complete(view->layout))
        return repair_interrupted(dht, call, in, &entry, view);
    dht_dir_create_missing(dht, call, &entry, view); /* a brick was added */
    return dht_dir_read(dht, view->inode, view);
}

/* Whether some subvolumes have another directory under the view's name, and it is empty on all. */
static bool replaces_empty_dir(struct dht *dht, const struct dir_view *view)
{
    bool is_found = false;

    for (uint32_t i = 0; i < dht->count; i++) {
        const struct iatt *stat = &view->fan->leg[i].reply.lookup.stat;
        if (view->fan->leg[i].ret < 0 || !S_ISDIR(stat->mode) ||
            gfid_equal(&stat->gfid, &view->inode->gfid))
            continue;
        AUTO(inode) replaced = inode_get(view->inode->table, &stat->gfid);
        if (!replaced || !dht_dir_is_empty_on(dht->subvol[i], replaced))
            return false;
        is_found = true;
    }
    return is_found;
}

/* Completes an interrupted rename that has replaced a directory, even if the old name was looked
 * up. Turning it back takes two steps, and a crash between them would hide the replaced one. */
static void complete_replacement(struct dht *dht, const struct dir_view *view)
{
    const gfid_t *gfid = &view->inode->gfid;
    struct call admin = dht_admin();

    for (uint32_t i = 0; i < dht->count; i++) {
        AUTO(inode) parent = NULL;
        AUTO_FREE char *path = NULL;
        if (view->layout->range[i].state != RANGE_MISSING ||
            place_read(dht->subvol[i], view->inode, &parent, &path) < 0)
            continue;
        const struct lookup_args args = { .parent = parent, .name = strrchr(path, '/') + 1 };
        DHT_ENTRY entry = { .parent = parent, .name = args.name };
        DIR_VIEW renamed = { 0 };
        if (dht_entry_resolve(dht, &admin, &entry) == 0 && entry.cached == dht->subvol[i] &&
            dht_dir_view(dht, &admin, &args, gfid, &renamed) == 0 &&
            replaces_empty_dir(dht, &renamed)) {
            (void)repair_name(dht, &admin, &args, &renamed);
            return;
        }
    }
}

/* Looks up each directory from the root down, which repairs them all. */
static void repair_path(struct dht *dht, const struct dir_view *view)
{
    AUTO_FREE char *path = dht_dir_path(dht->subvol[view->best], view->inode);
    gfid_t start;
    char *rest = subdir_walk_begin(dht->xl, path, &start);
    AUTO(inode) dir = inode_get(view->inode->table, &start);
    struct call admin = dht_admin();

    while (rest && dir) {
        const struct lookup_args args = { .parent = dir, .name = strsep(&rest, "/") };
        DIR_VIEW step = { 0 };
        if (!args.name[0] || dht_dir_view(dht, &admin, &args, NULL, &step) < 0 ||
            dht_dir_repair(dht, &admin, &args, &step) < 0 || needs_repair(step.layout) ||
            !layout_is_complete(step.layout))
            return;
        inode_unref(dir);
        dir = TAKE(step.inode);
    }
}

/* To one brick directly: its set would lock the directory, or take the brick for a slow one. */
static int brick_repair_request(struct subvol *subvol, struct inode *dir)
{
    const struct xlator *set = subvol_replicas(subvol);
    AUTO(dict) xdata = dict_new();
    const struct access_args args = { .inode = dir, .xdata = xdata };
    int ret = -ENOTCONN;

    if (!xdata || dict_set_int(xdata, REPAIR_DIRECTORY_KEY, 1) < 0 ||
        dict_set_int(xdata, UNSQUASHED_KEY, 1) < 0)
        return -ENOMEM;
    for (uint32_t i = 0; i < (set ? set->child_count : 1) && ret == -ENOTCONN; i++) {
        struct call admin = dht_admin();
        admin.fail_fast = true;
        ret = dht_run(set ? set->children[i] : subvol->xl, &admin, FOP_ACCESS, &args);
    }
    return ret;
}

/* A client whose root is squashed can repair little, so a brick runs a client for it. That takes a
 * process, so after a failure only directories without a usable layout are tried at once. */
static int repair_through_brick(struct dht *dht, struct call *call, const struct lookup_args *in,
                                struct dir_view *view)
{
    AUTO(inode) dir = inode_ref(view->inode);

    if (layout_is_complete(view->layout) && env_now_ns() < dht->brick_repair_ns)
        return 0;
    if (brick_repair_request(dht->subvol[view->best], dir) != -EACCES)
        return 0; /* this client is not squashed */
    int ret = dht_dir_view(dht, call, in, &dir->gfid, view);
    bool has_failed = needs_repair(view->layout);
    for (uint32_t i = 0; i < dht->count; i++)
        has_failed |= attributes_differ(view, i);
    if (ret == 0 && has_failed)
        dht->brick_repair_ns = env_now_ns() + BRICK_REPAIR_PAUSE_NS;
    return ret;
}

int dht_dir_repair(struct dht *dht, struct call *call, const struct lookup_args *in,
                   struct dir_view *view)
{
    int ret = 0;

    /* A directory from the time of a single subvolume keeps its files there until rebalance. */
    if (layout_count(view->layout, RANGE_UNSET) == 1 &&
        layout_count(view->layout, RANGE_SET) == 0 &&
        !dict_get(view->fan->leg[view->best].reply.lookup.xdata, MDS_XATTR))
        repair_layout(dht, view);
    if (needs_repair(view->layout) && !gfid_is_root(&view->inode->gfid)) {
        if (in->name && in->name[0] && !dht_is_dot(in->name)) {
            complete_replacement(dht, view);
            ret = repair_name(dht, call, in, view);
        } else {
            repair_path(dht, view);
            ret = dht_dir_read(dht, view->inode, view);
        }
    }
    if (ret < 0)
        return ret;
    repair_layout(dht, view);
    dht_resettle_later(dht, view);
    if (repair_attributes(dht, view) && !needs_repair(view->layout))
        return 0;
    return dht->is_frozen ? 0 : repair_through_brick(dht, call, in, view);
}
