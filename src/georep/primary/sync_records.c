/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Turns the journals' records into a round's work. */
#include "fop/trash.h"
#include "georep/primary/sync.h"
#include "journal/blocks.h"

enum {
    BATCH_MAX = 20000, /* names and inodes of a round, roughly */
    UNBATCHED_MAX = 2000000,
    BATCH_EXTENTS_MAX = 500000,
    FRAGMENT_CHUNK_BYTES = 512, /* docs/spec/mortar-disperse.md */
};

struct reading {
    struct sync *sync;
    unsigned brick;
    size_t records, extents; /* of that brick */
    const struct feed *feed;
    bool doubts_moves; /* the secondary may never have got what is moved */
};

/* A chunk of a fragment stands for a stripe of the file. */
static void extents_note(struct extents *extents, const struct extents *recorded, unsigned chunks)
{
    const uint64_t stripe = (uint64_t)FRAGMENT_CHUNK_BYTES * chunks, last = INT64_MAX / stripe;

    if (chunks == 1 || recorded->is_all) {
        extents_merge(extents, recorded);
        return;
    }
    for (uint32_t i = 0; i < recorded->count; i++) {
        const uint64_t first = recorded->list[i].start / FRAGMENT_CHUNK_BYTES;
        const uint64_t end = (recorded->list[i].end - 1) / FRAGMENT_CHUNK_BYTES + 1;
        extents_add(extents, MIN(first, last) * stripe, end > last ? UINT64_MAX : end * stripe);
    }
}

/* extents: within the block; NULL for all of it. */
static int block_note(struct sync *sync, const gfid_t *file, uint64_t number,
                      const struct extents *extents)
{
    static const struct extent all = { 0, UINT64_MAX };
    const bool is_all = !extents || extents->is_all;
    uint64_t size;
    int ret = tree_block_size(sync->graph, file, &size);
    struct work *work = ret == -ENOENT ? NULL : sync_touch(sync, file);

    if (!work)
        return sync->error;
    work->is_doubtful |= ret < 0 || size == 0 || number >= INT64_MAX / size;
    for (uint32_t i = 0; !work->is_doubtful && i < (is_all ? 1 : extents->count); i++) {
        const struct extent *extent = is_all ? &all : &extents->list[i];
        extents_add(&work->extents, number * size + MIN(extent->start, size),
                    number * size + MIN(extent->end, size));
    }
    return 0;
}

static int name_note(struct sync *sync, const struct journal_record *record, bool doubts_moves)
{
    const struct tree_entry entry = tree_entry_of(&record->parent, record->name);
    const bool is_moved = record->kind == JOURNAL_ADDED && !(record->flags & JOURNAL_IS_NEW);
    const bool is_unknown = (record->flags & JOURNAL_IS_UNSURE) && gfid_is_null(&record->gfid);
    uint64_t number;
    gfid_t file;

    if (tree_entry_is_block(&record->parent, record->name, &file, &number)) {
        removals_note(&sync->removals, record);
        const bool has_migrated = (record->flags & JOURNAL_IS_INHERITED) &&
                                  (record->flags & JOURNAL_IS_INCIDENTAL);
        return record->kind == JOURNAL_REMOVED && !has_migrated
                   ? block_note(sync, &file, number, NULL)
                   : 0;
    }
    if (trash_is_inner(&record->parent))
        removals_note(&sync->removals, record);
    if (tree_is_hidden(&record->parent, record->name, &record->gfid))
        return 0;
    removals_note(&sync->removals, record);
    sync->has_staged |= sync->keeps_parked && record->kind == JOURNAL_REMOVED;
    name_add(sync, &entry,
             (is_moved && doubts_moves ? NAME_IS_COMPARED : 0) |
                 (is_moved && (record->flags & JOURNAL_IS_REPLAY) ? NAME_IS_HEALED : 0) |
                 (is_unknown || (record->flags & (JOURNAL_IS_UNSURE | JOURNAL_IS_NEW)) ==
                                    (JOURNAL_IS_UNSURE | JOURNAL_IS_NEW)
                      ? NAME_IS_DOUBTFUL
                      : 0));
    sync_touch(sync, &record->parent);
    return sync->error;
}

static int record_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct reading *reading = arg;
    struct sync *sync = reading->sync;
    struct work *work = record->name ? NULL : sync_touch(sync, &record->gfid);

    if (brick != reading->brick)
        reading->records = reading->extents = 0;
    reading->brick = brick;
    reading->records++;
    reading->extents += record->extents.count;
    if (work)
        extents_note(&work->extents, &record->extents, reading->feed->bricks[brick].data_bricks);
    int ret = record->name ? name_note(sync, record, reading->doubts_moves) : sync->error;
    return ret
               ?: reading->records > BATCH_MAX / reading->feed->count ||
                      reading->extents > BATCH_EXTENTS_MAX / reading->feed->count;
}

int records_read(struct sync *sync, struct feed *feed)
{
    struct reading reading = { .sync = sync,
                               .feed = feed,
                               .doubts_moves = sync->is_catching_up || has_failed_names(sync) };

    return feed_read(feed, record_note, &reading);
}

static int unbatched_note(void *arg, unsigned brick, const struct journal_record *record)
{
    const struct sync *sync = ((struct reading *)arg)->sync;
    const int ret = record_note(arg, brick, record);

    return sync->names.count + sync->work.count > UNBATCHED_MAX ? -ENODATA : MIN(ret, 0);
}

int records_read_all(struct sync *sync, const json_t *from, const json_t *to)
{
    AUTO(feed) feed = NULL;
    int ret = feed_open(sync->live, from, &feed);
    struct reading reading = { .sync = sync,
                               .feed = feed,
                               .doubts_moves = sync->is_catching_up || has_failed_names(sync) };

    if (ret == 0 && to)
        feed_limit(feed, to);
    ret = ret ?: feed_read(feed, unbatched_note, &reading);
    if (ret < 0)
        return ret;
    const enum feed_verdict verdict = feed_judge(feed, sync->why);
    return verdict == FEED_LOST ? -ENODATA : verdict == FEED_UNREACHABLE ? -EHOSTDOWN : 0;
}

/* A block that is gone has a record of its removal. One whose name cannot be read is left as it is:
 * its job fails, and its retry comes here again. Private directories, such as the trash's, are
 * dropped from the work on every volume. */
void blocks_resolve(struct sync *sync)
{
    BLOCK_FINDER finder = block_finder_of(sync->graph);
    const bool is_sharded = tree_is_sharded(sync->graph);

    for (struct work *work = map_next(&sync->work, NULL), *next; work && !sync->error;
         work = next) {
        const gfid_t gfid = *(const gfid_t *)map_key(&sync->work, work);
        struct block_place place;
        int ret = is_sharded ? block_find(&finder, &gfid, &place) : 0;
        if (ret > 0)
            (void)block_note(sync, &place.file, place.number,
                             work->is_doubtful ? NULL : &work->extents);
        next = map_next(&sync->work, work);
        if (ret == 0 && (gfid_is_root(&gfid) || !tree_is_private(&gfid, "")))
            continue;
        sync_note(sync, &gfid, "", ret == -ENOENT ? 0 : MIN(ret, 0));
        extents_clear(&work->extents);
        map_remove(&sync->work, work);
    }
}
