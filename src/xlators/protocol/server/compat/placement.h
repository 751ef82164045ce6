/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* GlusterFS's clients keep a directory's layout, and a file's subvolume, until they look them up
 * again. With outdated ones they would leave two files of one name, or a name that they have
 * removed. The brick refuses such requests (docs/spec/mortar-migration.md). */
#pragma once

#include "fop/hash_rules.h"
#include "xlators/protocol/server/stages.h"

enum {
    PLACEMENT_CLIENTS = 1024,
    PLACEMENT_MIGRATED = 16384,
    PLACEMENT_LAYOUTS = 1024,
};

/* In each table an entry replaces another with the same index. */
struct placement {
    struct hash_rules rules;        /* the clients'; under graph->shown */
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

/* At the start, and when the options have changed. */
void placement_configure(struct xlator *xl) nowait;
void placement_fini(struct placement *placement) nowait;
/* After the handshake of a client without a session of Mortar's kind. */
must_check int placement_join(struct session *session) nowait;
void placement_leave(struct session *session) nowait;
void placement_note_layout_set(struct session *session) nowait;
void placement_note_migrated(struct session *session, const struct unlink_args *in) nowait;
/* -ESTALE: the request places a name here that belongs to another subvolume. */
stage_fn placement_stage;
