/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: a range is settled again only after every name of the directory is on disk on its
 *           hashed subvolume, and only if no brick has reconnected meanwhile.
 * Keeps:    the queue dht->unsettled, which one fiber works through. What fails or does not fit is
 *           queued again by a later lookup of the directory. */
#include "xlators/cluster/distribute/resettle.h"

#include "graph/gate.h"
#include "xlators/cluster/distribute/durable.h"

#define PAUSE_NS (30 * NS_PER_S) /* after a failure, as on a read-only volume */

enum {
    QUEUE_MAX = 4096
};

struct resettling {
    struct dht *dht;
    struct inode *dir;
    const struct layout *layout;
    struct subvol *subvol; /* that is being listed */
    uint64_t connections;
    uint32_t generation;
};

static bool is_interrupted(const struct layout *layout)
{
    for (uint32_t i = 0; i < layout->count; i++)
        if (layout->range[i].state == RANGE_SET && layout->range[i].commit == COMMIT_INTERRUPTED)
            return true;
    return false;
}

static bool is_undisturbed(const struct resettling *work)
{
    const struct dht *dht = work->dht;

    return !dht->is_stopping && dht->generation == work->generation &&
           dht_all_connections(dht) == work->connections;
}

/* The lookup makes the linkto file, or the directory's part. */
static int name_repair(const struct resettling *work, const char *name)
{
    struct dht *dht = work->dht;
    const struct lookup_args args = { .parent = work->dir, .name = name };
    DHT_ENTRY entry = { .parent = args.parent, .name = name };
    struct call admin = dht_admin();

    int ret = dht_entry_resolve(dht, &admin, &entry);
    if (ret == 0 && dht_entry_is_dir(&entry) && entry.cached != entry.hashed) {
        ret = dht_run(dht->xl, &admin, FOP_LOOKUP, &args);
        if (ret == 0 || dht_is_absent(ret))
            ret = dht_entry_resolve(dht, &admin, &entry);
    }
    if (ret < 0 || !entry.cached || entry.cached == entry.hashed)
        return ret;
    return entry.has_linkto && !entry.needs_repair && !dht_entry_is_dir(&entry) ? 0 : -EIO;
}

/* A large directory must not delay an edit of the graph. */
static int entry_visit(struct dirent_entry *dirent, void *arg)
{
    const struct resettling *work = arg;
    struct dht *dht = work->dht;

    graph_leave(dht->xl->graph);
    graph_enter(dht->xl->graph);
    if (!is_undisturbed(work))
        return -EAGAIN;
    const int hashed = layout_search(work->layout, dht_hash(dht, dirent->name));
    if (hashed == (int)work->subvol->index || dht_is_linkto(dirent->stat, dirent->dict))
        return 0;
    return name_repair(work, dirent->name);
}

static int settle(struct dht *dht, const struct dir_view *view, struct layout *layout, void *arg)
{
    const struct resettling *work = arg;

    (void)view;
    if (!is_undisturbed(work))
        return -EAGAIN;
    for (uint32_t i = 0; i < layout->count; i++)
        if (!range_equal(&layout->range[i], &work->layout->range[i]))
            return -EAGAIN;
    for (uint32_t i = 0; i < layout->count; i++)
        if (layout->range[i].commit == COMMIT_INTERRUPTED)
            layout->range[i].commit = dht->commit_hash;
    return 0;
}

static int resettle(struct dht *dht, const gfid_t *gfid)
{
    const uint64_t connections = dht_all_connections(dht);
    AUTO(inode) dir = inode_get(dht->xl->graph->inodes, gfid);
    struct call admin = dht_admin();
    DIR_VIEW view = { 0 };

    int ret = dir ? dht_dir_read(dht, dir, &view) : -ENOMEM;
    if (ret < 0 || !is_interrupted(view.layout))
        return dht_is_absent(ret) ? 0 : ret;
    AUTO(layout) layout = layout_ref(view.layout);
    struct resettling work = { dht, dir, layout, NULL, connections, dht->generation };
    if (layout_count(layout, RANGE_SET) != dht->count || !layout_is_complete(layout))
        return -EAGAIN;
    for (uint32_t i = 0; i < layout->count && ret == 0; i++) {
        work.subvol = dht->subvol[i];
        ret = dht_dir_scan(&admin, work.subvol, dir, entry_visit, &work);
    }
    if (ret == 0)
        ret = dht_sync_dir_everywhere(dht, dir, NULL, connections);
    return ret < 0 ? ret : dht_layout_edit(dht, &view, settle, &work);
}

/* Takes the previous one out of the queue. */
static const gfid_t *next(struct dht *dht, const gfid_t *done)
{
    HOLD(&dht->mutex);
    if (done)
        map_remove(&dht->unsettled, map_get(&dht->unsettled, done, sizeof(*done)));
    if (dht->is_stopping)
        map_clear(&dht->unsettled, NULL);
    const void *first = map_next(&dht->unsettled, NULL);
    return first ? map_key(&dht->unsettled, first) : NULL;
}

static void resettle_run(void *arg)
{
    struct dht *dht = arg;
    char text[UUID_TEXT_SIZE];

    for (const gfid_t *gfid = NULL; (gfid = next(dht, gfid));) {
        graph_enter(dht->xl->graph);
        const int ret = resettle(dht, gfid);
        if (ret < 0)
            log_debug(dht->xl, ret, "cannot settle directory %s yet", gfid_format(gfid, text));
        if (ret < 0 && ret != -EAGAIN)
            dht->resettle_ns = env_now_ns() + PAUSE_NS;
        graph_leave(dht->xl->graph);
    }
}

void dht_resettle_later(struct dht *dht, const struct dir_view *view)
{
    const gfid_t *gfid = &view->inode->gfid;

    if (!is_interrupted(view->layout) || dht->is_frozen || dht->is_stopping || !dht_all_up(dht) ||
        env_now_ns() < dht->resettle_ns)
        return;
    HOLD(&dht->mutex);
    const bool is_running = dht->unsettled.count > 0;
    if (dht->unsettled.count < QUEUE_MAX && map_put(&dht->unsettled, gfid, sizeof(*gfid)) &&
        !is_running && fgroup_start(&dht->background, "resettle", resettle_run, dht) < 0)
        map_clear(&dht->unsettled, NULL);
}
