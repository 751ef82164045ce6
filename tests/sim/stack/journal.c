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
    struct map entries, recorded;
    bool is_taken;
} looks[LOOKS_MAX];
static unsigned look_count;

static void look_take(void *arg)
{
    struct look *look = arg;
    char why[FEED_WHY_SIZE];
    AUTO(feed) feed = NULL;

    must(feed_open(look->graph, NULL, &feed), "open the journals");
    feed_skip(feed);
    look->position = feed_position(feed);
    look->is_taken = feed_judge(feed, why) == FEED_COMPLETE &&
                     survey_take(look->graph, &look->entries) == 0;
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
    if (record->name && !tree_entry_is_block(&record->parent, record->name, &file, &number)) {
        map_put(&look->recorded, &entry, tree_entry_bytes(&entry));
        return 0;
    }
    if (!record->name)
        (void)!tree_is_block(look->graph, &record->gfid, &file, &number); /* it may be gone */
    map_put(&look->recorded, &file, sizeof(file));
    return 0;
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
            tree_stat(look->graph, &entry->parent, &stat) == 0)
            wrong("the journal lacks a change of the name %s", entry->name);
        if (is_same && (twin->digest != row->digest || twin->stat.uid != row->stat.uid) &&
            !map_get(&look->recorded, &row->stat.gfid, sizeof(gfid_t)))
            wrong("the journal lacks a change of the file %s", entry->name);
    }
}

static int line_tell(void *arg, enum change_kind kind, const char *path, const char *new_path)
{
    (void)arg;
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
    differences_check(look, &look->entries, &now);
    differences_check(look, &now, &look->entries);
    must(feed_open(look->graph, look->position, &again), "open the journals");
    must(changes_list(look->graph, again, line_tell, NULL), "list the changes");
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
