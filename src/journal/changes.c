/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's first record of a name tells what the name was before, and a lookup what it is now. New
 * names are put in place from the root down, while a model follows where the copy has the rest. */
#include "journal/changes.h"

#include "core/map.h"
#include "journal/blocks.h"

struct name {
    const struct tree_entry *entry;
    gfid_t before, first_added, now; /* null: none */
    bool existed, was_dir, is_dir;
    bool is_doubtful;   /* the records disagree, or may have been reported: never a RENAME */
    bool may_be_copied; /* the copy may have it as it was at any time since the position */
    bool lost_dir;      /* at any time since the position */
    bool was_moved_to, is_vacated, is_listed;
    unsigned decided_by; /* from 1: the brick, or what it has inherited */
    unsigned depth, rank;
    struct name *next_source;
};

struct node {
    struct name *sources; /* its former names that the copy still has */
    bool is_modified, lacks_names;
    /* Of a directory: */
    bool is_placed, is_gone; /* `place` is known; it is not in the volume */
    bool is_deleted;         /* from the copy */
    bool is_doubtful;        /* a move may have kept changes below it from the copy */
    bool is_relisted;        /* all below it has been listed as NEW */
    bool has_moved_since;    /* the feed's end, so `place` may not be where the copy has it */
    struct tree_entry *place;
    uint64_t visit; /* the latest path that led through it */
};

struct changes {
    struct graph *graph;
    const struct feed *feed;
    struct map names, nodes;
    change_line_fn *fn;
    void *arg;
    uint64_t visits;
    bool has_relisted, lacks_names;
    bool doubts_places; /* any directory may have moved since the feed's end */
};

static struct node *node_of(struct changes *changes, const gfid_t *gfid)
{
    return map_put(&changes->nodes, gfid, sizeof(*gfid));
}

/* --- records ---------------------------------------------------------------------------------- */

static void first_note(struct name *name, const struct journal_record *record)
{
    if (record->kind == JOURNAL_ADDED) {
        name->first_added = record->gfid;
        return;
    }
    name->is_doubtful |= name->existed && !gfid_equal(&name->before, &record->gfid);
    name->existed = true;
    name->before = record->gfid;
    name->was_dir |= (record->flags & JOURNAL_IS_DIR) != 0;
}

static int record_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct changes *changes = arg;
    const bool is_sure = !(record->flags & (JOURNAL_IS_UNSURE | JOURNAL_IS_REPLAY));
    const bool is_inherited = record->flags & JOURNAL_IS_INHERITED;
    const unsigned origin = 1 + brick + (is_inherited ? changes->feed->count : 0);
    gfid_t gfid = record->gfid;
    uint64_t block;

    const bool is_block = record->name &&
                          tree_entry_is_block(&record->parent, record->name, &gfid, &block);
    struct node *node = node_of(changes, &gfid);
    if (!node)
        return -ENOMEM;
    node->is_modified |= !record->name || is_block;
    if (!record->name || tree_is_hidden(&record->parent, record->name, &record->gfid))
        return 0;
    const struct tree_entry entry = tree_entry_of(&record->parent, record->name);
    struct name *name = map_put(&changes->names, &entry, tree_entry_bytes(&entry));
    if (!name)
        return -ENOMEM;
    name->entry = map_key(&changes->names, name);
    name->is_doubtful |= !is_sure;
    node->is_doubtful |= !is_sure && record->kind == JOURNAL_REMOVED;
    name->may_be_copied |= is_inherited || changes->feed->bricks[brick].is_copied;
    if (record->kind == JOURNAL_ADDED)
        name->was_moved_to |= !(record->flags & JOURNAL_IS_NEW);
    else
        name->lost_dir |= (record->flags & JOURNAL_IS_DIR) != 0;
    if (name->decided_by != origin &&
        (record->kind == JOURNAL_REMOVED || !(record->flags & JOURNAL_IS_UNSURE))) {
        name->decided_by = origin;
        first_note(name, record);
    }
    return 0;
}

/* --- paths ------------------------------------------------------------------------------------ */

static int node_place(struct changes *changes, const gfid_t *dir, struct node *node)
{
    if (node->is_placed)
        return 0;
    node->place = node->place ?: malloc(sizeof(*node->place));
    int ret = node->place ? tree_place(changes->graph, dir, node->place) : -ENOMEM;
    node->is_gone = ret == -ENOENT;
    node->is_placed = ret == 0 || node->is_gone;
    return node->is_placed ? 0 : ret;
}

enum view {
    IN_COPY,
    CURRENT_IN_COPY, /* and it has every change that was listed */
    IN_VOLUME,
};

/* -ENOENT: it is not there, or needs no line because a directory above has covered it. */
static int path_of(struct changes *changes, const struct tree_entry *entry, enum view view,
                   char **ret_path, unsigned *ret_depth)
{
    AUTO_FREE char *path = strdup(entry->name);
    const uint64_t visit = ++changes->visits;

    for (*ret_depth = 0; path && !gfid_is_root(&entry->parent); ++*ret_depth) {
        struct node *node = node_of(changes, &entry->parent);
        if (!node || *ret_depth == TREE_DEPTH_MAX)
            return node ? -ELOOP : -ENOMEM;
        /* A returning brick's records are from another time, so former names can form a circle.
         * Its directories have all moved, and the deletion of the topmost covers the rest. */
        if (node->visit == visit)
            return view == IN_VOLUME ? -ELOOP : -ENOENT;
        node->visit = visit;
        /* After a doubtful move, the copy has it in place already, or loses it as a whole. */
        const bool follows_copy = view != IN_VOLUME && !node->is_doubtful;
        if ((view == IN_VOLUME && node->is_relisted) || (follows_copy && node->is_deleted) ||
            (view == CURRENT_IN_COPY && (node->is_doubtful || node->has_moved_since)))
            return -ENOENT;
        const bool is_elsewhere = follows_copy && node->sources;
        int ret = is_elsewhere ? 0 : node_place(changes, &entry->parent, node);
        if (ret < 0 || (!is_elsewhere && node->is_gone))
            return ret < 0 ? ret : -ENOENT;
        entry = is_elsewhere ? node->sources->entry : node->place;
        AUTO_FREE char *below = TAKE(path);
        path = path_join(entry->name, below);
    }
    *ret_path = TAKE(path);
    return *ret_path ? 0 : -ENOMEM;
}

static int line_put(struct changes *changes, enum change_kind kind, const char *path)
{
    return changes->fn(changes->arg, kind, path, NULL);
}

/* --- moves after the feed's end --------------------------------------------------------------- */

static int late_move_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct changes *changes = arg;
    struct node *node = map_get(&changes->nodes, &record->gfid, sizeof(gfid_t));

    (void)brick;
    if (node && record->kind == JOURNAL_REMOVED && (record->flags & JOURNAL_IS_DIR))
        node->has_moved_since = true;
    return 0;
}

/* Paths are those of the volume now. The next list corrects all lines below a directory that has
 * moved meanwhile, but not the other half of a RENAME. So this looks up all places, and then asks
 * the journals which of them have moved. */
static int late_moves_find(struct changes *changes)
{
    json_auto_t *position = feed_position(changes->feed);
    AUTO(feed) later = NULL;
    char why[FEED_WHY_SIZE];
    const struct name *name;

    map_each(&changes->names, name) {
        AUTO_FREE char *path = NULL;
        unsigned depth;
        const int ret = path_of(changes, name->entry, IN_VOLUME, &path, &depth);
        if (ret < 0 && ret != -ENOENT)
            return ret;
    }
    const int ret = position ? feed_open(changes->graph, position, &later) : -ENOMEM;
    if (ret < 0)
        return ret;
    changes->doubts_places = feed_read(later, late_move_note, changes) < 0 ||
                             feed_judge(later, why) != FEED_COMPLETE;
    return 0;
}

/* The entry has a path in the volume. */
static bool is_below_late_move(struct changes *changes, const struct tree_entry *entry)
{
    while (!gfid_is_root(&entry->parent)) {
        const struct node *node = map_get(&changes->nodes, &entry->parent, sizeof(gfid_t));
        assert(node && node->is_placed && !node->is_gone);
        if (node->has_moved_since)
            return true;
        entry = node->place;
    }
    return false;
}

/* --- names ------------------------------------------------------------------------------------ */

static bool is_unchanged(const struct name *name)
{
    return name->existed && gfid_equal(&name->before, &name->now) && !gfid_is_null(&name->now);
}

static bool needs_placing(const struct name *name)
{
    return !gfid_is_null(&name->now) && (!is_unchanged(name) || name->is_doubtful);
}

/* After the placing: the copy may still have something there that the volume does not. */
static bool needs_deleting(const struct name *name)
{
    if (name->is_vacated)
        return false;
    if (name->existed)
        return !is_unchanged(name);
    return name->may_be_copied && gfid_is_null(&name->now); /* it came and went */
}

static int name_resolve(struct changes *changes, struct name *name)
{
    struct iatt stat;
    int ret = tree_lookup(changes->graph, &name->entry->parent, name->entry->name, &stat);

    if (ret < 0 && ret != -ENOENT)
        return ret;
    name->now = ret == 0 ? stat.gfid : gfid_null;
    name->is_dir = ret == 0 && S_ISDIR(stat.mode);
    name->is_doubtful |= name->existed && gfid_equal(&name->before, &name->first_added);
    if (!name->existed || is_unchanged(name) || gfid_is_null(&name->before))
        return 0;
    struct node *node = node_of(changes, &name->before);
    if (!node)
        return -ENOMEM;
    name->next_source = node->sources;
    node->sources = name;
    return 0;
}

/* The copy no longer has the old inode under this name. */
static void name_vacate(struct changes *changes, struct name *name, bool is_deleted)
{
    struct node *node = map_get(&changes->nodes, &name->before, sizeof(gfid_t));

    name->is_vacated = true;
    for (struct name **link = node ? &node->sources : NULL; link && *link;
         link = &(*link)->next_source)
        if (*link == name) {
            *link = name->next_source;
            node->is_deleted |= is_deleted;
            break;
        }
}

static int entry_list(void *arg, const char *path, const struct iatt *stat)
{
    (void)stat;
    return line_put(arg, CHANGE_NEW, path);
}

/* 1: it was put there by a RENAME. */
static int name_move(struct changes *changes, const struct name *name, const struct node *node,
                     const char *path)
{
    struct name *source = node->sources;
    AUTO_FREE char *old = NULL;
    unsigned depth;

    if (!source || name->is_doubtful || source->is_doubtful ||
        (name->is_dir && source->next_source) || changes->doubts_places ||
        is_below_late_move(changes, name->entry))
        return 0;
    int ret = path_of(changes, source->entry, CURRENT_IN_COPY, &old, &depth);
    if (ret < 0)
        return ret == -ENOENT ? 0 : ret;
    name_vacate(changes, source, false);
    return changes->fn(changes->arg, CHANGE_RENAME, old, path) ?: 1;
}

/* The copy may have this directory here already, with names that listing it again would not remove.
 * That includes one whose move was listed before self-heal replayed it. */
static bool may_be_in_place(const struct name *name, const struct node *node)
{
    return name->is_dir && (name->may_be_copied || name->is_doubtful) &&
           (name->was_moved_to || (name->is_doubtful && node->sources));
}

static int name_place(struct changes *changes, struct name *name)
{
    const bool is_occupied = name->existed && !name->is_vacated && !is_unchanged(name);
    struct node *node = node_of(changes, &name->now);
    AUTO_FREE char *path = NULL;
    unsigned depth;
    int ret = node ? path_of(changes, name->entry, IN_VOLUME, &path, &depth) : -ENOMEM;

    if (ret != 0)
        return ret == -ENOENT ? 0 : ret;
    const bool deletes = (is_occupied && (name->was_dir || name->is_dir)) ||
                         (name->may_be_copied && name->lost_dir) || may_be_in_place(name, node);
    node->is_doubtful |= name->is_doubtful && may_be_in_place(name, node);
    if (is_occupied)
        name_vacate(changes, name, true);
    ret = (deletes ? line_put(changes, CHANGE_DELETE, path) : 0)
              ?: name_move(changes, name, node, path);
    if (ret != 0)
        return MIN(ret, 0);
    name->is_listed = true;
    ret = line_put(changes, CHANGE_NEW, path);
    /* A recorded creation does not prove a directory new: lookups create old ones on new bricks. */
    if (ret < 0 || !name->is_dir || !(name->was_moved_to || deletes || node->sources))
        return ret;
    node->is_relisted = changes->has_relisted = true;
    return tree_walk(changes->graph, &name->now, path, entry_list, changes);
}

static int name_delete(struct changes *changes, struct name *name)
{
    AUTO_FREE char *path = NULL;
    struct iatt stat;
    unsigned depth;
    int ret = path_of(changes, name->entry, IN_COPY, &path, &depth);

    if (ret != 0)
        return ret == -ENOENT ? 0 : ret;
    ret = changes->has_relisted || name->is_doubtful ? tree_resolve(changes->graph, path, &stat)
                                                     : -ENOENT;
    return ret == -ENOENT ? line_put(changes, CHANGE_DELETE, path) : ret;
}

static int name_compare(const void *a, const void *b)
{
    const struct name *one = *(struct name *const *)a, *other = *(struct name *const *)b;

    if (one->depth != other->depth)
        return one->depth < other->depth ? -1 : 1;
    return (one->rank > other->rank) - (one->rank < other->rank);
}

/* Names are placed parents first, and free ones before those whose inode may have to move away.
 * They are deleted children first. */
static int names_report(struct changes *changes, enum view view)
{
    AUTO_FREE struct name **list = calloc(changes->names.count + 1, sizeof(struct name *));
    struct name *name;
    unsigned count = 0;
    int ret = list ? 0 : -ENOMEM;

    map_each(&changes->names, name) {
        AUTO_FREE char *path = NULL;
        const bool is_due = view == IN_VOLUME ? needs_placing(name) : needs_deleting(name);
        if (ret < 0 || !is_due)
            continue;
        ret = path_of(changes, name->entry, view, &path, &name->depth);
        name->rank = count + (name->existed ? (unsigned)changes->names.count : 0);
        name->depth = view == IN_VOLUME ? name->depth : TREE_DEPTH_MAX - name->depth;
        if (ret == 0)
            list[count++] = name;
        ret = ret == -ENOENT ? 0 : ret;
    }
    if (ret == 0)
        qsort(list, count, sizeof(struct name *), name_compare);
    for (unsigned i = 0; ret == 0 && i < count; i++)
        ret = view == IN_VOLUME ? name_place(changes, list[i]) : name_delete(changes, list[i]);
    return ret;
}

/* --- contents --------------------------------------------------------------------------------- */

static int entry_modify(struct changes *changes, const struct tree_entry *entry)
{
    const struct name *name = map_get(&changes->names, entry, tree_entry_bytes(entry));
    AUTO_FREE char *path = NULL;
    unsigned depth;

    if (name && name->is_listed)
        return 0;
    int ret = path_of(changes, entry, IN_VOLUME, &path, &depth);
    return ret == -ENOENT ? 0 : ret ?: line_put(changes, CHANGE_MODIFY, path);
}

static int node_modify(struct changes *changes, const gfid_t *gfid, struct node *node)
{
    TREE_NAMES names = { 0 };
    struct iatt stat;

    if (gfid_is_root(gfid))
        return line_put(changes, CHANGE_MODIFY, "");
    int ret = tree_stat(changes->graph, gfid, &stat) ?: tree_names(changes->graph, &stat, &names);
    node->lacks_names = ret == 0 && !names.is_complete;
    changes->lacks_names |= node->lacks_names;
    for (uint32_t i = 0; ret == 0 && names.is_complete && i < names.count; i++)
        ret = entry_modify(changes, &names.list[i]);
    return ret == -ENOENT ? 0 : ret;
}

static int entry_match(void *arg, const char *path, const struct iatt *stat)
{
    struct changes *changes = arg;
    const struct node *node = map_get(&changes->nodes, &stat->gfid, sizeof(gfid_t));

    return node && node->lacks_names ? line_put(changes, CHANGE_MODIFY, path) : 0;
}

static int blocks_resolve(struct changes *changes)
{
    BLOCK_FINDER finder = block_finder_of(changes->graph);
    struct block_place place;
    struct node *node;

    map_each(&changes->nodes, node) {
        int ret = node->is_modified ? block_find(&finder, map_key(&changes->nodes, node), &place)
                                    : 0;
        if (ret < 0 && ret != -ENOENT)
            return ret;
        struct node *whole = ret > 0 ? node_of(changes, &place.file) : node;
        if (!whole)
            return -ENOMEM;
        if (whole != node) {
            whole->is_modified = true;
            node->is_modified = false;
        }
    }
    return 0;
}

static int contents_report(struct changes *changes)
{
    int ret = tree_is_sharded(changes->graph) ? blocks_resolve(changes) : 0;
    struct node *node;

    map_each(&changes->nodes, node)
        if (ret == 0 && node->is_modified)
            ret = node_modify(changes, map_key(&changes->nodes, node), node);
    return ret < 0 || !changes->lacks_names
               ? ret
               : tree_walk(changes->graph, &gfid_root, "", entry_match, changes);
}

static void node_fini(void *node)
{
    free(((struct node *)node)->place);
}

int changes_list(struct graph *graph, struct feed *feed, change_line_fn *fn, void *arg)
{
    struct changes changes = { .graph = graph,
                               .feed = feed,
                               .names = map_of(sizeof(struct name)),
                               .nodes = map_of(sizeof(struct node)),
                               .fn = fn,
                               .arg = arg };
    struct name *name;
    int ret = feed_read(feed, record_note, &changes);

    bool may_rename = false;
    map_each(&changes.names, name) {
        ret = ret ?: name_resolve(&changes, name);
        may_rename |= name->existed && !name->is_doubtful;
    }
    if (ret == 0 && may_rename)
        ret = late_moves_find(&changes);
    ret = ret ?: names_report(&changes, IN_VOLUME)
              ?: names_report(&changes, IN_COPY) ?: contents_report(&changes);
    map_clear(&changes.names, NULL);
    map_clear(&changes.nodes, node_fini);
    return ret;
}
