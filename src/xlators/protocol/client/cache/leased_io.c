/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/cache/leased_io.h"

#include <errno.h>
#include <stdlib.h>

#include "core/env_local.h"
#include "fop/payload_cut.h"
#include "graph/leases/lease_io.h"
#include "graph/leases/lease_sums.h"
#include "xlators/protocol/client/cache/cache.h"
#include "xlators/protocol/client/files/remote_fd.h"

#define LEASE_RETRY_NS NS_PER_S

enum {
    USES_BEFORE_LEASE = 3,           /* a lease costs about as much as this many round trips */
    ANONYMOUS_USES_BEFORE_LEASE = 8, /* without a pause of LEASE_IDLE_NS */
    SLOTS = 2048,
    PROBES = 8,
    LARGE_IO_BYTES = 8 << 10,
};

/* Counts a use. True for one caller at a time, and at most once in LEASE_RETRY_NS. */
static bool lease_demand_is_due(struct lease_demand *demand, unsigned uses_before_lease)
{
    const uint64_t now_ns = env_now_ns();
    uint64_t due_ns = demand->due_ns;

    return now_ns >= due_ns && ++demand->uses > uses_before_lease &&
           atomic_compare_exchange_strong(&demand->due_ns, &due_ns, now_ns + LEASE_RETRY_NS);
}

/* --- files that are used without being opened, such as the blocks of a sharded image ---------- */

/* Two files can take a slot at once. That is harmless, because a lease names its file. */
struct anonymous_slot {
    struct held_lease *lease; /* a cache pointer; it may still hold the previous key's lease */
    _Atomic uint64_t key, used_ns;
    struct lease_demand demand;
};

static struct anonymous_slot *slots_get(struct remote *remote)
{
    if (!remote->anonymous_slots) {
        HOLD(&remote->mutex);
        if (!remote->anonymous_slots)
            remote->anonymous_slots = calloc(SLOTS, sizeof(struct anonymous_slot));
    }
    return remote->anonymous_slots;
}

/* NULL: all candidates belong to other busy files. */
static struct anonymous_slot *slot_find(struct anonymous_slot *slots, uint64_t key, uint64_t now_ns)
{
    struct anonymous_slot *idle = NULL;

    for (unsigned i = 0; i < PROBES; i++) {
        struct anonymous_slot *slot = &slots[(key + i) % SLOTS];
        if (slot->key == key)
            return slot;
        if (!idle && (!slot->used_ns || now_ns > slot->used_ns + LEASE_IDLE_NS))
            idle = slot;
    }
    return idle;
}

static struct anonymous_slot *slot_use(struct remote *remote, uint64_t key)
{
    const uint64_t now_ns = env_now_ns();
    struct anonymous_slot *slots = slots_get(remote);
    struct anonymous_slot *slot = slots ? slot_find(slots, key, now_ns) : NULL;

    if (!slot)
        return NULL;
    if (now_ns > slot->used_ns + LEASE_IDLE_NS)
        slot->demand.uses = 0;
    slot->key = key;
    slot->used_ns = now_ns;
    return slot;
}

/* --- obtaining descriptor leases -------------------------------------------------------------- */

static uint32_t flags_at_brick(const struct remote *remote, uint32_t flags)
{
    return remote->filter_o_direct ? flags & ~(uint32_t)O_DIRECT : flags;
}

static struct remote_fd *leasable(const struct remote *remote, struct fd *fd)
{
    struct remote_fd *rfd = remote->is_same_host ? slot_get(&fd->slots, remote->xl) : NULL;

    return rfd && !rfd->is_bad && !rfd->is_dir ? rfd : NULL;
}

/* rfd: the open file, or NULL for an anonymous lease. flags: as at the brick. */
static struct held_lease *request_lease(struct remote *remote, const struct remote_fd *rfd,
                                        const gfid_t *gfid, uint32_t flags, unsigned rights,
                                        uint32_t token)
{
    const int64_t anonymous = flags & O_DIRECT ? LEASE_ANONYMOUS_DIRECT : LEASE_ANONYMOUS;
    struct lease_request request = {
        .owner = remote, .gfid = *gfid, .flags = flags, .rights = rights, .token = token
    };
    {
        HOLD(&remote->mutex);
        request.generation = remote->generation;
        if (!request.generation || (rfd && rfd->generation != request.generation))
            return NULL;
        request.fd_number = rfd ? rfd->number : anonymous;
    }
    struct held_lease *lease = held_lease_request(&request);
    if (lease && (lease->rights & BYPASS_WRITE))
        cache_forget_inode(remote->cache, gfid);
    return lease;
}

static struct held_lease *slot_load(struct remote *remote, struct anonymous_slot *slot,
                                    const gfid_t *gfid, uint32_t flags)
{
    AUTO(held_lease) lease = held_lease_load(&slot->lease, BYPASS_READ, remote->generation);

    return lease && gfid_equal(&lease->gfid, gfid) && lease->flags == flags ? TAKE(lease) : NULL;
}

/* For reading. Unlike an open, it does not keep a deleted file, so check the number of links. */
static struct held_lease *obtain_anonymous(struct remote *remote, const gfid_t *gfid,
                                           uint32_t flags, bool may_request)
{
    flags = flags_at_brick(remote, flags) & O_DIRECT;
    struct anonymous_slot *slot = slot_use(remote, gfid_key(gfid) + flags);
    if (!slot || !remote->generation)
        return NULL;
    struct held_lease *lease = slot_load(remote, slot, gfid, flags);
    if (lease || !may_request || !lease_demand_is_due(&slot->demand, ANONYMOUS_USES_BEFORE_LEASE))
        return lease;
    held_lease_store(&slot->lease, request_lease(remote, NULL, gfid, flags, BYPASS_READ, 0));
    return slot_load(remote, slot, gfid, flags);
}

static struct held_lease *obtain(struct remote *remote, struct fd *fd, unsigned right)
{
    struct remote_fd *rfd = leasable(remote, fd);

    if (!rfd || (fd->flags & O_APPEND))
        return NULL;
    struct held_lease *lease = held_lease_load(&rfd->lease, right, remote->generation);
    if (lease || !lease_demand_is_due(&rfd->demand, USES_BEFORE_LEASE))
        return lease;
    unsigned rights = bypass_of_open(fd->flags);
    if (!bypass_leaf_may_write(remote->xl, fd->inode) || env_file_size_is_limited())
        rights &= ~(unsigned)BYPASS_WRITE;
    if (rights & right)
        held_lease_store(&rfd->lease, request_lease(remote, rfd, &rfd->gfid,
                                                    flags_at_brick(remote, rfd->flags), rights, 0));
    return held_lease_load(&rfd->lease, right, remote->generation);
}

static struct held_lease *client_find(struct xlator *xl, struct fd *fd, struct lease_query *query)
{
    struct remote *remote = xl->state;

    if (fd->anonymous && remote->is_same_host && query->is_part)
        return obtain_anonymous(remote, fd_gfid(fd), query->flags, false);
    struct remote_fd *rfd = leasable(remote, fd);
    return rfd ? held_lease_load(&rfd->lease, query->right, remote->generation) : NULL;
}

static struct held_lease *client_pin(struct xlator *xl, struct fd *fd, unsigned rights,
                                     uint32_t token)
{
    struct remote *remote = xl->state;
    const struct remote_fd *rfd = leasable(remote, fd);
    const uint32_t generation = remote->generation;
    int64_t number;

    /* The kernel opens the backing file with the application's flags, which we cannot filter. */
    if (!rfd || (flags_at_brick(remote, fd->flags) != fd->flags && !(rights & RIGHT_MAPPED) &&
                 (rights & RIGHTS_KNOWN) != RIGHTS_LOCK_FILE))
        return NULL;
    /* The cache may have deferred the open, and a lease needs the brick's descriptor. */
    if (generation && remote_fd_is_deferred(remote, fd) &&
        remote_fd_number(remote, &(struct call){ 0 }, FOP_FSTAT, fd, generation, &number) < 0)
        return NULL;
    return request_lease(remote, rfd, &rfd->gfid, flags_at_brick(remote, rfd->flags), rights,
                         token);
}

static int client_note_unlocked(struct xlator *xl, const gfid_t *gfid, uint32_t token)
{
    return lease_channel_note_unlocked(xl->state, gfid, token);
}

const struct lease_ops client_lease_ops = { .find = client_find,
                                            .pin = client_pin,
                                            .note_unlocked = client_note_unlocked };

/* --- I/O -------------------------------------------------------------------------------------- */

/* flags are those of the request; 0 stands for those of the open. */
static bool fits(const struct remote *remote, const struct held_lease *lease, uint32_t flags)
{
    return lease && (!flags || lease_io_fits(lease, flags_at_brick(remote, flags)));
}

static bool is_aligned(const struct held_lease *lease, const struct payload *payload)
{
    return lease_io_is_aligned(lease, payload->iov, (int)payload->segs);
}

static int env_flags_of(const struct held_lease *lease)
{
    return (lease->flags & O_DIRECT ? ENV_DIRECT : 0) | (lease->flags & O_DSYNC ? ENV_MAY_WAIT : 0);
}

/* A client that hands large buffers of its own to the disk needs huge pages, as a brick does. */
static void note_arena_io(const struct held_lease *lease, uint32_t bytes)
{
    if ((lease->flags & O_DIRECT) && bytes >= LARGE_IO_BYTES)
        buf_use_huge_pages();
}

/* -EAGAIN: the caller's memory does not match. Another of its reads may be using it too. */
static int read_leased(struct remote *remote, const struct call *call, const struct readv_args *in,
                       const struct payload *landing, struct readv_reply *out)
{
    struct payload *payload = &out->payload;

    if (in->xdata || call->times || in->offset > INT64_MAX)
        return -EOPNOTSUPP;
    const bool is_anonymous = in->fd->anonymous;
    AUTO(held_lease)
    lease = is_anonymous ? obtain_anonymous(remote, fd_gfid(in->fd), in->flags, true)
                         : obtain(remote, in->fd, BYPASS_READ);
    if (!fits(remote, lease, is_anonymous ? 0 : in->flags))
        return -EOPNOTSUPP;
    const uint64_t unit = lease_read_unit(lease), skip = in->offset % unit;
    const uint64_t offset = in->offset - skip, size = (skip + in->size + unit - 1) / unit * unit;
    if (!landing)
        note_arena_io(lease, in->size);
    const bool lands = landing && landing->bytes == in->size && size == in->size &&
                       is_aligned(lease, landing);
    if (lands)
        payload_ref(payload, landing);
    else if (size > PAYLOAD_BYTES_MAX || payload_alloc(payload, (uint32_t)size) < 0)
        return -E2BIG;
    ssize_t bytes = env_readv_file(lease->fd, payload->iov, (int)payload->segs, offset,
                                   env_flags_of(lease));
    /* After a read that has ended early, the brick finds out why. */
    if (bytes < 0 || lease_io_stat(lease, &out->stat) < 0 ||
        ((uint64_t)bytes < size && offset + (uint64_t)bytes < out->stat.size)) {
        payload_fini(payload);
        return -EIO;
    }
    if (!lease_sums_match(lease, payload->iov, offset, (size_t)bytes, true)) {
        payload_fini(payload);
        return lands ? -EAGAIN : -EIO;
    }
    if (is_anonymous && out->stat.nlink == 0) {
        held_lease_discard(lease);
        payload_fini(payload);
        return -ESTALE;
    }
    bytes = (ssize_t)MIN((uint64_t)bytes - MIN((uint64_t)bytes, skip), in->size);
    if (skip > 0)
        payload_cut(payload, skip, (size_t)bytes);
    else
        payload_truncate(payload, (uint32_t)bytes);
    out->eof = (uint64_t)bytes < in->size || in->offset + (uint64_t)bytes >= out->stat.size;
    return (int)bytes;
}

static ssize_t write_payload(const struct held_lease *lease, const struct payload *payload,
                             uint64_t offset)
{
    int flags = env_flags_of(lease);

    if (payload->segs > 0 && payload->buf[0])
        note_arena_io(lease, payload->bytes);
    if (is_aligned(lease, payload))
        return env_writev_file(lease->fd, payload->iov, (int)payload->segs, offset, flags);
    if (payload->bytes > BUF_BYTES_MAX)
        return -E2BIG;
    AUTO(buf) aligned = buf_get(payload->bytes);
    const struct iovec iov = { aligned->data, payload->bytes };
    payload_copy_out(payload, aligned->data); /* copy: O_DIRECT refuses the caller's memory */
    return env_writev_file(lease->fd, &iov, 1, offset, flags);
}

/* unsynced.c need not know: a client on the brick's host does not outlive that host's memory. */
static int write_leased(struct remote *remote, const struct writev_args *in,
                        struct writev_reply *out)
{
    if (in->xdata || in->offset > INT64_MAX || !bypass_leaf_may_write(remote->xl, in->fd->inode))
        return -EOPNOTSUPP;
    AUTO(held_lease) lease = obtain(remote, in->fd, BYPASS_WRITE);
    if (!fits(remote, lease, in->flags) || lease_io_stat(lease, &out->prestat) < 0)
        return -EOPNOTSUPP;
    ssize_t bytes = write_payload(lease, &in->payload, in->offset);
    if (bytes < 0 || lease_io_stat(lease, &out->poststat) < 0)
        return -EIO;
    return (int)bytes;
}

bool leased_io_try(struct remote *remote, const struct call *call, enum fop op, const void *args,
                   void *reply, int *ret_bytes)
{
    if ((op != FOP_READV && op != FOP_WRITEV) || !remote->is_same_host || call->pid < 0 ||
        (call->connection && call->connection != remote->generation))
        return false;
    *ret_bytes = op == FOP_READV ? read_leased(remote, call, args, call->landing, reply)
                                 : write_leased(remote, args, reply);
    if (*ret_bytes == -EAGAIN && op == FOP_READV)
        *ret_bytes = read_leased(remote, call, args, NULL, reply);
    return *ret_bytes >= 0;
}
