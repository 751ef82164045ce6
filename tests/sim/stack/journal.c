/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "journal.h"

#include "journal/changes.h"
#include "servers.h"
#include "survey.h"

enum {
    LOOKS_MAX = 3
};

static struct look {
    struct graph *graph;
    json_t *position;
    struct map entries, recorded, moved, listed;
    bool is_taken;
} looks[LOOKS_MAX];
static unsigned look_count;

static void look_take(void *arg)
{
    struct look *look = arg;
    char why[FEED_WHY_SIZE];
    AUTO(feed) feed = NULL;
    AUTO(feed) later = NULL;

    must(feed_open(look->graph, NULL, &feed), "open the journals");
    feed_skip(feed);
    look->position = feed_position(feed);
    look->is_taken = feed_judge(feed, why) == FEED_COMPLETE &&
                     survey_take(look->graph, &look->entries) == 0;
    if (look->is_taken) { /* as `glusterfind post` does after a backup */
        must(feed_open(look->graph, look->position, &later), "open the journals");
        must(position_note_copy(look->position, later), "note the copy");
    }
    tell("JOURNAL: look %d is %s", (int)(look - looks), look->is_taken ? "taken" : "void");
}

void journal_operate(struct app *app)
{
    (void)app;
    if (look_count == LOOKS_MAX)
        return;
    struct look *look = &looks[look_count++];
    look->graph = survey_graph(false);
    host_call(MANAGER, look_take, look);
}

static int record_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct look *look = arg;
    const struct tree_entry entry = tree_entry_of(&record->parent, record->name ?: "");
    gfid_t file = record->gfid;
    uint64_t number;

    (void)brick;
    if (record->kind == JOURNAL_ADDED && !(record->flags & JOURNAL_IS_NEW))
        map_put(&look->moved, &record->gfid, sizeof(gfid_t));
    if (record->name && !tree_entry_is_block(&record->parent, record->name, &file, &number)) {
        map_put(&look->recorded, &entry, tree_entry_bytes(&entry));
        return 0;
    }
    if (!record->name)
        (void)tree_is_block(look->graph, &record->gfid, &file, &number); /* it may be gone */
    map_put(&look->recorded, &file, sizeof(file));
    return 0;
}

static const struct tree_entry *entry_of(const struct map *entries, const gfid_t *gfid)
{
    const struct surveyed *row;

    map_each(entries, row)
        if (gfid_equal(&row->stat.gfid, gfid))
            return map_key(entries, row);
    return NULL;
}

/* A survey can miss a directory that is being renamed. Its names have not changed, so they have no
 * records, but the list of changes must have them. */
static bool was_moved_unseen(const struct look *look, const struct map *now, const gfid_t *dir)
{
    const struct tree_entry *entry = entry_of(now, dir);

    return entry && !entry_of(&look->entries, dir) &&
           (map_get(&look->moved, dir, sizeof(*dir)) ||
            was_moved_unseen(look, now, &entry->parent));
}

static void path_append(const struct map *entries, const struct tree_entry *entry, char *path)
{
    const struct tree_entry *parent = entry_of(entries, &entry->parent);

    if (parent)
        path_append(entries, parent, path);
    const size_t used = strlen(path);
    snprintf(path + used, PATH_MAX - used, "%s%s", parent ? "/" : "", entry->name);
}

static bool is_listed_after_move(const struct look *look, const struct map *now,
                                 const struct tree_entry *entry)
{
    char path[PATH_MAX] = "";

    if (!was_moved_unseen(look, now, &entry->parent))
        return false;
    path_append(now, entry, path);
    tell("JOURNAL: the survey has missed %s", path);
    return map_get(&look->listed, path, strlen(path));
}

static void differences_check(const struct look *look, const struct map *one,
                              const struct map *other)
{
    const struct surveyed *row;

    map_each(one, row) {
        const struct tree_entry *entry = map_key(one, row);
        const struct surveyed *twin = map_get(other, entry, tree_entry_bytes(entry));
        const bool is_same = twin && gfid_equal(&twin->stat.gfid, &row->stat.gfid);
        struct iatt stat;
        if (!is_same && !map_get(&look->recorded, entry, tree_entry_bytes(entry)) &&
            !is_listed_after_move(look, one, entry) &&
            tree_stat(look->graph, &entry->parent, &stat) == 0)
            wrong("the journal lacks a change of the name %s", entry->name);
        if (is_same && (twin->digest != row->digest || twin->stat.uid != row->stat.uid) &&
            !map_get(&look->recorded, &row->stat.gfid, sizeof(gfid_t)))
            wrong("the journal lacks a change of the file %s", entry->name);
    }
}

static int line_note(void *arg, enum change_kind kind, const char *path, const char *new_path)
{
    struct look *look = arg;

    if (kind == CHANGE_NEW)
        map_put(&look->listed, path, strlen(path));
    tell("JOURNAL: line %d %s %s", kind, path, new_path ?: "");
    return 0;
}

static void look_check(void *arg)
{
    struct look *look = arg;
    char why[FEED_WHY_SIZE];
    struct map now;
    AUTO(feed) feed = NULL;
    AUTO(feed) again = NULL;

    must(survey_take(look->graph, &now), "read the volume");
    must(feed_open(look->graph, look->position, &feed), "open the journals");
    must(feed_read(feed, record_note, look), "read the journals");
    const enum feed_verdict verdict = feed_judge(feed, why);
    tell("JOURNAL: look %d: %s", (int)(look - looks), verdict ? why : "complete");
    if (verdict == FEED_UNREACHABLE)
        wrong("unavailable: %s", why);
    if (verdict == FEED_LOST)
        return;
    must(feed_open(look->graph, look->position, &again), "open the journals");
    must(changes_list(look->graph, again, line_note, look), "list the changes");
    differences_check(look, &look->entries, &now);
    differences_check(look, &now, &look->entries);
}

void journal_check(struct app *app)
{
    (void)app;
    if (look_count > 0)
        survey_graph(true);
    for (unsigned i = 0; i < look_count; i++)
        if (looks[i].is_taken)
            host_call(MANAGER, look_check, &looks[i]);
}
