/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "xlators/cluster/replicate/standing.h"

#include "cluster/standings.h"
#include "graph/gate.h"
#include "xlators/cluster/replicate/burst.h"
#include "xlators/cluster/replicate/heal/heal.h"

#define POLL_NS (500 * NS_PER_MS)
#define RETRY_NS (50 * NS_PER_MS)

/* --- reading ---------------------------------------------------------------------------------- */

struct standing_peer standing_peer_of(const struct replicate *rep, const struct standing *standing,
                                      unsigned brick)
{
    return standing_peer_named(standing, rep->pending_key[brick]);
}

uint64_t standings_floor(const struct standings *standings, unsigned brick)
{
    uint64_t floor = 0;

    for_each_brick(i, standings->stored & ~BRICK_BIT(brick))
        floor = MAX(floor, standing_peer_of(replicate_of(standings->view.cluster),
                                            &standings->of[i], brick)
                               .floor);
    return floor;
}

static void read_once(struct replicate *rep, struct standings *standings)
{
    *standings = (struct standings){ .view = view_reachable(&rep->cluster) };
    const struct standing_replies replies = standings_ask(&standings->view, standings->of);

    standings->view.members &= ~(replies.failed | replies.malformed);
    standings->stored = replies.stored;
    standings->stamp_due = replies.stamp_due;
    standings->restarted = replies.restarted;
    for_each_brick(i, replies.stored) {
        standings->filling |= standings->of[i].state == STANDING_FILLING ? BRICK_BIT(i) : 0;
        standings->suspect |= standings->of[i].state == STANDING_SUSPECT ? BRICK_BIT(i) : 0;
    }
}

/* A new brick has stamp 0 and inherits the floors of the one that it replaces. */
static brick_set rollbacks_of(const struct standings *standings, const struct standings *witnesses)
{
    const struct replicate *rep = replicate_of(standings->view.cluster);
    brick_set set = 0;

    for_each_brick(i, standings->stored) {
        const struct standing *own = &standings->of[i];
        if (standing_is_behind(own, rep->pending_key[i], witnesses->of,
                               witnesses->stored & ~BRICK_BIT(i)) &&
            (own->stamp > 0 || own->state == STANDING_FILLED))
            set |= BRICK_BIT(i);
    }
    return set;
}

/* A stamp is raised before its floors, so it must be read after them to prove a rollback. */
void standings_read(struct replicate *rep, struct standings *ret_standings)
{
    read_once(rep, ret_standings);
    if (!rollbacks_of(ret_standings, ret_standings))
        return;
    const struct standings witnesses = *ret_standings;
    read_once(rep, ret_standings);
    ret_standings->rolled_back = rollbacks_of(ret_standings, &witnesses);
    ret_standings->suspect |= ret_standings->rolled_back;
    ret_standings->filling &= ~ret_standings->suspect;
}

/* --- applying --------------------------------------------------------------------------------- */

/* The bricks that every filled brick in reach has recorded as filling. */
static brick_set excluded_of(const struct standings *standings)
{
    const struct replicate *rep = replicate_of(standings->view.cluster);
    brick_set filled = standings_filled(standings), excluded = filled ? rep->cluster.all : 0;

    for_each_brick(i, filled)
        for_each_brick(j, rep->cluster.all)
            if (!standing_peer_of(rep, &standings->of[i], j).is_excluded)
                excluded &= ~BRICK_BIT(j);
    return excluded;
}

static void log_changes(const struct replicate *rep, const struct standings *standings)
{
    for_each_brick(i, (standings->filling | standings->suspect) & ~rep->cluster.unfilled)
        log_warn(rep->cluster.xl, 0, "%s %s: it has no vote until self-heal has filled it",
                 rep->cluster.xl->children[i]->name,
                 standings->suspect & BRICK_BIT(i) ? "has contents of unknown age" : "is new");
    for_each_brick(i, standings_filled(standings) & rep->cluster.unfilled)
        log_info(rep->cluster.xl, 0, "%s is filled", rep->cluster.xl->children[i]->name);
}

/* A brick that did not reply keeps its last standing, for calls that are still under way. */
static void apply(struct replicate *rep, const struct standings *standings)
{
    const brick_set members = standings->view.members;
    const brick_set unfilled = (rep->cluster.unfilled & ~members) | standings->filling |
                               standings->suspect;
    const brick_set usable = (rep->cluster.usable & ~members) | (members & ~standings->suspect);
    const brick_set dispensable = standings->filling | excluded_of(standings);
    bool has_changed = unfilled != rep->cluster.unfilled || usable != rep->cluster.usable ||
                       dispensable != rep->cluster.dispensable;
    const bool has_joined = usable & ~rep->cluster.usable;

    log_changes(rep, standings);
    rep->cluster.unfilled |= unfilled; /* no moment in which a brick votes too early */
    rep->cluster.dispensable = dispensable;
    rep->cluster.unfilled = unfilled;
    rep->cluster.usable = usable;
    brick_set needed = 0;
    for_each_brick(i, standings->suspect)
        needed |= standings->of[i].is_needed ? BRICK_BIT(i) : 0;
    rep->needed = needed;
    for_each_brick(i, rep->cluster.all) {
        uint32_t connection = members & BRICK_BIT(i) ? standings->view.link[i].connection : 0;
        has_changed |= atomic_exchange(&rep->cluster.checked[i], connection) != connection;
    }
    if (has_changed)
        cluster_update_quorum(&rep->cluster);
    if (has_joined) {
        bursts_yield_all(&rep->cluster); /* the next ones include the brick */
        healer_wake(rep->cluster.heal);
    }
}

void standings_refresh(struct cluster *cluster)
{
    struct replicate *rep = replicate_of(cluster);
    const uint64_t begun = rep->readings;
    struct standings standings;

    FLOCK(&rep->reading);
    if (rep->readings != begun) /* one that began after this call has finished */
        return;
    rep->readings++;
    standings_read(rep, &standings);
    apply(rep, &standings);
}

bool standings_are_current(const struct cluster *cluster)
{
    for_each_brick(i, cluster->all) {
        struct xlator *child = cluster->xl->children[i];
        uint32_t connection = xlator_connection(child);
        if (connection && connection != cluster->checked[i] && child->told == EVENT_CHILD_UP)
            return false;
    }
    return true;
}

void standings_update(struct cluster *cluster)
{
    if (standings_are_current(cluster))
        return;
    fmutex_lock(&replicate_of(cluster)->reading); /* a reading that is under way may be enough */
    fmutex_unlock(&replicate_of(cluster)->reading);
    if (!standings_are_current(cluster))
        standings_refresh(cluster);
}

/* --- watching --------------------------------------------------------------------------------- */

/* Whether the heal daemon or an administrator may be about to change a standing. */
static bool is_unsettled(const struct replicate *rep)
{
    brick_set reachable = cluster_reachable(&rep->cluster);

    return (reachable & rep->cluster.unfilled) || rep->cluster.dispensable ||
           (reachable && !cluster_is_quorum(&rep->cluster, cluster_connected(&rep->cluster)));
}

/* false: the translator is stopping. */
static bool await_need(struct replicate *rep)
{
    const uint64_t until_ns = env_now_ns() + POLL_NS;

    HOLD(&rep->cluster.mutex);
    while (!rep->cluster.is_stopping && standings_are_current(&rep->cluster)) {
        if (!is_unsettled(rep))
            fcond_wait(&rep->cluster.changed, &rep->cluster.mutex, "a brick");
        else if (fcond_wait_until(&rep->cluster.changed, &rep->cluster.mutex, "standings",
                                  until_ns) < 0)
            break;
    }
    return !rep->cluster.is_stopping;
}

void standings_watch(void *arg)
{
    struct replicate *rep = replicate_of(arg);

    for (unsigned misses = 0; await_need(rep);) {
        graph_enter_to_connect(rep->cluster.xl->graph);
        if (standings_are_current(&rep->cluster))
            standings_refresh(&rep->cluster);
        else
            standings_update(&rep->cluster);
        misses = standings_are_current(&rep->cluster) ? 0 : misses + 1;
        graph_leave(rep->cluster.xl->graph);
        if (misses > REPLICAS_MAX) /* more than bricks that connect meanwhile can explain */
            env_sleep(RETRY_NS);
    }
}
