/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The sessions of a brick that outlive their connections: a client that says who it is finds its
 * locks and open files as it left them.
 *
 *     struct session *mine = sessions_claim(xl, fresh, &is_former); // drained, and ours alone
 *     ...                                                           // look at what it asks for
 *     sessions_settle(xl, mine, conn);                              // conn NULL: it went again
 *     sessions_leave(xl, mine);                                     // its connection ended
 *
 *   conn ---> SERVED --- end of stream ---> away, for a moment ------------------> ended
 *     ^          `--- cut off, or silent --> away, its locks yield, for minutes ---^
 *     `---------------- claimed by the next connection ---'
 *
 * A mount that has locks and may get a successor always counts as cut off.
 */
#pragma once

#include <sys/queue.h>

#include "core/env.h"
#include "core/sync.h"
#include "core/uuid.h"
#include "xlators/protocol/server/answers.h"

struct client;
struct session;
struct xlator;
struct rpc_conn;

enum { SESSIONS_AWAY_MAX = 1024 }; /* above it the one that is away longest ends */
enum { SESSIONS_ENDED_MAX = 64 };  /* whose answers are kept: their clients may still ask again */
/* After the peer closed: it may be back already. Others wait for its locks, if it has some. */
#define SESSION_LINGER_NS (1200 * NS_PER_MS)
#define SESSION_LINGER_UNLOCKED_NS (5 * NS_PER_S)
#define SESSION_BEAT_NS (3500 * NS_PER_MS) /* who has asked for locks is heard more often */
#define SESSION_TERM_NS (8 * NS_PER_S)     /* unheard for so long: its locks yield */
/* Silence after which a user of inodelk or entrylk is disconnected: others' I/O waits for it. */
#define SESSION_INTERNAL_TERM_NS (3500 * NS_PER_MS)
#define SESSION_RESTING_TERM_NS (60 * NS_PER_S)
#define SESSION_AWAY_NS (600 * NS_PER_S)   /* of one that was cut off */

/* Who a client says it is, and from where. From another address it also needs the token. */
struct identity {
    char uuid[UUID_TEXT_SIZE]; /* "": it cannot come back */
    struct env_address host;   /* the port does not count */
    gfid_t token;              /* as presented; once claimed, the secret for its next connection */
    uint64_t turn;             /* its connections count up: an older one never takes over */
};

/* What is left of a session that has ended. */
struct ended {
    struct identity identity;
    struct answers answers;
};

struct sessions {
    pthread_mutex_t mutex;     /* what follows, and all that session.h says of it */
    struct ended ended[SESSIONS_ENDED_MAX]; /* the oldest is replaced */
    unsigned ended_next;
    TAILQ_HEAD(session_list, session) list; /* who is away longest comes first */
    LIST_HEAD(, session) every; /* that is in memory, also of clients that cannot come back */
    unsigned away;
    struct fcond changed;      /* any of it, or a session whose requests have ended */
    bool is_stopping, keeper_runs;
    _Atomic unsigned drains;   /* how many wait for requests to end */
};

void sessions_init(struct sessions *all) nowait;
void sessions_fini(struct sessions *all) nowait;
must_check int sessions_start(struct xlator *xl);
/* After the last connection: ends all of them. */
void sessions_stop(struct xlator *xl);

/* The session of the same client, brick and host, its former connection closed and all that it had
 * in flight through; or `fresh`. It is the caller's alone until sessions_settle or sessions_end.
 * NULL: a later connection of the client is here already. fresh stays the caller's unless it is
 * what comes back. */
struct session *sessions_claim(struct xlator *xl, struct session *fresh);
/* Closes the connections of the crashed processes of heir's mount (graph/lineage.h), and waits
 * until nothing that they have begun can change a file. -EAGAIN: that takes too long. */
must_check int sessions_succeed(struct xlator *xl, const struct session *heir);
/* Ends their sessions, and waits a few seconds at most for that. */
void sessions_end_predecessors(struct xlator *xl, const struct session *heir);
/* Waits for the requests of a client that cannot come back: its locks guard what they write. */
void sessions_drain(struct xlator *xl, struct session *session);
/* Serves that connection from now on; NULL: it is away. */
void sessions_settle(struct xlator *xl, struct session *session, struct rpc_conn *conn) nowait;
/* The connection that it served has ended. */
void sessions_leave(struct xlator *xl, struct session *session) nowait;
/* It is about to be freed: what it answered goes to the client's next one. */
void sessions_ended_locked(struct sessions *all, struct session *session) nowait;
/* It has asked for a lock: from now on its silence is noticed. */
void sessions_watch(struct xlator *xl, struct session *session) nowait;
void sessions_watch_internal(struct xlator *xl, struct session *session) nowait;
/* If that client's locks have yielded and it is still away, its session ends without more delay. */
void sessions_end_silent(struct xlator *xl, const struct client *client) nowait;
/* The sessions that match end with their connections, and do not wait for another. */
void sessions_evict(struct xlator *xl, bool (*matches)(const struct session *)) nowait;
/* Whether a request to that export still runs a second after its connection has ended. Waits for
 * the rest of that second. */
bool sessions_are_stuck(struct xlator *xl, const struct xlator *export_);
unsigned sessions_away(struct xlator *xl) nowait;
