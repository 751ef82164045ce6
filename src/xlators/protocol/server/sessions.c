/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Whoever `claims` a session works on it alone: a connection that takes it over, or the keeper,
 * which ends those whose time has come and tells the translators below of the silent ones. All
 * waits are on sessions->changed. */
#include "xlators/protocol/server/sessions.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#include "core/guards.h"
#include "fop/pause_wire.h"
#include "xlators/protocol/server/leases/lease_grant.h"
#include "xlators/protocol/server/session.h"

#define KEEPER_TICK_NS (250 * NS_PER_MS) /* while there is something to look at */
#define STUCK_NS NS_PER_S
#define SUCCESSION_NS (3 * NS_PER_S)
#define SUCCESSION_POLL_NS (20 * NS_PER_MS)
#define MISSED_BEAT_NS (2500 * NS_PER_MS) /* clients send a heartbeat every 2 s */

static struct sessions *sessions_of(const struct xlator *xl)
{
    return &((struct server *)xl->state)->kept;
}

static void unhold(struct sessions *all)
{
    pthread_mutex_t *mutex = &all->mutex;
    hold_end(&mutex);
}

void sessions_init(struct sessions *all)
{
    pthread_mutex_init(&all->mutex, NULL);
    TAILQ_INIT(&all->list);
    LIST_INIT(&all->every);
    fcond_init(&all->changed);
}

void sessions_fini(struct sessions *all)
{
    assert(TAILQ_EMPTY(&all->list));
    for (unsigned i = 0; i < SESSIONS_ENDED_MAX; i++)
        answers_fini(&all->ended[i].answers);
    pthread_mutex_destroy(&all->mutex);
}

unsigned sessions_away(struct xlator *xl)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    return all->away;
}

/* --- who is who ------------------------------------------------------------------------------ */
/* Where the port does not count. All of a unix socket are of this host. */
static bool same_host(const struct env_address *a, const struct env_address *b)
{
    if (a->sockaddr.ss_family != b->sockaddr.ss_family)
        return false;
    const struct sockaddr_in *in_a = (const void *)&a->sockaddr, *in_b = (const void *)&b->sockaddr;
    const struct sockaddr_in6 *six_a = (const void *)in_a, *six_b = (const void *)in_b;
    if (a->sockaddr.ss_family == AF_INET)
        return in_a->sin_addr.s_addr == in_b->sin_addr.s_addr;
    return a->sockaddr.ss_family != AF_INET6 ||
           memcmp(&six_a->sin6_addr, &six_b->sin6_addr, sizeof(six_a->sin6_addr)) == 0;
}

static bool same_identity(const struct identity *a, const struct identity *b)
{
    return strcmp(a->uuid, b->uuid) == 0 && same_host(&a->host, &b->host);
}

/* A token works once, so of a client and its clone only one can go on. */
static bool has_moved(const struct identity *former, const struct identity *fresh)
{
    return strcmp(former->uuid, fresh->uuid) == 0 && former->turn < fresh->turn &&
           former->host.sockaddr.ss_family != AF_UNIX &&
           fresh->host.sockaddr.ss_family != AF_UNIX && gfid_equal(&former->token, &fresh->token);
}

static bool is_heard_locked(const struct session *session)
{
    return session->conn && env_now_ns() < rpc_conn_heard_ns(session->conn) + MISSED_BEAT_NS;
}

static struct session *find_locked(struct sessions *all, const struct session *fresh)
{
    struct session *session, *moved = NULL;
    TAILQ_FOREACH (session, &all->list, link) {
        if (session->export_ != fresh->export_)
            continue;
        if (same_identity(&session->identity, &fresh->identity))
            return session;
        if (has_moved(&session->identity, &fresh->identity) && !is_heard_locked(session))
            moved = session;
    }
    return moved;
}

void sessions_ended_locked(struct sessions *all, struct session *session)
{
    struct ended *ended = &all->ended[all->ended_next % SESSIONS_ENDED_MAX];
    if (!session->identity.uuid[0] || !session->answers.ring)
        return;
    all->ended_next++;
    answers_fini(&ended->answers);
    *ended = (struct ended){ session->identity, session->answers };
    session->answers = (struct answers){ 0 };
}

static void inherit_answers_locked(struct sessions *all, struct session *fresh)
{
    for (unsigned i = 0; i < SESSIONS_ENDED_MAX; i++) {
        struct ended *ended = &all->ended[i];
        if (!ended->answers.ring || !(same_identity(&ended->identity, &fresh->identity) ||
                                      has_moved(&ended->identity, &fresh->identity)))
            continue;
        answers_fini(&fresh->answers);
        fresh->answers = ended->answers;
        ended->answers = (struct answers){ 0 };
    }
}

/* Into the list. Who uses the identity of a client of another host gets a name of its own. */
static void enlist_locked(struct sessions *all, struct session *fresh)
{
    struct session *session;
    gfid_t name;
    TAILQ_FOREACH (session, &all->list, link)
        if (strcmp(session->identity.uuid, fresh->identity.uuid) == 0 &&
            !same_host(&session->identity.host, &fresh->identity.host)) {
            gfid_generate(&name);
            gfid_format(&name, fresh->client->session_text);
            break;
        }
    TAILQ_INSERT_TAIL(&all->list, fresh, link);
}

/* --- taking over ------------------------------------------------------------------------------ */
static void await_drained_locked(struct sessions *all, struct session *session)
{
    all->drains++;
    while (session->conn || session->refs > 1)
        fcond_wait(&all->changed, &all->mutex, "the former connection's end");
    all->drains--;
}

void sessions_drain(struct xlator *xl, struct session *session)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    await_drained_locked(all, session);
}

/* When the first connection ended whose requests still run. UINT64_MAX: there is none. */
static uint64_t abandoned_since_locked(const struct sessions *all, const struct xlator *export_)
{
    const struct session *session;
    uint64_t since_ns = UINT64_MAX;

    if (all->away)
        TAILQ_FOREACH (session, &all->list, link)
            if (session->is_away && session->export_ == export_ && session->has_internal_locks &&
                session->refs > 1)
                since_ns = MIN(since_ns, session->left_ns);
    return since_ns;
}

bool sessions_are_stuck(struct xlator *xl, const struct xlator *export_)
{
    struct sessions *all = sessions_of(xl);
    uint64_t since_ns;

    HOLD(&all->mutex);
    all->drains++;
    while ((since_ns = abandoned_since_locked(all, export_)) != UINT64_MAX &&
           env_now_ns() < since_ns + STUCK_NS)
        (void)fcond_wait_until(&all->changed, &all->mutex, "abandoned requests",
                                since_ns + STUCK_NS);
    all->drains--;
    return since_ns != UINT64_MAX;
}

/* Of a session that the caller has claimed, and whose connection has drained. */
static void release_internal_locks(struct sessions *all, struct session *session)
{
    if (!atomic_exchange(&session->has_internal_locks, false))
        return;
    unhold(all);
    xlator_client_disconnected(session->export_, session->client);
    hold_begin(&all->mutex);
}

struct session *sessions_claim(struct xlator *xl, struct session *fresh)
{
    struct sessions *all = sessions_of(xl);
    struct session *former;
    HOLD(&all->mutex);
    while ((former = find_locked(all, fresh)) && former->identity.turn < fresh->identity.turn &&
           former->is_claimed)
        fcond_wait(&all->changed, &all->mutex, "a session that is claimed");
    if (!former) {
        inherit_answers_locked(all, fresh);
        gfid_generate(&fresh->identity.token);
        fresh->is_claimed = true;
        enlist_locked(all, fresh);
        return fresh;
    }
    if (former->identity.turn >= fresh->identity.turn)
        return NULL;
    former->is_claimed = true;
    former->identity.turn = fresh->identity.turn;
    former->identity.host = fresh->identity.host;
    gfid_generate(&former->identity.token);
    if (former->conn)
        rpc_conn_close(former->conn);
    await_drained_locked(all, former);
    release_internal_locks(all, former);
    return former;
}

/* --- a mount's processes ---------------------------------------------------------------------- */
static bool is_earlier(const struct session *session, const struct session *heir)
{
    return session->export_ == heir->export_ &&
           session->client->generation < heir->client->generation &&
           gfid_equal(&session->client->lineage, &heir->client->lineage);
}

/* Returns whether it is still to be waited for. One that goes on talking from another address is
 * a clone of the heir's machine. */
static bool succeed_locked(struct session *former, const struct session *heir, uint64_t began_ns)
{
    if (!same_host(&former->identity.host, &heir->identity.host) && is_heard_locked(former))
        return rpc_conn_heard_ns(former->conn) <= began_ns;
    former->client->has_successor = true;
    if (former->conn)
        rpc_conn_close(former->conn);
    return former->conn || former->is_claimed || former->refs > 1 ||
           lease_grant_has_own_writer(former);
}

static bool succeed_all(struct sessions *all, const struct session *heir, uint64_t began_ns)
{
    struct session *session;
    bool is_busy = false;

    HOLD(&all->mutex);
    TAILQ_FOREACH (session, &all->list, link)
        if (is_earlier(session, heir))
            is_busy |= succeed_locked(session, heir, began_ns);
    return !is_busy;
}

int sessions_succeed(struct xlator *xl, const struct session *heir)
{
    const uint64_t began_ns = env_now_ns();

    while (heir->client->generation && !succeed_all(sessions_of(xl), heir, began_ns)) {
        if (env_now_ns() >= began_ns + SUCCESSION_NS)
            return -EAGAIN;
        env_sleep(SUCCESSION_POLL_NS);
    }
    return 0;
}

/* Returns whether there are any. */
static bool predecessors_settle(struct sessions *all, const struct session *heir)
{
    struct session *session;
    bool any = false;

    HOLD(&all->mutex);
    TAILQ_FOREACH (session, &all->list, link)
        if (is_earlier(session, heir) && session->client->has_successor)
            any = session->is_settled = true;
    if (any)
        fcond_wake_all(&all->changed);
    return any;
}

void sessions_end_predecessors(struct xlator *xl, const struct session *heir)
{
    const uint64_t until_ns = env_now_ns() + SUCCESSION_NS;

    while (predecessors_settle(sessions_of(xl), heir) && env_now_ns() < until_ns)
        env_sleep(SUCCESSION_POLL_NS);
}

/* --- coming and going ------------------------------------------------------------------------- */
/* Last in the list of those that are away. */
static void go_away_locked(struct sessions *all, struct session *session, bool was_cut_off)
{
    bool has_locked = session->has_locked;
    uint64_t ns = has_locked ? SESSION_LINGER_NS : SESSION_LINGER_UNLOCKED_NS;
    session->silence = was_cut_off && has_locked ? UNHEARD : HEARD;
    session->due_ns = env_now_ns() + (was_cut_off ? SESSION_AWAY_NS : ns);
    if (!session->is_away)
        all->away++;
    session->is_away = true;
    TAILQ_REMOVE(&all->list, session, link);
    TAILQ_INSERT_TAIL(&all->list, session, link);
    fcond_wake_all(&all->changed);
}

void sessions_settle(struct xlator *xl, struct session *session, struct rpc_conn *conn)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    session->is_claimed = false;
    if (!conn) { /* it tried: it lives, unless it has just ended */
        go_away_locked(all, session, session->has_locked || session->fds.count > 0);
        return;
    }
    session->conn = rpc_conn_ref(conn);
    session->client->is_away = false;
    all->away -= session->is_away;
    session->is_away = session->is_evicted = false;
    session->silence = HEARD;
    fcond_wake_all(&all->changed);
}

/* A peer that closed is gone, or back in a moment; one that was cut off cannot tell us. When it has
 * given the connection up meanwhile, we hear of that first when the cut is mended. */
static bool was_cut_off(const struct session *session)
{
    uint64_t heard_ns = rpc_conn_heard_ns(session->conn);
    switch (rpc_conn_reason(session->conn)) {
    case -ECANCELED: case -ETIMEDOUT: case -EHOSTUNREACH: case -ENETUNREACH: case -EHOSTDOWN:
    case -ENETDOWN:
        return true;
    default:
        return session->has_locked && env_now_ns() >= heard_ns + SESSION_BEAT_NS;
    }
}

void sessions_leave(struct xlator *xl, struct session *session)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    const bool returns = atomic_compare_exchange_strong(&session->epoch.pause_confirmed,
                                                        &(uint64_t){ PAUSE_RECONNECTING }, 0);
    const bool is_guarded = !gfid_is_null(&session->client->lineage);
    bool is_cut_off = returns || was_cut_off(session);
    /* The shorter term does not apply to applications' locks. */
    if (session->has_internal_locks || returns || is_guarded)
        session->yield_ns = rpc_conn_heard_ns(session->conn) + SESSION_TERM_NS;
    rpc_conn_unref(TAKE(session->conn));
    session->left_ns = env_now_ns();
    session->heir_due_ns = is_guarded ? session->left_ns + SESSION_AWAY_NS : 0;
    go_away_locked(all, session, is_cut_off);
}

void sessions_watch(struct xlator *xl, struct session *session)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    session->has_locked = true; /* also of one that is not in the list: then nobody looks */
    fcond_wake_all(&all->changed);
}

void sessions_watch_internal(struct xlator *xl, struct session *session)
{
    if (session->has_internal_locks && !session->is_resting)
        return;
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    session->is_resting = false;
    session->has_internal_locks = true;
    fcond_wake_all(&all->changed);
}

void sessions_end_silent(struct xlator *xl, const struct client *client)
{
    struct sessions *all = sessions_of(xl);
    struct session *session;

    HOLD(&all->mutex);
    TAILQ_FOREACH (session, &all->list, link)
        if (session->client == client && !session->conn && session->silence == SILENT)
            session->due_ns = session->heir_due_ns = env_now_ns();
    fcond_wake_all(&all->changed);
}

void sessions_evict(struct xlator *xl, bool (*matches)(const struct session *))
{
    struct sessions *all = sessions_of(xl);
    struct session *session;

    HOLD(&all->mutex);
    TAILQ_FOREACH (session, &all->list, link)
        session->is_evicted = !session->is_claimed && matches(session);
    fcond_wake_all(&all->changed);
}

/* --- the keeper ------------------------------------------------------------------------------- */
enum task { NOTHING, CLOSE, RELEASE, TELL, END };

/* When a connected session will have been silent for too long. */
static uint64_t term_end_locked(const struct session *session)
{
    const uint64_t heard_ns = rpc_conn_heard_ns(session->conn);

    if (session->has_internal_locks && !session->is_resting)
        return heard_ns + SESSION_INTERNAL_TERM_NS;
    if (session->has_locked)
        return heard_ns + SESSION_TERM_NS;
    return session->has_internal_locks ? heard_ns + SESSION_RESTING_TERM_NS : UINT64_MAX;
}

static bool awaits_heir(const struct session *session, uint64_t now)
{
    return now < session->heir_due_ns && session->client->file_locks > 0;
}

/* Without a lineage, a crashed mount's programs go on writing in passthrough. Its lease ends when
 * the next process has stopped those that had a lock, and has taken a lease of its own. */
static bool is_due(const struct session *session, uint64_t now)
{
    if (session->is_settled) /* its kernel may still be sending to other bricks */
        return now >= session->left_ns + SESSION_LINGER_NS;
    return now >= session->due_ns && !awaits_heir(session, now) &&
           (!session->has_locked || now >= session->left_ns + SESSION_TERM_NS ||
            !lease_grant_has_writer(session));
}

/* What is to be done with a session that nobody has claimed. */
static enum task task_locked(const struct sessions *all, const struct session *session,
                             uint64_t now)
{
    if (session->conn)
        return now >= term_end_locked(session) ? CLOSE : NOTHING;
    if (session->refs > 1)
        return NOTHING; /* what it had in flight ends first */
    if (is_due(session, now) || all->away > SESSIONS_AWAY_MAX || all->is_stopping ||
        session->is_evicted ||
        session->server->graph->is_ending || /* then nobody takes its locks */
        session->client->gone) /* its brick is not exported any more */
        return END;
    if (session->has_internal_locks)
        return RELEASE;
    const bool is_unheard = session->silence == UNHEARD ||
                            (session->silence == HEARD && awaits_heir(session, now));
    return is_unheard && now >= session->yield_ns ? TELL : NOTHING;
}

/* Its locks and files go; only then may its client begin anew. */
static void end_claimed(struct sessions *all, struct session *session)
{
    unhold(all);
    session_end(session);
    hold_begin(&all->mutex);
    all->away -= session->is_away;
    TAILQ_REMOVE(&all->list, session, link);
    fcond_wake_all(&all->changed);
    unhold(all);
    session_unref(session);
    hold_begin(&all->mutex);
}

static void tell_claimed(struct sessions *all, struct session *session)
{
    unhold(all);
    guards_count(GUARD_CLIENT_UNRESPONSIVE);
    log_warn(session->server, 0,
             "client %s is not responding: other clients may take its locks",
             session->client->uid);
    xlator_client_silent(session->export_, session->client);
    hold_begin(&all->mutex);
    session->silence = SILENT;
    session->is_claimed = false;
    fcond_wake_all(&all->changed);
}

/* One thing for one session: the list may have changed then. false: there is nothing to do. */
static bool keep_locked(struct sessions *all)
{
    uint64_t now = env_now_ns();
    struct session *session;
    TAILQ_FOREACH (session, &all->list, link) {
        if (session->is_claimed)
            continue;
        switch (task_locked(all, session, now)) {
        case CLOSE:
            rpc_conn_listen(session->conn); /* on a slow link, one request can outlast the term */
            if (now >= term_end_locked(session) && !lease_grant_has_writer(session))
                rpc_conn_close(session->conn); /* its end comes to sessions_leave */
            break;
        case RELEASE:
            session->is_claimed = true;
            release_internal_locks(all, session);
            session->is_claimed = false;
            fcond_wake_all(&all->changed);
            return true;
        case TELL:
            session->is_claimed = true;
            tell_claimed(all, session);
            return true;
        case END:
            session->is_claimed = true;
            end_claimed(all, session);
            return true;
        case NOTHING:
            break;
        }
    }
    return false;
}

/* UINT64_MAX: there is nothing to watch. */
static uint64_t next_look_locked(const struct sessions *all)
{
    const struct session *session;
    uint64_t next_ns = all->away ? 0 : UINT64_MAX;

    TAILQ_FOREACH (session, &all->list, link)
        if (session->conn)
            next_ns = MIN(next_ns, term_end_locked(session));
    return MAX(next_ns, env_now_ns() + KEEPER_TICK_NS);
}

static void keeper(void *arg)
{
    struct sessions *all = sessions_of(arg);
    HOLD(&all->mutex);
    while (!all->is_stopping || !TAILQ_EMPTY(&all->list)) {
        if (keep_locked(all))
            continue;
        const uint64_t next_ns = next_look_locked(all);
        if (next_ns == UINT64_MAX) {
            fcond_wait(&all->changed, &all->mutex, "sessions to keep");
            continue;
        }
        int ret = fcond_wait_until(&all->changed, &all->mutex, "sessions' time", next_ns);
        (void)ret; /* woken or late: both mean, look again */
    }
    all->keeper_runs = false;
    fcond_wake_all(&all->changed);
}

int sessions_start(struct xlator *xl)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    int ret = fiber_start("sessions", keeper, xl);
    all->keeper_runs = ret == 0;
    return ret;
}

void sessions_stop(struct xlator *xl)
{
    struct sessions *all = sessions_of(xl);
    HOLD(&all->mutex);
    all->is_stopping = true;
    fcond_wake_all(&all->changed);
    while (all->keeper_runs)
        fcond_wait(&all->changed, &all->mutex, "the last session's end");
}
