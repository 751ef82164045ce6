/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick accepts changes from clients of one topology epoch at a time, so that clients with
 * different lists of bricks never work side by side (docs/spec/mortar-topology.md). */
#pragma once

#include "rpc/server.h"
#include "xlators/protocol/server/stages.h"

/* Changed under the mutex of the server's sessions. active <= floor <= known. */
struct epochs {
    _Atomic int64_t configured; /* the option */
    _Atomic int64_t active;     /* whose changes are served */
    _Atomic int64_t floor;      /* clients below it are outdated */
    _Atomic int64_t known;      /* the highest that the volfile or a client has named */
    _Atomic uint64_t known_ns;  /* since when that is above `active` */
    int64_t trusted;            /* the highest that a client with the volume's password has named */
    uint64_t unconfirmed_ns;    /* since when nobody has confirmed `floor`; 0: somebody does */
};

struct session_epoch {
    _Atomic int64_t value;
    _Atomic bool is_outdated;
    _Atomic bool is_reclaiming;  /* it is restoring its locks after a restart of the brick */
    _Atomic uint32_t changes;    /* that are running */
    uint64_t noticed_ns;         /* when it was last sent a NOTICE; 0: not in this epoch */
    _Atomic uint64_t changed_ns; /* of the latest change while a newer epoch was known */
    _Atomic uint64_t pause_sent, pause_confirmed; /* IDs; see pause.h */
};

/* At the start, and when the options have changed. */
void epochs_start(struct xlator *xl) nowait;
void epochs_configure(struct xlator *xl) nowait;
/* Before a handshake claims a session. -EAGAIN: the client is outdated and cannot be told so in any
 * other way; *ret_needed is the epoch that it lacks. */
must_check int epoch_check(struct xlator *xl, const struct dict *request, bool is_trusted,
                           int64_t *ret_needed) nowait;
/* The same when the session is settled: records the client's epoch. */
must_check int epoch_join(struct session *session, bool is_resumed, const struct dict *request)
    nowait;
/* Passes a request on if the client's epoch permits it, which may take seconds to decide.
 * Otherwise returns -FOP_OUTDATED, or -ENOTCONN to a client that does not know that error. */
stage_fn epoch_stage;
/* Whether the client has the latest epoch that the brick knows of. */
bool epoch_is_latest(const struct session *session) nowait;

extern const struct rpc_program server_topology_program;
