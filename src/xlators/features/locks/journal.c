/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The journal of lock holders: which sessions may ask for their fcntl and flock locks again.
 * Promises: whoever may reclaim finds what he held as he left it: no new lock of anybody is granted
 *           before he was through, or was struck off. So two never believe that they hold the same,
 *           however often brick and clients go in between.
 *           After a start new locks wait for those who may reclaim, GRACE_MS at most.
 *           A brick that cannot keep a journal grants locks all the same; they end with it.
 * Keeps:    a holder for each session that has, or had, such locks. On disk its uuid, by
 *           IPC_HOLDER_* of graph/ipc.h, which the one fiber here sends.
 * Locks:    locks->mutex over all of it.
 *
 *   first lock: ADD        it, or the brick, goes           a new lock is wanted, after the
 *   +----------> listed ------------------------> may reclaim ----------------> grace: DROP
 *                  | ^-------------------------------+
 *                  |       it is back, and through
 *                  +--> it goes without locks: DROP
 *
 * Who is silent and loses a lock is dropped first, and stays off until the open files that it was
 * taken through are closed: it does not know yet, and would reclaim what it lost. */
#include "xlators/features/locks/locks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "core/env.h"
#include "graph/gate.h"
#include "graph/ipc.h"
#include "graph/leases/lease_table.h"

enum {
    RETRY_MS = 60000, /* a session that could not be entered is tried again after this */
    BAR_POLL_MS = 50,
    BAR_STORE_MS = 5000,
};

enum ask { ASK_NOTHING, ASK_ADD, ASK_DROP };

struct holder {
    TAILQ_ENTRY(holder) link;
    char session[UUID_TEXT_SIZE];
    struct locks_client *client; /* NULL: it is not here */
    enum ask ask;                /* what the fiber is to do next */
    bool is_listed;              /* on disk */
    bool is_in_job;              /* that is about to change */
    bool may_reclaim;
    uint64_t unlisted_until_ns;  /* it could not be entered: its locks do without */
};

struct job { /* one request to the disk; op 0: none, only look at the postponed */
    int32_t op;
    int ret; /* why it cannot be sent */
    struct dict *sessions;
};

static bool is_in_grace(const struct journal *journal)
{
    return journal->reclaimers > 0 && env_now_ns() < journal->grace_until_ns;
}

/* --- holders ---------------------------------------------------------------------------------- */
static struct holder *holder_find_locked(struct journal *journal, const char *session)
{
    struct holder *holder;
    TAILQ_FOREACH (holder, &journal->holders, link)
        if (strcmp(holder->session, session) == 0)
            return holder;
    return NULL;
}

static struct holder *holder_new_locked(struct journal *journal, const char *session)
{
    struct holder *holder;

    if (journal->count >= IPC_HOLDERS_MAX || strlen(session) >= sizeof(holder->session))
        return NULL;
    holder = calloc(1, sizeof(*holder));
    if (!holder)
        return NULL;
    strcpy(holder->session, session);
    TAILQ_INSERT_TAIL(&journal->holders, holder, link);
    journal->count++;
    return holder;
}

static void holder_free_locked(struct journal *journal, struct holder *holder)
{
    TAILQ_REMOVE(&journal->holders, holder, link);
    journal->count--;
    free(holder);
}

static void may_reclaim_locked(struct journal *journal, struct holder *holder, bool may)
{
    if (may && !holder->may_reclaim)
        journal->reclaimers++;
    if (!may && holder->may_reclaim)
        journal->reclaimers--;
    holder->may_reclaim = may;
}

static void ask_locked(struct journal *journal, struct holder *holder, enum ask ask)
{
    if (holder->ask == ask)
        return;
    holder->ask = ask;
    fcond_wake_all(&journal->changed);
}

/* The client's holder; it is its own from its first lock on. */
static struct holder *holder_of_locked(struct locks *locks, struct locks_client *lc, bool make)
{
    struct journal *journal = &locks->journal;

    if (lc->holder || !lc->session || !journal->is_running)
        return lc->holder;
    struct holder *holder = holder_find_locked(journal, lc->session);
    if (!holder && make)
        holder = holder_new_locked(journal, lc->session);
    if (!holder)
        return NULL;
    if (holder->client)
        holder->client->holder = NULL; /* the session's former client: its end has not come yet */
    holder->client = lc;
    lc->holder = holder;
    return holder;
}

/* --- what locks ask --------------------------------------------------------------------------- */
static void strike_reclaimers_locked(struct journal *journal)
{
    struct holder *holder;
    TAILQ_FOREACH (holder, &journal->holders, link)
        if (holder->may_reclaim && !holder->is_in_job)
            ask_locked(journal, holder, ASK_DROP);
}

/* Whether a new lock of that session would be reclaimed after a restart, or never can be. */
static bool is_entered_locked(struct journal *journal, struct holder *holder)
{
    if (!holder || holder->client->lost_fds)
        return true;
    if (holder->is_in_job || holder->ask == ASK_DROP)
        return false;
    if (holder->is_listed || env_now_ns() < holder->unlisted_until_ns)
        return true;
    ask_locked(journal, holder, ASK_ADD);
    return false;
}

bool journal_has_entered_locked(struct locks *locks, struct locks_client *lc)
{
    return is_entered_locked(&locks->journal, holder_of_locked(locks, lc, true));
}

bool journal_admits_locked(struct locks *locks, struct held *want)
{
    struct journal *journal = &locks->journal;

    if (locks->xl->graph->is_ending)
        return false; /* whose clients are sent away now has his locks after the next start */
    if (!journal->is_running || want->reclaims)
        return true;
    if (want->reclaims_proxied) /* it is no new lock */
        return journal_has_entered_locked(locks, want->client);
    if (is_in_grace(journal)) {
        if (TAILQ_EMPTY(&locks->postponed))
            fcond_wake_all(&journal->changed); /* the fiber sees to its end from now on */
        return false;
    }
    if (want->mode == HELD_TEST)
        return true;
    if (journal->reclaimers == 0)
        return journal_has_entered_locked(locks, want->client);
    strike_reclaimers_locked(journal);
    return false;
}

bool journal_is_off_locked(struct locks *locks, struct locks_client *lc)
{
    struct holder *holder = lc->holder;

    if (!holder || (!holder->is_listed && !holder->is_in_job)) {
        if (holder)
            holder->ask = ASK_NOTHING;
        return true;
    }
    ask_locked(&locks->journal, holder, ASK_DROP);
    return false;
}

bool journal_may_reclaim_locked(struct locks *locks, struct locks_client *lc)
{
    struct holder *holder = holder_of_locked(locks, lc, false);
    return holder && holder->may_reclaim;
}

void journal_keep_locked(struct locks *locks, struct locks_client *lc)
{
    struct holder *holder = lc->holder;

    if (holder && !holder->is_listed && !holder->is_in_job && lc->count > 0 && !lc->lost_fds &&
        !lc->is_silent)
        ask_locked(&locks->journal, holder, ASK_ADD);
}

void journal_poll_locked(struct locks *locks)
{
    if (locks->journal.poll_ns)
        return;
    locks->journal.poll_ns = env_now_ns() + BAR_POLL_MS * NS_PER_MS;
    fcond_wake_all(&locks->journal.changed);
}

void journal_reclaimed_locked(struct locks *locks, struct locks_client *lc)
{
    struct holder *holder = holder_of_locked(locks, lc, false);

    if (!holder || !holder->may_reclaim)
        return;
    lease_table_decide_bars(holder->session, BAR_NONE);
    may_reclaim_locked(&locks->journal, holder, false);
    if (locks->journal.reclaimers > 0)
        return;
    if (locks->journal.grace_until_ns)
        log_info(locks->xl, 0, "all clients have reclaimed their locks: granting new ones");
    locks->journal.grace_until_ns = 0;
    postponed_settle_locked(locks);
}

static bool has_ranges_locked(const struct locks_client *lc)
{
    const struct held *held;
    TAILQ_FOREACH (held, &lc->all, in_client)
        if (held_is_range(held) && !held->wait)
            return true;
    return false;
}

/* Also the stop of the brick ends its clients: those with locks will want them back. */
void journal_gone_locked(struct locks *locks, struct locks_client *lc)
{
    struct journal *journal = &locks->journal;
    struct holder *holder = TAKE(lc->holder);

    if (!holder)
        return;
    holder->client = NULL;
    if (holder->is_listed && holder->ask != ASK_DROP && has_ranges_locked(lc) &&
        !lc->identity->has_successor)
        may_reclaim_locked(journal, holder, true);
    else if (!holder->may_reclaim && (holder->is_listed || holder->is_in_job))
        ask_locked(journal, holder, ASK_DROP);
    else if (!holder->may_reclaim)
        holder_free_locked(journal, holder);
}

/* --- the fiber that writes -------------------------------------------------------------------- */
static bool job_take_locked(struct journal *journal, enum ask ask, int32_t op, struct job *job)
{
    struct holder *holder;
    bool any = false;

    *job = (struct job){ .op = op };
    TAILQ_FOREACH (holder, &journal->holders, link) {
        if (holder->ask != ask)
            continue;
        if (!job->sessions)
            job->sessions = dict_new();
        int ret = job->sessions ? dict_set_int(job->sessions, holder->session, 1) : -ENOMEM;
        if (ret < 0 && any)
            break; /* the rest goes with the next one */
        job->ret = ret;
        holder->ask = ASK_NOTHING;
        holder->is_in_job = any = true;
    }
    return any;
}

/* Whether somebody was told to wait for a grace that ended before we looked: those who have not
 * come are struck off when his turn comes. */
static bool is_overdue_locked(const struct locks *locks)
{
    return !TAILQ_EMPTY(&locks->postponed) && locks->journal.reclaimers > 0 &&
           !is_in_grace(&locks->journal) && !locks->xl->graph->is_ending;
}

/* Until there is something to write, or a grace ends for which somebody waits. false: stop. */
static bool job_wait(struct locks *locks, struct job *job)
{
    struct journal *journal = &locks->journal;

    HOLD(&locks->mutex);
    for (;;) {
        if (job_take_locked(journal, ASK_DROP, IPC_HOLDER_DROP, job) ||
            job_take_locked(journal, ASK_ADD, IPC_HOLDER_ADD, job))
            return true;
        *job = (struct job){};
        if (journal->is_stopping)
            return false;
        if (is_overdue_locked(locks))
            return true;
        if (journal->poll_ns) {
            if (fcond_wait_until(&journal->changed, &locks->mutex, "a bar", journal->poll_ns) < 0) {
                journal->poll_ns = 0;
                return true;
            }
        } else if (TAILQ_EMPTY(&locks->postponed) || !is_in_grace(journal))
            fcond_wait(&journal->changed, &locks->mutex, "lock holders");
        else if (fcond_wait_until(&journal->changed, &locks->mutex, "grace",
                                  journal->grace_until_ns) == -ETIMEDOUT)
            return true;
    }
}

static int job_run(struct locks *locks, struct job *job)
{
    struct call call = {};
    struct ipc_reply reply = {};
    int ret = job->ret;

    /* Until then, only this journal would make the next start bar the session's files. */
    if (job->op == IPC_HOLDER_DROP && ret == 0)
        ret = lease_table_await_stored(env_now_ns() + BAR_STORE_MS * NS_PER_MS);
    graph_enter(locks->xl->graph); /* whoever waits for us with a lock is not inside */
    if (job->op && ret == 0)
        ret = fop_ipc(first_child(locks->xl), &call,
                      &(struct ipc_args){ .op = job->op, .xdata = job->sessions }, &reply);
    graph_leave(locks->xl->graph);
    ipc_reply_fini(&reply);
    dict_unref(TAKE(job->sessions));
    return ret;
}

/* What failed for a session, and whether somebody's lock depended on it. */
static bool holder_failed_locked(struct locks *locks, struct holder *holder, int32_t op, int error)
{
    if (op == IPC_HOLDER_ADD) {
        if (env_now_ns() >= holder->unlisted_until_ns && holder->client)
            log_warn(locks->xl, error,
                     "cannot write the journal of lock holders: client %s loses its locks if the "
                     "brick stops", holder->client->uid);
        holder->unlisted_until_ns = env_now_ns() + RETRY_MS * NS_PER_MS;
        return false;
    }
    return holder->client || holder->may_reclaim;
}

static void holder_done_locked(struct locks *locks, struct holder *holder, int32_t op)
{
    holder->is_listed = op == IPC_HOLDER_ADD;
    /* A later reclaim would not cover the locks that it has had before. */
    if (holder->is_listed ? holder->client && !holder->client->is_silent : holder->may_reclaim)
        lease_table_decide_bars(holder->session, BAR_LOST);
    if (holder->is_listed || !holder->may_reclaim)
        return;
    log_info(locks->xl, 0, "session %s did not reclaim its locks: releasing them",
             holder->session);
    may_reclaim_locked(&locks->journal, holder, false);
}

static void job_done_locked(struct locks *locks, const struct job *job, int ret)
{
    struct journal *journal = &locks->journal;
    bool matters = false;

    for (struct holder *holder = TAILQ_FIRST(&journal->holders), *next; holder; holder = next) {
        next = TAILQ_NEXT(holder, link);
        if (!holder->is_in_job)
            continue;
        holder->is_in_job = false;
        if (ret < 0)
            matters |= holder_failed_locked(locks, holder, job->op, ret);
        else
            holder_done_locked(locks, holder, job->op);
        if (holder->client && ret >= 0)
            journal_keep_locked(locks, holder->client); /* it locked meanwhile */
        else if (!holder->client && !holder->may_reclaim && holder->ask == ASK_NOTHING)
            holder_free_locked(journal, holder);
    }
    if (matters && !journal->is_failing)
        log_error(locks->xl, ret,
                  "cannot write the journal of lock holders: locks that a client might reclaim "
                  "after a restart are not given to others");
    journal->is_failing = matters;
    if (matters)
        postponed_refuse_locked(locks, -ENOLCK);
    else
        postponed_settle_locked(locks);
}

static void journal_run(void *arg)
{
    struct locks *locks = arg;
    struct job job;

    while (job_wait(locks, &job)) {
        int ret = job_run(locks, &job);
        LOCKS_HOLD(locks);
        job_done_locked(locks, &job, ret);
    }
    HOLD(&locks->mutex);
    locks->journal.is_running = false;
    fcond_wake_all(&locks->journal.changed);
}

/* --- life ------------------------------------------------------------------------------------- */
static int read_holders(struct locks *locks)
{
    struct journal *journal = &locks->journal;
    const struct dict_value *unused;
    struct call call = {};
    struct ipc_reply reply = {};
    const char *session;

    int ret = fop_ipc(first_child(locks->xl), &call, &(struct ipc_args){ .op = IPC_HOLDER_LIST },
                      &reply);
    HOLD(&locks->mutex);
    for (uint32_t i = 0; ret >= 0 && (session = dict_at(reply.xdata, i, &unused)) != NULL; i++) {
        struct holder *holder = holder_new_locked(journal, session);
        if (!holder)
            continue;
        holder->is_listed = true;
        lease_table_bar(session, NULL);
        may_reclaim_locked(journal, holder, true);
    }
    ipc_reply_fini(&reply);
    return ret;
}

int journal_start(struct locks *locks)
{
    struct journal *journal = &locks->journal;
    int ret = read_holders(locks);

    if (ret == -EOPNOTSUPP) /* nobody below keeps one */
        return 0;
    if (ret < 0)
        log_error(locks->xl, ret,
                  "cannot read the journal of lock holders: clients lose the locks that they held "
                  "before this start");
    journal->is_running = true;
    if (journal->reclaimers) {
        journal->grace_until_ns = env_now_ns() + GRACE_MS * NS_PER_MS;
        log_info(locks->xl, 0,
                 "%u clients may reclaim their locks: new locks wait for up to %u s",
                 journal->reclaimers, GRACE_MS / 1000);
    }
    ret = fiber_start("lock-holders", journal_run, locks);
    journal->is_running = ret == 0;
    return ret;
}

void journal_stop(struct locks *locks)
{
    struct journal *journal = &locks->journal;
    struct holder *holder;

    HOLD(&locks->mutex);
    TAILQ_FOREACH (holder, &journal->holders, link)
        if (holder->client && holder->client->count == 0) /* it stays, and we leave the graph */
            ask_locked(journal, holder, ASK_DROP);
    journal->is_stopping = true;
    fcond_wake_all(&journal->changed);
    while (journal->is_running)
        fcond_wait(&journal->changed, &locks->mutex, "lock holders to stop");
}

void journal_fini(struct locks *locks)
{
    struct holder *holder;
    while ((holder = TAILQ_FIRST(&locks->journal.holders)) != NULL)
        holder_free_locked(&locks->journal, holder);
}
