/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash in glusterd: its volfiles, its daemon and `volume trash` (docs/guide/trash.md). */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/volgen/volgen_graph.h"

#define TRASH_SERVICE "trash"
#define TRASH_VOLFILE_PREFIX "trash/"
/* In place of DELEGATING_SUFFIX, for a client that also has features/trash-client. */
#define TRASHING_SUFFIX "+trash"

/* volfile.c */
bool trash_is_on(const struct volume *volume) nowait;
bool trash_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
/* When the newest snapshot that shares blocks with the bricks was taken, or 0. */
int64_t trash_snapshot_time(const struct volume *volume) nowait;
void trash_volgen_client(struct volgen *gen, bool is_trusted) nowait;
void trash_volgen_keeper(struct volgen *gen) nowait;

/* command.c */
must_check int trash_options_check(struct change *change);
command_fn volume_trash;
/* What this server's daemon knows: "bytes", "early", "bypassed" and "full". NULL: no reply. */
json_t *trash_state_ask(struct glusterd *glusterd, const struct volume *volume, uint64_t until_ns);

/* limits.c */
/* Whether the quota limits of removed directories are to stay. count: of all limits. */
bool trash_keeps_limits(const struct volume *volume, size_t count) nowait;
/* An object whose keys are the gfids of the limited directories. NULL: no memory. */
json_t *trash_limits_list(const struct volume *volume) nowait;
/* successors: new gfids by former ones. */
must_check int trash_limits_move(struct glusterd *glusterd, const struct volume *volume,
                                 json_t *successors);
