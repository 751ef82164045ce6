/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds what needs healing: in a brick's indexes, or by walking its whole tree. A crawl is inside
 * the graph's gate only for one listing or one inode at a time, so graph edits can proceed. */
#include <errno.h>
#include <stdlib.h>

#include "cluster/heal/heal_daemon.h"
#include "core/env.h"
#include "fop/cluster_keys.h"
#include "fop/path_xattrs.h"
#include "graph/gate.h"

enum {
    PARALLEL_INODES = 32,
    PARALLEL_DIRECTORIES = 4,
    BUSY_SAMPLES = 32,
    SHORTLIST_POLL_MS = 100,
    LOCK_LOOKS = 4,
    LOCK_LOOK_PAUSE_MS = 30,
};

struct directory {
    SLIST_ENTRY(directory) link;
    gfid_t gfid;
};

/* The fibers of one walk all run on one lane. */
struct walk {
    struct crawl *crawl;
    const char *index; /* the key of the index that is listed; NULL: a directory of the volume */
    gfid_t listed;
    struct fgroup group;
    struct fmutex directory_locks[PARALLEL_DIRECTORIES]; /* a directory's heal takes many fibers */
    SLIST_HEAD(, directory) unvisited;
    struct crawl_position position;
    struct shortlist shortlist;
    unsigned busy_samples;
    int error;
};

struct item {
    struct walk *walk;
    char name[];
};

static int job_new(const struct crawl *crawl, const gfid_t *gfid, struct heal **ret_heal)
{
    if (crawl->only)
        return heal_new_in_view(crawl->only, gfid, ret_heal);
    return heal_new(crawl->healer, gfid, ret_heal);
}

static int directory_push(struct walk *walk, const gfid_t *gfid)
{
    struct directory *directory = malloc(sizeof(*directory));
    if (!directory)
        return -ENOMEM;

    directory->gfid = *gfid;
    SLIST_INSERT_HEAD(&walk->unvisited, directory, link);
    return 0;
}

static bool is_directory(const struct heal *heal)
{
    return heal->present && S_ISDIR(heal_stat(heal, bricks_first(heal->present))->mode);
}

static void inode_visit(struct walk *walk, struct heal *heal, int inspected)
{
    struct fmutex *lock = &walk->directory_locks[heal->inode->gfid.bytes[2] % PARALLEL_DIRECTORIES];
    bool is_limited = is_directory(heal);

    heal->origin = walk->crawl->brick;
    if (is_limited)
        fmutex_lock(lock);
    walk->crawl->visit(walk->crawl, heal, inspected);
    if (is_limited)
        fmutex_unlock(lock);
}

/* Whether its marks are only those of a transaction that is still running. */
static bool is_left_alone(const struct crawl *crawl, const struct heal *heal)
{
    return crawl->healer->ops->may_be_running(heal) && !crawl->visits_busy &&
           heal_locked_bricks(heal);
}

/* A brick counts the locks after it has read the marks, and a burst may end in between. */
static int inode_inspect(const struct crawl *crawl, struct heal *heal)
{
    const int ret = heal_inspect(heal, NULL);
    const bool is_in_doubt = ret == 0 && crawl->is_listing && heal_locked_bricks(heal) &&
                             !crawl->healer->ops->may_be_running(heal);

    return is_in_doubt ? heal_inspect(heal, NULL) : ret;
}

/* A server that reboots loses a burst's lock and its unsynced changes, and no mark shows that until
 * the client notices. An inspection is not atomic, so one missing lock proves nothing. */
static bool has_lost_lock(const struct crawl *crawl, struct heal *heal)
{
    brick_set unlocked = heal->present & ~heal_locked_bricks(heal);

    if (!crawl->is_listing || !crawl->healer->ops->lists_lost_locks)
        return false;
    for (unsigned look = 1; unlocked && look < LOCK_LOOKS; look++) {
        env_sleep(LOCK_LOOK_PAUSE_MS * NS_PER_MS);
        if (heal_inspect(heal, NULL) < 0)
            return true;
        unlocked &= crawl->healer->ops->is_needed(heal) ? ~heal_locked_bricks(heal) : 0;
    }
    return unlocked;
}

/* Asks only the crawled brick. Whatever else the others know is in their own indexes. */
static bool is_busy_here(const struct crawl *crawl, struct heal *heal)
{
    const brick_set up = heal->up;

    heal->up = BRICK_BIT(crawl->brick);
    const bool is_busy = heal_inspect(heal, NULL) == 0 && is_left_alone(crawl, heal);
    heal->up = up;
    return is_busy;
}

static int index_entry_remove(const struct walk *walk, struct heal *heal, const char *name)
{
    const brick_set brick = BRICK_BIT(walk->crawl->brick);
    AUTO(inode) index = inode_get(heal->xl->graph->inodes, &walk->listed);

    assert(walk->crawl->prunes && (heal->up & brick));
    return index ? heal_send(heal, brick, FOP_UNLINK, unlink, .parent = index, .name = name)
                 : -ENOMEM;
}

static int index_entry_prune(const struct walk *walk, struct heal *heal, const char *name)
{
    const brick_set brick = BRICK_BIT(walk->crawl->brick);

    return heal->present & brick ? heal->healer->ops->refresh_index(heal, brick)
                                 : index_entry_remove(walk, heal, name);
}

/* A deleted file that survives on one brick through a link outside the volume, as xfs_repair or
 * `cp -al` leaves one. If it has an unrecorded name after all, its directory's heal finds it. */
static bool is_stray(const struct crawl *crawl, struct heal *heal)
{
    const brick_set brick = BRICK_BIT(crawl->brick);

    return heal->up == heal->settings.all && heal->present == brick && (heal->mortar & brick) &&
           !is_directory(heal) && heal_stat(heal, crawl->brick)->nlink > 0 &&
           !heal->healer->ops->accuses(heal, crawl->brick) && !heal_locked_bricks(heal) &&
           heal_send(heal, brick, FOP_GETXATTR, getxattr, .inode = heal->inode,
                     .name = GFID_PATH_XATTR) == -ENODATA;
}

static bool has_nameless_copy(struct heal *heal, unsigned brick)
{
    AUTO(dict) xdata = dict_new();

    return (heal->mortar & BRICK_BIT(brick)) && xdata &&
           dict_set_int(xdata, UNLINKED_KEY, 1) == 0 &&
           heal_send(heal, BRICK_BIT(brick), FOP_LOOKUP, lookup, .inode = heal->inode, .name = "",
                     .xdata = xdata) == 0;
}

static int index_entry_visit(struct walk *walk, const char *name)
{
    const struct crawl *crawl = walk->crawl;
    AUTO(heal) heal = NULL;
    gfid_t gfid;

    if (gfid_parse(name, &gfid) < 0)
        return 0;
    int ret = job_new(crawl, &gfid, &heal);
    if (ret < 0 || !(heal->up & BRICK_BIT(crawl->brick)))
        return ret < 0 ? ret : -ENOTCONN;
    const bool is_busy = crawl->expects_busy && is_busy_here(crawl, heal);
    /* A temporary file stays in the index until its burst ends, although it has been removed. */
    if (crawl->samples_dirty && strcmp(walk->index, INDEX_DIRTY) == 0)
        walk->busy_samples += is_busy || !heal->present;
    if (is_busy)
        return 0;
    ret = inode_inspect(crawl, heal);
    if (ret == 0 && !(heal->present & BRICK_BIT(crawl->brick)) && !crawl->only &&
        heal->healer->ops->heals_nameless) {
        if (!heal->present)
            ret = heal_inspect_nameless(heal);
        else if (has_nameless_copy(heal, crawl->brick))
            return 0; /* it stays in the index until the other bricks have lost the name too */
    }
    if (ret == 0 &&
        (!(heal->present & BRICK_BIT(crawl->brick)) || !heal->healer->ops->is_needed(heal))) {
        if (crawl->prunes)
            (void)index_entry_prune(walk, heal, name); /* otherwise the next crawl does */
        return 0;
    }
    if (ret == 0 && crawl->prunes && is_stray(crawl, heal) &&
        index_entry_remove(walk, heal, name) >= 0) {
        log_warn(heal->xl, 0, "gfid %s is only on %s, and has no known name: it is not healed",
                 name, heal->xl->children[crawl->brick]->name);
        return 0;
    }
    bool was_visited = gfid_is_root(&gfid) ||
                       (strcmp(walk->index, INDEX_DIRTY) == 0 &&
                        heal->healer->ops->accuses(heal, crawl->brick) &&
                        (walk->position.has_all_pending || shortlist_has(&walk->shortlist, &gfid)));
    if (!was_visited && (!is_left_alone(crawl, heal) || has_lost_lock(crawl, heal)))
        inode_visit(walk, heal, ret);
    return 0;
}

/* The root is looked at whether or not it is in an index: glusterd marks it directly. */
static int unindexed_visit(struct walk *walk, const gfid_t *gfid, bool is_full, bool descends)
{
    AUTO(heal) heal = NULL;
    int ret = job_new(walk->crawl, gfid, &heal);
    if (ret < 0)
        return ret;

    ret = inode_inspect(walk->crawl, heal);
    bool has_children = is_directory(heal);
    bool is_marked = heal->healer->ops->accuses(heal, walk->crawl->brick);
    is_marked |= heal->healer->ops->is_dirty(heal, walk->crawl->brick) &&
                 (!is_left_alone(walk->crawl, heal) || has_lost_lock(walk->crawl, heal));
    heal->is_full = is_full && heal->up == heal->settings.all;
    heal->is_sample = !descends;
    if (is_marked || heal->is_full || ret < 0 || (descends && walk->crawl->only))
        inode_visit(walk, heal, ret);
    return descends && has_children ? directory_push(walk, gfid) : 0;
}

static int tree_entry_visit(struct walk *walk, const char *name)
{
    AUTO(heal) dir = NULL;
    gfid_t gfid;
    int ret = job_new(walk->crawl, &walk->listed, &dir);

    if (ret == 0 && dir->up != dir->settings.all && !walk->crawl->only)
        ret = -ENOTCONN;
    if (ret < 0)
        return ret;
    ret = heal_find(dir, walk->crawl->brick, &walk->listed, name, &gfid);
    /* Otherwise it could later take the gfid of the other copies, and pass for one of them. */
    if (ret == -ENODATA && walk->crawl->only) {
        ret = heal_inspect(dir, name);
        if (ret == 0)
            ret = heal_find(dir, walk->crawl->brick, &walk->listed, name, &gfid);
    }
    if (ret < 0) /* the heal of the directory deals with it */
        return walk->crawl->only && !error_is_absent(ret) ? ret : 0;
    return unindexed_visit(walk, &gfid, true, true);
}

static void item_run(void *arg)
{
    AUTO_FREE struct item *item = arg;
    struct walk *walk = item->walk;
    struct healer *healer = walk->crawl->healer;

    graph_enter(healer->xl->graph);
    int ret = healer->is_stopping  ? -ECANCELED
              : walk->crawl->error ? walk->crawl->error
              : walk->index        ? index_entry_visit(walk, item->name)
                                   : tree_entry_visit(walk, item->name);
    graph_leave(healer->xl->graph);
    if (ret < 0)
        walk->error = ret;
}

static void item_start(struct walk *walk, const char *name)
{
    struct item *item = malloc(sizeof(*item) + strlen(name) + 1);
    gfid_t gfid;

    if (!item) {
        walk->error = -ENOMEM;
        return;
    }
    item->walk = walk;
    walk->crawl->passed += gfid_parse(name, &gfid) == 0 && !gfid_is_root(&gfid);
    memcpy(item->name, name, strlen(name) + 1);
    if (fgroup_start(&walk->group, "heal", item_run, item) < 0)
        item_run(item);
}

static int page_read(struct walk *walk, uint64_t *offset, struct dirents *page)
{
    AUTO(heal) heal = NULL;
    AUTO(heal) index = NULL;
    int ret = job_new(walk->crawl, &walk->listed, &heal);

    if (ret == 0 && walk->index && *offset == 0)
        ret = heal_open_index(heal, walk->crawl->brick, walk->index, &index);
    if (index)
        walk->listed = index->inode->gfid;
    return ret < 0 ? ret : heal_list(index ? index : heal, walk->crawl->brick, offset, page);
}

static bool has_failed(const struct walk *walk)
{
    return walk->error < 0 || walk->crawl->error < 0;
}

static bool must_pause(const struct walk *walk)
{
    return walk->crawl->until_ns && env_now_ns() >= walk->crawl->until_ns;
}

/* Returns whether it has paused at *offset. */
static bool listing_visit(struct walk *walk, uint64_t *offset)
{
    struct graph *graph = walk->crawl->healer->xl->graph;
    DIRENTS page = { 0 };
    int ret = 1;

    while (ret > 0 && !has_failed(walk)) {
        graph_enter(graph);
        ret = page_read(walk, offset, &page);
        graph_leave(graph);
        for (const struct dirent_entry *entry = page.first; ret > 0 && entry; entry = entry->next) {
            item_start(walk, entry->name);
            ret = walk->busy_samples < BUSY_SAMPLES && !walk->crawl->is_satisfied;
        }
        if (must_pause(walk))
            break;
    }
    fgroup_wait(&walk->group, NULL, NULL);
    if (ret < 0 && (walk->index || !error_is_absent(ret)))
        walk->error = ret;
    return ret > 0;
}

/* Returns how many it has visited before a pause. */
static size_t gfids_visit(struct walk *walk, const gfid_t *gfids, size_t count)
{
    char name[UUID_TEXT_SIZE];
    size_t done = 0;

    assert(!walk->crawl->prunes); /* that needs the gfid of the index */
    walk->index = INDEX_PENDING;
    while (done < count && !has_failed(walk) && (done == 0 || !must_pause(walk)))
        item_start(walk, gfid_format(&gfids[done++], name));
    fgroup_wait(&walk->group, NULL, NULL);
    return done;
}

static void root_visit(struct walk *walk, bool is_tree)
{
    graph_enter(walk->crawl->healer->xl->graph);
    walk->error = unindexed_visit(walk, &gfid_root, is_tree || walk->crawl->compares_root, is_tree);
    graph_leave(walk->crawl->healer->xl->graph);
}

static void walk_begin(struct walk *walk, struct crawl *crawl)
{
    *walk = (struct walk){ .crawl = crawl, .listed = gfid_root };
    if (crawl->position)
        walk->position = *crawl->position;
    fgroup_init(&walk->group, PARALLEL_INODES);
    for (unsigned i = 0; i < PARALLEL_DIRECTORIES; i++)
        fmutex_init(&walk->directory_locks[i]);
}

static int walk_end(struct walk *walk)
{
    for (unsigned i = 0; i < PARALLEL_DIRECTORIES; i++)
        fmutex_fini(&walk->directory_locks[i]);
    fgroup_fini(&walk->group);
    shortlist_fini(&walk->shortlist);
    return walk->crawl->error ? walk->crawl->error : walk->error;
}

/* --- the stages of the indexes ---------------------------------------------------------------- */

static int shortlist_ask(struct walk *walk)
{
    const struct crawl *crawl = walk->crawl;
    struct heal *root = NULL;

    if (!crawl->ignored || walk->position.has_all_pending)
        return -EAGAIN;
    graph_enter(crawl->healer->xl->graph);
    const int ret = job_new(crawl, &gfid_root, &root)
                        ?: shortlist_fetch(root, crawl->brick, crawl->ignored, true,
                                           &walk->shortlist);
    heal_free(root);
    graph_leave(crawl->healer->xl->graph);
    return ret;
}

/* A brick that has just started reads its marks much faster than they can be inspected from here,
 * and inspections would slow it down. -ETIMEDOUT: the next part of the listing goes on waiting. */
static int shortlist_await(struct walk *walk)
{
    for (;;) {
        const int ret = shortlist_ask(walk);
        if ((ret != -EINPROGRESS && ret != -EALREADY) || !walk->crawl->until_ns)
            return ret;
        if (must_pause(walk))
            return -ETIMEDOUT;
        env_sleep(SHORTLIST_POLL_MS * NS_PER_MS);
    }
}

static void shortlist_visit(struct walk *walk)
{
    const struct shortlist *list = &walk->shortlist;
    size_t next = shortlist_find(list, &walk->position.gfid);

    next += gfids_visit(walk, list->gfids + next, list->count - next);
    if (next < list->count)
        walk->position.gfid = list->gfids[next];
    else
        walk->position = (struct crawl_position){ .stage = CRAWL_DIRTY };
}

/* The gfid of an index differs in each process, so a listing does not outlast a restart. */
static void index_visit(struct walk *walk)
{
    struct crawl_position *at = &walk->position;

    walk->index = at->stage == CRAWL_PENDING ? INDEX_PENDING : INDEX_DIRTY;
    walk->listed = at->offset ? at->gfid : gfid_root;
    if (listing_visit(walk, &at->offset)) {
        at->gfid = walk->listed;
        return;
    }
    at->has_all_pending |= at->stage == CRAWL_PENDING;
    at->offset = 0;
    at->stage++;
}

int crawl_index(struct crawl *crawl)
{
    struct walk walk;

    walk_begin(&walk, crawl);
    const int awaited = shortlist_await(&walk);
    if (awaited == -ETIMEDOUT && must_pause(&walk))
        return walk_end(&walk);
    const bool has_shortlist = awaited == 0;
    if (has_shortlist && walk.position.stage == CRAWL_PENDING)
        walk.position = (struct crawl_position){ .stage = CRAWL_SHORTLIST };
    if (walk.position.stage == CRAWL_ROOT) {
        root_visit(&walk, false);
        walk.position.stage = CRAWL_SHORTLIST;
    }
    do {
        if (walk.position.stage == CRAWL_SHORTLIST && has_shortlist)
            shortlist_visit(&walk);
        else if (walk.position.stage == CRAWL_SHORTLIST)
            walk.position = (struct crawl_position){ .stage = CRAWL_PENDING };
        else if (walk.position.stage < CRAWL_END)
            index_visit(&walk);
    } while (walk.position.stage < CRAWL_END && !has_failed(&walk) && !must_pause(&walk));
    if (crawl->position)
        *crawl->position = walk.position;
    return walk_end(&walk);
}

int crawl_stage(struct crawl *crawl, enum crawl_stage stage)
{
    struct walk walk;

    assert(stage != CRAWL_SHORTLIST && stage < CRAWL_END && !crawl->until_ns);
    walk_begin(&walk, crawl);
    walk.position = (struct crawl_position){ .stage = stage,
                                             .has_all_pending = !crawl->visits_twice };
    if (stage == CRAWL_ROOT)
        root_visit(&walk, false);
    else
        index_visit(&walk);
    return walk_end(&walk);
}

int crawl_gfids(struct crawl *crawl, const gfid_t *gfids, size_t count)
{
    struct walk walk;

    assert(!crawl->until_ns);
    walk_begin(&walk, crawl);
    gfids_visit(&walk, gfids, count);
    return walk_end(&walk);
}

int crawl_tree(struct crawl *crawl)
{
    struct walk walk;

    walk_begin(&walk, crawl);
    root_visit(&walk, true);
    while (!SLIST_EMPTY(&walk.unvisited)) {
        struct directory *directory = SLIST_FIRST(&walk.unvisited);
        SLIST_REMOVE_HEAD(&walk.unvisited, link);
        walk.listed = directory->gfid;
        free(directory);
        listing_visit(&walk, &(uint64_t){ 0 });
    }
    return walk_end(&walk);
}
