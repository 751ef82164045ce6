/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds restored bricks by their stamps. A brick's stamp rises while it is being changed, and other
 * bricks record it as a floor. Every heal daemon of the set may do that: a brick accepts an update
 * only if it is based on its latest standing. */
#include "xlators/cluster/disperse/restored.h"

#include <stdlib.h>

#include "cluster/standings.h"
#include "core/guards.h"
#include "graph/gate.h"

#define POLL_NS (500 * NS_PER_MS)

enum {
    SETTLING_CRAWLS = 2 /* a deep mark can move past one */
};

struct stamps {
    struct cluster_view view;
    brick_set stored, failed; /* have replied with a standing, or should have */
    brick_set due, restarted, flagged;
    brick_set behind; /* below a floor */
    struct standing of[CLUSTER_BRICKS_MAX];
};

/* --- reading ---------------------------------------------------------------------------------- */

static struct standing_peer peer_of(const struct stamps *stamps, unsigned witness, unsigned brick)
{
    return standing_peer_named(&stamps->of[witness],
                               stamps->view.cluster->xl->children[brick]->name);
}

static struct stamps *read_once(const struct cluster_view *view)
{
    struct stamps *stamps = calloc(1, sizeof(*stamps));

    if (!stamps)
        return NULL;
    stamps->view = *view;
    const struct standing_replies replies = standings_ask(view, stamps->of);
    stamps->stored = replies.stored;
    stamps->failed = replies.failed;
    stamps->due = replies.stamp_due;
    stamps->restarted = replies.restarted;
    for_each_brick(i, replies.stored)
        stamps->flagged |= stamps->of[i].is_restored ? BRICK_BIT(i) : 0;
    return stamps;
}

static brick_set behind_of(const struct stamps *stamps, const struct stamps *witnesses)
{
    brick_set behind = 0;

    for_each_brick(i, stamps->stored)
        if (standing_is_behind(&stamps->of[i], stamps->view.cluster->xl->children[i]->name,
                               witnesses->of, witnesses->stored & ~BRICK_BIT(i)))
            behind |= BRICK_BIT(i);
    return behind;
}

/* A stamp is raised before its floors, so it must be read after them. NULL: no memory. */
static struct stamps *stamps_read(const struct cluster_view *view)
{
    AUTO_FREE struct stamps *witnesses = read_once(view);

    if (!witnesses || !behind_of(witnesses, witnesses))
        return TAKE(witnesses);
    struct stamps *stamps = read_once(view);
    if (stamps)
        stamps->behind = behind_of(stamps, witnesses);
    return stamps;
}

/* A new disk inherits the floors of the old one. So does a copy from before the first stamp. */
static bool is_new_disk(const struct stamps *stamps, unsigned brick)
{
    const struct cluster *cluster = stamps->view.cluster;
    struct survey survey;

    if (stamps->of[brick].stamp > 0)
        return false;
    AUTO(dict) xdata = survey_request(NULL);
    const struct stat_args in = { .inode = cluster->heal->root, .xdata = xdata };
    AUTO(fanout) fan = xdata ? view_fanout(&stamps->view, BRICK_BIT(brick), FOP_STAT, &in) : NULL;
    survey_read(fan, legs_succeeded(fan), &survey);
    return survey.known && survey.of[brick].version[PART_CONTENTS] == 0;
}

brick_set blank_bricks(struct cluster *cluster)
{
    struct disperse *disperse = disperse_of(cluster);
    const struct cluster_view view = view_internal(cluster, PID_SELF_HEAL);
    brick_set unknown = 0, changed = 0;
    struct survey survey;

    for_each_brick(i, view.members)
        if (view.link[i].connection && view.link[i].connection != disperse->not_blank[i])
            unknown |= BRICK_BIT(i);
    AUTO(dict) xdata = unknown ? survey_request(NULL) : NULL;
    if (!xdata)
        return 0;
    const struct stat_args in = { .inode = cluster->heal->root, .xdata = xdata };
    AUTO(fanout) fan = view_fanout(&view, view.members, FOP_STAT, &in);
    survey_read(fan, legs_succeeded(fan), &survey);
    for_each_brick(i, survey.known)
        changed |= survey.of[i].version[PART_CONTENTS] > 0 ? BRICK_BIT(i) : 0;
    const bool is_unused = !changed && survey.known == cluster->all;
    for_each_brick(i, is_unused ? cluster->all : changed)
        disperse->not_blank[i] = view.link[i].connection;
    return changed ? unknown & survey.known & ~changed : 0;
}

/* --- what clients know ------------------------------------------------------------------------ */

static bool is_known(const struct disperse *disperse)
{
    const struct cluster *cluster = &disperse->cluster;

    for_each_brick(i, cluster_connected(cluster)) {
        const uint32_t connection = xlator_connection(cluster->xl->children[i]);
        if (connection && connection != cluster->checked[i])
            return false;
    }
    return !disperse->restored || env_now_ns() < disperse->restored_read_ns + POLL_NS;
}

static void take_note(struct disperse *disperse, const struct stamps *stamps)
{
    brick_set restored = stamps->flagged | (disperse->restored & stamps->failed);

    for_each_brick(i, stamps->behind)
        restored |= is_new_disk(stamps, i) ? 0 : BRICK_BIT(i);
    disperse->restored = restored;
    disperse->restored_read_ns = env_now_ns();
    for_each_brick(i, stamps->view.members & ~stamps->failed)
        disperse->cluster.checked[i] = stamps->view.link[i].connection;
}

brick_set restored_bricks(struct disperse *disperse)
{
    if (is_known(disperse))
        return disperse->restored;
    FLOCK(&disperse->reading_stamps);
    const struct cluster_view view = view_internal(&disperse->cluster, PID_SELF_HEAL);
    AUTO_FREE struct stamps *stamps = is_known(disperse) ? NULL : stamps_read(&view);
    if (stamps)
        take_note(disperse, stamps);
    return disperse->restored;
}

bool restored_hide_changes(struct disperse *disperse)
{
    const brick_set away = disperse->cluster.all & ~cluster_connected(&disperse->cluster);

    return is_decodable(disperse, restored_bricks(disperse) | away) && away;
}

/* --- the heal daemon -------------------------------------------------------------------------- */

static int set_flag(struct stamps *stamps, unsigned brick, bool is_restored)
{
    struct standing next = stamps->of[brick];

    next.is_restored = is_restored;
    return standing_update(&stamps->view, brick, &stamps->of[brick], next);
}

/* The flag comes first, so a brick that cannot store its stamp is not compared again and again. */
static int comparison_start(struct stamps *stamps, unsigned brick)
{
    const uint64_t deep[PARTS] = { DIRTY_DEEP };
    const struct cluster *cluster = stamps->view.cluster;
    const int ret = set_flag(stamps, brick, true);

    if (ret < 0)
        return ret;
    stamps->flagged |= BRICK_BIT(brick);
    guards_count(GUARD_BRICK_OUTDATED);
    log_warn(cluster->xl, 0,
             "%s is older than the other bricks remember it: self-heal checks all its files",
             cluster->xl->children[brick]->name);
    AUTO(fanout)
    fan = marks_add_pair(&stamps->view, BRICK_BIT(brick), cluster->heal->root, FRAGMENT_DIRTY_XATTR,
                         deep, true);
    healer_wake(cluster->heal);
    return legs_succeeded(fan) ? 0 : legs_error(fan, BRICK_BIT(brick));
}

static int stamp_raise(struct stamps *stamps, unsigned brick)
{
    struct standing next = stamps->of[brick];
    uint64_t floor = 0;

    for_each_brick(i, stamps->stored)
        floor = MAX(floor, peer_of(stamps, i, brick).floor);
    if (stamps->behind & BRICK_BIT(brick))
        standing_begin_history(&next, floor);
    else if (next.stamp > 0 && (stamps->restarted & BRICK_BIT(brick)))
        standing_skip_stamps(&next);
    next.stamp++;
    return standing_update(&stamps->view, brick, &stamps->of[brick], next);
}

/* A brick is the witness of those that follow it in the set. */
static int floors_record(struct stamps *stamps, unsigned witness)
{
    const unsigned count = stamps->view.cluster->count;
    struct standing next = stamps->of[witness];
    bool has_changed = false;

    next.peer_count = MIN(count - 1, (unsigned)STANDING_PEERS_MAX);
    for (unsigned at = 0; at < next.peer_count; at++) {
        const unsigned brick = (witness + 1 + at) % count;
        next.peer[at] = peer_of(stamps, witness, brick);
        if ((stamps->stored & ~stamps->behind & BRICK_BIT(brick)) &&
            stamps->of[brick].stamp > next.peer[at].floor) {
            next.peer[at].floor = stamps->of[brick].stamp;
            has_changed = true;
        }
    }
    return has_changed ? standing_update(&stamps->view, witness, &stamps->of[witness], next) : 0;
}

/* Whatever fails here is tried again soon. */
void restored_tend(struct disperse *disperse)
{
    (void)blank_bricks(&disperse->cluster); /* so that health seldom waits for a brick */
    FLOCK(&disperse->reading_stamps);
    const struct cluster_view view = view_internal(&disperse->cluster, PID_SELF_HEAL);
    AUTO_FREE struct stamps *stamps = stamps_read(&view);

    if (!stamps)
        return;
    for_each_brick(i, stamps->behind)
        if ((is_new_disk(stamps, i) || comparison_start(stamps, i) == 0) &&
            stamp_raise(stamps, i) == 0) {
            stamps->behind &= ~BRICK_BIT(i);
            stamps->due &= ~BRICK_BIT(i);
        }
    take_note(disperse, stamps);
    if (!is_decodable(disperse, stamps->stored))
        return;
    for_each_brick(i, stamps->stored & ~stamps->behind)
        if ((stamps->due & BRICK_BIT(i)) || stamps->of[i].stamp == 0)
            (void)stamp_raise(stamps, i);
    for_each_brick(i, stamps->stored)
        (void)floors_record(stamps, i);
}

/* The flagged bricks whose deep mark is in place. With `clears`, they lose the flag. */
static brick_set being_compared(const struct cluster_view *view, brick_set clears)
{
    struct graph *graph = view->cluster->xl->graph;

    graph_enter(graph);
    AUTO_FREE struct stamps *stamps = stamps_read(view);
    brick_set bricks = stamps && !stamps->failed ? stamps->flagged & ~stamps->behind : 0;
    for_each_brick(i, bricks & clears)
        if (set_flag(stamps, i, false) == 0)
            bricks &= ~BRICK_BIT(i);
    graph_leave(graph);
    return bricks;
}

bool restored_settle(struct healer *healer,
                     void (*find_uncompared)(struct crawl *crawl, struct heal *heal, int inspected))
{
    struct cluster *cluster = healer->cluster;

    graph_enter(cluster->xl->graph);
    const struct cluster_view view = view_internal(cluster, PID_SELF_HEAL);
    graph_leave(cluster->xl->graph);
    const brick_set bricks = disperse_of(cluster)->restored ? being_compared(&view, 0) : 0;
    if (!bricks)
        return false;
    for (unsigned round = 0; round < SETTLING_CRAWLS; round++)
        for_each_brick(i, cluster->all) {
            struct crawl crawl = { .healer = healer, .brick = i, .visit = find_uncompared };
            if (crawl_index(&crawl) < 0)
                return true;
        }
    return view.members != cluster->all || being_compared(&view, bricks);
}
