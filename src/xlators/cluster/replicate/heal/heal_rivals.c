/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which sources of a dirty file can outvote the one that ranks first. Each has every synced change,
 * so most of them may decide a page, unless a program has read another.
 *
 * Of copies that have all lost power, readers use only the first, and demote the others before that
 * (read.c). So one of those must stay as it is, for readers to see that the choice is open. */
#include <fcntl.h>

#include "xlators/cluster/replicate/heal/heal_job.h"

/* A snapshot or a read-only volume takes no marks from clients. */
static bool readers_can_demote(const struct heal *heal, unsigned brick)
{
    struct call call = { .fail_fast = true, .connection = heal->connection[brick] };
    AUTO(fd) fd = fd_new(heal->inode, O_WRONLY, 0);
    const struct open_args in = { .inode = heal->inode, .fd = fd, .flags = O_WRONLY };
    struct open_reply out = { 0 };
    const bool is_writable = fd && fop_open(heal->xl->children[brick], &call, &in, &out) >= 0;

    open_reply_fini(&out);
    return is_writable;
}

/* The rivals that only their position ranks below an interrupted source. */
static brick_set peers_of(const struct heal *heal, unsigned source, brick_set rivals)
{
    const brick_set interrupted = marks_interrupted(&replica_job(heal)->changelog, MARK_DATA);
    brick_set peers = 0;

    for_each_brick(i, interrupted & BRICK_BIT(source) ? rivals & interrupted : 0)
        peers |= heal_stat(heal, i)->size == heal_stat(heal, source)->size ? BRICK_BIT(i) : 0;
    return peers;
}

void heal_find_rivals(struct heal *heal, struct heal_verdict *data)
{
    const brick_set rivals = heal_sources(heal, MARK_DATA) & data->sinks & heal->mortar &
                             ~heal->cluster->unfilled;
    const brick_set peers = peers_of(heal, data->source, rivals);

    if (!replicate_outvotes(replicate_of(heal->cluster)) || bricks_count(rivals) < 2 ||
        !(data->equals || (peers && readers_can_demote(heal, data->source))))
        return;
    data->rivals = rivals;
    data->outranked &= ~peers;
}
