/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/mount/fuse/crash/lock_doubts.h"

#include <errno.h>
#include <stdlib.h>

#include "fop/caller.h"
#include "fop/keys.h"
#include "graph/gate.h"
#include "xlators/mount/fuse/crash/fence.h"
#include "xlators/mount/fuse/crash/former_holders.h"
#include "xlators/mount/fuse/crash/notes.h"

enum {
    PROBES_AT_ONCE = 32
};

struct probe {
    struct survey *survey;
    struct fd *fd; /* referenced */
    bool stands;
};

struct survey { /* of handles in doubt, in the order of the mount's list */
    struct fuse *fuse;
    pid_t thread;
    const struct fd *spared; /* the bricks refuse it by themselves */
    uint32_t doubts;
    struct probe *probes;
    size_t count;
    bool has_former_holder;
    _Atomic int error; /* why a probe has no result */
};

static void survey_add(struct handle *handle, void *arg)
{
    struct survey *survey = arg;

    survey->has_former_holder |= handle->crash.bars_locker;
    if (handle->crash.bars_locker || (handle->fd == survey->spared && !handle->fd->is_void))
        return;
    struct probe *more = reallocarray(survey->probes, survey->count + 1, sizeof(*more));
    if (!more) {
        survey->error = -ENOMEM;
        return;
    }
    survey->probes = more;
    more[survey->count++] = (struct probe){ survey, .fd = fd_ref(handle->fd) };
}

/* --- asking the bricks ------------------------------------------------------------------------ */

/* Below write-behind, which would first wait for the very writes that wait for the answer. */
static struct xlator *bricks_of(const struct fuse *fuse)
{
    struct xlator *xl = fuse_child(fuse);

    while (xl->child_count == 1)
        xl = first_child(xl);
    return xl;
}

static bool is_unanswered(int ret)
{
    return ret == -ENOTCONN || ret == -ETIMEDOUT || ret == -EINTR || ret == -ENOMEM ||
           ret == -FOP_OUTDATED;
}

static void probe_run(void *arg)
{
    struct probe *probe = arg;
    struct call call = { .pid = probe->survey->thread };
    struct fstat_reply out = { 0 };
    AUTO(dict) xdata = dict_new();
    int ret = xdata ? dict_set_int(xdata, CHECK_LOCKS_KEY, 1) : -ENOMEM;

    if (ret == 0 && !probe->fd->is_void)
        ret = fop_fstat(bricks_of(probe->survey->fuse), &call,
                        &(struct fstat_args){ .fd = probe->fd, .xdata = xdata }, &out);
    fstat_reply_fini(&out);
    if (ret == -EBADFD)
        probe->fd->is_void = true;
    probe->stands = !probe->fd->is_void && !is_unanswered(ret);
    if (!probe->fd->is_void && !probe->stands)
        probe->survey->error = ret;
}

/* Returns whether a lock is lost. */
static bool probes_run(struct survey *survey)
{
    struct fgroup legs;
    bool has_loss = false;

    fgroup_init(&legs, PROBES_AT_ONCE);
    for (struct probe *at = survey->probes; at < survey->probes + survey->count; at++)
        if (at + 1 == survey->probes + survey->count ||
            fgroup_start(&legs, "fuse lock probe", probe_run, at) < 0)
            probe_run(at);
    fgroup_wait(&legs, NULL, NULL);
    fgroup_fini(&legs);
    for (size_t i = 0; i < survey->count; i++)
        has_loss |= survey->probes[i].fd->is_void;
    return has_loss;
}

/* --- the verdict ------------------------------------------------------------------------------ */

static void holder_depose(struct fuse *fuse, struct handle *handle)
{
    char gfid[UUID_TEXT_SIZE];

    log_error(fuse->xl, 0,
              "process %d has lost its lock on gfid %s: it can change nothing on %s until it "
              "closes that file",
              handle->crash.locker ?: handle->fd->pid, gfid_format(fd_gfid(handle->fd), gfid),
              fuse->mountpoint);
    former_holder_add(fuse, handle);
    ledger_note_handle(handle);
}

static const struct probe *probe_of(const struct survey *survey, size_t *next, const struct fd *fd)
{
    for (size_t i = *next; i < survey->count; i++)
        if (survey->probes[i].fd == fd) {
            *next = i + 1;
            return &survey->probes[i];
        }
    return NULL;
}

static void verdicts_note(const struct survey *survey)
{
    struct fuse *fuse = survey->fuse;
    bool is_settled = true;
    size_t next = 0;

    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link)) {
        const struct probe *probe = holder_is_in_doubt(fuse, at) ? probe_of(survey, &next, at->fd)
                                                                 : NULL;
        if (probe && probe->stands)
            at->crash.settled_doubts = survey->doubts;
        else if (probe && at->fd->is_void)
            holder_depose(fuse, at);
        is_settled &= !holder_is_in_doubt(fuse, at);
    }
    if (is_settled)
        fuse->crash.settled_doubts = survey->doubts;
}

static void survey_free(struct survey *survey)
{
    for (size_t i = 0; i < survey->count; i++)
        fd_unref(survey->probes[i].fd);
    free(survey->probes);
}

/* A lost lock stays in doubt until its holders' files have failed, so that its unlock waits. */
static bool survey_finds_loss(struct survey *survey)
{
    const bool has_loss = probes_run(survey);

    if (has_loss) {
        former_holders_fail_writers(survey->fuse);
        survey->fuse->crash.owes_fences = true;
    }
    return has_loss;
}

static int thread_settle(struct fuse *fuse, pid_t thread, const struct fd *fd)
{
    struct survey survey = { fuse, thread, fd, .doubts = fuse->crash.watch.doubts };

    holder_locks_each(fuse, thread, survey_add, &survey);
    const bool has_loss = survey.has_former_holder || survey_finds_loss(&survey);
    if (!survey.has_former_holder && lock_doubts_exist(fuse))
        verdicts_note(&survey);
    survey_free(&survey);
    return has_loss ? -EBADFD : survey.error;
}

/* The kernel writes pages back in nobody's name, so the file's opener counts too. A doubt that
 * comes meanwhile may follow a pause, after which the answers are old. */
int lock_doubts_settle(struct fuse *fuse, pid_t thread, struct fd *fd)
{
    const bool has_opener = fd && !fd->anonymous && fd->pid >= 0;
    uint32_t doubts;
    int ret;

    do {
        doubts = fuse->crash.watch.doubts;
        ret = thread > 0 ? thread_settle(fuse, thread, fd) : 0;
        if (ret == 0 && has_opener && thread <= 0)
            ret = thread_settle(fuse, fd->pid, fd);
    } while (ret == 0 && doubts != fuse->crash.watch.doubts);
    return ret;
}

static int change_admit(void *arg, const struct call *call, struct fd *fd)
{
    struct fuse *fuse = arg;

    if (!lock_doubts_exist(fuse) && !fuse->crash.former_holder_count)
        return 0;
    const int ret = lock_doubts_settle(fuse, caller_process_of(call->pid), fd);
    return ret == 0 && fd && fd->is_void ? -EBADFD : ret;
}

static bool has_other_changes(struct fuse *fuse, const struct handle *handle)
{
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (at->fd->inode != handle->fd->inode && at->changes != at->flushed && !at->crash.is_lost)
            return true;
    return false;
}

void lock_doubts_settle_unlock(struct fuse *fuse, struct handle *handle)
{
    struct survey survey = { fuse, .doubts = fuse->crash.watch.doubts };

    if (!holder_is_in_doubt(fuse, handle) || !has_other_changes(fuse, handle))
        return;
    survey_add(handle, &survey);
    if (!survey_finds_loss(&survey))
        verdicts_note(&survey);
    survey_free(&survey);
}

/* --- without a request ------------------------------------------------------------------------ */

/* A migration or an edit of the graph can void a descriptor while all connections last. */
static void void_locks_doubt(struct fuse *fuse)
{
    HOLD(&fuse->handles_mutex);
    for (const struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (at->fd->is_void && at->crash.range_count > at->pages.is_marked &&
            !at->crash.bars_locker) {
            fuse->crash.watch.doubts++;
            return;
        }
}

static void survey_add_all(struct survey *survey)
{
    struct fuse *fuse = survey->fuse;

    HOLD(&fuse->handles_mutex);
    for (struct handle *at = TAILQ_FIRST(&fuse->handles); at; at = TAILQ_NEXT(at, link))
        if (holder_is_in_doubt(fuse, at))
            survey_add(at, survey);
}

static void fence_show(struct inode *inode, void *fuse)
{
    fence_announce(fuse, inode);
}

/* Bricks that do not answer are asked once: their return is the next doubt. */
void lock_doubts_review(struct fuse *fuse)
{
    if (!fuse->crash.watch.is_armed || fuse->handover.is_running)
        return;
    void_locks_doubt(fuse);
    struct survey survey = { fuse, .doubts = fuse->crash.watch.doubts };
    if (lock_doubts_exist(fuse) && fuse->crash.reviewed_doubts != survey.doubts) {
        fuse->crash.reviewed_doubts = survey.doubts;
        graph_enter(fuse->xl->graph);
        survey_add_all(&survey);
        survey_finds_loss(&survey);
        verdicts_note(&survey);
        survey_free(&survey);
        graph_leave(fuse->xl->graph);
    }
    if (atomic_exchange(&fuse->crash.owes_fences, false))
        inode_table_each(fuse->xl->graph->inodes, fence_show, fuse);
}

/* --- new locks -------------------------------------------------------------------------------- */

uint32_t lock_doubts_request_begin(struct fuse *fuse, struct handle *handle)
{
    struct lock_watch *watch = &fuse->crash.watch;

    if (!watch->is_armed)
        watch->is_armed = true;
    const uint32_t doubts = watch->doubts;
    if (handle->crash.range_count == 0)
        handle->crash.settled_doubts = doubts;
    return doubts;
}

/* A doubt that came meanwhile may have been settled without this lock. */
void lock_doubts_request_end(struct fuse *fuse, uint32_t begun)
{
    if (fuse->crash.watch.doubts != begun)
        fuse->crash.watch.doubts++;
}

void lock_doubts_init(struct fuse *fuse)
{
    fuse->crash.watch = (struct lock_watch){ .admit = change_admit,
                                             .arg = fuse,
                                             .table = fuse->xl->graph->inodes };
    lock_watch_add(&fuse->crash.watch);
}
