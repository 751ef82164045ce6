/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Changes to the bricks' standings. Every heal daemon of a set may make them: a brick accepts one
 * only if it is based on its latest standing. */
#include <errno.h>
#include <string.h>

#include "cluster/standings.h"
#include "core/guards.h"
#include "xlators/cluster/replicate/heal/heal_fill.h"

/* More than the stamp of a brick that is away can rise in a lifetime. */
#define ACCEPT_STEP (UINT64_C(1) << 44)
/* A brick refuses changes for as long as it syncs that of another daemon. */
#define ACCEPT_PATIENCE_NS (5 * NS_PER_S)
#define ACCEPT_PAUSE_NS (50 * NS_PER_MS)

static int store(struct standings *standings, unsigned brick, struct standing next)
{
    assert(standings->stored & BRICK_BIT(brick));
    return standing_update(&standings->view, brick, &standings->of[brick], next);
}

int standings_advance(struct standings *standings, unsigned brick, enum standing_state state)
{
    struct standing next = standings->of[brick];

    assert(state != STANDING_SUSPECT);
    if (next.state == STANDING_SUSPECT)
        standing_begin_history(&next, standings_floor(standings, brick));
    else if (next.stamp > 0 && (standings->restarted & BRICK_BIT(brick)))
        standing_skip_stamps(&next);
    next.state = state;
    next.is_intact = next.is_needed = false;
    next.stamp = MAX(next.stamp, standings_floor(standings, brick)) + 1;
    int ret = store(standings, brick, next);
    if (ret < 0)
        return ret;
    standings->restarted &= ~BRICK_BIT(brick);
    standings->suspect &= ~BRICK_BIT(brick);
    standings->rolled_back &= ~BRICK_BIT(brick);
    standings->filling &= ~BRICK_BIT(brick);
    standings->filling |= state == STANDING_FILLING ? BRICK_BIT(brick) : 0;
    return 0;
}

int standings_note_needed(struct standings *standings, unsigned brick)
{
    struct standing next = standings->of[brick];

    assert(next.state == STANDING_SUSPECT);
    if (next.is_intact && !(standings->rolled_back & BRICK_BIT(brick)))
        return standings_advance(standings, brick, STANDING_FILLED);
    next.is_needed = true;
    return standings->of[brick].is_needed ? 0 : store(standings, brick, next);
}

int standings_give_up(struct standings *standings, unsigned brick)
{
    struct standing next = standings->of[brick];

    assert(next.state == STANDING_SUSPECT);
    next.is_intact = next.is_needed = false;
    standings->of[brick].stamp = next.stamp = 0;
    return store(standings, brick, next);
}

/* Records on one brick what the others have on their disks. The outcasts get a floor that they
 * cannot meet. */
static int peers_record(struct standings *standings, unsigned brick, brick_set outcasts)
{
    const struct replicate *rep = replicate_of(standings->view.cluster);
    struct standing next = standings->of[brick];
    brick_set leaving = 0;
    bool has_changed = false;

    next.peer_count = 0;
    for_each_brick(i, rep->cluster.all & ~BRICK_BIT(brick)) {
        const struct standing_peer before = standing_peer_of(rep, &standings->of[brick], i);
        struct standing_peer peer = before;
        if (outcasts & BRICK_BIT(i)) {
            peer.floor = MAX(standings_floor(standings, i), standings->of[i].stamp) + ACCEPT_STEP;
            peer.floor += (standings->stamp_due & BRICK_BIT(i)) != 0;
            peer.is_excluded = true;
        } else if (standings->stored & ~standings->suspect & BRICK_BIT(i)) {
            peer.floor = MAX(peer.floor, standings->of[i].stamp);
            peer.is_excluded = standings->filling & BRICK_BIT(i);
        }
        has_changed |= peer.floor != before.floor || peer.is_excluded != before.is_excluded;
        leaving |= peer.is_excluded && !before.is_excluded ? BRICK_BIT(i) : 0;
        next.peer[next.peer_count++] = peer;
    }
    /* Beside an arbiter, either data brick may have been the only one with a write. */
    if (rep->cluster.data_bricks != rep->cluster.all && (leaving & rep->cluster.data_bricks))
        return standing_update_after_loss(&standings->view, brick, &standings->of[brick], next);
    return has_changed ? store(standings, brick, next) : 0;
}

bool standings_have_majority(const struct standings *standings)
{
    const struct replicate *rep = replicate_of(standings->view.cluster);

    return rep->quorum_type == QUORUM_AUTO &&
           2 * bricks_count(standings_filled(standings) & rep->cluster.data_bricks) >
               rep->cluster.count;
}

bool standings_are_settled(const struct standings *standings)
{
    for_each_brick(i, standings->stored)
        for_each_brick(j, standings_filled(standings))
            if (standing_peer_of(replicate_of(standings->view.cluster), &standings->of[i], j)
                    .is_excluded)
                return false;
    return true;
}

static bool is_outcast_ahead(const struct standings *standings, unsigned brick)
{
    const uint64_t floor = standings_floor(standings, brick), stamp = standings->of[brick].stamp;
    const bool has_changed = standings->stamp_due & BRICK_BIT(brick);

    if (floor < ACCEPT_STEP)
        return false;
    if (!(standings->stored & BRICK_BIT(brick)))
        return !(standings->view.members & BRICK_BIT(brick)); /* it cannot be asked */
    return stamp > 0 && floor > stamp && stamp + has_changed > floor - ACCEPT_STEP;
}

brick_set standings_outcasts_ahead(const struct standings *standings)
{
    const struct replicate *rep = replicate_of(standings->view.cluster);
    brick_set ahead = 0;

    for_each_brick(i, rep->cluster.all)
        ahead |= is_outcast_ahead(standings, i) ? BRICK_BIT(i) : 0;
    return rep->quorum_type == QUORUM_AUTO && cluster_is_enough(&rep->cluster, ahead) ? ahead : 0;
}

static void rollbacks_record(struct standings *standings)
{
    const struct xlator *xl = standings->view.cluster->xl;

    for_each_brick(i, standings->rolled_back) {
        struct standing next = standings->of[i];
        if (next.state == STANDING_SUSPECT)
            continue;
        guards_count(GUARD_BRICK_OUTDATED);
        log_warn(xl, 0, "%s is older than the other bricks remember it: it will be filled again",
                 xl->children[i]->name);
        next.stamp = next.state == STANDING_FILLED ? next.stamp : 0;
        next.state = STANDING_SUSPECT;
        standings->of[i].stamp = next.stamp; /* 0 says that it is incomplete */
        (void)store(standings, i, next);     /* clients see the rollback without it */
    }
}

/* The bricks are all blank, or were all moved together, so none has a better claim. One that has
 * stayed in place has a better claim than a copy, which may be a backup. */
static bool are_all_alike(const struct standings *standings)
{
    const brick_set all = standings->view.cluster->all;
    brick_set blank = 0, intact = 0;

    for_each_brick(i, standings->stored) {
        blank |= standings->of[i].stamp == 0 ? BRICK_BIT(i) : 0;
        intact |= standings->of[i].is_intact ? BRICK_BIT(i) : 0;
    }
    if (standings->stored != all || standings_filled(standings) || standings->rolled_back)
        return false;
    return blank == all || (!blank && standings->suspect == all && (!intact || intact == all));
}

/* Every brick is blank, and at least one is a new disk. The old disks may only be unmounted. */
static bool is_all_lost(const struct standings *standings)
{
    bool has_new_disk = false;

    for_each_brick(i, standings->filling)
        has_new_disk |= !standings->of[i].is_intact;
    for_each_brick(i, standings->suspect)
        has_new_disk |= standings->of[i].stamp == 0 && standings->of[i].is_needed;
    return has_new_disk && are_all_alike(standings);
}

/* The roots of blank bricks are all demoted. Self-heal finds them equal and clears that. */
static int accept_all(struct standings *standings)
{
    struct replicate *rep = replicate_of(standings->view.cluster);
    int ret = 0;

    assert(are_all_alike(standings));
    log_warn(rep->cluster.xl, 0, "all bricks are new, or have been moved together: accepting them");
    for_each_brick(i, rep->cluster.all) {
        const int advanced = standings_advance(standings, i, STANDING_FILLED);
        ret = MIN(ret, advanced);
    }
    return ret;
}

void standings_tend(struct replicate *rep, struct standings *ret_standings)
{
    struct standings *standings = ret_standings;

    standings_read(rep, standings);
    rollbacks_record(standings);
    if (are_all_alike(standings) && !is_all_lost(standings))
        (void)accept_all(standings); /* a brick that fails is filled later */
    if (((standings->filling | standings->suspect) ^ rep->cluster.unfilled) &
        standings->view.members)
        standings_refresh(&rep->cluster);
    /* Without a quorum, the brick that could prove a rollback may be away. */
    if (!cluster_is_quorum(&rep->cluster, standings_filled(standings)))
        return;
    const brick_set active = standings->stored & ~standings->suspect;
    for_each_brick(i, active) /* whatever fails here is tried again soon */
        if ((standings->stamp_due & BRICK_BIT(i)) || standings->of[i].stamp == 0)
            (void)standings_advance(standings, i, standings->of[i].state);
    for_each_brick(i, active)
        (void)peers_record(standings, i, 0);
}

static int accept_loss(struct standings *standings)
{
    const int ret = accept_all(standings);

    standings_refresh(standings->view.cluster);
    return ret;
}

/* The accepted copy may be older than the others' records of changed ranges. */
static int ranges_forget_all(const struct standings *standings)
{
    const struct cluster_view *view = &standings->view;
    AUTO(inode) root = inode_get(view->cluster->xl->graph->inodes, &gfid_root);
    AUTO(dict) xdata = dict_new();

    if (!root || !xdata || dict_set_int(xdata, RANGES_KEY, RANGES_FORGET_ALL) < 0)
        return -ENOMEM;
    const brick_set targets = standings->stored;
    AUTO(fanout) fan = marks_fanout(view, targets, root, &(struct mark_delta){ .xdata = xdata });
    return legs_succeeded(fan) == targets ? 0 : legs_error(fan, targets);
}

/* -ESTALE: another daemon has changed a standing meanwhile. */
static int accept_once(struct replicate *rep, unsigned brick, bool needs_data, bool *has_begun)
{
    struct standings standings;

    standings_read(rep, &standings);
    const struct standing *own = &standings.of[brick];
    const bool is_suspect = standings.suspect & BRICK_BIT(brick);
    brick_set outcasts = (rep->cluster.all & ~standings.view.members) |
                         (standings.suspect & ~BRICK_BIT(brick));
    if (!(standings.view.members & BRICK_BIT(brick)))
        return -ENOTCONN;
    if (!(standings.stored & BRICK_BIT(brick)))
        return -EOPNOTSUPP;
    if (is_all_lost(&standings))
        return needs_data ? -ENOMEDIUM : accept_loss(&standings);
    if (!(rep->cluster.data_bricks & BRICK_BIT(brick)) || own->state == STANDING_FILLING ||
        (is_suspect && own->stamp == 0))
        return -ENODATA;
    if (is_suspect ? standings_have_majority(&standings) && !own->is_needed
                   : !outcasts && !*has_begun)
        return -EALREADY;
    *has_begun = true;
    /* An arbiter cannot supply what it blames the last data brick for. */
    if ((rep->cluster.data_bricks & ~outcasts & ~standings.filling) == BRICK_BIT(brick))
        outcasts |= rep->cluster.all & ~rep->cluster.data_bricks;

    log_warn(rep->cluster.xl, 0, "an administrator has accepted %s as complete",
             rep->cluster.xl->children[brick]->name);
    int ret = is_suspect ? ranges_forget_all(&standings) : 0;
    if (ret == 0)
        ret = standing_update_after_loss(&standings.view, brick, &standings.of[brick], *own);
    if (ret == 0 && is_suspect)
        ret = standings_advance(&standings, brick, STANDING_FILLED);
    for_each_brick(i, standings_filled(&standings) & standings.stored)
        ret = ret < 0 ? ret : peers_record(&standings, i, outcasts);
    standings_refresh(&rep->cluster);
    return ret;
}

int standings_accept(struct replicate *rep, unsigned brick, bool needs_data)
{
    const uint64_t until_ns = env_now_ns() + ACCEPT_PATIENCE_NS;
    bool has_begun = false;
    int ret;

    while ((ret = accept_once(rep, brick, needs_data, &has_begun)) == -ESTALE &&
           env_now_ns() < until_ns)
        env_sleep(ACCEPT_PAUSE_NS);
    return ret;
}
