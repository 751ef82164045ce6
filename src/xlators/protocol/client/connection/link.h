/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The connection as its users see it: which one serves, waiting for one, and how closely it is
 * watched. connect.c makes it. */
#pragma once

#include "xlators/protocol/client/state/remote.h"

#define PATIENCE_NS (20 * NS_PER_S) /* so long calls wait for a brick that was lost */

/* What an operation needs to know of the connection that it uses. */
struct visit {
    uint32_t generation; /* of the RPC client's connections */
    uint32_t era;        /* of the brick's memory of us */
    uint32_t boot;       /* of its host's memory; 0: it does not say */
    uint32_t xid;        /* of the latest attempt's request */
};

/* Between the tries of a request that a connected brick refuses: it has no memory for it, or had
 * none for the answer. */
struct moments {
    uint64_t until_ns, next_ns; /* all zero: none has passed */
};

/* Waits until the brick can be called. -ENOTCONN: it is away for too long; -EINTR: the caller
 * leaves. can_interrupt: any signal makes it leave, not only its death. */
must_check int remote_wait_serving(struct remote *remote, const struct call *call,
                                   bool can_interrupt, struct visit *ret_visit);
/* Lets one pass. -ENOTCONN: it went on for too long; -EINTR as above. */
must_check int remote_wait_moment(const struct call *call, bool can_interrupt,
                                  struct moments *moments);
/* SET_LK_VER. -EREMOTEIO: the brick refuses to hear it. */
must_check int remote_set_lock_version(struct remote *remote, uint32_t version, uint64_t until_ns,
                                       uint32_t generation);
/* What serves now, if anything does. */
struct visit remote_visit(const struct remote *remote) nowait;
/* From now on pings at least once a second and drops a connection that is silent for 3.5 s: another
 * replica can take over, or other clients may be waiting for our internal locks. */
void remote_watch_closely(struct remote *remote) nowait;
/* Until the next remote_watch_closely, pings only while a call is outstanding. */
void remote_rest(struct remote *remote) nowait;
/* The connection has begun or ended, or the brick has taken a lock away (graph/locks/watch.h). */
void remote_doubt_locks(struct remote *remote) nowait;
/* Before each attempt to send a request. Fails as lock_watch.admit. */
must_check int remote_admit_change(struct remote *remote, const struct call *call, enum fop op,
                                   const void *args, uint32_t generation);
/* After has_session has changed. */
void remote_set_heartbeat(struct remote *remote) nowait;
/* The translator's disconnect hook. */
void remote_disconnect(struct xlator *xl, uint32_t connection) nowait;
