/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* changelog.changelog: turning the bricks' change journal on and off, and keeping its records. */
#pragma once

#include "mgmt/command/support.h"
#include "mgmt/volgen/volgen_graph.h"

#define JOURNAL_OPTION "changelog.changelog"
#define JOURNAL_LINE "mortar-journal" /* its generation */

/* 0: it is off, or GlusterFS turned it on. */
uint64_t journal_generation(const struct volume *volume) nowait;
/* In a prepare function that may have changed the option. */
must_check int journal_options_check(struct change *change);
/* Adds the translator. Its name changes with the option, so that the graph is drained. */
void journal_volgen(struct volgen *gen, const struct brick *brick) nowait;

/* A new array with the positions of the volume's readers. NULL: a server does not tell. */
json_t *journal_positions(struct glusterd *glusterd, const struct volume *volume);
command_fn journal_positions_here;
/* In the prepare function that drops those bricks, which are whole sets and have no files. */
must_check int journals_bequeath(struct change *change, const bool *is_leaving);
