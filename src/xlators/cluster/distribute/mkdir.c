/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* MKDIR and RMDIR. The hashed subvolume decides whether a directory exists, so it is the first to
 * get it and the last to lose it: a part without it would be hidden. That holds on disk too, unless
 * the name is covered or has a tombstone (docs/spec/mortar-covered-names.md). */
#include <stdio.h>
#include <stdlib.h>

#include "xlators/cluster/distribute/directory.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/leftover.h"

/* One attempt to make a directory. */
struct making {
    struct dht *dht;
    struct call *call;
    const struct mkdir_args *in;
    struct mkdir_reply *out;
    gfid_t gfid;
    struct dht_entry entry;
    struct lockset locks;
    struct layout *layout;
    char *path;
};

static void making_fini(struct making *making)
{
    lockset_release(&making->locks);
    dht_entry_fini(&making->entry);
    layout_unref(making->layout);
    free(making->path);
}

/* The path only chooses the subvolume with the first range, so one from before a rename will do. */
static char *path_of(struct dht *dht, const struct dht_entry *entry)
{
    AUTO_FREE char *parent = dht_cached_path(dht, entry->parent)
                                 ?: dht_dir_path(entry->hashed, entry->parent);
    char *path;

    dht_cache_path(dht, entry->parent, parent);
    return parent && asprintf(&path, "%s/%s", parent[1] ? parent : "", entry->name) >= 0 ? path
                                                                                         : NULL;
}

static int plan_layout(struct making *making)
{
    struct dht *dht = making->dht;
    const struct dht_entry *entry = &making->entry;
    struct layout *layout = making->layout = layout_new(dht->count);

    if (!layout)
        return -ENOMEM;
    making->path = path_of(dht, entry);
    layout->generation = dht->generation;
    layout->authority = (int)entry->hashed->index;
    layout->is_settled = true;
    for (uint32_t i = 0; i < dht->count; i++) {
        bool is_up = dht->subvol[i] == entry->hashed || subvol_is_up(dht->subvol[i]);
        layout->range[i] = (struct range){ .commit = dht->commit_hash,
                                           .state = is_up ? RANGE_SET : RANGE_UNKNOWN };
    }
    return dht_layout_plan(dht, layout, making->path, &making->gfid);
}

static struct dict *mkdir_request(const struct dht *dht, const struct dict *xdata,
                                  const struct layout *layout, uint32_t index)
{
    static const uint32_t nothing_pending;
    AUTO(dict) request = dict_copy(xdata);

    if (!request || range_put(request, LAYOUT_XATTR, &layout->range[index]) < 0)
        return NULL;
    if (dht_may_order_with_change(dht, dht->subvol[index]) &&
        dht_cover_request(dht->subvol[index], request, COVER_NEW_KEY) < 0)
        return NULL;
    if ((int)index == layout->authority &&
        dict_set_bytes(request, MDS_XATTR, &nothing_pending, sizeof(nothing_pending)) < 0)
        return NULL;
    return TAKE(request);
}

static int mkdir_others(struct dht *dht, struct call *call, const struct mkdir_args *in,
                        const struct layout *layout, struct iatt *stat)
{
    AUTO_FREE struct mkdir_args *args = calloc(dht->count, sizeof(*args));
    AUTO(fanout) fan = fanout_new(call, dht->count);
    int ret = 0;

    if (!args || !fan)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++) {
        if ((int)i == layout->authority || layout->range[i].state != RANGE_SET)
            continue;
        args[i] = *in;
        args[i].xdata = mkdir_request(dht, in->xdata, layout, i);
        if (args[i].xdata)
            fop_mkdir_start(fan, i, dht->subvol[i]->xl, &args[i]);
        else
            ret = -ENOMEM;
    }
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        dict_unref(args[i].xdata);
        if (fan->leg[i].ret >= 0)
            dht_merge_times(stat, &fan->leg[i].reply.mkdir.stat);
    }
    return ret < 0 ? ret : dht_first_error(fan);
}

/* An operation is repeated after an edit of the graph. By then somebody may have renamed the
 * directory that it made the first time, and the brick refuses a second one with that gfid. */
static int find_renamed(struct xlator *xl, struct call *call, const gfid_t *gfid,
                        struct mkdir_reply *out)
{
    AUTO(inode) dir = inode_get(xl->graph->inodes, gfid);
    const struct lookup_args lookup = { .inode = dir, .name = "" };
    DHT_REPLY(lookup) found = { 0 };

    int ret = dir ? dht_lookup(xl, call, &lookup, &found) : -ENOMEM;
    if (ret >= 0)
        out->stat = found.stat;
    return dht_is_absent(ret) ? -EEXIST : MIN(ret, 0);
}

/* Returns 1 if the name is on disk or covered. Without the name's lock, bricks check the layout. */
static int mkdir_hashed(struct making *making)
{
    const struct dht_entry *entry = &making->entry;
    struct subvol *hashed = entry->hashed;
    const uint64_t connections = dht_connections(hashed);
    struct mkdir_args args = *making->in;
    AUTO(dict) xdata = mkdir_request(making->dht, args.xdata, making->layout, hashed->index);
    const bool may_order = dht_may_order_with_change(making->dht, hashed);

    args.xdata = xdata;
    if (!xdata || (may_order && dict_set_int(xdata, SYNC_KEY, 1) < 0) ||
        (may_order && entry->layout->is_settled &&
         dht_cover_request(hashed, xdata, COVER_KEY) < 0) ||
        (!entry->is_locked &&
         range_put(xdata, PARENT_LAYOUT_KEY, &entry->layout->range[hashed->index]) < 0))
        return -ENOMEM;
    const int ret = fop_mkdir(hashed->xl, making->call, &args, making->out);
    const bool is_covered = dict_get(making->out->xdata, COVER_KEY);
    if (ret < 0 || (!is_covered && !dict_get(making->out->xdata, SYNC_KEY)))
        return MIN(ret, 0);
    if (is_covered)
        hashed->covers = connections;
    hashed->syncs_mkdir = connections;
    return 1;
}

/* After a failure elsewhere the first use reads the layout and repairs the directory. */
static void mkdir_finish(struct making *making)
{
    struct dht *dht = making->dht;
    const int ret = mkdir_others(dht, making->call, making->in, making->layout, &making->out->stat);
    AUTO(inode) dir = inode_get(dht->xl->graph->inodes, &making->gfid);

    if (dir) {
        dir->type = S_IFDIR;
        dht_cache_layout(dht, dir, ret == 0 ? making->layout : NULL);
        dht_cache_path(dht, dir, making->path);
    }
    lockset_release_later(dht, &making->locks, making->call);
}

/* -EAGAIN: start over. -EALREADY: an earlier attempt has created it on the hashed subvolume. */
static int mkdir_locked(struct making *making, bool *has_run)
{
    struct dht_entry *entry = &making->entry;

    int ret = dht_entries_lock(making->dht, making->call, &making->locks, entry, 1);
    if (ret == 0 && dht_entry_is_dir(entry) && gfid_equal(&entry->found.stat.gfid, &making->gfid))
        return -EALREADY;
    if (ret == 0)
        ret = entry->cached ? -EEXIST : plan_layout(making);
    if (ret < 0)
        return ret;
    const uint64_t connections = dht_connections(entry->hashed);
    ret = mkdir_hashed(making);
    if (ret == -EEXIST)
        return find_renamed(making->dht->xl, making->call, &making->gfid, making->out);
    *has_run |= ret >= 0;
    if (ret == 0 && making->dht->count > 1)
        ret = dht_sync_dir(entry->hashed, entry->parent, connections);
    if (ret >= 0)
        mkdir_finish(making);
    return MIN(ret, 0);
}

/* Bricks that have synced with a MKDIR also check the layout for it. */
static bool may_begin_unlocked(struct making *making)
{
    struct dht *dht = making->dht;
    struct dht_entry *entry = &making->entry;

    return making->call->pid >= 0 && dht->lookup_optimize && dht_all_up(dht) &&
           dht_entry_hash(dht, entry, false) == 0 && entry->hashed && entry->layout->is_settled &&
           entry->hashed->syncs_mkdir == dht_connections(entry->hashed);
}

/* 1: the name leads to the new directory. 0: to nothing, or to something else. */
static int is_name_ours(const struct making *making)
{
    const struct lookup_args args = { .parent = making->in->parent, .name = making->in->name };
    DHT_REPLY(lookup) found = { 0 };
    struct call call = { .pid = making->call->pid }; /* no internal pid, so the cache answers */

    const int ret = fop_lookup(making->entry.hashed->xl, &call, &args, &found);
    if (ret < 0)
        return dht_is_absent(ret) ? 0 : ret;
    return gfid_equal(&found.stat.gfid, &making->gfid);
}

/* As for a file, the hashed subvolume arbitrates. The lock is requested beside that, and covers the
 * other parts. Until then another client may complete the directory, or remove or rename it.
 * -EAGAIN: go on with mkdir_locked. */
static int mkdir_unlocked(struct making *making, bool *has_run)
{
    const uint64_t connections = dht_all_connections(making->dht);
    struct lockset_request request;

    if (!may_begin_unlocked(making) || plan_layout(making) < 0)
        return -EAGAIN;
    lockset_add_name(&making->locks, making->entry.hashed, making->in->parent, making->in->name);
    lockset_request_begin(&request, &making->locks, lockset_try);
    const int ret = mkdir_hashed(making);
    const int tried = lockset_request_end(&request);
    if (ret < 0)
        return ret == -EEXIST || ret == -EIO || dht_is_absent(ret) ? -EAGAIN : ret;
    *has_run = true;
    const int is_ours = tried < 0 && lockset_take(&making->locks) < 0 ? -EAGAIN
                                                                      : is_name_ours(making);
    if (is_ours < 0 || dht_all_connections(making->dht) != connections)
        return -EAGAIN;
    if (is_ours && ret == 0 &&
        dht_sync_dir(making->entry.hashed, making->in->parent,
                     dht_connections(making->entry.hashed)) < 0)
        return -EAGAIN;
    if (is_ours)
        mkdir_finish(making);
    return 0;
}

static int mkdir_once(struct xlator *xl, struct call *call, const struct mkdir_args *in,
                      struct mkdir_reply *out, bool is_first, bool *has_run)
{
    __attribute__((cleanup(making_fini))) struct making making = {
        .dht = xl->state,
        .call = call,
        .in = in,
        .out = out,
        .entry = { .parent = in->parent, .name = in->name },
        .locks = lockset_init(xl->state),
    };

    if (dict_get_gfid(in->xdata, DHT_GFID_KEY, &making.gfid) < 0)
        return -EINVAL;
    return is_first ? mkdir_unlocked(&making, has_run) : mkdir_locked(&making, has_run);
}

int dht_mkdir(struct xlator *xl, struct call *call, const struct mkdir_args *in,
              struct mkdir_reply *out)
{
    const struct lookup_args lookup = { .parent = in->parent, .name = in->name };
    DHT_REPLY(lookup) found = { 0 };
    bool has_run = false;
    int ret = -EAGAIN;

    for (unsigned tries = 0; tries <= DHT_TRIES_MAX && ret == -EAGAIN; tries++) {
        mkdir_reply_fini(out);
        ret = mkdir_once(xl, call, in, out, tries == 0, &has_run);
    }
    /* What is in the way may be our own directory, whose gfid a power cut has taken. */
    if (ret == -EAGAIN || (has_run && (ret == -EEXIST || ret == -ENODATA)))
        return -ENOTCONN;
    if (ret != -EALREADY)
        return ret;
    ret = dht_lookup(xl, call, &lookup, &found); /* creates the other parts */
    out->stat = found.stat;
    return dht_is_absent(ret) ? -ENOTCONN : ret;
}

/* While the name's lock was lost, a lookup may have recreated parts, which are hidden now. */
static bool restore_parts(struct dht *dht, struct call *call, const struct dht_entry *entry)
{
    const struct lookup_args args = { .parent = entry->parent, .name = entry->name };
    DIR_VIEW view = { 0 };

    if (dht_dir_view(dht, call, &args, &entry->found.stat.gfid, &view) < 0)
        return false;
    dht_dir_create_missing(dht, call, entry, &view);
    return true;
}

/* Removes the directory from all subvolumes but one, durably if `syncs`. Bricks that can do so sync
 * with the RMDIR. A part that is missing may be so only in memory, and needs the sync too. */
static int rmdir_others(struct dht *dht, struct call *call, const struct rmdir_args *in,
                        const struct subvol *except, uint64_t connections, bool syncs)
{
    struct rmdir_args synced = *in;
    AUTO(dict) xdata = synced.xdata = dict_copy(in->xdata);
    AUTO(fanout) fan = fanout_new(call, dht->count);
    bool is_synced = true;

    if (!fan || !xdata || dict_set_int(xdata, SYNC_KEY, 1) < 0)
        return -ENOMEM;
    for (uint32_t i = 0; i < dht->count; i++)
        if (dht->subvol[i] != except)
            fop_rmdir_start(fan, i, dht->subvol[i]->xl,
                            syncs && dht_may_order_with_change(dht, dht->subvol[i]) ? &synced : in);
    fanout_wait(fan);
    for (uint32_t i = 0; i < dht->count; i++) {
        struct fanout_leg *leg = &fan->leg[i];
        is_synced &= !leg->child || (leg->ret >= 0 && dict_get(leg->reply.rmdir.xdata, SYNC_KEY));
        if (dht_is_absent(leg->ret) || leg->ret == -ENOTDIR)
            leg->ret = 0;
    }
    const int ret = dht_first_error(fan);
    if (ret < 0 || !syncs || (is_synced && dht_all_connections(dht) == connections))
        return ret;
    return dht_sync_dir_everywhere(dht, in->parent, except, connections);
}

/* Daemons take further locks, and so could not leave the tombstone's removal for later. */
static bool may_leave_tombstone(const struct dht *dht, const struct call *call,
                                const struct dht_entry *entry)
{
    return call->pid >= 0 && entry->cached == entry->hashed && dht->count > 1 &&
           dht_expects_cover(entry->hashed);
}

/* Removes the last part. With a tombstone the others need not be gone from the disks yet, because
 * that linkto file makes lookups of the name ask all subvolumes. */
static int rmdir_last(struct dht *dht, struct call *call, const struct dht_entry *entry,
                      const struct rmdir_args *in, struct rmdir_reply *out, bool leaves_tombstone)
{
    struct subvol *last = entry->cached;
    const struct subvol *other = dht->subvol[(last->index + 1) % dht->count];
    const uint64_t connections = dht_connections(last);
    struct rmdir_args args = *in;
    AUTO(dict) xdata = dict_copy(in->xdata);
    gfid_t gfid;

    if (!dht_may_order_with_change(dht, last))
        return fop_rmdir(last->xl, call, in, out);
    gfid_generate(&gfid);
    args.xdata = xdata;
    if (!xdata || dht_cover_request(last, xdata, COVER_KEY) < 0 ||
        (leaves_tombstone && (dict_set_str(xdata, TOMBSTONE_KEY, other->xl->name) < 0 ||
                              dict_set_gfid(xdata, DHT_GFID_KEY, &gfid) < 0)))
        return -ENOMEM;
    const int ret = fop_rmdir(last->xl, call, &args, out);
    if (ret >= 0)
        last->covers = dict_get(out->xdata, COVER_KEY) ? connections : 0;
    if (leaves_tombstone && (ret >= 0 ? !dict_get(out->xdata, COVER_KEY) : ret == -ENOTCONN))
        (void)dht_sync_dir_everywhere(dht, in->parent, last, entry->connections); /* it is late */
    return ret;
}

/* peek: NULL if the directory has been checked. Otherwise nothing is removed unless it is empty. */
static int rmdir_locked(struct dht *dht, struct call *call, const struct rmdir_args *in,
                        struct rmdir_reply *out, const struct dir_peek *peek)
{
    DHT_ENTRY entry = { .parent = in->parent, .name = in->name };
    LOCKSET locks = lockset_init(dht);

    int ret = dht_entries_lock(dht, call, &locks, &entry, 1);
    if (ret < 0)
        return ret;
    if (!dht_entry_is_dir(&entry))
        return entry.cached ? -ENOTDIR : -ENOENT;
    if (peek && !dht_peek_is_empty(peek)) {
        lockset_release_later(dht, &locks, call);
        return -EAGAIN;
    }
    uint64_t connections = dht_all_connections(dht);
    const bool leaves_tombstone = may_leave_tombstone(dht, call, &entry);
    ret = rmdir_others(dht, call, in, entry.cached, connections, !leaves_tombstone);
    if (ret == 0)
        ret = rmdir_last(dht, call, &entry, in, out, leaves_tombstone);
    if (ret >= 0 && dht_all_connections(dht) != connections && restore_parts(dht, call, &entry)) {
        rmdir_reply_fini(out);
        return -EAGAIN;
    }
    if (ret >= 0 && leaves_tombstone) {
        entry.cached = NULL;
        entry.has_linkto = true;
        dht_leftover_remove(dht, call, &locks, &entry, in->parent);
    }
    if (ret >= 0)
        lockset_release_later(dht, &locks, call);
    return ret;
}

int dht_rmdir(struct xlator *xl, struct call *call, const struct rmdir_args *in,
              struct rmdir_reply *out)
{
    struct dht *dht = xl->state;
    DHT_ENTRY entry = { .parent = in->parent, .name = in->name };
    const struct lookup_args lookup = { .parent = in->parent, .name = in->name };

    int ret = dht_entry_resolve(dht, call, &entry);
    if (ret < 0)
        return ret;
    if (!dht_entry_is_dir(&entry))
        return entry.cached ? -ENOTDIR : -ENOENT;
    AUTO(inode) dir = inode_get(xl->graph->inodes, &entry.found.stat.gfid);
    DIR_PEEK peek = { 0 };
    ret = dir ? dht_peek_begin(dht, dir, &peek) : -ENOMEM;
    if (ret < 0)
        return ret;
    /* The name is locked meanwhile, unless that would be for as long as a reconnect takes. */
    ret = dht_all_up(dht) ? rmdir_locked(dht, call, in, out, &peek) : -EAGAIN;
    const int checked = ret == -EAGAIN ? dht_peek_check_empty(&peek, call) : 0;
    if (checked < 0)
        return checked;
    for (unsigned tries = 0; tries < DHT_TRIES_MAX && ret == -EAGAIN; tries++)
        ret = rmdir_locked(dht, call, in, out, NULL);
    if (ret < 0) /* a name was created meanwhile: restore the parts that were removed */
        dht_run(xl, call, FOP_LOOKUP, &lookup);
    else
        dht_cache_layout(dht, dir, NULL);
    return ret == -EAGAIN ? -ENOTCONN : ret;
}
