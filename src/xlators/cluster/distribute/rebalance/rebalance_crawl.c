/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* One pass of rebalance over the directory tree, depth first and by gfid. */
#include <endian.h>
#include <fcntl.h>
#include <stdlib.h>

#include "fop/cluster_keys.h"
#include "fop/shard_names.h"
#include "fop/standing.h"
#include "xlators/cluster/distribute/rebalance/rebalance.h"
#include "xlators/cluster/distribute/seen.h"

struct crawl {
    struct rebalance *rebalance;
    bool has_only_files;
    struct dir_view dir;
    struct subvol *subvol; /* that is being listed */
    struct seen subdirs;
};

static int visit_subdir(struct crawl *crawl, const struct dirent_entry *entry)
{
    const struct lookup_args args = { .parent = crawl->dir.inode, .name = entry->name };
    struct seen_name *name = seen_add(&crawl->subdirs, entry->name);
    DHT_REPLY(lookup) found = { 0 };
    struct call admin = dht_admin();

    /* cluster/replicate keeps one such directory in each replica set. */
    if ((name && name->cookie++) || (gfid_is_root(&args.parent->gfid) &&
                                     strncmp(entry->name, ".glusterfs-anonymous-inode", 26) == 0))
        return 0;
    /* Creates it where it is missing. If it has been renamed, its own visit does that. */
    if (crawl->rebalance->pass == PASS_LINK)
        (void)dht_dir_lookup(crawl->rebalance->dht, &admin, &args, &entry->stat->gfid, &found);
    return pending_dirs_push(&crawl->rebalance->pending, &entry->stat->gfid, false);
}

/* An entry has no attributes if it was put on the brick by hand, or is just changing. */
static int identify(struct crawl *crawl, struct dirent_entry *entry)
{
    AUTO(dict) fresh = gfid_request();
    AUTO(dict) xdata = fresh ? dht_lookup_request(fresh) : NULL;
    const struct lookup_args args = { .parent = crawl->dir.inode,
                                      .name = entry->name,
                                      .xdata = xdata };
    struct xlator *xl = entry->type == iatt_dtype(S_IFDIR) ? crawl->rebalance->dht->xl
                                                           : crawl->subvol->xl;
    DHT_REPLY(lookup) found = { 0 };
    struct call admin = dht_admin();

    int ret = xdata ? fop_lookup(xl, &admin, &args, &found) : -ENOMEM;
    if (ret == -ENOENT && xl != crawl->subvol->xl) {
        lookup_reply_fini(&found);
        ret = fop_lookup(crawl->subvol->xl, &admin, &args, &found);
    }
    *entry->stat = found.stat;
    dict_unref(entry->dict);
    entry->dict = TAKE(found.xdata);
    return MIN(ret, 0);
}

static int visit_entry(struct dirent_entry *entry, void *arg)
{
    struct crawl *crawl = arg;
    struct rebalance *rebalance = crawl->rebalance;

    if (!rebalance_goes_on(rebalance))
        return -ECANCELED;
    int ret = gfid_is_null(&entry->stat->gfid) ? identify(crawl, entry) : 0;
    if (ret == 0 && S_ISDIR(entry->stat->mode))
        ret = crawl->has_only_files ? 0 : visit_subdir(crawl, entry);
    else if (ret == 0 && rebalance->is_local[crawl->subvol->index])
        ret = rebalance_file(rebalance, &crawl->dir, crawl->subvol, entry);
    if (ret < 0)
        rebalance_report(rebalance, crawl->dir.inode, entry->name, ret);
    return 0;
}

/* A client can keep the locks for any time, so the status names the directory after a while. */
static int edit_locked(struct crawl *crawl, dht_layout_edit_fn *edit, void *arg)
{
    struct rebalance *rebalance = crawl->rebalance;
    struct dir_view *dir = &crawl->dir;
    AUTO_FREE char *path = dht_dir_path(rebalance->dht->subvol[dir->best], dir->inode);

    rebalance->edited_path = path;
    rebalance->edited_since_ns = env_now_ns();
    const int ret = dht_layout_edit(rebalance->dht, dir, edit, arg);
    rebalance->edited_path = NULL;
    return ret;
}

/* Takes the locks only if the edit would change something. */
static int edit_layout(struct crawl *crawl, dht_layout_edit_fn *edit, void *arg)
{
    struct dht *dht = crawl->rebalance->dht;
    AUTO(layout) trial = layout_copy(crawl->dir.layout);

    int ret = trial ? edit(dht, &crawl->dir, trial, arg) : -ENOMEM;
    for (uint32_t i = 0; i < dht->count && ret == 0; i++)
        if (!range_equal(&trial->range[i], &crawl->dir.layout->range[i]))
            return edit_locked(crawl, edit, arg);
    return ret;
}

struct finish {
    const struct layout *linked; /* the layout that was used */
    bool may_settle;
};

/* The server that finishes a directory last settles it. */
static int mark_done(struct dht *dht, const struct dir_view *view, struct layout *layout, void *arg)
{
    const struct finish *finish = arg;
    const struct range *used = finish->linked->range;
    bool all_done = finish->may_settle;

    (void)view;
    for (uint32_t i = 0; i < layout->count; i++) {
        struct range *range = &layout->range[i];
        if (range->start != used[i].start || range->stop != used[i].stop)
            return -EAGAIN;
        if (dht->rebalance->is_local[i] && range->commit != COMMIT_INTERRUPTED)
            range->commit = COMMIT_DONE;
        all_done &= range->commit == COMMIT_DONE || range->commit == dht->commit_hash;
    }
    for (uint32_t i = 0; i < layout->count && all_done; i++)
        layout->range[i].commit = dht->commit_hash;
    return 0;
}

/* A directory's times are the latest of all subvolumes, and must not go back when one leaves.
 * Bricks keep the later of the stored and the given times. A failure loses nothing else. */
static void hand_over_times(struct dht *dht, struct subvol *leaving, struct inode *dir)
{
    const struct getxattr_args get = { .inode = dir, .name = TIMES_XATTR };
    DHT_REPLY(getxattr) times = { 0 };
    struct call admin = dht_admin();
    uint32_t heir = 0;

    while (heir < dht->count && dht->subvol[heir]->is_leaving)
        heir++;
    if (heir < dht->count && fop_getxattr(leaving->xl, &admin, &get, &times) >= 0)
        dht_run(dht->subvol[heir]->xl, &admin, FOP_SETXATTR,
                &(struct setxattr_args){ .inode = dir, .dict = times.dict });
}

static int prepare_dir(struct crawl *crawl, struct inode *dir)
{
    const struct lookup_args args = { .inode = dir, .name = "" };
    struct dht *dht = crawl->rebalance->dht;
    struct call admin = dht_admin();

    int ret = dht_dir_read(dht, dir, &crawl->dir);
    if (ret < 0 || crawl->rebalance->pass != PASS_LINK)
        return ret;
    ret = dht_dir_repair(dht, &admin, &args, &crawl->dir);
    if (ret == 0 && layout_count(crawl->dir.layout, RANGE_SET) < dht->count)
        rebalance_report(crawl->rebalance, dir, NULL, -EAGAIN);
    return ret < 0 ? ret : edit_layout(crawl, dht_layout_spread, NULL);
}

/* In a settled directory, a linkto file lost to a power failure would hide its file. */
static int sync_linktos(struct dht *dht, struct inode *dir)
{
    AUTO(fd) fd = fd_new(dir, O_RDONLY | O_DIRECTORY, PID_REBALANCE);
    const struct fsyncdir_args args = { .fd = fd };
    struct call admin = dht_admin();

    if (!fd)
        return -ENOMEM;
    fd->is_dir = true;
    AUTO(fanout) fan = fanout_all(dht->xl, &admin, FOP_FSYNCDIR, &args);
    return dht_first_error(fan) < 0 ? -EAGAIN : 0;
}

/* After a power loss each replica may have other names. A listing shows those of one, and self-heal
 * adds the rest later, without linkto files. */
static bool awaits_merge(const struct subvol *subvol, struct inode *dir)
{
    AUTO(dict) xdata = dict_new();
    const struct lookup_args args = { .inode = dir, .name = "", .xdata = xdata };
    struct call admin = dht_admin();
    uint32_t counters[3]; /* data, metadata, entries */

    if (!xdata || dict_set_int(xdata, MARKS_DIRTY_XATTR, sizeof(counters)) < 0)
        return true;
    AUTO(fanout) fan = subvol_bricks_call(subvol, &admin, FOP_LOOKUP, &args);
    for (uint32_t i = 0; fan && i < fan->count; i++) {
        const struct dict_value *mark = dict_get(fan->leg[i].reply.lookup.xdata, MARKS_DIRTY_XATTR);
        if (!mark || !mark->data || mark->bytes != sizeof(counters))
            continue;
        memcpy(counters, mark->data, sizeof(counters));
        if (be32toh(counters[2]) & DIRTY_INTERRUPTED)
            return true;
    }
    return !fan;
}

static int visit_dir(struct crawl *crawl, struct inode *dir)
{
    struct rebalance *rebalance = crawl->rebalance;
    struct dht *dht = rebalance->dht;
    uint64_t problems = rebalance->problems;
    struct call admin = dht_admin();
    bool is_linked = true;

    int ret = prepare_dir(crawl, dir);
    for (uint32_t i = 0; i < dht->count && ret == 0; i++) {
        crawl->subvol = dht->subvol[i];
        if (rebalance->is_local[i] && crawl->subvol->is_leaving && rebalance->pass == PASS_LINK)
            hand_over_times(dht, crawl->subvol, dir);
        if (rebalance->is_local[i] && rebalance->pass == PASS_LINK &&
            subvol_replicas(crawl->subvol))
            is_linked &= !awaits_merge(crawl->subvol, dir);
        /* A new subvolume has no subdirectories yet, so the oldest one is listed too. */
        if ((rebalance->is_local[i] || (i == 0 && rebalance->pass == PASS_LINK)) &&
            range_has_dir(&crawl->dir.layout->range[i]))
            ret = dht_dir_scan(&admin, crawl->subvol, dir, visit_entry, crawl);
    }
    seen_clear(&crawl->subdirs);
    if (ret < 0 || rebalance->pass != PASS_LINK)
        return ret;
    fgroup_wait(&rebalance->workers, NULL, NULL);
    ret = crawl->dir.layout->is_settled ? 0 : sync_linktos(dht, dir);
    if (ret < 0)
        return ret;
    AUTO(layout) linked = layout_ref(crawl->dir.layout);
    if (!is_linked || problems != rebalance->problems)
        return 0;
    /* GlusterFS's clients go on placing names by the old layout, in /.shard until they end. */
    struct finish finish = {
        .linked = linked,
        .may_settle = !gfid_is(&dir->gfid, SHARD_DIR_GFID) &&
                      (linked->is_settled || !rebalance_note_foreign_clients(rebalance)),
    };
    return edit_layout(crawl, mark_done, &finish);
}

/* Tidying may have given a file its data back, after the listing had passed it. */
static int visit_pending(struct crawl *crawl, struct inode *dir)
{
    struct rebalance *rebalance = crawl->rebalance;

    rebalance->has_tidied = false;
    const int ret = visit_dir(crawl, dir);
    if (ret < 0 || !rebalance->has_tidied)
        return ret;
    fgroup_wait(&rebalance->workers, NULL, NULL);
    crawl->has_only_files = true;
    return visit_dir(crawl, dir);
}

void rebalance_pass(struct rebalance *rebalance, enum pass_kind pass)
{
    struct pending_dirs *pending = &rebalance->pending;
    struct crawl crawl = { .rebalance = rebalance };

    rebalance->pass = pass;
    if (pending->count == 0)
        rebalance->is_interrupted |= pending_dirs_push(pending, &gfid_root, false) < 0;
    while (pending->count > 0 && rebalance_goes_on(rebalance)) {
        rebalance_cursor_save(rebalance);
        const struct pending_dir next = pending->list[--pending->count];
        AUTO(inode) dir = inode_get(rebalance->dht->xl->graph->inodes, &next.gfid);
        crawl.has_only_files = next.has_only_files;
        int ret = dir ? visit_pending(&crawl, dir) : 0;
        rebalance->is_interrupted |= !dir;
        if (ret < 0 && !dht_is_absent(ret))
            rebalance_report(rebalance, dir, NULL, ret);
    }
    fgroup_wait(&rebalance->workers, NULL, NULL);
    rebalance_links_clear(rebalance);
    dir_view_fini(&crawl.dir);
    pending_dirs_fini(pending);
}
