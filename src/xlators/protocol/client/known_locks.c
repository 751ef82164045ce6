/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/protocol/client/known_locks.h"

#include <endian.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/guards.h"
#include "fop/lock_keys.h"
#include "fop/migration.h"

struct filter {
    const struct remote_fd *rfd;
    const gfid_t *gfid; /* NULL: only the descriptor's own locks */
    uint64_t start, end;
};

bool known_locks_is_request(const struct call *call, enum fop op, const void *args)
{
    const struct fgetxattr_args *in = args;

    return op == FOP_FGETXATTR && call->pid == PID_REBALANCE && in->name &&
           strcmp(in->name, KNOWN_LOCKS_XATTR) == 0;
}

static bool is_listed(const struct filter *filter, const struct remote_lock *lock)
{
    return lock->start <= filter->end && filter->start <= lock->end &&
           (lock->rfd == filter->rfd ||
            (filter->gfid && !lock->is_flock && gfid_equal(&lock->rfd->gfid, filter->gfid)));
}

static struct migration_lock encode(const struct remote_lock *held)
{
    struct migration_lock lock = { .start = htobe64(held->start),
                                   .end = htobe64(held->end),
                                   .pid = htobe32(held->pid),
                                   .is_write = held->type == RANGE_WRITE,
                                   .is_flock = held->is_flock,
                                   .owner_bytes = (uint8_t)held->owner.bytes };

    assert(held->owner.bytes <= sizeof(lock.owner));
    memcpy(lock.owner, held->owner.data, held->owner.bytes);
    return lock;
}

static int lost_lock_list(const struct remote_fd *rfd, struct fgetxattr_reply *out)
{
    if (!rfd->lost)
        return -EBADFD;
    const struct migration_lock lock = encode(rfd->lost);
    out->dict = dict_new();
    if (!out->dict || dict_set_bytes(out->dict, MIGRATION_LOCKS_KEY, &lock, sizeof(lock)) < 0)
        return -ENOMEM;
    return -EBADFD;
}

/* Whether this brick has, or has lost, a lock that protects the descriptor. */
static bool knows_lock(struct remote *remote, struct fd *fd)
{
    const struct filter filter = { .rfd = slot_get(&fd->slots, remote->xl),
                                   .gfid = fd_gfid(fd),
                                   .end = UINT64_MAX };
    const struct remote_lock *lock;

    HOLD(&remote->mutex);
    LIST_FOREACH(lock, remote_locks_bucket(remote, filter.gfid), link)
    if (is_listed(&filter, lock))
        return true;
    return filter.rfd && filter.rfd->is_bad;
}

static void void_if_forgotten(struct fd *fd, void *arg)
{
    struct remote *leaver = arg;
    const struct graph *graph = leaver->xl->graph;
    char gfid[UUID_TEXT_SIZE];

    if (fd->anonymous || fd->is_void || !knows_lock(leaver, fd))
        return;
    for (uint32_t i = 0; i < graph->count; i++) {
        const struct xlator *other = graph->xlators[i];
        if (other->type == leaver->xl->type && other->twin && knows_lock(other->state, fd))
            return;
    }
    fd->is_void = true;
    guards_count(GUARD_LOCK_LEFT_BEHIND);
    log_error(leaver->xl, -EBADFD,
              "the last brick that knew of a lock on gfid %s leaves: a descriptor that the lock "
              "protected fails until it is opened again",
              gfid_format(fd_gfid(fd), gfid));
}

/* The caller frees the list. */
static int open_files_list(struct remote *remote, gfid_t **ret_gfids)
{
    const struct remote_fd *rfd;
    int count = 0;

    HOLD(&remote->mutex);
    LIST_FOREACH(rfd, &remote->fds, link)
    count++;
    gfid_t *gfids = *ret_gfids = calloc((size_t)count + 1, sizeof(*gfids));
    if (!gfids)
        return -ENOMEM;
    LIST_FOREACH(rfd, &remote->fds, link)
    *gfids++ = rfd->gfid;
    return count;
}

int known_locks_leave(struct remote *remote)
{
    AUTO_FREE gfid_t *gfids = NULL;
    const int count = open_files_list(remote, &gfids);

    assert(!remote->xl->twin);
    for (int i = 0; i < count; i++) {
        AUTO(inode) inode = inode_find(remote->xl->graph->inodes, &gfids[i]);
        if (inode && inode->was_locked)
            inode_fds_each(inode, void_if_forgotten, remote);
    }
    return MIN(count, 0);
}

int known_locks_list(struct remote *remote, const struct fgetxattr_args *in,
                     struct fgetxattr_reply *out)
{
    const gfid_t *gfid = fd_gfid(in->fd);
    const struct remote_locks *bucket = remote_locks_bucket(remote, gfid);
    struct filter filter = { .rfd = slot_get(&in->fd->slots, remote->xl), .end = UINT64_MAX };
    const struct dict_value *range = dict_get(in->xdata, KNOWN_LOCKS_RANGE_KEY);
    const struct remote_lock *lock;
    size_t count = 0;

    if (range && range->bytes == 2 * sizeof(uint64_t)) {
        memcpy(&filter.start, range->data, sizeof(uint64_t));
        memcpy(&filter.end, (const char *)range->data + sizeof(uint64_t), sizeof(uint64_t));
        filter.gfid = gfid;
    }
    if (in->fd->is_void)
        return -EBADFD;
    HOLD(&remote->mutex);
    if (filter.rfd && filter.rfd->is_bad)
        return lost_lock_list(filter.rfd, out);
    LIST_FOREACH(lock, bucket, link)
    count += is_listed(&filter, lock);
    if (count == 0)
        return 0;
    AUTO_FREE struct migration_lock *list = calloc(count, sizeof(*list));
    out->dict = list ? dict_new() : NULL;
    if (!out->dict)
        return -ENOMEM;
    count = 0;
    LIST_FOREACH(lock, bucket, link)
    if (is_listed(&filter, lock))
        list[count++] = encode(lock);
    return dict_set_bytes(out->dict, MIGRATION_LOCKS_KEY, list, count * sizeof(*list));
}

static bool is_owners(const struct remote_lock *lock, const gfid_t *gfid,
                      const struct lkowner *owner)
{
    return !lock->is_flock && lkowner_equal(&lock->owner, owner) &&
           gfid_equal(&lock->rfd->gfid, gfid);
}

static int start_compare(const void *a, const void *b)
{
    const uint64_t first = be64toh(((const struct migration_lock *)a)->start);
    const uint64_t second = be64toh(((const struct migration_lock *)b)->start);

    return (first > second) - (first < second);
}

struct dict *known_locks_of_owner_locked(struct remote *remote, const gfid_t *gfid,
                                         const struct lkowner *owner)
{
    const struct remote_lock *first = LIST_FIRST(remote_locks_bucket(remote, gfid));
    size_t count = 0;

    for (const struct remote_lock *lock = first; lock; lock = LIST_NEXT(lock, link))
        count += is_owners(lock, gfid, owner);
    AUTO_FREE struct migration_lock *list = calloc(count + 1, sizeof(*list));
    AUTO(dict) dict = list ? dict_new() : NULL;
    if (!dict || count == 0)
        return TAKE(dict);
    count = 0;
    for (const struct remote_lock *lock = first; lock; lock = LIST_NEXT(lock, link))
        if (is_owners(lock, gfid, owner))
            list[count++] = encode(lock);
    qsort(list, count, sizeof(*list), start_compare);
    return dict_set_bytes(dict, MIGRATION_LOCKS_KEY, list, count * sizeof(*list)) == 0 ? TAKE(dict)
                                                                                       : NULL;
}
