/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A comparison picks the files to be read by their times. This finds the writes that those may not
 * show: a brick stores times later than data, and a client updates a sharded file's later than its
 * blocks, so either can crash in between. */
#include "core/env.h"
#include "georep/sync.h"

enum {
    WRITTEN_MAX = 100000
};

static int write_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct sync *sync = arg;
    struct work *work = record->kind == JOURNAL_DATA ? sync_touch(sync, &record->gfid) : NULL;

    (void)brick;
    if (work)
        work->is_doubtful = true;
    sync->doubts_data |= sync->work.count > WRITTEN_MAX;
    return sync->error ?: sync->doubts_data;
}

int hidden_writes_find(struct sync *sync)
{
    const uint64_t from_ns = (uint64_t)MAX(sync->clean_s - CLOCK_MARGIN_S, 0) * NS_PER_S;
    const bool is_sharded = tree_has(sync->graph, "features/shard");
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];

    if (!sync->clean_s || sync->doubts_data)
        return 0;
    int ret = feed_open_span(sync->graph, from_ns, UINT64_MAX, &feed);
    if (ret == 0 && is_sharded)
        ret = feed_read(feed, write_note, sync);
    if (ret < 0 || feed_judge(feed, why) == FEED_COMPLETE)
        return ret;
    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++)
        sync->doubts_data |= brick->error || (brick->is_lost && !brick->is_whole &&
                                              (is_sharded || brick->started_ns > from_ns));
    return 0;
}
