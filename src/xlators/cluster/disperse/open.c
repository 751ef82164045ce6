/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The beginning of a burst: the lock, the dirty mark, and the repair of what was interrupted. */
#include <stdlib.h>
#include <string.h>

#include "core/guards.h"
#include "fop/compound.h"
#include "fop/fop_codec.h"
#include "xlators/cluster/disperse/burst.h"
#include "xlators/cluster/disperse/restored.h"

#define SHARED_NS (5 * NS_PER_S)
#define UNSYNCED_NS (5 * NS_PER_S)
#define HEALER_WAIT_NS (30 * NS_PER_S)
#define HEALER_POLL_NS (100 * NS_PER_MS)

static const uint64_t running[PARTS] = { DIRTY_RUNNING, DIRTY_RUNNING };

static void burst_init(struct disperse_burst *burst)
{
    struct cluster *cluster = burst->base.cluster;
    const uint64_t owner = burst->base.state->owner;

    burst->disperse = disperse_of(cluster);
    burst->state = (struct disperse_inode *)burst->base.state;
    burst->view = view_internal(cluster, burst->disperse->is_daemon ? PID_SELF_HEAL : 0);
    memcpy(burst->view.call.owner.data, &owner, sizeof(owner));
    burst->lock = (struct cluster_lock){ .inode = burst->base.inode, .domain = cluster->xl->name };
    burst->polled_ns = env_now_ns();
    fmutex_init(&burst->syncing);
    fcond_init(&burst->progress);
}

struct cluster_view burst_view(const struct disperse_burst *burst, const struct call *call)
{
    struct cluster_view view = burst->view;

    if (call) {
        view.call = call_clone(call);
        view.call.fail_fast = true;
        view.call.deadline_ns = 0;
    }
    view.members = burst_active(burst);
    return view;
}

/* --- locking and marking ---------------------------------------------------------------------- */

static int put_query(const struct disperse *disperse, struct dict **xdata)
{
    const struct undo_request query = { .step = UNDO_QUERY, .data_bricks = disperse->data_count };

    return words_put(xdata, UNDO_KEY, &query, sizeof(query));
}

static int put_lock(const struct disperse_burst *burst, struct dict *xdata)
{
    return dict_set_str(xdata, COMPOUND_LOCK_KEY, burst->lock.domain)
               ?: dict_set_int(xdata, COMPOUND_START_KEY, 0);
}

static brick_set acknowledged(const struct fanout *fan)
{
    brick_set done = 0;

    for_each_brick(i, legs_succeeded(fan))
        if (dict_get(*fop_reply_xdata(fan->leg[i].op, &fan->leg[i].reply), COMPOUND_DONE_KEY))
            done |= BRICK_BIT(i);
    return done;
}

/* Adds our dirty mark and reads all marks. */
static struct fanout *mark(struct disperse_burst *burst, bool with_lock)
{
    static const uint64_t zeros[PARTS];
    AUTO(dict) dict = NULL;
    AUTO(dict) xdata = NULL;

    if (words_put(&dict, FRAGMENT_DIRTY_XATTR, running, sizeof(running)) < 0 ||
        words_put(&dict, FRAGMENT_VERSION_XATTR, zeros, sizeof(zeros)) < 0 ||
        words_put(&dict, FRAGMENT_SIZE_XATTR, zeros, sizeof(zeros[0])) < 0 ||
        words_put(&dict, FRAGMENT_CONFIG_XATTR, zeros, sizeof(zeros[0])) < 0 ||
        put_query(burst->disperse, &xdata) < 0 || (with_lock && put_lock(burst, xdata) < 0))
        return NULL;
    const struct xattrop_args in = { burst->base.inode, XATTROP_ADD_64, dict, xdata };
    struct fanout *fan = view_fanout(&burst->view, burst->view.members, FOP_XATTROP, &in);
    burst->marked = legs_succeeded(fan);
    burst->has_leaving = legs_failed_with(fan, -EBUSY);
    return fan;
}

/* Why too few bricks have the inode. It is gone only if enough of them say so. */
static int error_of(const struct disperse *disperse, const struct fanout *fan)
{
    const brick_set all = disperse->cluster.all, absent = legs_absent(fan);

    if (is_decodable(disperse, absent) || (absent | legs_succeeded(fan)) == all)
        return -ESTALE;
    return legs_error(fan, all & ~absent);
}

int burst_survey(const struct disperse_burst *burst, struct survey *ret_survey)
{
    AUTO(dict) xdata = survey_request(NULL);
    const struct stat_args in = { .inode = burst->base.inode, .xdata = xdata };
    struct cluster_view view = burst->view;

    if (!xdata || put_query(burst->disperse, &xdata) < 0)
        return -ENOMEM;
    view.call.pid = PID_SELF_HEAL; /* bricks refuse others a linkto file */
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_STAT, &in);
    survey_read(fan, legs_succeeded(fan), ret_survey);
    return is_decodable(burst->disperse, ret_survey->known) ? 0 : error_of(burst->disperse, fan);
}

/* Takes our mark back and unlocks. */
static void withdraw(struct disperse_burst *burst)
{
    uint64_t deltas[CLUSTER_BRICKS_MAX][PARTS];

    for_each_brick(i, burst->marked)
        deltas[i][PART_CONTENTS] = deltas[i][PART_METADATA] = 0 - DIRTY_RUNNING;
    burst_release(burst, deltas);
}

/* One request, if no other client has the lock. */
static bool try_compound(struct disperse_burst *burst, struct survey *ret_survey)
{
    for_each_brick(i, burst->view.members)
        if (!burst->view.link[i].is_mortar)
            return false;
    if (env_now_ns() < burst->state->shared_until_ns)
        return false;
    AUTO(fanout) fan = mark(burst, true);
    burst->lock.held = acknowledged(fan);
    if (burst->lock.held == (burst->view.members & ~legs_absent(fan)) &&
        is_decodable(burst->disperse, burst->lock.held)) {
        survey_read(fan, burst->marked, ret_survey);
        return true;
    }
    burst->state->shared_until_ns = env_now_ns() + SHARED_NS;
    withdraw(burst);
    return false;
}

/* A brick that lacks the inode cannot lock it, so the error of the lock may mislead. Bricks also
 * refuse a file that has been migrated, and cluster/distribute follows it on -ESTALE. */
static int lock(struct disperse_burst *burst, struct survey *scratch)
{
    const int ret = view_lock(&burst->view, &burst->lock);

    if (!error_is_absent(ret))
        return ret;
    return burst_survey(burst, scratch)
               ?: is_decodable(burst->disperse, scratch->linkto) ? -ESTALE
                                                                 : -ENOTCONN;
}

static int lock_and_mark(struct disperse_burst *burst, struct survey *survey)
{
    if (!try_compound(burst, survey)) {
        int ret = lock(burst, survey);
        if (ret < 0)
            return ret;
        AUTO(fanout) fan = mark(burst, false);
        burst->full = legs_failed_with(fan, -ENOSPC);
        if (!is_decodable(burst->disperse, burst->marked))
            return error_of(burst->disperse, fan);
        burst->view.members = burst->marked;
        survey_read(fan, burst->marked, survey);
        /* GlusterFS's bricks send no attributes with an XATTROP. */
        if (survey->logging != survey->known && (ret = burst_survey(burst, survey)) < 0)
            return ret;
    }
    for_each_brick(i, burst->marked)
        for (unsigned part = 0; part < PARTS; part++) {
            burst->dirty[i][part] = MAX(survey->of[i].dirty[part], DIRTY_RUNNING);
            survey->of[i].dirty[part] = burst->dirty[i][part] - DIRTY_RUNNING;
        }
    return 0;
}

/* --- the state -------------------------------------------------------------------------------- */

static int too_few(const struct disperse_burst *burst)
{
    const struct cluster *cluster = burst->base.cluster;
    char gfid[UUID_TEXT_SIZE];

    if (cluster_connected(cluster) != cluster->all || burst->has_leaving ||
        view_alive(&burst->view) != burst->view.members)
        return -ENOTCONN;
    guards_count(GUARD_NO_CURRENT_COPY);
    log_error(cluster->xl, -EIO, "fewer than %u bricks have the current state of gfid %s",
              burst->disperse->data_count, gfid_format(&burst->base.inode->gfid, gfid));
    return -EIO;
}

static int take_state(struct disperse_burst *burst, const struct survey *survey,
                      struct verdict *verdict)
{
    const struct disperse *disperse = burst->disperse;
    const brick_set newest = survey_newest(disperse, survey, PART_METADATA);

    *verdict = (struct verdict){ .current = survey->known };
    if (survey->type == S_IFREG && !survey_judge(disperse, survey, verdict))
        verdict->current = 0;
    if (survey->type == S_IFDIR)
        verdict->current = survey_newest(disperse, survey, PART_CONTENTS);
    if (!verdict->current || !newest)
        return too_few(burst);
    if (survey->type == S_IFDIR)
        verdict->version = survey->of[bricks_first(verdict->current)].version[PART_CONTENTS];
    burst->view.members = survey->known;
    burst->type = survey->type;
    burst->logging = survey->logging;
    burst->current = verdict->current;
    burst->healing = verdict->healing;
    burst->version[PART_CONTENTS] = verdict->version;
    burst->version[PART_METADATA] = survey->of[bricks_first(newest)].version[PART_METADATA];
    burst->size = burst->next_size = burst->base_size = verdict->base_size;
    /* A new brick's root has version 0, so a directory must leave that behind before it changes. */
    for (unsigned part = 0; part < PARTS; part++)
        burst->excludes_stale[part] = burst_active(burst) == disperse->cluster.all &&
                                      (burst->type != S_IFDIR ||
                                       burst->version[part] >= VERSION_FIRST);
    return 0;
}

static int recover_file(struct disperse_burst *burst, const struct verdict *verdict)
{
    const brick_set uncommitted = verdict->uncommitted;

    count_add(&burst->disperse->recoveries, 1);
    if (uncommitted)
        burst_keep(burst, ~uncommitted | burst_commit(burst, uncommitted, false));
    burst_keep(burst, burst->logging);
    burst->settled = verdict->number;
    burst->excludes_stale[PART_CONTENTS] = false;
    return burst_checkpoint(burst, true);
}

/* A stale brick without room for the xattrs stays behind. The heal daemon reports it. */
static int recover_metadata(struct disperse_burst *burst, const struct survey *survey)
{
    const brick_set newest = survey_newest(burst->disperse, survey, PART_METADATA);
    const int ret = repair_metadata(burst);

    if (ret != -ENOSPC || burst->disperse->is_daemon || !burst_is_viable(burst, newest))
        return ret;
    burst_keep(burst, newest);
    return repair_metadata(burst);
}

/* What was interrupted is decided now and for good, so that nothing that is read, built on it or
 * synced can be taken back by a brick that is away. */
static int recover(struct disperse_burst *burst, const struct survey *survey,
                   const struct verdict *verdict)
{
    const bool was_running = survey_dirty(survey, DIRTY_RUNNING) & burst->current;
    const bool is_short = !is_decodable(burst->disperse, burst->current);
    int ret = 0;

    if (verdict->needs_recovery)
        ret = recover_file(burst, verdict);
    burst->is_doubtful = was_running && is_short;
    if (ret >= 0 && burst->type == S_IFDIR && (was_running || is_short))
        ret = repair_directory(burst, is_short ? survey->known & ~burst->current : 0);
    burst->is_doubtful = false;
    if (ret >= 0 && (survey_dirty(survey, 1) || survey_differs(survey)))
        ret = recover_metadata(burst, survey);
    burst->has_recovered = ret > 0 || was_running || verdict->needs_recovery ||
                           survey_differs(survey);
    if (ret < 0 || !was_running)
        return MIN(ret, 0);
    burst->is_changed[PART_METADATA] = burst->is_unsynced[PART_METADATA] = true;
    burst->is_changed[PART_CONTENTS] = burst->is_unsynced[PART_CONTENTS] = burst->type == S_IFDIR;
    return burst_sync(burst);
}

static int open_exclusive(struct disperse_burst *burst)
{
    struct survey survey;
    struct verdict verdict;

    int ret = lock_and_mark(burst, &survey);
    if (ret == 0)
        ret = take_state(burst, &survey, &verdict);
    if (ret == 0 && outdated_is_verdict(burst->disperse, &survey, &verdict)) {
        outdated_mark(&burst->view, verdict.current, burst->base.inode);
        ret = -EIO;
    }
    if (ret < 0) {
        withdraw(burst);
        return ret == -EBUSY ? -ENOTCONN : ret;
    }
    burst_adopt_unsynced(burst, &survey);
    ret = recover(burst, &survey, &verdict);
    if (ret < 0 && !burst->is_broken)
        withdraw(burst);
    if (ret == -EAGAIN || ret == -ECANCELED || ret == -EBUSY)
        return -ENOTCONN;
    return ret == -EREMOTEIO ? -EIO : ret;
}

/* -EAGAIN: something needs a repair first. */
static int open_shared(struct disperse_burst *burst)
{
    struct survey survey;
    struct verdict verdict;

    burst->lock.is_shared = true;
    int ret = lock(burst, &survey);
    if (ret == 0)
        ret = burst_survey(burst, &survey);
    if (ret == 0)
        ret = take_state(burst, &survey, &verdict);
    if (ret < 0)
        return ret;
    const brick_set newest = survey_newest(burst->disperse, &survey, PART_METADATA);
    if (verdict.needs_recovery || (survey_dirty(&survey, DIRTY_RUNNING) & burst->current) ||
        (burst->type != S_IFDIR && (burst->current & ~newest)) ||
        outdated_is_verdict(burst->disperse, &survey, &verdict))
        return -EAGAIN;
    return 0;
}

static int reopen_exclusive(struct disperse_burst *burst)
{
    view_unlock(&burst->view, &burst->lock);
    burst->lock.is_shared = false;
    burst->view.members = view_alive(&burst->view);
    return open_exclusive(burst);
}

int burst_open(struct claim *claim)
{
    struct disperse_burst *burst = claim_burst(claim);
    const struct disperse_inode *state = (const struct disperse_inode *)burst->base.state;

    if (state->unsynced)
        cluster_await_bricks(burst->base.cluster, state->unsynced->holders);
    burst_init(burst);
    int ret = burst->state->writers || burst->state->unsynced ? -EAGAIN : open_shared(burst);
    if (ret == -EAGAIN)
        ret = reopen_exclusive(burst);
    if (ret == -EROFS && !burst->state->writers && !burst->is_broken) {
        burst->view.call.pid = PID_SELF_HEAL; /* a read-only volume admits only self-heal */
        ret = reopen_exclusive(burst);
        burst_retire(&burst->base);
    }
    if (ret == 0)
        burst_announce_stale(burst);
    burst->is_sound = ret == 0;
    return ret;
}

/* --- new files -------------------------------------------------------------------------------- */

/* The brick adds these marks in words of 32 bits, which is the same for a mark that is zero. */
int burst_prepare_create(struct claim *claim, const struct cluster_view *view, struct dict *xdata)
{
    struct disperse_burst *burst = claim_burst(claim);

    burst_init(burst);
    burst->view.members = view->members;
    memcpy(burst->view.link, view->link, sizeof(view->link));
    const struct lkowner *owner = &burst->view.call.owner;
    if (dict_set_bytes(xdata, COMPOUND_OWNER_KEY, owner->data, owner->bytes) < 0 ||
        words_put(&xdata, COMPOUND_MARK_PREFIX FRAGMENT_DIRTY_XATTR, running, sizeof(running)) < 0)
        return -ENOMEM;
    return put_lock(burst, xdata);
}

/* No other brick has the file, so none can pass for a current one. */
void burst_adopt_created(struct claim *claim, const struct fanout *fan)
{
    struct disperse_burst *burst = claim_burst(claim);

    burst->marked = burst->lock.held = acknowledged(fan);
    burst->is_sound = burst->marked == burst->view.members;
    burst->type = S_IFREG;
    burst->current = burst->logging = burst->marked;
    for (unsigned part = 0; part < PARTS; part++) {
        burst->version[part] = VERSION_FIRST;
        burst->excludes_stale[part] = true;
        for_each_brick(i, burst->marked)
            burst->dirty[i][part] = DIRTY_RUNNING;
    }
    if (!burst->is_sound)
        withdraw(burst);
    burst_adopt(claim, burst->is_sound);
}

/* --- joining ---------------------------------------------------------------------------------- */

/* A reboot undoes every change since the last checkpoint, however long ago the disk has stored it.
 * So even a file that is in constant use gets one now and then. */
static bool is_overdue(struct disperse_burst *burst)
{
    struct cluster *cluster = burst->base.cluster;
    const uint64_t limit_ns = MAX(UNSYNCED_NS, (uint64_t)cluster->post_op_delay_s * NS_PER_S);

    HOLD(&cluster->mutex);
    return burst->sent > 0 && env_now_ns() - burst->first_sent_ns > limit_ns;
}

/* -EAGAIN: the burst is of no use to the caller, and has been told to end. */
static int join_once(struct disperse *disperse, struct claim *claim, enum access access)
{
    int ret = cluster_await_quorum(&disperse->cluster);

    if (ret == 0)
        ret = burst_join(&disperse->cluster, claim);
    if (ret < 0)
        return ret;
    struct disperse_burst *burst = claim_burst(claim);
    const brick_set alive = view_alive(&burst->view);
    const bool is_usable = burst->type == S_IFDIR && burst->lock.is_shared
                               ? is_decodable(disperse, alive) && (alive & burst->current)
                               : is_decodable(disperse, alive & burst->current);
    if (is_overdue(burst))
        burst_retire(&burst->base);
    if (is_usable && !burst->is_broken && !(access == ACCESS_WRITE && burst->lock.is_shared))
        return 0;
    burst_retire(&burst->base);
    burst_leave(claim);
    return is_usable ? -EAGAIN : -ENOTCONN;
}

/* In a snapshot, only the pool's own clients may decide what was under way when it was taken. */
static bool healer_await(const struct cluster *cluster, uint64_t *until_ns)
{
    const struct graph *graph = cluster->xl->graph;

    if (*until_ns == 0)
        *until_ns = env_now_ns() + HEALER_WAIT_NS;
    env_sleep(HEALER_POLL_NS);
    return env_now_ns() < *until_ns && !graph->is_stopping && !graph->is_ending;
}

int claim_join(struct disperse *disperse, struct claim *claim, enum access access)
{
    struct disperse_inode *state = (void *)cluster_inode_of(&disperse->cluster, claim->inode);
    uint64_t until_ns = 0;
    int ret;

    if (!state)
        return -ENOMEM;
    state->writers += access == ACCESS_WRITE;
    do
        ret = join_once(disperse, claim, access);
    while (
        ret == -EAGAIN ||
        (ret == -EROFS && access == ACCESS_READ && healer_await(&disperse->cluster, &until_ns)) ||
        (ret == -ENOTCONN && cluster_may_retry(&disperse->cluster, &until_ns)));
    state->writers -= access == ACCESS_WRITE;
    return ret;
}

void claim_finish(struct claim *claim)
{
    if (!claim->burst)
        return;
    struct cluster *cluster = claim->burst->cluster;
    struct cluster_inode *state = claim->burst->state;

    burst_retire(claim->burst);
    burst_leave(claim);
    HOLD(&cluster->mutex);
    (void)burst_await_closed_locked(cluster, state, 0);
}
