/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How the versions of an inode advance, and the end of a burst (docs/spec/mortar-disperse.md).
 *
 * Data needs k bricks in exactly one state, so its version changes in two steps. Any one brick can
 * supply names or metadata, so for those the highest version among k bricks wins. */
#include <stdlib.h>

#include "cluster/brick_ids.h"
#include "core/guards.h"
#include "fop/cluster_keys.h"
#include "fop/compound.h"
#include "xlators/cluster/disperse/burst.h"

/* A migration takes a few of these for ordinary changes. */
#define FORK_STEP_MAX (VERSION_JUMP_MIN / 4)

bool burst_is_viable(const struct disperse_burst *burst, brick_set bricks)
{
    bricks &= burst->current;
    return is_decodable(burst->disperse, bricks) &&
           bricks_count(bricks) >= MIN(burst->disperse->quorum_count, burst->base.cluster->count);
}

static void keep(struct disperse_burst *burst, brick_set survivors)
{
    for (unsigned part = 0; part < PARTS; part++) {
        burst->dropped[part] = burst->excludes_stale[part] ? 0 : burst->dropped[part];
        burst->dropped[part] |= burst->current & ~survivors;
    }
    if (burst->current & ~survivors) /* the mark of a running burst is no pending heal */
        burst_retire(&burst->base);
    burst->current &= survivors;
    burst->healing &= survivors;
    burst->excludes_stale[PART_CONTENTS] = burst->excludes_stale[PART_METADATA] = false;
}

void burst_keep(struct disperse_burst *burst, brick_set survivors)
{
    if (!(burst_active(burst) & ~survivors))
        return;
    guards_count(GUARD_COPY_BLAMED);
    keep(burst, survivors);
}

/* A removal locks only the directory, so it can have reached some bricks during the file's burst.
 * Those have missed nothing, but they are left behind in case the removal fails. */
void burst_keep_succeeded(struct disperse_burst *burst, const struct fanout *fan)
{
    burst_keep(burst, legs_succeeded(fan) | legs_absent(fan));
    if (burst_active(burst) & legs_absent(fan))
        keep(burst, legs_succeeded(fan));
}

void burst_announce_stale(struct disperse_burst *burst)
{
    static const uint64_t pending[PARTS] = { [PART_METADATA] = DIRTY_PENDING };
    brick_set targets = 0;

    for_each_brick(i, burst->current == burst->base.cluster->all ? 0 : burst->marked)
        targets |= burst->dirty[i][PART_METADATA] % DIRTY_RUNNING < DIRTY_PENDING ? BRICK_BIT(i)
                                                                                  : 0;
    if (!targets)
        return;
    AUTO(fanout)
    fan = marks_add_pair(&burst->view, targets, burst->base.inode, FRAGMENT_DIRTY_XATTR, pending,
                         false);
    for_each_brick(i, legs_succeeded(fan))
        burst->dirty[i][PART_METADATA] += DIRTY_PENDING;
}

/* Continues with the bricks that have succeeded. Without enough, the burst is over. */
static int keep_succeeded(struct disperse_burst *burst, const struct fanout *fan)
{
    const brick_set asked = burst_active(burst), done = legs_succeeded(fan);

    if (is_decodable(burst->disperse, done & burst->current)) {
        burst_keep_succeeded(burst, fan);
        return 0;
    }
    burst->is_broken = true;
    burst_retire(&burst->base);
    return legs_failed_with(fan, -EBUSY) ? -ENOTCONN : legs_error(fan, asked & ~done);
}

/* --- data ------------------------------------------------------------------------------------- */

/* An interrupted checkpoint can leave its version on a brick that is away. A random step keeps the
 * others from ever using the same number for other contents. So does a smaller one after bricks
 * have connected, which may have been restored: an old disk has the versions that followed then. */
static uint64_t version_after(const struct disperse_burst *burst, bool jumps)
{
    uint32_t step = 0;

    if (burst->state->stepped_epoch != burst->base.cluster->epoch)
        env_random(&step, sizeof(step));
    const uint64_t version = burst->version[PART_CONTENTS] +
                             (jumps ? version_jump() : step % FORK_STEP_MAX);
    return version % (VERSION_HEALING - 1) + 1;
}

static struct fanout *commit(struct disperse_burst *burst, brick_set targets, bool is_durable)
{
    const struct undo_request request = { .step = UNDO_COMMIT,
                                          .data_bricks = burst->disperse->data_count,
                                          .next_version = burst->version[PART_CONTENTS] };
    AUTO(dict) nothing = dict_new();
    AUTO(dict) xdata = NULL;

    if (!nothing || words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0 ||
        (is_durable && dict_set_int(xdata, DURABLE_KEY, 1) < 0))
        return NULL;
    return view_fanout(&burst->view, targets, FOP_XATTROP,
                       &(struct xattrop_args){ burst->base.inode, XATTROP_ADD_64, nothing, xdata });
}

brick_set burst_commit(struct disperse_burst *burst, brick_set targets, bool is_durable)
{
    AUTO(fanout) fan = commit(burst, targets, is_durable);

    return legs_succeeded(fan);
}

/* Bricks take the size from their own logs. One that names another than the first fails. */
static uint64_t agree_on_size(const struct disperse_burst *burst, struct fanout *fan)
{
    uint64_t size = UINT64_MAX;

    for_each_brick(i, legs_succeeded(fan)) {
        struct undo_report report;
        const int ret = words_get(fan->leg[i].reply.fsync.xdata, UNDO_KEY, &report, sizeof(report));
        if (ret == 0 && size == UINT64_MAX)
            size = report.next_size;
        if (ret < 0 || report.next_size != size) {
            log_error(burst->base.cluster->xl, 0,
                      "%s has not prepared the size of the other bricks", fan->leg[i].child->name);
            fan->leg[i].ret = -EIO;
        }
    }
    return size;
}

static void start_version(struct disperse_burst *burst, uint64_t version, uint64_t size)
{
    HOLD(&burst->base.cluster->mutex);
    burst->version[PART_CONTENTS] = version;
    burst->size = burst->next_size = burst->base_size = size;
    burst->sent = 0;
    burst->logged_bytes = 0;
    burst->has_shrunk = false;
    burst->generation++;
}

/* Unless every brick with the old version has prepared the next, the commit must be on disk: only
 * then is the old one out of reach of any k bricks. */
static int checkpoint_once(struct disperse_burst *burst)
{
    const brick_set asked = burst_active(burst);
    const uint64_t epoch = burst->base.cluster->epoch;
    const struct undo_request request = {
        .step = UNDO_PREPARE,
        .data_bricks = burst->disperse->data_count,
        .version = burst->version[PART_CONTENTS],
        .base_size = burst->base_size,
        .number = burst->settled,
        .next_version = version_after(burst, !burst->excludes_stale[PART_CONTENTS] ||
                                                 burst->sent != burst->settled ||
                                                 burst->has_shrunk),
    };
    AUTO(fd) fd = fd_anonymous(burst->base.inode);
    AUTO(dict) xdata = NULL;

    if (!fd || words_put(&xdata, UNDO_KEY, &request, sizeof(request)) < 0 ||
        (burst->shares_syncs && dict_set_int(xdata, SHARED_SYNC_KEY, 1) < 0))
        return keep_succeeded(burst, NULL);
    const struct fsync_args in = { .fd = fd, .xdata = xdata };
    AUTO(fanout) prepared = view_fanout(&burst->view, asked, FOP_FSYNC, &in);
    const uint64_t size = agree_on_size(burst, prepared);
    int ret = keep_succeeded(burst, prepared);
    if (ret < 0)
        return ret;
    start_version(burst, request.next_version, size);
    const bool is_durable = !burst->excludes_stale[PART_CONTENTS];
    count_add(&burst->disperse->exclusions, is_durable);
    if (is_durable) /* the commit syncs this mark too */
        burst_announce_stale(burst);
    AUTO(fanout) committed = commit(burst, burst_active(burst), is_durable);
    ret = keep_succeeded(burst, committed);
    if (ret < 0)
        return ret;
    burst->state->stepped_epoch = epoch;
    burst->settled = 0;
    burst->excludes_stale[PART_CONTENTS] = burst_active(burst) == asked;
    if (burst->excludes_stale[PART_METADATA])
        burst->is_unsynced[PART_METADATA] = false;
    return 0;
}

/* A brick that drops out of a checkpoint may have its version, so excluding it takes another. */
int burst_checkpoint(struct disperse_burst *burst, bool must_exclude)
{
    int ret;

    assert(burst->type == S_IFREG && !burst->lock.is_shared);
    do
        ret = checkpoint_once(burst);
    while (ret == 0 && must_exclude && !burst->excludes_stale[PART_CONTENTS]);
    return ret;
}

/* --- names and metadata ----------------------------------------------------------------------- */

static int add_to_version(struct disperse_burst *burst, enum part part, uint64_t step)
{
    uint64_t steps[PARTS] = { 0 };

    steps[part] = step;
    AUTO(fanout)
    fan = marks_add_pair(&burst->view, burst_active(burst), burst->base.inode,
                         FRAGMENT_VERSION_XATTR, steps, true);
    burst->version[part] += step;
    burst->has_synced_versions = true;
    return keep_succeeded(burst, fan);
}

/* No brick gets a version before k bricks have the one below it on disk. So a brick that is away is
 * at most one ahead of the highest that k bricks show, and two steps leave it behind. */
static int raise_version(struct disperse_burst *burst, enum part part)
{
    int ret = 0;

    while (ret == 0 && !burst->excludes_stale[part]) {
        const brick_set asked = burst_active(burst);
        count_add(&burst->disperse->exclusions, 1);
        for (unsigned round = 0; round < 3 && ret == 0; round++)
            ret = add_to_version(burst, part, round > 0);
        burst->excludes_stale[part] = ret == 0 && burst_active(burst) == asked;
    }
    return ret;
}

int burst_exclude_stale(struct disperse_burst *burst, enum part part)
{
    if (burst->excludes_stale[part])
        return 0;
    if (part == PART_CONTENTS && burst->type == S_IFREG)
        return burst_checkpoint(burst, true);
    return raise_version(burst, part);
}

int burst_promote(struct disperse_burst *burst, const struct survey *survey, brick_set bricks,
                  enum part part)
{
    for_each_brick(i, bricks) {
        uint64_t steps[PARTS] = { 0 };
        steps[part] = burst->version[part] - survey->of[i].version[part];
        AUTO(fanout)
        fan = marks_add_pair(&burst->view, BRICK_BIT(i), burst->base.inode, FRAGMENT_VERSION_XATTR,
                             steps, true);
        if (!legs_succeeded(fan))
            return legs_error(fan, BRICK_BIT(i));
    }
    return 0;
}

int burst_sync(struct disperse_burst *burst)
{
    int ret = burst->sent ? burst_checkpoint(burst, false) : 0;

    if (ret == 0 && (burst->is_unsynced[PART_CONTENTS] || burst->is_unsynced[PART_METADATA]))
        ret = add_to_version(burst, PART_METADATA, 0);
    for (unsigned part = 0; part < PARTS && ret == 0; part++) {
        if (burst->is_unsynced[part])
            ret = raise_version(burst, (enum part)part);
        burst->is_unsynced[part] &= ret < 0;
    }
    burst->has_unsynced_move &= ret < 0;
    burst->has_unsynced_overwrite &= ret < 0;
    if (ret == 0)
        map_clear(&burst->arrivals, NULL);
    return ret;
}

/* --- changes that outlive their burst unsynced ------------------------------------------------ */

static void report_loss(const struct disperse_burst *burst, int error)
{
    char gfid[UUID_TEXT_SIZE];

    guards_count(GUARD_UNSYNCED_LOST);
    log_error(burst->base.cluster->xl, error,
              "unsynced changes to gfid %s may be lost: its next fsync fails",
              gfid_format(&burst->base.inode->gfid, gfid));
    inode_note_loss(burst->base.inode, error);
}

/* A brick that was dropped and not left behind can still be followed, so its reboot counts too. */
static void keep_unsynced(const struct disperse_burst *burst)
{
    struct unsynced_changes *unsynced = calloc(1, sizeof(*unsynced));

    if (!unsynced) {
        report_loss(burst, -EIO);
        return;
    }
    unsynced->holders = burst->current;
    for (unsigned part = 0; part < PARTS; part++)
        if (!burst->excludes_stale[part] &&
            (burst->is_unsynced[part] || (part == PART_CONTENTS && burst->settled)))
            unsynced->holders |= burst->dropped[part];
    memcpy(unsynced->version, burst->version, sizeof(burst->version));
    for_each_brick(i, unsynced->holders)
        unsynced->boot[i] = burst->view.link[i].boot;
    free(atomic_exchange(&burst->state->unsynced, unsynced));
}

/* Only a reboot loses changes. Whoever recovers the inode may follow the brick that has lost them,
 * unless that is this client and it has k others. */
void burst_adopt_unsynced(struct disperse_burst *burst, const struct survey *survey)
{
    AUTO_FREE struct unsynced_changes *unsynced = atomic_exchange(&burst->state->unsynced, NULL);
    brick_set intact = 0, untouched = 0;

    for_each_brick(i, unsynced ? unsynced->holders & survey->known : 0) {
        const struct brick_marks *marks = &survey->of[i];
        if (burst->view.link[i].boot != unsynced->boot[i])
            continue;
        intact |= BRICK_BIT(i);
        if (memcmp(marks->version, unsynced->version, sizeof(marks->version)) == 0 &&
            marks->dirty[PART_METADATA] >= DIRTY_RUNNING)
            untouched |= BRICK_BIT(i);
    }
    if (unsynced && intact != unsynced->holders &&
        !is_decodable(burst->disperse, untouched & burst->current))
        report_loss(burst, -EIO);
}

/* --- the end ---------------------------------------------------------------------------------- */

static struct dict *release_values(const struct disperse_burst *burst, unsigned brick,
                                   const uint64_t deltas[PARTS])
{
    const bool rises = burst->is_sound && (burst_active(burst) & BRICK_BIT(brick));
    const uint64_t steps[PARTS] = { rises && burst->is_changed[PART_CONTENTS],
                                    rises && burst->is_changed[PART_METADATA] };
    AUTO(dict) values = NULL;

    if (((steps[0] || steps[1]) &&
         words_put(&values, FRAGMENT_VERSION_XATTR, steps, sizeof(steps)) < 0) ||
        words_put(&values, FRAGMENT_DIRTY_XATTR, deltas, sizeof(steps)) < 0)
        return NULL;
    return TAKE(values);
}

/* So that the bricks can leave this inode out of a search for what others lack. Without it they
 * include it. */
static void name_stale_bricks(const struct disperse_burst *burst, struct dict *xdata)
{
    const struct cluster *cluster = burst->base.cluster;

    if (!burst->is_sound || burst->is_broken || burst->current == cluster->all)
        return;
    AUTO_FREE char *ids = brick_ids_text(cluster->xl, cluster->all & ~burst->current, "");
    if (ids)
        (void)dict_set_str(xdata, STALE_BRICKS_KEY, ids);
}

/* All fragments get the latest times, which a STAT has shown. Without memory they differ. */
static struct dict *release_xdata(const struct disperse_burst *burst, unsigned brick,
                                  struct dict *unlocking)
{
    const struct burst_times own = burst->times[brick];
    struct burst_times latest = own;

    for_each_brick(i, burst->current)
        latest = times_are_later(burst->times[i], latest) ? burst->times[i] : latest;
    AUTO(dict) xdata = times_need_alignment(own, latest) ? dict_copy(unlocking) : NULL;
    if (xdata && times_request_alignment(xdata, own, latest) == 0)
        return TAKE(xdata);
    return unlocking ? dict_ref(unlocking) : NULL;
}

/* A mark that cannot be changed is left to self-heal. */
void burst_release(struct disperse_burst *burst, uint64_t deltas[][PARTS])
{
    struct xattrop_args in[CLUSTER_BRICKS_MAX];
    const void *args[CLUSTER_BRICKS_MAX];
    AUTO(dict) xdata = dict_new();
    brick_set targets = 0;

    const bool unlocks = xdata && dict_set_int(xdata, COMPOUND_START_KEY, 0) == 0 &&
                         dict_set_str(xdata, COMPOUND_UNLOCK_KEY, burst->lock.domain) == 0;
    if (unlocks)
        name_stale_bricks(burst, xdata);
    for_each_brick(i, burst->marked) {
        struct dict *unlocking = unlocks && (burst->lock.held & BRICK_BIT(i)) ? xdata : NULL;
        in[i] = (struct xattrop_args){ burst->base.inode, XATTROP_ADD_64,
                                       release_values(burst, i, deltas[i]),
                                       release_xdata(burst, i, unlocking) };
        args[i] = &in[i];
        targets |= in[i].dict ? BRICK_BIT(i) : 0;
    }
    AUTO(fanout) fan = targets ? view_fanout_each(&burst->view, targets, FOP_XATTROP, args) : NULL;
    for_each_brick(i, legs_succeeded(fan))
        if (dict_get(fan->leg[i].reply.xattrop.xdata, COMPOUND_DONE_KEY))
            burst->lock.held &= ~BRICK_BIT(i);
    for_each_brick(i, burst->marked) {
        dict_unref(in[i].dict);
        dict_unref(in[i].xdata);
    }
    burst->marked = 0;
    view_unlock(&burst->view, &burst->lock);
}

/* Only self-heal clears what asks for it: the bricks may differ in ways that no version shows. */
static uint64_t final_mark(const struct disperse_burst *burst, unsigned brick, enum part part)
{
    const uint64_t pending = burst->dirty[brick][part] % DIRTY_RUNNING;

    if (burst->current == burst->base.cluster->all)
        return burst->is_verified ? pending - pending % DIRTY_DEEP : pending;
    if (part == PART_CONTENTS && burst->type != S_IFREG && burst->type != S_IFDIR)
        return pending;
    return pending ? pending : DIRTY_PENDING;
}

void burst_close(struct burst *base)
{
    struct disperse_burst *burst = (struct disperse_burst *)base;
    uint64_t deltas[CLUSTER_BRICKS_MAX][PARTS];

    burst->shares_syncs = burst_ends_in_crowd(base);
    const int ret = !burst->is_sound || burst->is_broken ? -ENOTCONN : burst_sync(burst);
    if (ret < 0 && !error_is_absent(ret) && burst->disperse &&
        (burst->settled || burst->is_unsynced[PART_CONTENTS] || burst->is_unsynced[PART_METADATA]))
        keep_unsynced(burst);
    if (ret < 0 && !error_is_absent(ret))
        burst->marked = 0;
    for_each_brick(i, burst->marked)
        for (unsigned part = 0; part < PARTS; part++)
            deltas[i][part] = final_mark(burst, i, (enum part)part) - burst->dirty[i][part];
    burst_release(burst, deltas);
    fmutex_fini(&burst->syncing);
    map_clear(&burst->arrivals, NULL);
    free(burst->stripe);
}
