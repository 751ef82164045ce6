/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "cluster/witnesses.h"

#include <endian.h>
#include <errno.h>
#include <string.h>

#include "core/env.h"
#include "fop/checksum.h"
#include "fop/cluster_keys.h"

int witnesses_init(struct witnesses *witnesses, const struct call *call, unsigned brick_count,
                   struct fd *fd, uint64_t offset, uint32_t bytes)
{
    struct dict *xdata = dict_new();

    *witnesses = (struct witnesses){
        .args = { .fd = fd, .offset = offset, .size = bytes, .xdata = xdata },
        .fan = fanout_new(call, brick_count),
    };
    if (!xdata || !witnesses->fan)
        return -ENOMEM;
    env_random(&witnesses->seed, sizeof(witnesses->seed));
    return dict_set_uint(xdata, BLOCK_SEED_KEY, witnesses->seed)
               ?: dict_set_uint(xdata, BLOCK_SUMS_KEY, WITNESS_PAGE);
}

void witnesses_fini(struct witnesses *witnesses)
{
    if (witnesses->fan)
        fanout_wait(witnesses->fan);
    fanout_free(TAKE(witnesses->fan));
    dict_unref(TAKE(witnesses->args.xdata));
}

void witnesses_ask(struct witnesses *witnesses, unsigned brick, struct xlator *child,
                   uint32_t connection)
{
    struct call *call = &witnesses->fan->leg[brick].call;

    assert(brick < witnesses->fan->count && !(witnesses->asked & BRICK_BIT(brick)));
    witnesses->asked |= BRICK_BIT(brick);
    call->fail_fast = true;
    call->connection = connection;
    fanout_start(witnesses->fan, brick, child, FOP_RCHECKSUM, &witnesses->args);
}

int witnesses_wait(struct witnesses *witnesses)
{
    if (witnesses->asked)
        fanout_wait(witnesses->fan);
    for_each_brick(i, witnesses->asked) {
        const int ret = witnesses->fan->leg[i].ret;
        if (ret < 0 && ret != -EIO)
            return ret;
        witnesses->answered |= ret < 0 ? 0 : BRICK_BIT(i);
    }
    return 0;
}

static bool digest_of_brick(const struct witnesses *witnesses, unsigned brick, uint32_t page,
                            uint64_t *ret_digest)
{
    const struct dict_value *sums = dict_get(witnesses->fan->leg[brick].reply.rchecksum.xdata,
                                             BLOCK_SUMS_KEY);

    if (!sums || !sums->data || page >= sums->bytes / sizeof(*ret_digest))
        return false;
    memcpy(ret_digest, (const char *)sums->data + page * sizeof(*ret_digest), sizeof(*ret_digest));
    *ret_digest = be64toh(*ret_digest);
    return true;
}

static uint64_t digest_of_data(const struct payload *data, uint32_t page, uint32_t seed)
{
    size_t start = (size_t)page * WITNESS_PAGE;
    const size_t bytes = MIN(data->bytes - start, (size_t)WITNESS_PAGE);
    const struct iovec *iov = data->iov;
    char joined[WITNESS_PAGE];

    assert(start < data->bytes);
    for (; start >= iov->iov_len; iov++)
        start -= iov->iov_len;
    if (start + bytes <= iov->iov_len)
        return checksum_of((const char *)iov->iov_base + start, bytes, seed);
    for (size_t done = 0, part; done < bytes; done += part, start = 0, iov++) {
        part = MIN(iov->iov_len - start, bytes - done);
        memcpy(joined + done, (const char *)iov->iov_base + start, part);
    }
    return checksum_of(joined, bytes, seed);
}

static brick_set bricks_with_digest(const struct witnesses *witnesses, uint32_t page,
                                    uint64_t digest)
{
    brick_set bricks = 0;
    uint64_t own;

    for_each_brick(i, witnesses->answered)
        if (digest_of_brick(witnesses, i, page, &own) && own == digest)
            bricks |= BRICK_BIT(i);
    return bricks;
}

brick_set witnesses_confirming(const struct witnesses *witnesses, uint32_t page,
                               const struct payload *data)
{
    return bricks_with_digest(witnesses, page, digest_of_data(data, page, witnesses->seed));
}

int witnesses_find_dispute(const struct witnesses *witnesses, uint32_t page,
                           const struct payload *data, unsigned needed)
{
    for (; needed > 0 && (size_t)page * WITNESS_PAGE < data->bytes; page++)
        if (bricks_count(witnesses_confirming(witnesses, page, data)) < needed)
            return (int)page;
    return -1;
}

brick_set witnesses_holding(const struct witnesses *witnesses, uint32_t page)
{
    brick_set bricks = 0;
    uint64_t digest;

    for_each_brick(i, witnesses->answered)
        bricks |= digest_of_brick(witnesses, i, page, &digest) ? BRICK_BIT(i) : 0;
    return bricks;
}

brick_set witnesses_majority(const struct witnesses *witnesses, uint32_t page)
{
    const brick_set holders = witnesses_holding(witnesses, page);
    uint64_t digest;

    for_each_brick(i, holders) {
        const brick_set same = digest_of_brick(witnesses, i, page, &digest)
                                   ? bricks_with_digest(witnesses, page, digest)
                                   : 0;
        if (2 * bricks_count(same) > bricks_count(holders))
            return same;
    }
    return 0;
}
