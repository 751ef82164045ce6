/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* An application removes a file after it has stored the contents elsewhere, as `git gc` does. So
 * deleted files stay on the secondary until the data that was written before has arrived.
 * The list is only in memory: while it has names, no round is complete and no position is saved. */
#include "georep/primary/sync.h"

enum {
    DEFERRED_MAX = 500000,
    POSTPONEMENTS_MAX = 3, /* temporary files may vanish in every round */
};

bool removal_defer(struct sync *sync, const struct tree_entry *entry, const gfid_t *gfid)
{
    if (!sync->defers_removals || sync->deferred.count >= DEFERRED_MAX)
        return false;
    gfid_t *stored = map_put(&sync->deferred, entry, tree_entry_bytes(entry));
    if (stored)
        *stored = *gfid;
    else
        sync->error = -ENOMEM;
    return true;
}

void vanished_note(struct sync *sync, const gfid_t *gfid)
{
    if (!map_put(&sync->vanished, gfid, sizeof(*gfid)))
        sync->error = -ENOMEM;
}

struct lookahead {
    struct sync *sync;
    bool misses_data; /* of a file whose successor only a later round would bring */
};

/* A deletion that a later round will read is left to it, because it has the data before it too. */
static int late_record_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct lookahead *ahead = arg;
    struct sync *sync = ahead->sync;

    (void)brick;
    if (record->kind != JOURNAL_REMOVED || (record->flags & JOURNAL_IS_REPLAY))
        return 0;
    const struct tree_entry entry = tree_entry_of(&record->parent, record->name);
    gfid_t *gfid = map_get(&sync->deferred, &entry, tree_entry_bytes(&entry));
    if (gfid && gfid_equal(gfid, &record->gfid))
        map_remove(&sync->deferred, gfid);
    ahead->misses_data |= map_get(&sync->vanished, &record->gfid, sizeof(gfid_t)) != NULL;
    return 0;
}

/* In a backlog, one brick's removals may be read before another's earlier writes. What a comparison
 * may delete holds only for its own round. */
static bool must_postpone(struct sync *sync, const struct feed *feed)
{
    struct lookahead ahead = { .sync = sync };
    AUTO(feed) later = NULL;

    if (feed_has_more(feed))
        return sync->deferred.count < DEFERRED_MAX / 2;
    if (sync->frozen.before) /* nothing in a snapshot is later than the round */
        return false;
    json_auto_t *position = feed_position(feed);
    const int ret = position ? feed_open(sync->live, position, &later) : -ENOMEM;
    sync->error = ret ?: feed_read(later, late_record_note, &ahead);
    return ahead.misses_data && sync->deferred.count > 0 && sync->phase != SYNC_COMPARING &&
           sync->postponements++ < POSTPONEMENTS_MAX;
}

bool deferred_run(struct sync *sync, const struct feed *feed)
{
    const gfid_t *gfid;
    struct jobs jobs;

    assert(!sync->defers_removals);
    if (sync->error || (sync->deferred.count > 0 && must_postpone(sync, feed)))
        return false;
    sync->postponements = 0;
    jobs_init(&jobs, sync);
    map_each(&sync->deferred, gfid) {
        const struct tree_entry *entry = map_key(&sync->deferred, gfid);
        jobs_add(&jobs, &entry->parent, entry->name, NAME_ONLY_REMOVES);
    }
    jobs_finish(&jobs);
    walk_run(sync);
    return true;
}
