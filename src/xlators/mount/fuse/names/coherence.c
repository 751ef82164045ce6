/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/names/coherence.h"

#include "xlators/mount/fuse/names/alias.h"
#include "xlators/mount/fuse/pages/notify.h"
#include "xlators/mount/fuse/pages/pages.h"

#define CONTENDED_NS (5 * NS_PER_S)
/* The kernel starts a timeout when the caller runs again, which may be much later. */
#define LATE_NS (10 * NS_PER_S)
#define WARY_NS (60 * NS_PER_S)
#define STALL_NS (100 * NS_PER_MS) /* a shorter wait for the lock is an ordinary delay */
#define SLOW_CHANGE_NS (CACHE_KERNEL_NS / 2)
#define RETRY_NS (200 * NS_PER_US)
#define SUSPENSION_NS (5 * NS_PER_S)

enum {
    TICK_SHIFT = 24
};

static uint32_t tick_of(uint64_t ns)
{
    return (uint32_t)(ns >> TICK_SHIFT) + 1;
}

/* The time of a stored tick, or 0. Ticks wrap, so one that lies far ahead is an old one. */
static uint64_t time_of(uint32_t tick, uint64_t now_ns)
{
    int64_t ticks = (int32_t)(tick - tick_of(now_ns)) + 1;

    if (ticks > (int64_t)(LATE_NS >> TICK_SHIFT))
        ticks = INT32_MIN;
    return tick ? (uint64_t)MAX((int64_t)now_ns + ticks * (1 << TICK_SHIFT), 0) : 0;
}

static _Atomic uint32_t *expiry_of(struct fuse *fuse, const gfid_t *dir, const char *name,
                                   bool is_missing)
{
    return &fuse->coherence.name_expiry[is_missing][cache_name_hash(dir, name) % COHERENCE_NAMES];
}

static _Atomic uint32_t *contention_of(struct fuse *fuse, const gfid_t *dir)
{
    return &fuse->coherence.contended_until[cache_bucket(dir) % COHERENCE_DIRS];
}

static _Atomic uint32_t *dir_expiry_of(struct fuse *fuse, const gfid_t *dir)
{
    return &fuse->coherence.dir_expiry[cache_bucket(dir) % COHERENCE_DIRS];
}

static _Atomic uint32_t *missing_expiry_of(struct fuse *fuse, const gfid_t *dir)
{
    return &fuse->coherence.missing_expiry[cache_bucket(dir) % COHERENCE_DIRS];
}

static void postpone(_Atomic uint32_t *expiry, uint32_t tick, uint64_t now_ns)
{
    uint32_t before = *expiry;

    while (time_of(before, now_ns) < time_of(tick, now_ns) &&
           !atomic_compare_exchange_weak(expiry, &before, tick))
        continue;
}

static bool is_dir_contended(struct fuse *fuse, const gfid_t *dir, uint64_t now_ns)
{
    return now_ns < time_of(*contention_of(fuse, dir), now_ns);
}

static void contend(struct fuse *fuse, const gfid_t *dir, uint64_t now_ns)
{
    if (now_ns < fuse->coherence.wary_until_ns && !is_dir_contended(fuse, dir, now_ns))
        fuse->coherence.wary_until_ns = now_ns + WARY_NS;
    *contention_of(fuse, dir) = tick_of(now_ns + CONTENDED_NS);
}

/* --- timeouts --------------------------------------------------------------------------------- */

void coherence_begin(struct request *req)
{
    req->recalls_before = req->fuse->coherence.recalls;
    req->cover = CACHE_COVER_INIT;
    req->call.cover = &req->cover;
}

static bool is_leased(const struct request *req, uint64_t until_ns)
{
    return req->call.cover && until_ns != CACHE_UNLEASED;
}

/* A longer timeout than the default is an explicit choice of speed over coherence. */
static bool follows_leases(double timeout_s)
{
    return timeout_s * NS_PER_S <= CACHE_KERNEL_NS;
}

void coherence_take_old_times(struct request *req)
{
    req->cover.takes_old_times = follows_leases(req->fuse->options.attribute_timeout);
}

static double covered(const struct request *req, uint64_t until_ns, double timeout_s)
{
    uint64_t now_ns = env_now_ns();

    if (now_ns >= until_ns || req->fuse->coherence.recalls != req->recalls_before ||
        req->fuse->handover.is_running) /* the leases are about to end */
        return 0;
    return MIN(timeout_s, (double)(until_ns - now_ns) / NS_PER_S);
}

static struct suspension *suspension_of(struct fuse *fuse, const gfid_t *gfid)
{
    return &fuse->coherence.suspensions[cache_bucket(gfid) % COHERENCE_DIRS];
}

double coherence_attr_timeout(const struct request *req, const gfid_t *gfid)
{
    const uint64_t suspended_until_ns = suspension_of(req->fuse, gfid)->until_ns;
    double timeout_s = req->fuse->options.attribute_timeout;
    uint64_t until_ns = req->cover.attr_until_ns;

    if (req->way || (suspended_until_ns && env_now_ns() < suspended_until_ns))
        return 0; /* no recall reaches an alias */
    return is_leased(req, until_ns) && follows_leases(timeout_s) ? covered(req, until_ns, timeout_s)
                                                                 : timeout_s;
}

/* Otherwise each of the mounts would stall once. */
void coherence_note_change(const struct request *req)
{
    struct coherence *coherence = &req->fuse->coherence;
    const uint64_t recalled_ns = coherence->name_recalled_ns;
    const uint64_t now_ns = req->change_began_ns && recalled_ns ? env_now_ns() : 0;

    if (now_ns >= req->change_began_ns + SLOW_CHANGE_NS && now_ns < recalled_ns + CONTENDED_NS)
        coherence->wary_until_ns = now_ns + WARY_NS;
}

/* The mount that waited meanwhile has not yet shown which other directories it changes. */
static bool has_just_stalled(const struct fuse *fuse, uint64_t now_ns)
{
    const uint64_t end_ns = fuse->coherence.stall_end_ns;

    return end_ns && now_ns < end_ns + CONTENDED_NS;
}

double coherence_name_timeout(const struct request *req, const char *name, uint32_t mode)
{
    struct fuse *fuse = req->fuse;
    const bool is_missing = mode == 0;
    const struct fuse_options *options = &fuse->options;
    double timeout_s = is_missing ? options->negative_timeout : options->entry_timeout;
    uint64_t until_ns = req->cover.name_until_ns, now_ns = env_now_ns();

    /* By default a missing name gets none. Whoever creates it might have to wait for the entry to
     * expire, while a third mount already works in the new directory. */
    if (!name || !is_leased(req, until_ns) || (is_missing && timeout_s <= 0))
        return timeout_s;
    const gfid_t *dir = &request_inode(req)->gfid;
    coherence_note_change(req);
    const bool is_wary = S_ISDIR(mode) ? has_just_stalled(fuse, now_ns)
                                       : now_ns < fuse->coherence.wary_until_ns;
    if (follows_leases(timeout_s) && (is_wary || is_dir_contended(fuse, dir, now_ns)))
        return 0;
    /* Stored before `covered` reads the count of recalls, so one of the two sees the other. */
    postpone(expiry_of(fuse, dir, name, is_missing), tick_of(now_ns + CACHE_KERNEL_NS), now_ns);
    postpone(dir_expiry_of(fuse, dir), tick_of(now_ns + CACHE_KERNEL_NS), now_ns);
    if (is_missing)
        postpone(missing_expiry_of(fuse, dir), tick_of(now_ns + CACHE_KERNEL_NS), now_ns);
    return follows_leases(timeout_s) ? covered(req, until_ns, timeout_s) : timeout_s;
}

/* Names share their slots, and so do directories, so the earlier expiry is the closer bound. */
static uint32_t expiry_within(struct fuse *fuse, const gfid_t *dir, uint32_t name_tick,
                              uint64_t now_ns)
{
    const uint32_t dir_tick = *dir_expiry_of(fuse, dir);

    return time_of(dir_tick, now_ns) < time_of(name_tick, now_ns) ? dir_tick : name_tick;
}

/* An entry that came without a lease has no recorded expiry, so only one that this mount has kept
 * from being cached is known to expire early. */
static void note_moved(struct fuse *fuse, const gfid_t *from, const char *old_name,
                       const gfid_t *to, const char *new_name)
{
    const uint64_t now_ns = env_now_ns();
    uint32_t tick = tick_of(now_ns + CACHE_KERNEL_NS);

    if (is_dir_contended(fuse, from, now_ns) || now_ns < fuse->coherence.wary_until_ns)
        tick = expiry_within(fuse, from, *expiry_of(fuse, from, old_name, false), now_ns);
    postpone(expiry_of(fuse, to, new_name, false), tick, now_ns);
    postpone(dir_expiry_of(fuse, to), tick, now_ns);
    if (!gfid_equal(from, to) && is_dir_contended(fuse, to, now_ns))
        contend(fuse, from, now_ns);
}

void coherence_note_rename(struct fuse *fuse, const struct rename_args *args, bool is_exchange)
{
    const gfid_t *old = &args->oldparent->gfid, *new = &args->newparent->gfid;

    note_moved(fuse, old, args->oldname, new, args->newname);
    if (is_exchange)
        note_moved(fuse, new, args->newname, old, args->oldname);
}

/* --- names ------------------------------------------------------------------------------------ */

struct name_job {
    struct fuse *fuse;
    uint64_t dir_nodeid, until_ns;
    unsigned refs; /* under fuse->mutex, as the next two */
    bool is_done;
    struct fcond done;
    char name[];
};

static void name_job_unref_locked(struct name_job *job)
{
    if (--job->refs == 0)
        free(job);
}

static void name_job_run(void *arg)
{
    struct name_job *job = arg;
    struct fuse *fuse = job->fuse;

    kernel_forget_name(fuse, job->dir_nodeid, job->name);
    {
        HOLD(&fuse->mutex);
        job->is_done = true;
        fcond_wake_all(&job->done);
        name_job_unref_locked(job);
    }
    fuse_fiber_leave(fuse);
}

/* The entries that the kernel has now all expire within one timeout. Waits for them count once. */
static void note_stall(struct coherence *coherence, uint64_t until_ns)
{
    const uint64_t now_ns = env_now_ns();

    coherence->wary_until_ns = now_ns + WARY_NS;
    if (until_ns <= coherence->stall_end_ns)
        return;
    coherence->stalls++;
    coherence->stall_end_ns = now_ns + CACHE_KERNEL_NS + CACHE_MARGIN_NS + STALL_NS;
}

static bool name_job_ends_locked(struct name_job *job, uint64_t until_ns)
{
    while (!job->is_done &&
           fcond_wait_until(&job->done, &job->fuse->mutex, "name in the kernel", until_ns) == 0)
        ;
    return job->is_done;
}

static void name_job_wait(void *arg)
{
    struct name_job *job = arg;
    const uint64_t stalled_ns = env_now_ns() + STALL_NS;

    HOLD(&job->fuse->mutex);
    if (stalled_ns < job->until_ns && !name_job_ends_locked(job, stalled_ns))
        note_stall(&job->fuse->coherence, job->until_ns);
    name_job_ends_locked(job, job->until_ns);
    name_job_unref_locked(job);
}

static void name_expire(struct fuse *fuse, uint64_t dir_nodeid, const char *name,
                        struct fgroup *waits, uint64_t until_ns)
{
    size_t bytes = strlen(name) + 1;
    struct name_job *job = calloc(1, sizeof(*job) + bytes);

    if (!job) {
        env_sleep(until_ns - MIN(until_ns, env_now_ns()));
        return;
    }
    *job = (struct name_job){ fuse, dir_nodeid, until_ns, .refs = 2 };
    fcond_init(&job->done);
    memcpy(job->name, name, bytes);
    fuse_fiber_enter(fuse);
    if (fiber_start("fuse forget name", name_job_run, job) < 0) {
        fuse_fiber_leave(fuse);
        job->refs--;
    }
    if (fgroup_start(waits, "fuse recall", name_job_wait, job) < 0)
        name_job_wait(job);
}

static uint64_t latest_expiry_ns(void)
{
    return env_now_ns() + CACHE_KERNEL_NS + CACHE_MARGIN_NS;
}

static void name_expire_in_aliases(struct fuse *fuse, const struct inode *dir, uint64_t spared_way,
                                   const char *name, struct fgroup *waits)
{
    for (uint64_t nodeid, way = 0; (nodeid = alias_next_caching(fuse, dir, &way));)
        if (way != spared_way)
            name_expire(fuse, nodeid, name, waits, latest_expiry_ns());
}

static bool is_in_kernel(const struct fuse *fuse, const struct inode *inode)
{
    return inode->lookups > 0 || inode == fuse->root;
}

/* way: of the node through which the name was changed. */
static void name_expire_elsewhere(struct fuse *fuse, struct inode *dir, uint64_t way,
                                  const char *name)
{
    struct fgroup waits;

    fgroup_init(&waits, 0);
    name_expire_in_aliases(fuse, dir, way, name, &waits);
    if (way && is_in_kernel(fuse, dir)) {
        name_expire(fuse, inode_nodeid(dir), name, &waits, latest_expiry_ns());
        kernel_forget_attributes(fuse, dir);
    }
    fgroup_wait(&waits, NULL, NULL);
    fgroup_fini(&waits);
}

/* The names follow the fixed part of the body, and body_min allows two bytes for each text. */
static void names_expire_elsewhere(const struct request *req)
{
    const bool renames = request_is(req, OP_RENAMES);
    size_t offset = req->kind->body_min - (renames || req->in.opcode == FUSE_SYMLINK ? 4 : 2);

    name_expire_elsewhere(req->fuse, req->subjects.inodes[0], req->way, request_text(req, &offset));
    if (renames)
        name_expire_elsewhere(req->fuse, req->subjects.inodes[1], req->target_way,
                              request_text(req, &offset));
}

void coherence_update_other_nodes(const struct request *req)
{
    if (!request_is(req, OP_NAMES | OP_CHANGES) || !req->subjects.inodes[0])
        return;
    if (req->way || req->target_way)
        req->fuse->coherence.recalls++; /* for a lookup that has the former answer */
    if (request_is(req, OP_NAMES))
        names_expire_elsewhere(req);
    else if (req->way)
        kernel_forget_attributes(req->fuse, req->subjects.inodes[0]);
}

/* An added name can only contradict a negative entry. Dropping a positive one for no reason would
 * detach what is mounted on it, for example when self-heal creates a directory on one brick. */
static void recall_name(struct fuse *fuse, const struct inode *dir, struct cache_notice *notice)
{
    const struct cache_change *change = notice->change;
    uint64_t now_ns = env_now_ns();
    uint64_t expiry_ns = time_of(*expiry_of(fuse, &dir->gfid, change->name, true), now_ns);
    bool has_long_timeouts = !follows_leases(fuse->options.entry_timeout) ||
                             !follows_leases(fuse->options.negative_timeout);

    fuse->coherence.name_recalled_ns = now_ns;
    contend(fuse, &dir->gfid, now_ns);
    fuse->coherence.recalls++; /* for a request that has just found the directory uncontended */
    notice->needs_additions = has_long_timeouts ||
                              now_ns < time_of(*missing_expiry_of(fuse, &dir->gfid), now_ns) +
                                           CACHE_MARGIN_NS;
    if (change->kind == CHANGE_NAME_REMOVED)
        expiry_ns = MAX(expiry_ns,
                        time_of(*expiry_of(fuse, &dir->gfid, change->name, false), now_ns));
    if (!expiry_ns || (now_ns >= expiry_ns + LATE_NS && !has_long_timeouts))
        return;
    uint64_t until_ns = MIN(expiry_ns, time_of(*dir_expiry_of(fuse, &dir->gfid), now_ns)) +
                        CACHE_MARGIN_NS;
    name_expire(fuse, inode_nodeid(dir), change->name, notice->pending, until_ns);
}

/* --- attributes ------------------------------------------------------------------------------- */

static _Atomic uint32_t *recall_of(struct fuse *fuse, const gfid_t *file)
{
    return &fuse->coherence.recalled_until[cache_bucket(file) % COHERENCE_DIRS];
}

bool coherence_is_contended(struct fuse *fuse, const gfid_t *file)
{
    uint64_t now_ns = env_now_ns();

    return now_ns < time_of(*recall_of(fuse, file), now_ns);
}

static bool is_suspended_locked(const struct suspension *suspension, const struct inode *inode)
{
    return gfid_equal(&suspension->gfid, &inode->gfid) && env_now_ns() < suspension->until_ns;
}

static bool is_suspended(struct fuse *fuse, const struct inode *inode)
{
    HOLD(&fuse->mutex);
    return is_suspended_locked(suspension_of(fuse, &inode->gfid), inode);
}

void coherence_suspend(struct fuse *fuse, struct inode *inode)
{
    struct suspension *suspension = suspension_of(fuse, &inode->gfid);

    {
        HOLD(&fuse->mutex);
        const bool was_suspended = is_suspended_locked(suspension, inode);
        suspension->until_ns = env_now_ns() + SUSPENSION_NS;
        if (was_suspended)
            return;
        suspension->gfid = (gfid_t){ 0 };
    }
    kernel_forget_attributes(fuse, inode);
    HOLD(&fuse->mutex);
    suspension->gfid = inode->gfid;
}

struct attr_job {
    struct fuse *fuse;
    struct inode *inode;
};

/* The file has readers to wait for. Or the kernel has been sent the inode, but its caller has not
 * run yet to take it in. */
static void attr_job_run(void *arg)
{
    AUTO_FREE struct attr_job *job = arg;
    AUTO(inode) inode = job->inode;
    uint64_t until_ns = env_now_ns() + CACHE_KERNEL_NS;

    do
        env_sleep(RETRY_NS);
    while (inode->lookups > 0 && !job->fuse->stopping && env_now_ns() < until_ns &&
           !kernel_forget_attributes(job->fuse, inode));
    fuse_fiber_leave(job->fuse);
}

/* The kernel drops a file's pages when it finds that the attributes have changed. */
static void recall_attributes(struct fuse *fuse, struct inode *inode,
                              const struct cache_notice *notice)
{
    *recall_of(fuse, &inode->gfid) = tick_of(env_now_ns() + CONTENDED_NS);
    if (notice->is_withheld) {
        pages_note_withheld(fuse, inode);
        return;
    }
    pages_recall(fuse, inode);
    if (is_suspended(fuse, inode) ||
        (!notice_would_wait(fuse, inode) && kernel_forget_attributes(fuse, inode)))
        return;
    struct attr_job *job = malloc(sizeof(*job));
    if (!job)
        return;
    *job = (struct attr_job){ fuse, inode_ref(inode) };
    fuse_fiber_enter(fuse);
    if (fgroup_start(notice->pending, "fuse recall", attr_job_run, job) < 0)
        attr_job_run(job);
}

void coherence_recall(struct fuse *fuse, struct cache_notice *notice)
{
    fuse->coherence.recalls += !notice->is_withheld;
    AUTO(inode) inode = inode_find(fuse->xl->graph->inodes, &notice->change->gfid);

    if (!inode || !fuse->ready || fuse->stopping || fuse->end_seen)
        return;
    if (notice->change->name)
        name_expire_in_aliases(fuse, inode, 0, notice->change->name, notice->pending);
    if (!is_in_kernel(fuse, inode))
        return;
    if (notice->change->name)
        recall_name(fuse, inode, notice);
    else
        recall_attributes(fuse, inode, notice);
}
