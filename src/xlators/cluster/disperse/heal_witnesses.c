/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/disperse/heal_witnesses.h"

#include <string.h>

#include "cluster/heal/heal_disputes.h"
#include "xlators/cluster/disperse/stripes.h"

int heal_spare_ask(struct heal *heal, brick_set spares, uint64_t offset, uint32_t bytes,
                   struct witnesses *ret_spare)
{
    spares &= heal->up & heal->mortar;
    if (!spares)
        return 0;
    const unsigned brick = bricks_first(spares);
    const int ret = witnesses_init(ret_spare, &heal->call, heal->settings.count, heal->fd, offset,
                                   bytes);
    if (ret == 0)
        witnesses_ask(ret_spare, brick, heal->xl->children[brick], heal->connection[brick]);
    return ret;
}

int heal_spare_confirm(const struct heal *heal, struct witnesses *spare, const uint8_t *data)
{
    FRAGMENTS implied = { 0 };
    struct payload payload;
    const int ret = witnesses_wait(spare);

    if (ret < 0 || !spare->answered)
        return ret;
    fragments_alloc(&implied, spare->answered, spare->args.size);
    fragments_encode(disperse_of(heal->cluster), &implied, spare->answered, 0, data,
                     spare->args.size / CHUNK_BYTES);
    fragments_lend(&implied, bricks_first(spare->answered), &payload);
    return witnesses_find_dispute(spare, 0, &payload, 1) < 0 ? 0 : -EBADE;
}

/* Decodes one stripe from k of the bricks. Returns whether the others have what that implies. */
static bool stripe_decode(const struct disperse *disperse, brick_set bricks,
                          const uint8_t *const chunks[], uint8_t *stripe)
{
    brick_set decoded = bricks;
    struct code_inverse inverse;
    uint8_t implied[CHUNK_BYTES];
    uint8_t *to[CLUSTER_BRICKS_MAX];

    while (bricks_count(decoded) > disperse->data_count)
        decoded &= decoded - 1;
    code_invert(disperse->data_count, decoded, &inverse);
    code_decode(disperse->kernel, &inverse, chunks, 1, stripe);
    for_each_brick(i, bricks & ~decoded) {
        to[i] = implied;
        code_encode(disperse->kernel, disperse->data_count, BRICK_BIT(i), stripe, 1, to);
        if (memcmp(implied, chunks[i], CHUNK_BYTES) != 0)
            return false;
    }
    return true;
}

/* Leaving out one brick proves something only if a spare remains. */
static bool stripe_settle(const struct disperse *disperse, brick_set bricks,
                          const uint8_t *const chunks[], uint8_t *stripe)
{
    if (stripe_decode(disperse, bricks, chunks, stripe))
        return true;
    for_each_brick(i, bricks_count(bricks) > disperse->data_count + 1 ? bricks : 0)
        if (stripe_decode(disperse, bricks & ~BRICK_BIT(i), chunks, stripe))
            return true;
    return false;
}

/* Reads every current fragment. */
static int stripes_settle(struct heal *heal, struct disperse_burst *burst, uint64_t offset,
                          uint8_t *to, uint32_t bytes)
{
    const struct disperse *disperse = burst->disperse;
    const struct undo_request request = { .step = UNDO_READ, .data_bricks = disperse->data_count };
    AUTO(dict) xdata = NULL;
    const uint8_t *chunks[CLUSTER_BRICKS_MAX];
    brick_set bricks = 0;

    if (words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0)
        return -ENOMEM;
    const struct readv_args in = { .fd = heal->fd,
                                   .offset = offset / disperse->data_count,
                                   .size = bytes / disperse->data_count,
                                   .xdata = xdata };
    AUTO(fanout) fan = view_fanout(&burst->view, burst->current, FOP_READV, &in);
    for_each_brick(i, legs_succeeded(fan))
        if (fan->leg[i].ret == (int)in.size && fan->leg[i].reply.readv.payload.segs == 1)
            bricks |= BRICK_BIT(i);
    if (legs_failed_with(fan, -ENOTCONN) || !is_decodable(disperse, bricks))
        return -EAGAIN;
    for (uint32_t at = 0; at < in.size; at += CHUNK_BYTES) {
        for_each_brick(i, bricks)
            chunks[i] = (const uint8_t *)fan->leg[i].reply.readv.payload.iov[0].iov_base + at;
        if (stripe_settle(disperse, bricks, chunks, to + (size_t)at * disperse->data_count))
            continue;
        heal_dispute_note(heal, offset + (uint64_t)at * disperse->data_count);
        return -EBADE;
    }
    return 0;
}

/* GlusterFS's client writes without a log, so its crash can leave fragments of different writes. */
static brick_set spares_of(const struct disperse_burst *burst)
{
    for_each_brick(i, burst->current)
        if (burst->dirty[i][PART_CONTENTS] % DIRTY_PENDING)
            return 0;
    return stripes_spares(burst);
}

int heal_fetch_confirmed(struct heal *heal, struct disperse_burst *burst, uint64_t offset,
                         uint8_t *to, uint32_t bytes)
{
    const unsigned data_count = burst->disperse->data_count;
    WITNESSES spare = { 0 };
    const int ret = heal_spare_ask(heal, spares_of(burst), offset / data_count, bytes / data_count,
                                   &spare)
                        ?: stripes_fetch(burst, NULL, offset, to, bytes)
                        ?: heal_spare_confirm(heal, &spare, to);

    return ret == -EBADE ? stripes_settle(heal, burst, offset, to, bytes) : ret;
}

int heal_recall_dispute(struct heal *heal, struct disperse_burst *burst)
{
    uint64_t offset;

    if (!heal_dispute_take(heal, &offset) || offset >= burst->size)
        return 0;
    AUTO(buf) buf = buf_get(burst->disperse->stripe_bytes);
    return heal_fetch_confirmed(heal, burst, offset, buf->data, burst->disperse->stripe_bytes);
}
