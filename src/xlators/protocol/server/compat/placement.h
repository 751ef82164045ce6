/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's clients keep a directory's layout, and a file's subvolume, until they look them up
 * again. With outdated ones they would leave two files of one name, or a name that they have
 * removed. The brick refuses such requests (docs/spec/mortar-migration.md).
 *
 *     ret = placement_check(session, call, op, args) ?: run(...);
 *     ret = placement_finish(session, op, args, reply, ret);
 */
#pragma once

#include "graph/fop_call.h"

struct session;

enum {
    PLACEMENT_CLIENTS = 1024,
    PLACEMENT_MIGRATED = 16384,
    PLACEMENT_LAYOUTS = 1024,
};

/* In each table an entry replaces another with the same index. */
struct placement {
    _Atomic uint32_t sessions;      /* of GlusterFS's clients */
    _Atomic uint64_t rebalanced_ns; /* when a rebalance last set a layout; 0: never */
    struct {
        uint64_t id, first_ns;
    } clients[PLACEMENT_CLIENTS];                  /* under the mutex of the server's sessions */
    _Atomic uint32_t migrated[PLACEMENT_MIGRATED]; /* digests of names that have been migrated */
};

struct session_placement {
    uint64_t first_ns;                           /* when the client first connected; 0: unknown */
    _Atomic uint32_t layouts[PLACEMENT_LAYOUTS]; /* digests of those that it has looked up */
};

/* After the handshake of a client without a session of Mortar's kind. */
must_check int placement_join(struct session *session) nowait;
void placement_leave(struct session *session) nowait;
void placement_note_layout_set(struct session *session) nowait;
void placement_note_migrated(struct session *session, const struct unlink_args *in) nowait;
/* -ESTALE: the request places a name here that belongs to another subvolume. */
must_check int placement_check(struct session *session, const struct call *call, enum fop op,
                               const union fop_args *in);
/* Returns the result that the client is to get. */
must_check int placement_finish(struct session *session, enum fop op, const union fop_args *in,
                                const union fop_reply *out, int ret) nowait;
