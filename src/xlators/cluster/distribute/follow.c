/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client's part in the migration of a file that it has open.
 *
 * Before the commit it takes its fcntl and flock locks on the target too. From then on it releases
 * them on both subvolumes, so either outcome finds them in place. Afterwards it reopens the file
 * and drops the locks on the subvolume that does not have it. */
#include <fcntl.h>
#include <stdlib.h>

#include "fop/lock_commands.h"
#include "fop/lock_keys.h"
#include "fop/uncached.h"
#include "graph/gate.h"
#include "xlators/cluster/distribute/distribute.h"

enum {
    DESCRIPTORS_AT_ONCE = 64,
};

struct follower {
    struct dht *dht;
    struct inode *inode;
    struct subvol *source; /* NULL: the migration is over */
    struct lock_copies *copies;
    struct fgroup group;
};

struct descriptor_job {
    struct follower *follower;
    struct fd *fd;
};

/* --- locks on the bricks of a subvolume --- */

static int set_lock(struct subvol *subvol, struct fd *fd, const struct lock *lock, bool is_flock)
{
    AUTO(dict) xdata = dict_new();
    const struct lk_args args = {
        .fd = fd, .cmd = LOCK_CMD_TRY, .type = lock->type, .lock = *lock, .xdata = xdata
    };
    struct call admin = dht_admin(); /* others cannot use a linkto file */

    if (!xdata || (is_flock && dict_set_int(xdata, FLOCK_KEY, 1) < 0))
        return -ENOMEM;
    admin.owner = lock->owner;
    admin.is_lock_noted = true;
    return subvol_bricks_run(subvol, &admin, FOP_LK, &args);
}

static struct fanout *list_locks(struct subvol *subvol, struct fd *fd)
{
    const struct fgetxattr_args args = { .fd = fd, .name = OWN_LOCKS_XATTR };
    struct call admin = dht_admin();

    return subvol_bricks_call(subvol, &admin, FOP_FGETXATTR, &args);
}

/* Sets the listed locks of one type, or releases all. The migrator checks the result. */
static void apply(struct subvol *subvol, struct fd *fd, const struct fanout *lists, uint32_t type)
{
    struct migration_lock listed;

    for (uint32_t brick = 0; lists && brick < lists->count; brick++) {
        const struct dict *list = lists->leg[brick].reply.fgetxattr.dict;
        for (size_t i = 0; migration_lock_at(list, i, &listed); i++) {
            struct lock lock = migration_lock_decode(&listed);
            if (type == RANGE_UNLOCK)
                lock.type = type;
            if (lock.type == type)
                set_lock(subvol, fd, &lock, listed.is_flock);
        }
    }
}

/* --- before the commit --- */

/* A brick names the target only while the file is frozen and not yet sealed. */
static struct subvol *target_of(struct dht *dht, const struct fanout *lists)
{
    struct migration_lock lock;

    for (uint32_t i = 0; lists && i < lists->count; i++) {
        const struct dict *list = lists->leg[i].reply.fgetxattr.dict;
        if (migration_lock_at(list, 0, &lock) && dict_get(list, MIGRATION_LINKTO_KEY))
            return dht_subvol_named(dht, dict_get_str(list, MIGRATION_LINKTO_KEY));
    }
    return NULL;
}

/* A brick that restarted during an earlier attempt has lost the copies, which protected nothing. */
static void forget_lost_copies(struct subvol *target, struct fd *fd)
{
    AUTO(fanout) lists = list_locks(target, fd);

    for (uint32_t i = 0; lists && i < lists->count; i++)
        if (lists->leg[i].ret == -EBADFD)
            xlator_renew(lists->leg[i].child, fd);
}

/* The replica that still has the lock would otherwise revive it on the target. */
static bool is_lost_on_most(const struct fanout *lists)
{
    uint32_t refusing = 0;

    for (uint32_t i = 0; lists && i < lists->count; i++)
        refusing += lists->leg[i].ret == -EBADFD;
    return lists && 2 * refusing > lists->count;
}

static int open_on_target(struct subvol *target, struct fd *fd)
{
    AUTO(dict) xdata = dict_new();
    const struct open_args open = { .inode = fd->inode,
                                    .fd = fd,
                                    .flags = fd->flags & ~(uint32_t)(O_CREAT | O_EXCL | O_TRUNC),
                                    .xdata = xdata };
    struct call admin = dht_admin();

    if (!xdata || dict_set_int(xdata, OPEN_AGAIN_KEY, 1) < 0)
        return -ENOMEM;
    return subvol_bricks_run(target, &admin, FOP_OPEN, &open);
}

static void copy_descriptor(void *arg)
{
    AUTO_FREE struct descriptor_job *job = arg;
    AUTO(fd) fd = job->fd;
    const struct follower *follower = job->follower;
    AUTO(fanout) lists = list_locks(follower->source, fd);
    struct subvol *target = target_of(follower->dht, lists);

    if (is_lost_on_most(lists) && !atomic_exchange(&fd->is_void, true))
        dht_report_lock_left_behind(follower->dht, fd->inode);
    if (!target || target == follower->source)
        return;
    forget_lost_copies(target, fd);
    if (open_on_target(target, fd) < 0)
        return;
    follower->copies->source = follower->source;
    follower->copies->target = target;
    apply(target, fd, lists, RANGE_READ);
    apply(target, fd, lists, RANGE_WRITE); /* last, in case the replicas disagree */
}

/* In parallel, because a descriptor that is still being opened waits until the freeze ends. */
static void start_copy(struct fd *fd, void *arg)
{
    struct follower *follower = arg;
    struct descriptor_job *job = fd->anonymous ? NULL : malloc(sizeof(*job));

    if (!job)
        return;
    *job = (struct descriptor_job){ .follower = follower, .fd = fd_ref(fd) };
    if (fgroup_start(&follower->group, "dht-copy-locks", copy_descriptor, job) < 0)
        copy_descriptor(job);
}

static void copy_locks(struct follower *follower)
{
    FLOCK(&follower->copies->mutex);
    follower->copies->count++;
    fgroup_init(&follower->group, DESCRIPTORS_AT_ONCE);
    inode_fds_each(follower->inode, start_copy, follower);
    fgroup_wait(&follower->group, NULL, NULL);
    fgroup_fini(&follower->group);
}

/* --- locking while there are copies --- */

/* Waits for a copy in progress, and returns the number of copies so far. */
static uint64_t await_copy(struct lock_copies *copies)
{
    FLOCK(&copies->mutex);
    return copies->count;
}

static int release_copy(struct subvol *target, const struct call *call, enum fop op,
                        const void *args)
{
    AUTO(fd) fd = fd_anonymous(fop_subject(op, args)); /* the caller's may not be open there */
    const struct lk_args *in = args;
    struct lock lock = op == FOP_LK ? in->lock : (struct lock){ .type = RANGE_UNLOCK };

    if (!fd)
        return -ENOMEM;
    lock.owner = call->owner;
    if (op == FOP_LK)
        return set_lock(target, fd, &lock, dict_get(in->xdata, FLOCK_KEY) != NULL);
    set_lock(target, fd, &lock, true);
    return set_lock(target, fd, &lock, false);
}

/* A reply proves that the file was not frozen after the call began. */
static bool has_file(struct subvol *subvol, struct inode *inode)
{
    const struct stat_args args = { .inode = inode };
    struct call call = { 0 };
    AUTO(fanout) fan = subvol->xl ? subvol_bricks_call(subvol, &call, FOP_STAT, &args) : NULL;

    for (uint32_t i = 0; fan && i < fan->count; i++)
        if (fan->leg[i].ret < 0 || fan->leg[i].reply.stat.stat.mode == LINKTO_MODE)
            return false;
    return fan != NULL;
}

/* A quorum of replicas can grant a change while the last one holds it back until the commit. The
 * target then has the old lock of that replica, so the caller must repeat the change there. */
static bool was_overtaken(struct dht *dht, struct inode *inode, const struct subvol *subvol)
{
    const struct lock_copies *copies = dht_lock_copies(dht, inode, false);
    struct subvol *target = copies ? copies->target : NULL;

    return target && target != subvol && has_file(target, inode);
}

int dht_lock_call(struct dht *dht, struct call *call, struct subvol *subvol, enum fop op,
                  const void *args, void *reply)
{
    struct inode *inode = fop_subject(op, args);
    const struct lk_args *in = args;
    struct lock_copies *copies = dht_lock_copies(dht, inode, false);

    if (copies) /* a slow copy must not overwrite a newer lock */
        await_copy(copies);
    int ret = fop_call(subvol->xl, call, op, args, reply);
    if (op == FOP_LK && in->cmd == LOCK_CMD_GET)
        return ret;
    if (op == FOP_LK && in->lock.type != RANGE_UNLOCK)
        return ret >= 0 && was_overtaken(dht, inode, subvol) ? -ESTALE : ret;
    copies = dht_lock_copies(dht, inode, false);
    while (copies) {
        await_copy(copies);
        struct subvol *target = copies->target;
        if (!target || target == subvol || !target->xl)
            break;
        release_copy(target, call, op, args); /* protocol/client repeats it after a reconnect */
        subvol = target;
    }
    return ret;
}

/* --- afterwards --- */

static void reopen(struct fd *fd, void *arg)
{
    struct dht *dht = arg;
    AUTO(dict) xdata = dict_new();
    const struct fstat_args args = { .fd = fd, .xdata = xdata };
    struct call call = { 0 };

    if (!xdata || uncached_request(xdata) < 0) /* a recall may still be on its way */
        return;
    dht_run(dht->xl, &call, FOP_FSTAT, &args); /* after a failure the next use tries again */
    struct subvol *subvol = dht_cached_subvol(dht, fd->inode);
    if (subvol && subvol_replicas(subvol))
        subvol_bricks_run(subvol, &call, FOP_FSTAT, &args);
}

static void drop_locks(struct fd *fd, void *subvol)
{
    AUTO(fanout) lists = fd->anonymous ? NULL : list_locks(subvol, fd);

    apply(subvol, fd, lists, RANGE_UNLOCK);
}

static void drop_unused_locks(struct inode *inode, struct lock_copies *copies)
{
    uint64_t count = await_copy(copies);
    struct subvol *source = copies->source, *target = copies->target;

    if (!source || !target)
        return;
    bool has_moved = has_file(target, inode);
    if (!has_moved && !has_file(source, inode))
        return;
    FLOCK(&copies->mutex);
    if (copies->count != count) /* the next attempt has begun */
        return;
    struct subvol *unused = has_moved ? source : target;
    if (unused->xl)
        inode_fds_each(inode, drop_locks, unused);
    copies->source = NULL;
    if (!has_moved)
        copies->target = NULL;
}

static void follow(void *arg)
{
    AUTO_FREE struct follower *follower = arg;
    AUTO(inode) inode = follower->inode;
    struct dht *dht = follower->dht;

    graph_enter(dht->xl->graph);
    follower->copies = dht_lock_copies(dht, inode, follower->source != NULL);
    if (!follower->source) {
        /* An idle descriptor must keep the file alive on its new subvolume if it is deleted. */
        inode_fds_each(inode, reopen, dht);
        if (follower->copies)
            drop_unused_locks(inode, follower->copies);
    } else if (follower->copies && follower->source->xl) {
        copy_locks(follower);
    }
    graph_leave(dht->xl->graph);
}

void dht_follow(struct dht *dht, const gfid_t *gfid, struct subvol *source)
{
    AUTO(inode) inode = inode_find(dht->xl->graph->inodes, gfid);
    struct follower *follower = inode && !dht->is_stopping ? malloc(sizeof(*follower)) : NULL;

    if (!follower)
        return;
    *follower = (struct follower){ .dht = dht, .inode = inode, .source = source };
    if (fgroup_start(&dht->background, "dht-follow", follow, follower) == 0)
        inode = NULL;
    else
        free(follower);
}
