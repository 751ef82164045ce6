/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* After a power cut, the first burst makes one copy the only source, and self-heal later copies it
 * over the others. This is the last moment at which they can outvote what its disk has damaged.
 * Nobody has read it yet (read.c), and every source has every synced change, so any part of the
 * vote may be left out. It ends at an error, or when the application has waited too long. A copy
 * that is known to be wrong and has no room for the right bytes must not win, though. */
#include <fcntl.h>

#include "cluster/settle.h"
#include "cluster/witnesses.h"
#include "xlators/cluster/replicate/burst.h"

#define PATIENCE_NS (5 * NS_PER_S)

enum {
    WINDOW_BYTES = 4 << 20,
    RUN_PAGES_MAX = BUF_BYTES_MAX / WITNESS_PAGE,
};

struct vote {
    const struct cluster_view *view;
    struct fd *fd;
    unsigned winner;
    brick_set voters; /* including it */
    bool has_written;
    bool lacks_room;
    uint64_t until_ns;
};

/* What self-heal will compare. */
static void changes_find(const struct vote *vote, struct range_map *changed)
{
    const struct mark_delta query = { .ranges = RANGES_GET };
    AUTO(fanout) fan = marks_fanout(vote->view, vote->voters, vote->fd->inode, &query);

    for_each_brick(i, vote->voters) {
        RANGE_RECORD record = { 0 };
        if ((legs_succeeded(fan) & BRICK_BIT(i)) &&
            range_record_get(fan->leg[i].reply.xattrop.xdata, &record) == 0)
            range_map_merge(changed, &record.map, RANGE_SLOTS_MAX);
        else
            range_map_add(changed, 0, RANGE_END, RANGE_SLOTS_MAX);
    }
    range_map_sort(changed);
}

static struct fanout *pages_read(const struct vote *vote, unsigned brick, uint64_t offset,
                                 uint32_t pages)
{
    AUTO(dict) xdata = dict_new();
    const struct readv_args in = {
        .fd = vote->fd, .offset = offset, .size = pages * WITNESS_PAGE, .xdata = xdata
    };

    if (!xdata || dict_set_int(xdata, BITROT_AS_STORED_KEY, 1) < 0)
        return NULL;
    return view_fanout(vote->view, BRICK_BIT(brick), FOP_READV, &in);
}

/* Without a majority, only a single page that matches its checksum counts. */
static int pages_copy(struct vote *vote, unsigned source, uint64_t offset, uint32_t pages)
{
    AUTO(fanout) read = pages_read(vote, source, offset, pages);

    if (!legs_succeeded(read))
        return legs_error(read, BRICK_BIT(source));
    const struct readv_reply *reply = &read->leg[source].reply.readv;
    if (bricks_count(vote->voters) > 2 ? !stored_read_is_usable(reply)
                                       : !reply->payload.bytes || !stored_block_is_good(reply, 0))
        return 0;
    const struct writev_args to = { .fd = vote->fd,
                                    .offset = offset,
                                    .flags = O_WRONLY,
                                    .payload = read->leg[source].reply.readv.payload };
    AUTO(fanout) written = view_fanout(vote->view, BRICK_BIT(vote->winner), FOP_WRITEV, &to);
    const int ret = legs_succeeded(written) ? 0 : legs_error(written, BRICK_BIT(vote->winner));
    vote->has_written = true;
    vote->lacks_room |= ret == -ENOSPC;
    return ret;
}

/* The majority, if the winner has the page and is not part of it. */
static brick_set outvoting(const struct vote *vote, const struct witnesses *witnesses,
                           uint32_t page)
{
    const brick_set majority = witnesses_majority(witnesses, page);

    return witnesses_holding(witnesses, page) & ~majority & BRICK_BIT(vote->winner) ? majority : 0;
}

/* Returns 1 unless the file ends in the window. Synced data may have a stale checksum by now. */
static int window_vote(struct vote *vote, uint64_t offset)
{
    const struct cluster *cluster = vote->view->cluster;
    WITNESSES witnesses = { 0 };
    int ret = witnesses_init(&witnesses, &vote->view->call, cluster->count, vote->fd, offset,
                             WINDOW_BYTES)
                  ?: dict_set_int(witnesses.args.xdata, BITROT_AS_STORED_KEY, 1);

    for_each_brick(i, ret == 0 ? vote->voters : 0)
        witnesses_ask(&witnesses, i, cluster->xl->children[i], vote->view->link[i].connection);
    ret = ret ?: witnesses_wait(&witnesses);
    for (uint32_t page = 0, count; ret == 0 && page < WINDOW_BYTES / WITNESS_PAGE; page += count) {
        const brick_set majority = outvoting(vote, &witnesses, page);
        for (count = 1; majority && count < RUN_PAGES_MAX; count++)
            if (outvoting(vote, &witnesses, page + count) != majority)
                break;
        if (majority)
            ret = pages_copy(vote, bricks_first(majority), offset + (uint64_t)page * WITNESS_PAGE,
                             count);
    }
    return ret ?: witnesses_holding(&witnesses, WINDOW_BYTES / WITNESS_PAGE - 1) != 0;
}

static int span_mend(struct vote *vote, uint64_t offset)
{
    const unsigned other = bricks_first(vote->voters & ~BRICK_BIT(vote->winner));
    AUTO(fanout) read = pages_read(vote, vote->winner, offset, SPAN_BLOCKS);
    int ret = 0;

    if (!legs_succeeded(read))
        return legs_error(read, BRICK_BIT(vote->winner));
    const struct readv_reply *reply = &read->leg[vote->winner].reply.readv;
    for (size_t i = 0; ret == 0 && i < blocks_up_to(reply->payload.bytes); i++)
        if (!stored_block_is_good(reply, i))
            ret = pages_copy(vote, other, offset + i * WITNESS_PAGE, 1);
    return ret ?: reply->payload.bytes == SPAN_BYTES;
}

/* Of two copies, one that matches its checksum beats one that does not. Returns like the above. */
static int window_mend(struct vote *vote, uint64_t offset)
{
    const struct cluster *cluster = vote->view->cluster;
    WITNESSES check = { 0 };
    int ret = witnesses_init(&check, &vote->view->call, cluster->count, vote->fd, offset,
                             WINDOW_BYTES);

    if (ret == 0)
        witnesses_ask(&check, vote->winner, cluster->xl->children[vote->winner],
                      vote->view->link[vote->winner].connection);
    ret = ret ?: witnesses_wait(&check);
    if (ret < 0 || check.answered)
        return ret ?: witnesses_holding(&check, WINDOW_BYTES / WITNESS_PAGE - 1) != 0;
    ret = 1;
    for (uint64_t at = 0; ret > 0 && at < WINDOW_BYTES; at += SPAN_BYTES)
        ret = env_now_ns() > vote->until_ns ? 0 : span_mend(vote, offset + at);
    return ret;
}

static bool has_checksums(const struct vote *vote)
{
    AUTO(fanout) read = pages_read(vote, vote->winner, 0, 1);

    return legs_succeeded(read) &&
           dict_get(read->leg[vote->winner].reply.readv.xdata, BITROT_AS_STORED_KEY);
}

int outvote_winner(const struct replica_burst *burst, unsigned winner, brick_set sources)
{
    __attribute__((cleanup(range_map_clear))) struct range_map changed = { 0 };
    AUTO(fd) fd = fd_anonymous(burst->inode);
    struct vote vote = { &burst->view, fd, winner,
                         .voters = sources & ~burst->rep->cluster.unfilled,
                         .until_ns = env_now_ns() + PATIENCE_NS };
    const bool is_pair = bricks_count(vote.voters) == 2;

    if (!fd || bricks_count(vote.voters) < 2 || !(vote.voters & BRICK_BIT(winner)) ||
        burst->has_glusterfs_brick || !replicate_has_one_history(burst->rep) ||
        (is_pair && !has_checksums(&vote)))
        return 0;
    changes_find(&vote, &changed);
    for (uint64_t at = 0; (at = range_map_next(&changed, at)) <= INT64_MAX - WINDOW_BYTES;
         at += WINDOW_BYTES) {
        at -= at % WITNESS_PAGE;
        if (env_now_ns() > vote.until_ns || (is_pair ? window_mend : window_vote)(&vote, at) <= 0)
            break;
    }
    if (vote.has_written) /* before the others stop being sources */
        fanout_free(
            view_fanout(vote.view, BRICK_BIT(winner), FOP_FSYNC, &(struct fsync_args){ .fd = fd }));
    return vote.lacks_room ? -ENOSPC : 0;
}
