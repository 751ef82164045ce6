/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A comparison picks the files to be read by their times. This finds the writes that those may not
 * show: a brick stores times later than data, a client updates a sharded file's later than its
 * blocks, and the ctime option may have been off. Only the journals tell of such writes, so all
 * data is compared if any of their records are missing. */
#include "core/env.h"
#include "georep/primary/sync.h"

enum {
    WRITTEN_MAX = 100000
};

bool is_recently_changed(const struct sync *sync, const struct iatt *stat)
{
    return stat->ctime.sec >= (sync->clean_s ?: sync->settings.adopted_s) - CLOCK_MARGIN_S;
}

/* To bound the list, it skips files that the comparison reads anyway because of their ctime. Not on
 * a sharded volume, where the record may be of a block, which the comparison never visits. */
static bool may_be_left_out(struct sync *sync, const gfid_t *gfid)
{
    struct iatt stat;

    if (sync->work.count < WRITTEN_MAX / 2 || map_get(&sync->work, gfid, sizeof(*gfid)) ||
        tree_is_sharded(sync->graph))
        return false;
    const int ret = tree_stat(sync->graph, gfid, &stat);
    return ret == -ENOENT || (ret == 0 && is_recently_changed(sync, &stat));
}

static int write_note(void *arg, unsigned brick, const struct journal_record *record)
{
    struct sync *sync = arg;

    (void)brick;
    if ((record->kind != JOURNAL_DATA && record->kind != JOURNAL_ATTRIBUTES) ||
        may_be_left_out(sync, &record->gfid))
        return 0;
    struct work *work = sync_touch(sync, &record->gfid);
    if (work)
        work->is_doubtful |= record->kind == JOURNAL_DATA;
    sync->doubts_data |= sync->work.count > WRITTEN_MAX;
    return sync->error ?: sync->doubts_data;
}

int hidden_writes_find(struct sync *sync, bool has_other_bricks)
{
    const uint64_t from_ns = (uint64_t)MAX(sync->clean_s - CLOCK_MARGIN_S, 0) * NS_PER_S;
    AUTO(feed) feed = NULL;
    char why[FEED_WHY_SIZE];

    if (!sync->clean_s || sync->doubts_data)
        return 0;
    const int ret = feed_open_span(sync->live, from_ns, UINT64_MAX, &feed)
                        ?: feed_read(feed, write_note, sync);
    if (ret < 0 || feed_judge(feed, why) == FEED_COMPLETE)
        return ret;
    sync->doubts_data |= feed->has_lost_bricks || has_other_bricks;
    /* The journal of a brick that was empty at its start lacks nothing. */
    for (const struct feed_brick *brick = feed->bricks; brick < feed->bricks + feed->count; brick++)
        sync->doubts_data |= brick->error || (brick->is_lost && !brick->is_whole);
    return 0;
}
