/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Promises: a reply has COVER_KEY only if a power cut leaves the new name as it is, or leaves it
 *           free in a directory that the next start unsettles. No earlier use of the name returns.
 * Keeps:    a mark on disk for each directory with such names (cover_marks.c). In memory, hashes of
 *           the names that were removed since the last commit.
 * Locks:    one of covers.names, covers.files, covers.mutex. None is held over a commit. */
#include "xlators/features/index/covers.h"

#include <errno.h>
#include <string.h>
#include <xxhash.h>

#include "core/env.h"
#include "core/env_fs.h"
#include "fop/fop_codec.h"
#include "fop/migration.h"
#include "graph/fanout.h"
#include "xlators/features/index/index.h"

#define IDLE_NS (10 * NS_PER_S) /* after one or two of these a mark is removed */

static struct covers *covers_of(const struct xlator *xl)
{
    return &((struct index *)xl->state)->covers;
}

/* --- removed names ---------------------------------------------------------------------------- */

static struct removal_slot *slot_of(struct covers *covers, const struct inode *dir,
                                    const char *name)
{
    const uint64_t seed = XXH3_64bits(&dir->gfid, sizeof(dir->gfid));

    return &covers->removals[XXH3_64bits_withSeed(name, strlen(name), seed) % REMOVAL_SLOTS];
}

/* NULL: the operation frees no name. */
static struct removal_slot *removal_begin(struct covers *covers, enum fop op, const void *args)
{
    if (op != FOP_UNLINK && op != FOP_RMDIR && op != FOP_RENAME)
        return NULL;
    const struct rename_args *move = args;
    const struct inode *dir = op == FOP_RENAME ? move->oldparent : fop_subject(op, args);
    const char *name = op == FOP_RENAME ? move->oldname : fop_subject_name(op, args);
    if (!dir || !name)
        return NULL;
    struct removal_slot *slot = slot_of(covers, dir, name);
    HOLD(&covers->mutex);
    slot->running++;
    return slot;
}

static void removal_end(struct covers *covers, struct removal_slot *slot)
{
    HOLD(&covers->mutex);
    assert(slot->running > 0);
    slot->running--;
    slot->commits_begun = covers->commits_begun;
}

/* --- the marks' life -------------------------------------------------------------------------- */

struct job {
    struct xlator *xl;
    gfid_t gfid;
    bool is_replica;
    uint64_t before_ns;
    char guard[GUARD_NAME_SIZE];
    int ret;
};

static void expire_work(void *arg)
{
    const struct job *job = arg;

    covers_expire(job->xl, job->before_ns);
}

/* Returns whether there is more to do. */
static bool expiry_await(struct covers *covers)
{
    const uint64_t until_ns = env_now_ns() + IDLE_NS;

    HOLD(&covers->mutex);
    while (!covers->is_stopping && covers->dirs.count > 0 &&
           fcond_wait_until(&covers->changed, &covers->mutex, "idle marks", until_ns) == 0)
        continue;
    covers->is_expiring = !covers->is_stopping && covers->dirs.count > 0;
    fcond_wake_all(&covers->changed);
    return covers->is_expiring;
}

static void expiry_run(void *xl)
{
    while (expiry_await(covers_of(xl)))
        hop(pool_default(), expire_work, &(struct job){ xl, .before_ns = env_now_ns() - IDLE_NS });
}

/* Without a fiber, the marks stay until the next one is made. */
static void expiry_start(struct xlator *xl)
{
    struct covers *covers = covers_of(xl);

    HOLD(&covers->mutex);
    if (!covers->is_expiring && !covers->is_stopping)
        covers->is_expiring = fiber_start("covered names", expiry_run, xl) == 0;
}

static void mark_work(void *arg)
{
    struct job *job = arg;

    job->ret = cover_mark(job->xl, &job->gfid, job->is_replica);
    covers_expire(job->xl, 0);
}

static bool is_for_replica(const struct dict *xdata, const char *key)
{
    int64_t kind;

    return dict_get_int(xdata, key, &kind) == 0 && kind == COVER_REPLICA;
}

static int mark(struct xlator *xl, const gfid_t *gfid, const struct dict *xdata, const char *key)
{
    struct job job = { xl, *gfid, .is_replica = is_for_replica(xdata, key) };

    hop(pool_default(), mark_work, &job);
    expiry_start(xl);
    return job.ret;
}

/* --- covering --------------------------------------------------------------------------------- */

/* Keeps the map in the order of use. Without memory the mark stays until the next start. */
static void touch_locked(struct covers *covers, struct covered_dir *dir, const gfid_t *gfid)
{
    const struct covered_dir copy = { env_now_ns(), dir->commits_begun, dir->is_born };

    map_remove(&covers->dirs, dir);
    if ((dir = map_put(&covers->dirs, gfid, sizeof(*gfid))))
        *dir = copy;
}

/* After the name was made. The slots begin as if every name had just been removed. */
static bool is_covered(struct covers *covers, const struct inode *parent, const char *name)
{
    const struct removal_slot *slot = slot_of(covers, parent, name);

    HOLD(&covers->mutex);
    struct covered_dir *dir = map_get(&covers->dirs, &parent->gfid, sizeof(parent->gfid));
    const bool is_so = dir && (dir->is_born || dir->commits_begun < covers->commits_ended) &&
                       slot->running == 0 && slot->commits_begun < covers->commits_ended;
    if (dir)
        touch_locked(covers, dir, &parent->gfid);
    covers->covered += is_so;
    covers->synced += !is_so;
    return is_so;
}

static void commit_work(void *arg)
{
    struct job *job = arg;

    job->ret = env_commit_metadata(((const struct index *)job->xl->state)->covered.dir);
}

static uint64_t commit_begin(struct covers *covers)
{
    HOLD(&covers->mutex);
    return ++covers->commits_begun;
}

static int commit(struct xlator *xl)
{
    struct covers *covers = covers_of(xl);
    const uint64_t number = commit_begin(covers);
    struct job job = { .xl = xl };

    hop(pool_data(), commit_work, &job);
    HOLD(&covers->mutex);
    if (job.ret == 0)
        covers->commits_ended = MAX(covers->commits_ended, number);
    return job.ret;
}

static void confirm(enum fop op, void *reply)
{
    struct dict **xdata = fop_reply_xdata(op, reply);

    if (*xdata || (*xdata = dict_new()))
        (void)dict_set_int(*xdata, COVER_KEY, 1); /* else the client syncs */
}

/* The commit puts this name on disk, and the mark for those that follow. */
static void cover(struct xlator *xl, enum fop op, const void *args, void *reply)
{
    const struct inode *parent = fop_subject(op, args);

    if (is_covered(covers_of(xl), parent, fop_subject_name(op, args)) ||
        (mark(xl, &parent->gfid, *fop_args_xdata(op, args), COVER_KEY) ?: commit(xl)) == 0)
        confirm(op, reply);
}

static void note_born(struct covers *covers, const gfid_t *gfid)
{
    HOLD(&covers->mutex);
    struct covered_dir *dir = map_get(&covers->dirs, gfid, sizeof(*gfid));

    if (dir)
        dir->is_born = true;
}

/* A gfid that was never used has no earlier life on this disk to which the mark would be late. */
static int mkdir_marked(struct xlator *xl, struct call *call, const struct mkdir_args *in,
                        struct mkdir_reply *out)
{
    gfid_t gfid;
    const bool is_marked = dict_get_gfid(in->xdata, "gfid-req", &gfid) == 0 &&
                           mark(xl, &gfid, in->xdata, COVER_NEW_KEY) == 0;
    const int ret = fop_mkdir(first_child(xl), call, in, out);

    if (ret >= 0 && is_marked)
        note_born(covers_of(xl), &gfid);
    return ret;
}

/* --- tombstones ------------------------------------------------------------------------------- */

static void guard_work(void *arg)
{
    struct job *job = arg;

    job->ret = cover_guard(job->xl, &job->gfid, job->is_replica, job->guard);
}

static void unguard_work(void *arg)
{
    const struct job *job = arg;

    cover_unguard(job->xl, job->guard);
}

/* An internal MKNOD would link a file that has this gfid already. */
static bool is_unused(struct xlator *xl, struct call *call, const gfid_t *gfid)
{
    AUTO(inode) inode = inode_get(xl->graph->inodes, gfid);
    const struct stat_args in = { .inode = inode };
    struct stat_reply out = { 0 };
    const int ret = inode ? fop_stat(first_child(xl), call, &in, &out) : -ENOMEM;

    stat_reply_fini(&out);
    return ret == -ENOENT || ret == -ESTALE;
}

/* It belongs to the caller, who must be able to remove it from a sticky directory. */
static int tombstone_make(struct xlator *xl, const struct call *call, const struct rmdir_args *in)
{
    struct call owner = call_clone(call);
    const char *target = dict_get_str(in->xdata, TOMBSTONE_KEY);
    AUTO(dict) xdata = dict_new();
    const struct mknod_args args = {
        .parent = in->parent, .name = in->name, .mode = LINKTO_MODE, .xdata = xdata
    };
    struct mknod_reply out = { 0 };
    gfid_t gfid;

    owner.pid = PID_REBALANCE;
    owner.times = 0;
    if (!target || dict_get_gfid(in->xdata, "gfid-req", &gfid) < 0 || !is_unused(xl, &owner, &gfid))
        return -EINVAL;
    if (!xdata || dict_set_str(xdata, LINKTO_XATTR, target) < 0 ||
        dict_set_gfid(xdata, "gfid-req", &gfid) < 0 ||
        dict_set_str(xdata, DHT_INTERNAL_KEY, "yes") < 0)
        return -ENOMEM;
    const int ret = fop_mknod(first_child(xl), &owner, &args, &out);
    mknod_reply_fini(&out);
    return MIN(ret, 0);
}

/* An RMDIR leaves a tombstone, and a MKDIR replaces one. Nobody gets the name in between. */
static int exchange(struct xlator *xl, struct call *call, enum fop op, const void *args,
                    void *reply)
{
    struct job job = { xl, fop_subject(op, args)->gfid,
                       .is_replica = is_for_replica(*fop_args_xdata(op, args), COVER_KEY) };

    hop(pool_default(), guard_work, &job);
    const int ret = fop_call(first_child(xl), call, op, args, reply);
    const bool is_done = ret >= 0 && (op == FOP_MKDIR || tombstone_make(xl, call, args) == 0);
    if (job.ret == 0)
        hop(pool_default(), unguard_work, &job);
    if (is_done && job.ret == 0)
        confirm(op, reply);
    return ret;
}

/* --- operations ------------------------------------------------------------------------------- */

/* NULL for those that distribute runs only under the name's lock. */
static struct frwlock *name_lock(struct covers *covers, enum fop op, const void *args,
                                 bool is_exchange)
{
    const bool creates = op == FOP_CREATE || op == FOP_MKNOD || op == FOP_SYMLINK ||
                         op == FOP_MKDIR;

    if (!creates && !is_exchange)
        return NULL;
    const struct removal_slot *slot = slot_of(covers, fop_subject(op, args),
                                              fop_subject_name(op, args));
    struct frwlock *lock = &covers->names[(size_t)(slot - covers->removals) % NAME_STRIPES];
    (is_exchange ? frwlock_write : frwlock_read)(lock);
    return lock;
}

int covers_change_name(struct xlator *xl, struct call *call, enum fop op, const void *args,
                       void *reply)
{
    struct covers *covers = covers_of(xl);
    const struct dict *xdata = *fop_args_xdata(op, args);

    if (!covers->is_usable || op == FOP_LINK ||
        (op != FOP_RENAME && (!fop_subject(op, args) || !fop_subject_name(op, args))))
        return fop_call(first_child(xl), call, op, args, reply);
    const bool is_exchange = (op == FOP_RMDIR || op == FOP_MKDIR) && dict_get(xdata, TOMBSTONE_KEY);
    struct frwlock *lock = name_lock(covers, op, args, is_exchange);
    struct removal_slot *slot = removal_begin(covers, op, args);
    const int ret = is_exchange ? exchange(xl, call, op, args, reply)
                    : op == FOP_MKDIR && dict_get(xdata, COVER_NEW_KEY)
                        ? mkdir_marked(xl, call, args, reply)
                        : fop_call(first_child(xl), call, op, args, reply);

    if (slot)
        removal_end(covers, slot);
    if (lock)
        frwlock_unlock(lock);
    if (ret < 0 || is_exchange || !dict_get(xdata, COVER_KEY))
        return ret;
    if (op == FOP_MKDIR || op == FOP_MKNOD)
        cover(xl, op, args, reply);
    else if (op == FOP_RMDIR)
        confirm(op, reply); /* the next one may ask for a tombstone */
    return ret;
}

/* --- life ------------------------------------------------------------------------------------- */

void covers_dump(struct xlator *xl, struct dump *dump)
{
    struct covers *covers = covers_of(xl);

    dump_section(dump, "xlator.features.index.%s.priv", xl->name);
    HOLD(&covers->mutex);
    dump_value(dump, "covered_directories", "%zu", covers->dirs.count);
    dump_value(dump, "covered_names", "%llu", (unsigned long long)covers->covered);
    dump_value(dump, "synced_names", "%llu", (unsigned long long)covers->synced);
}

void covers_stop(struct xlator *xl)
{
    struct covers *covers = covers_of(xl);

    HOLD(&covers->mutex);
    covers->is_stopping = true;
    fcond_wake_all(&covers->changed);
    while (covers->is_expiring)
        fcond_wait(&covers->changed, &covers->mutex, "the expiry of marks");
}

void covers_fini(struct xlator *xl)
{
    struct index *index = xl->state;
    struct covers *covers = &index->covers;

    if (covers->dirs.count > 0)
        hop(pool_default(), expire_work, &(struct job){ xl, .before_ns = UINT64_MAX });
    map_clear(&covers->dirs, NULL);
    if (covers->is_open) {
        env_close(index->covered.dir);
        pthread_mutex_destroy(&index->covered.mutex);
    }
    for (unsigned i = 0; i < NAME_STRIPES; i++)
        frwlock_fini(&covers->names[i]);
    pthread_mutex_destroy(&covers->files);
    pthread_mutex_destroy(&covers->mutex);
}
