/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Rebuilds one block of a fragment that has rotted, from the other fragments. */
#include <endian.h>

#include "xlators/cluster/disperse/heal_data.h"
#include "xlators/cluster/disperse/stripes.h"

/* The stale fragments that still have their data. */
static int with_old_data(const struct disperse_burst *burst, brick_set *ret_bricks,
                         uint64_t ret_lengths[CLUSTER_BRICKS_MAX])
{
    struct survey survey;
    const int ret = burst_survey(burst, &survey);

    *ret_bricks = 0;
    for_each_brick(i, ret < 0 ? 0 : survey.known & ~burst->current)
        if (survey.of[i].length > 0 && !(survey.of[i].version[PART_CONTENTS] & VERSION_HEALING))
            *ret_bricks |= BRICK_BIT(i);
    for_each_brick(i, *ret_bricks)
        ret_lengths[i] = survey.of[i].length;
    return ret;
}

/* The sink refuses to read the block, so the data comes from other bricks, which verify theirs.
 * With a stale brick among them, the sink accepts it only if it has the block's checksum. That
 * ignores trailing zeros, so a stale brick will do that has missed only the file's growth. */
static int rebuild_block(struct heal *heal, struct disperse_burst *burst,
                         const struct bitrot_block *block, unsigned sink, brick_set stale,
                         const uint64_t *stale_lengths, bool skips_logs)
{
    const struct disperse *disperse = burst->disperse;
    uint64_t length = fragment_length(burst->size, disperse->data_count);
    for_each_brick(i, stale)
        length = MIN(length, stale_lengths[i] / CHUNK_BYTES * CHUNK_BYTES);
    const uint64_t offset = be64toh(block->number) * BITROT_BLOCK_BYTES;
    const uint32_t bytes = (uint32_t)MIN(length - MIN(length, offset), BITROT_BLOCK_BYTES);
    const struct stripe_read read = { .offset = offset * disperse->data_count,
                                      .stale = stale,
                                      .skips_logs = skips_logs };
    const enum block_source source = stale ? BLOCK_FROM_ANY : BLOCK_FROM_CURRENT;
    FRAGMENTS fragments = { 0 };

    if (bytes == 0)
        return heal_send_block(heal, sink, block, NULL, 0, source);
    const int ret = stripes_rebuild(burst, NULL, &read, sink, bytes, &fragments);
    return ret < 0 ? ret : heal_send_block(heal, sink, block, fragments.of[sink], bytes, source);
}

/* A brick that has died in a change may have one in its log that the others have undone. */
static int salvage_block(struct heal *heal, struct disperse_burst *burst,
                         const struct bitrot_block *block, unsigned sink, brick_set stale,
                         const uint64_t *stale_lengths)
{
    const int ret = rebuild_block(heal, burst, block, sink, stale, stale_lengths, false);

    return ret == -EBADMSG && burst->sent == 0
               ? rebuild_block(heal, burst, block, sink, stale, stale_lengths, true)
               : ret;
}

/* Tries the current bricks, then each stale one with them, and then all. */
static int rebuild_block_somehow(struct heal *heal, struct disperse_burst *burst,
                                 const struct bitrot_block *block, unsigned sink)
{
    uint64_t lengths[CLUSTER_BRICKS_MAX] = { 0 };
    brick_set old = 0;
    int ret = rebuild_block(heal, burst, block, sink, 0, lengths, false);

    if (ret != -EIO || with_old_data(burst, &old, lengths) < 0)
        return ret;
    for_each_brick(i, old)
        ret = ret < 0 ? salvage_block(heal, burst, block, sink, BRICK_BIT(i), lengths) : 0;
    return ret < 0 && bricks_count(old) > 1 ? salvage_block(heal, burst, block, sink, old, lengths)
                                            : ret;
}

/* A stale fragment is left to the heal that replaces all of it. One that the disk has cut short is
 * stale, and in no index. */
int heal_fragment_block(struct heal *heal, const struct bitrot_block *block, unsigned sink)
{
    struct claim claim = { .inode = heal->inode, .end = UINT64_MAX };

    int ret = claim_join(disperse_of(heal->cluster), &claim, ACCESS_READ);
    if (ret < 0)
        return ret;
    struct disperse_burst *burst = claim_burst(&claim);
    const bool is_current = burst->type == S_IFREG && (burst->current & BRICK_BIT(sink)) &&
                            burst->view.link[sink].connection == heal->connection[sink];
    ret = is_current ? rebuild_block_somehow(heal, burst, block, sink) : -EAGAIN;
    if (!is_current && heal_inspect(heal, NULL) == 0 && (heal->present & BRICK_BIT(sink)) &&
        !heal->healer->ops->is_dirty(heal, sink))
        (void)!marks_request_heal(&burst->view, BRICK_BIT(sink), heal->inode, S_IFREG); /* later */
    claim_finish(&claim);
    return ret;
}
