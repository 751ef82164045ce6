/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the migration of a dispersed file adds to that of copies. Bricks track the changes that
 * clients send, but not their own, when they roll a fragment back or cut it. Those make the file's
 * version jump, which voids the copy. The target gets the size, and a version of its own. */
#include "fop/cluster_keys.h"
#include "fop/fragments.h"
#include "xlators/cluster/distribute/durable.h"
#include "xlators/cluster/distribute/rebalance/migrate.h"

struct fragment_marks {
    uint64_t version[2], size;
    struct iatt stat;
};

/* -EBUSY unless all bricks agree and none asks for a heal. */
static int marks_read(struct migration *migration, const struct subvol *subvol,
                      struct fragment_marks *ret_marks)
{
    AUTO(dict) xdata = dict_new();
    const struct lookup_args args = { .inode = migration->inode, .name = "", .xdata = xdata };

    if (!xdata || dict_set_int(xdata, "list-xattr", 1) < 0)
        return -ENOMEM;
    AUTO(fanout) fan = subvol_bricks_call(subvol, &migration->call, FOP_LOOKUP, &args);
    const int ret = dht_first_error(fan);
    for (uint32_t i = 0; ret == 0 && i < fan->count; i++) {
        const struct lookup_reply *reply = &fan->leg[i].reply.lookup;
        struct fragment_marks own = { .stat = reply->stat };
        words_get(reply->xdata, FRAGMENT_VERSION_XATTR, own.version, sizeof(own.version));
        words_get(reply->xdata, FRAGMENT_SIZE_XATTR, &own.size, sizeof(own.size));
        if (i == 0)
            *ret_marks = own;
        if (migration_needs_heal(subvol_replicas(subvol), reply->xdata) ||
            !dict_get(reply->xdata, FRAGMENT_CONFIG_XATTR) || (own.version[0] & VERSION_HEALING) ||
            memcmp(own.version, ret_marks->version, sizeof(own.version)) != 0 ||
            (subvol == migration->source &&
             (own.size != ret_marks->size || own.stat.size != ret_marks->stat.size)))
            return -EBUSY;
    }
    return ret;
}

static int size_store(struct migration *migration, const struct subvol *subvol, uint64_t size)
{
    AUTO(fd) fd = fd_anonymous(migration->inode);
    AUTO(dict) dict = NULL;

    if (!fd || words_put(&dict, FRAGMENT_SIZE_XATTR, &size, sizeof(size)) < 0)
        return -ENOMEM;
    return subvol_bricks_run(subvol, &migration->call, FOP_FXATTROP,
                             &(struct fxattrop_args){
                                 .fd = fd, .op = XATTROP_GET_AND_SET, .dict = dict });
}

/* No version covers what a migration does to the bricks. So it is either on the disk of each, or
 * those that can be reached ask for a heal, which cuts the fragments to the stored size. */
void migration_discard_fragments(struct migration *migration, const struct subvol *subvol,
                                 struct fd *fd)
{
    const uint64_t pending[2] = { DIRTY_PENDING, DIRTY_PENDING };
    const struct ftruncate_args cut = { .fd = fd };
    const struct fsync_args sync = { .fd = fd };
    AUTO(dict) dict = NULL;

    assert(migration->has_fragments);
    int ret = size_store(migration, subvol, 0);
    if (ret == 0)
        ret = subvol_bricks_run(subvol, &migration->call, FOP_FTRUNCATE, &cut);
    if (ret == 0)
        ret = subvol_bricks_run(subvol, &migration->call, FOP_FSYNC, &sync);
    if (ret < 0 && words_put(&dict, FRAGMENT_DIRTY_XATTR, pending, sizeof(pending)) == 0)
        subvol_bricks_run(subvol, &migration->call, FOP_FXATTROP,
                          &(struct fxattrop_args){ .fd = fd, .op = XATTROP_ADD_64, .dict = dict });
}

/* Self-heal drops a file that has lost its last name from the index. If that file comes back as a
 * linkto file, it still has its marks. */
void migration_index_target(struct migration *migration)
{
    static const uint64_t zeros[2];
    AUTO(dict) dict = NULL;

    if (migration->has_fragments &&
        words_put(&dict, FRAGMENT_DIRTY_XATTR, zeros, sizeof(zeros)) == 0)
        subvol_bricks_run(migration->target, &migration->call, FOP_XATTROP,
                          &(struct xattrop_args){ migration->inode, XATTROP_ADD_64, dict, NULL });
}

/* A restored brick may have what an earlier migration copied, so the version must be new. The mark
 * covers the time in which only some bricks have it. */
static int version_renew(struct migration *migration, uint64_t step)
{
    const uint64_t steps[2] = { step }, mark[2] = { DIRTY_PENDING }, unmark[2] = { -DIRTY_PENDING };
    AUTO(dict) first = NULL;
    AUTO(dict) second = NULL;
    AUTO(dict) xdata = dict_new();

    if (!xdata || dict_set_int(xdata, DURABLE_KEY, 1) < 0 ||
        words_put(&first, FRAGMENT_DIRTY_XATTR, mark, sizeof(mark)) < 0 ||
        words_put(&first, FRAGMENT_VERSION_XATTR, steps, sizeof(steps)) < 0 ||
        words_put(&second, FRAGMENT_DIRTY_XATTR, unmark, sizeof(unmark)) < 0)
        return -ENOMEM;
    const struct xattrop_args raise = { migration->inode, XATTROP_ADD_64, first, xdata };
    const struct xattrop_args clear = { migration->inode, XATTROP_ADD_64, second, NULL };
    const int ret = subvol_bricks_run(migration->target, &migration->call, FOP_XATTROP, &raise);
    /* Without the lock, self-heal may have cleared the mark. */
    if (ret < 0 || dht_connections(migration->target) != migration->target_connections)
        return ret < 0 ? ret : -ENOTCONN;
    return subvol_bricks_run(migration->target, &migration->call, FOP_XATTROP, &clear);
}

/* The lock ends the writer's burst, and with it whatever the bricks may still take back. */
int migration_note_versions(struct migration *migration)
{
    LOCKSET locks = lockset_init(migration->dht);
    struct fragment_marks source = { 0 }, target = { 0 };

    if (!migration->has_fragments)
        return 0;
    lockset_add_replicas(&locks, migration->source, migration->inode);
    lockset_add_replicas(&locks, migration->target, migration->inode);
    int ret = lockset_take(&locks);
    if (ret == 0)
        ret = marks_read(migration, migration->source, &source);
    if (ret == 0)
        ret = marks_read(migration, migration->target, &target);
    if (ret < 0)
        return ret;
    migration->stat = source.stat;
    migration->source_version = source.version[0];
    migration->target_version = version_on_arrival(target.version[0]);
    return size_store(migration, migration->target, 0)
               ?: version_renew(migration, migration->target_version - target.version[0]);
}

bool migration_is_disturbed(struct migration *migration)
{
    struct fragment_marks target = { 0 };

    if (!migration->has_fragments)
        return false;
    const int ret = marks_read(migration, migration->target, &target);
    return ret == -EBUSY || (ret == 0 && target.version[0] != migration->target_version);
}

int migration_finish_fragments(struct migration *migration)
{
    struct fragment_marks source = { 0 }, target = { 0 };

    if (!migration->has_fragments)
        return 0;
    int ret = marks_read(migration, migration->source, &source);
    if (ret == 0)
        ret = marks_read(migration, migration->target, &target);
    if (ret < 0)
        return ret;
    if (source.version[0] - migration->source_version >= VERSION_JUMP_MIN ||
        target.version[0] != migration->target_version)
        return -EBUSY;
    return size_store(migration, migration->target, source.size);
}
