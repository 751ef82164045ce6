/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "api/leased.h"

#include "graph/leases/lease_sums.h"

enum {
    TRANSFER_BYTES_MAX = 1 << 30, /* Linux shortens transfers of 2 GiB */
};

static uint64_t bytes_of(const struct deed *deed)
{
    uint64_t bytes = 0;

    for (int i = 0; i < deed->iov_count; i++)
        bytes += deed->iov[i].iov_len;
    return bytes;
}

/* The bits may have been set since the grant, and this process may be root acting for a user. */
static bool may_have_set_id(const struct held_lease *lease)
{
    struct stat st;

    return env_fstat_timeless(lease->fd, &st) < 0 || (st.st_mode & (S_ISUID | S_ISGID));
}

struct held_lease *leased_begin(const struct file *file, const struct call *call,
                                const struct deed *deed, struct lease_query *ret_query)
{
    bool is_write = deed->op == FOP_WRITEV;

    if ((!is_write && deed->op != FOP_READV) || call->pid < 0 ||
        bytes_of(deed) > TRANSFER_BYTES_MAX)
        return NULL;
    *ret_query = (struct lease_query){ .right = is_write ? BYPASS_WRITE : BYPASS_READ,
                                       .flags = file->fd->flags,
                                       .offset = deed->offset,
                                       .bytes = bytes_of(deed) };
    AUTO(held_lease) lease = held_lease_find(file->top, file->fd, ret_query);
    if (!lease || !lease_io_fits(lease, lease->flags | deed->flags) ||
        !lease_io_is_aligned(lease, deed->iov, deed->iov_count) ||
        (ret_query->offset | ret_query->bytes) % lease_read_unit(lease) != 0 ||
        (is_write && call->uid != 0 && may_have_set_id(lease)))
        return NULL;
    return TAKE(lease);
}

/* A read also ends early before a sector that the disk cannot read. */
static bool is_complete(const struct lease_query *query, uint64_t bytes, const struct iatt *stat)
{
    if (query->is_part)
        return bytes == query->bytes && stat && stat->nlink > 0;
    return bytes == query->bytes || (query->right == BYPASS_READ &&
                                     (bytes == 0 || (stat && query->offset + bytes >= stat->size)));
}

long leased_check(struct held_lease *lease, const struct lease_query *query,
                  const struct iovec *iov, long result, bool may_wait)
{
    return result <= 0 || lease_sums_match(lease, iov, query->offset, (size_t)result, may_wait)
               ? result
               : -EIO;
}

bool leased_end(struct file *file, const struct lease_query *query, const struct deed *deed,
                long result, const struct iatt *stat)
{
    if (result < 0 || !is_complete(query, (uint64_t)result, stat))
        return false;
    atomic_store_explicit(&file->offset, deed->offset + (uint64_t)result, memory_order_relaxed);
    return true;
}

bool leased_transfer(struct file *file, const struct call *call, const struct deed *deed,
                     long *ret_bytes)
{
    struct lease_query query;
    struct iatt stat;
    AUTO(held_lease) lease = leased_begin(file, call, deed, &query);

    if (!lease)
        return false;
    if (deed->op == FOP_WRITEV)
        *ret_bytes = env_pwritev(lease->fd, deed->iov, deed->iov_count, query.offset, 0);
    else
        *ret_bytes = env_preadv(lease->fd, deed->iov, deed->iov_count, query.offset);
    *ret_bytes = leased_check(lease, &query, deed->iov, *ret_bytes, true);
    return leased_end(file, &query, deed, *ret_bytes, NULL) ||
           (lease_io_stat(lease, &stat) == 0 && leased_end(file, &query, deed, *ret_bytes, &stat));
}

const struct iatt *leased_batch_stat(struct ring_batch *batch, const struct held_lease *lease)
{
    const unsigned slot = (unsigned)lease->fd % RING_BATCH_STATS;

    if (batch->leases[slot] != lease && lease_io_stat_cheaply(lease, &batch->stats[slot]) < 0)
        return NULL;
    batch->leases[slot] = lease;
    return &batch->stats[slot];
}
