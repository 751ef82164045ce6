/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash in glusterd: its volfiles, its daemon and `volume trash` (docs/guide/trash.md). */
#pragma once

#include "mgmt/commands/change.h"
#include "mgmt/volgen_graph.h"

#define TRASH_SERVICE "trash"
#define TRASH_VOLFILE_PREFIX "trash/"
/* In place of DELEGATING_SUFFIX, for a client that also has features/trash-client. */
#define TRASHING_SUFFIX "+trash"

/* volfile.c */
bool trash_is_on(const struct volume *volume) nowait;
bool trash_service_is_wanted(const struct config *config, const struct volume *volume) nowait;
void trash_volgen_client(struct volgen *gen, bool is_trusted) nowait;
void trash_volgen_keeper(struct volgen *gen) nowait;

/* command.c */
must_check int trash_options_check(struct change *change);
command_fn volume_trash;
