/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Client quorum: which bricks may speak for the set, and what happens without enough. */
#include "cluster/relock.h"
#include "cluster/sideline.h"
#include "core/guards.h"
#include "fop/lock_commands.h"

#define RETRY_PAUSE_NS (100 * NS_PER_MS)
#define RETRY_MIN_NS (2 * NS_PER_S)
#define RECONNECT_GRACE_NS (2 * NS_PER_S)
#define RECONNECT_POLL_NS (50 * NS_PER_MS)
/* How long a new mount waits for the last bricks, whose absence would cause needless healing. */
#define STARTUP_GRACE_NS NS_PER_S

bool cluster_child_is_up(const struct cluster *cluster, unsigned index)
{
    struct xlator *child = cluster->xl->children[index];

    return child->told == EVENT_CHILD_UP && xlator_connection(child);
}

brick_set cluster_reachable(const struct cluster *cluster)
{
    brick_set reachable = 0;

    for_each_brick(i, cluster->all)
        if (cluster_child_is_up(cluster, i))
            reachable |= BRICK_BIT(i);
    return reachable;
}

brick_set cluster_connected(const struct cluster *cluster)
{
    const brick_set usable = cluster->ops->standings ? cluster->usable : cluster->all;

    return sideline_apply(cluster, cluster_reachable(cluster) & usable);
}

bool cluster_is_enough(const struct cluster *cluster, brick_set set)
{
    return cluster->ops->is_enough(cluster, set);
}

bool cluster_is_quorum(const struct cluster *cluster, brick_set set)
{
    const brick_set voters = set & ~cluster->unfilled;

    if (cluster_is_enough(cluster, voters))
        return true;
    return (voters & cluster->data_bricks) && (voters | cluster->dispensable) == cluster->all;
}

/* The bricks outside a reduced quorum may have been given a vote since their standing was read. */
int cluster_confirm_voters(struct cluster *cluster, brick_set set)
{
    if (cluster_is_enough(cluster, set & ~cluster->unfilled))
        return 0;
    if (cluster_is_quorum(cluster, set))
        cluster_refresh_standings(cluster);
    return cluster_is_quorum(cluster, set) ? 0 : -ENOTCONN;
}

int cluster_confirm_quorum(struct cluster *cluster, brick_set set)
{
    if (cluster_confirm_voters(cluster, set) < 0)
        return -ENOTCONN;
    return cluster->ops->confirm_quorum ? cluster->ops->confirm_quorum(cluster, set) : 0;
}

static bool has_quorum_locked(struct cluster *cluster)
{
    bool has_quorum = cluster_is_quorum(cluster, cluster_connected(cluster));

    if (has_quorum != cluster->has_quorum) {
        cluster->has_quorum = has_quorum;
        cluster->quorum_changed_ns = env_now_ns();
    }
    return has_quorum;
}

void cluster_update_quorum(struct cluster *cluster)
{
    cluster->epoch++;
    sideline_update(cluster);
    HOLD(&cluster->mutex);
    (void)has_quorum_locked(cluster); /* for the time of the change */
    fcond_wake_all(&cluster->changed);
}

int cluster_await_quorum(struct cluster *cluster)
{
    cluster_update_standings(cluster);
    if (cluster_is_quorum(cluster, cluster_connected(cluster)))
        return 0;
    if (cluster->unfilled) /* one of them may have just been filled */
        cluster_refresh_standings(cluster);
    HOLD(&cluster->mutex);
    while (!has_quorum_locked(cluster)) {
        uint64_t until_ns = cluster->quorum_changed_ns + cluster->quorum_wait_ns;
        if (cluster->is_stopping || env_now_ns() >= until_ns ||
            fcond_wait_until(&cluster->changed, &cluster->mutex, "quorum", until_ns) < 0)
            return -ENOTCONN;
    }
    return 0;
}

bool cluster_may_retry(struct cluster *cluster, uint64_t *until_ns)
{
    uint64_t now_ns = env_now_ns();

    sideline_lift(cluster);
    if (*until_ns == 0)
        *until_ns = now_ns + MAX(cluster->quorum_wait_ns, RETRY_MIN_NS);
    else if (now_ns < *until_ns)
        env_sleep(RETRY_PAUSE_NS);
    else
        return false;
    return cluster_await_quorum(cluster) == 0;
}

bool cluster_may_repeat(struct cluster *cluster, enum fop op, const void *args,
                        struct cluster_retry *retry)
{
    if (op == FOP_LK && ((const struct lk_args *)args)->cmd == LOCK_CMD_WAIT &&
        env_now_ns() - retry->resumed_ns > NS_PER_S)
        retry->until_ns = 0; /* it has waited on a brick since, so this is a new outage */
    const bool may_retry = cluster_may_retry(cluster, &retry->until_ns);
    retry->resumed_ns = env_now_ns();
    return may_retry;
}

void cluster_await_bricks(const struct cluster *cluster, brick_set bricks)
{
    const uint64_t until_ns = bricks ? env_now_ns() + RECONNECT_GRACE_NS : 0;

    while ((bricks & ~cluster->sideline.omitted & ~cluster_connected(cluster)) &&
           env_now_ns() < until_ns)
        env_sleep(RECONNECT_POLL_NS);
}

static bool all_have_reported(const struct cluster *cluster)
{
    for (unsigned i = 0; i < cluster->xl->child_count; i++)
        if (!cluster->xl->children[i]->told)
            return false;
    return cluster_standings_are_current(cluster);
}

/* Waits for an event that the parents have not had yet. 0: the translator is stopping. */
static int next_announcement(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    while (!cluster->is_stopping) {
        int event = has_quorum_locked(cluster) ? EVENT_CHILD_UP : EVENT_CHILD_DOWN;
        bool is_starting = !cluster->xl->told && !all_have_reported(cluster);
        uint64_t until_ns = cluster->quorum_changed_ns + STARTUP_GRACE_NS;

        if (event == cluster->xl->told ||
            (event == EVENT_CHILD_DOWN && (is_starting || !cluster_standings_are_current(cluster))))
            fcond_wait(&cluster->changed, &cluster->mutex, "a change of quorum");
        else if (!is_starting ||
                 fcond_wait_until(&cluster->changed, &cluster->mutex, "more bricks", until_ns) < 0)
            return event;
    }
    return 0;
}

static void announce(void *arg)
{
    struct cluster *cluster = arg;
    struct fgroup helpers;

    fgroup_init(&helpers, 0);
    const struct standing_ops *standings = cluster->ops->standings;
    int ret = standings ? fgroup_start(&helpers, "standings", standings->watch, cluster) : 0;
    if (ret < 0)
        log_error(cluster->xl, ret, "bricks that return will be noticed only by operations");
    ret = fgroup_start(&helpers, "relock", relock_run, cluster);
    if (ret < 0)
        log_error(cluster->xl, ret, "bricks that return will not get the locks of open files");
    if (standings) /* without it, a sidelined brick stays in use */
        (void)fgroup_start(&helpers, "sideline", sideline_watch, cluster);
    if (cluster->ops->watch) /* without it, operations do its work */
        (void)fgroup_start(&helpers, "watch", cluster->ops->watch, cluster);
    for (int event; (event = next_announcement(cluster));) {
        unsigned count = bricks_count(cluster_connected(cluster));
        if (event != EVENT_CHILD_UP)
            guards_count(GUARD_QUORUM_LOST);
        if (event == EVENT_CHILD_UP)
            log_info(cluster->xl, 0, "quorum is met: %u of %u bricks are connected", count,
                     cluster->count);
        else if (cluster_reachable(cluster) & cluster->unfilled)
            log_error(cluster->xl, 0,
                      "quorum is not met: %u of %u bricks are connected and filled; see 'volume "
                      "heal VOLUME info'",
                      bricks_count(cluster_connected(cluster) & ~cluster->unfilled),
                      cluster->count);
        else
            log_error(cluster->xl, 0,
                      "quorum is not met: %u of %u bricks are connected; operations fail with "
                      "ENOTCONN until more return",
                      count, cluster->count);
        xlator_notify(cluster->xl, (enum xlator_event)event, NULL);
    }
    fgroup_wait(&helpers, NULL, NULL);
    fgroup_fini(&helpers);
    HOLD(&cluster->mutex);
    cluster->is_announcing = false;
    fcond_wake_all(&cluster->changed);
}

int cluster_start_announcer(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    int ret = fiber_start("quorum", announce, cluster);

    cluster->quorum_changed_ns = env_now_ns();
    cluster->is_announcing = ret == 0;
    return ret;
}

void cluster_stop_announcer(struct cluster *cluster)
{
    HOLD(&cluster->mutex);
    cluster->is_stopping = true;
    fcond_wake_all(&cluster->changed);
    while (cluster->is_announcing)
        fcond_wait(&cluster->changed, &cluster->mutex, "the announcer");
}
