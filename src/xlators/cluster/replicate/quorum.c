/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Client quorum: which bricks may speak for the replica set, and what happens without enough. */
#include "xlators/cluster/replicate/relock.h"
#include "xlators/cluster/replicate/standing.h"

#define RETRY_PAUSE_NS (100 * NS_PER_MS)
#define RETRY_MIN_NS (2 * NS_PER_S)
/* How long a new mount waits for the last bricks, whose absence would cause needless healing. */
#define STARTUP_GRACE_NS NS_PER_S

static bool is_connected(const struct replicate *rep, unsigned index)
{
    struct xlator *child = rep->xl->children[index];
    struct xlator_link link = xlator_link(child);

    return child->told == EVENT_CHILD_UP && (link.connection || link.is_idle);
}

replica_set replica_reachable(const struct replicate *rep)
{
    replica_set reachable = 0;

    for_each_replica(i, rep->all)
        if (is_connected(rep, i))
            reachable |= REPLICA(i);
    return reachable;
}

replica_set replica_connected(const struct replicate *rep)
{
    return replica_reachable(rep) & rep->usable;
}

bool replica_is_enough(const struct replicate *rep, replica_set set)
{
    unsigned count = replica_count(set);

    if (count == 0)
        return false;
    if (rep->thin_arbiter_brick)
        return set == rep->all || is_connected(rep, rep->count);
    switch ((enum quorum_type)rep->quorum_type) {
    case QUORUM_AUTO:
        return 2 * count > rep->count || (2 * count == rep->count && (set & REPLICA(0)));
    case QUORUM_FIXED:
        return count >= rep->quorum_count;
    default:
        return true;
    }
}

bool replica_is_quorum(const struct replicate *rep, replica_set set)
{
    const replica_set voters = set & ~rep->unfilled;

    if (replica_is_enough(rep, voters))
        return true;
    return (voters & rep->data_bricks) && (voters | rep->dispensable) == rep->all;
}

/* The bricks outside a reduced quorum may have been given a vote since their standing was read. */
int replica_confirm_voters(struct replicate *rep, replica_set set)
{
    if (replica_is_enough(rep, set & ~rep->unfilled))
        return 0;
    if (replica_is_quorum(rep, set))
        standings_refresh(rep);
    return replica_is_quorum(rep, set) ? 0 : -ENOTCONN;
}

int replica_confirm_quorum(struct replicate *rep, replica_set set)
{
    replica_set blamed = 0;

    if (replica_confirm_voters(rep, set) < 0)
        return -ENOTCONN;
    if (!rep->thin_arbiter_brick || set == rep->all)
        return 0;
    if (thin_arbiter_query(rep, &blamed) < 0)
        return -ENOTCONN;
    if (!(blamed & set))
        return 0;
    log_error(rep->xl, 0, "the thin arbiter says that %s is out of date: start the other brick",
              rep->xl->children[replica_first(set)]->name);
    return -ENOTCONN;
}

static bool has_quorum_locked(struct replicate *rep)
{
    bool has_quorum = replica_is_quorum(rep, replica_connected(rep));

    if (has_quorum != rep->has_quorum) {
        rep->has_quorum = has_quorum;
        rep->quorum_changed_ns = env_now_ns();
    }
    return has_quorum;
}

void replica_update_quorum(struct replicate *rep)
{
    rep->epoch++;
    HOLD(&rep->mutex);
    (void)has_quorum_locked(rep); /* for the time of the change */
    fcond_wake_all(&rep->changed);
}

int replica_await_quorum(struct replicate *rep)
{
    standings_update(rep);
    if (replica_is_quorum(rep, replica_connected(rep)))
        return 0;
    if (rep->unfilled) /* one of them may have just been filled */
        standings_refresh(rep);
    HOLD(&rep->mutex);
    while (!has_quorum_locked(rep)) {
        uint64_t until_ns = rep->quorum_changed_ns + rep->quorum_wait_ns;
        if (rep->is_stopping || env_now_ns() >= until_ns ||
            fcond_wait_until(&rep->changed, &rep->mutex, "quorum", until_ns) < 0)
            return -ENOTCONN;
    }
    return 0;
}

bool replica_may_retry(struct replicate *rep, uint64_t *until_ns)
{
    uint64_t now_ns = env_now_ns();

    if (*until_ns == 0)
        *until_ns = now_ns + MAX(rep->quorum_wait_ns, RETRY_MIN_NS);
    else if (now_ns < *until_ns)
        env_sleep(RETRY_PAUSE_NS);
    else
        return false;
    return replica_await_quorum(rep) == 0;
}

static bool all_have_reported(const struct replicate *rep)
{
    for (unsigned i = 0; i < rep->xl->child_count; i++)
        if (!rep->xl->children[i]->told)
            return false;
    return standings_are_current(rep);
}

/* Waits for an event that the parents have not had yet. 0: the translator is stopping. */
static int next_announcement(struct replicate *rep)
{
    HOLD(&rep->mutex);
    while (!rep->is_stopping) {
        int event = has_quorum_locked(rep) ? EVENT_CHILD_UP : EVENT_CHILD_DOWN;
        bool is_starting = !rep->xl->told && !all_have_reported(rep);
        uint64_t until_ns = rep->quorum_changed_ns + STARTUP_GRACE_NS;

        if (event == rep->xl->told ||
            (event == EVENT_CHILD_DOWN && (is_starting || !standings_are_current(rep))))
            fcond_wait(&rep->changed, &rep->mutex, "a change of quorum");
        else if (!is_starting ||
                 fcond_wait_until(&rep->changed, &rep->mutex, "more bricks", until_ns) < 0)
            return event;
    }
    return 0;
}

static void announce(void *arg)
{
    struct replicate *rep = arg;
    struct fgroup helpers;

    fgroup_init(&helpers, 0);
    int ret = fgroup_start(&helpers, "standings", standings_watch, rep);
    if (ret < 0)
        log_error(rep->xl, ret, "bricks that return will be noticed only by operations");
    ret = fgroup_start(&helpers, "relock", relock_run, rep);
    if (ret < 0)
        log_error(rep->xl, ret, "bricks that return will not get the locks of open files");
    for (int event; (event = next_announcement(rep));) {
        unsigned count = replica_count(replica_connected(rep));
        if (event == EVENT_CHILD_UP)
            log_info(rep->xl, 0, "quorum is met: %u of %u bricks are connected", count, rep->count);
        else if (replica_reachable(rep) & rep->unfilled)
            log_error(rep->xl, 0,
                      "quorum is not met: %u of %u bricks are connected and filled; see 'volume "
                      "heal VOLUME info'",
                      replica_count(replica_connected(rep) & ~rep->unfilled), rep->count);
        else
            log_error(rep->xl, 0,
                      "quorum is not met: %u of %u bricks are connected; operations fail with "
                      "ENOTCONN until more return",
                      count, rep->count);
        xlator_notify(rep->xl, (enum xlator_event)event, NULL);
    }
    fgroup_wait(&helpers, NULL, NULL);
    fgroup_fini(&helpers);
    HOLD(&rep->mutex);
    rep->is_announcing = false;
    fcond_wake_all(&rep->changed);
}

int replica_start_announcer(struct replicate *rep)
{
    HOLD(&rep->mutex);
    int ret = fiber_start("quorum", announce, rep);

    rep->quorum_changed_ns = env_now_ns();
    rep->is_announcing = ret == 0;
    return ret;
}

void replica_stop_announcer(struct replicate *rep)
{
    HOLD(&rep->mutex);
    rep->is_stopping = true;
    fcond_wake_all(&rep->changed);
    while (rep->is_announcing)
        fcond_wait(&rep->changed, &rep->mutex, "the announcer");
}
