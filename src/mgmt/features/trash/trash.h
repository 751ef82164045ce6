/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The trash in glusterd: its volfiles, its daemon and `volume trash` (docs/guide/trash.md). */
#pragma once

#include "mgmt/command/change.h"
#include "mgmt/config/records/trash.h"
#include "mgmt/health/findings.h"
#include "mgmt/health/inquiry.h"
#include "mgmt/health/survey.h"
#include "mgmt/volgen/volgen_graph.h"

#define TRASH_VOLFILE_PREFIX "trash/"

void trash_volgen_client(struct volgen *gen, bool is_trusted) nowait;
must_check int trash_volfile(const struct config *config, const char *id, bool is_trusted,
                             char **ret_text);

command_fn volume_trash;

/* limits.c */
/* An object whose keys are the gfids of the limited directories. NULL: no memory. */
json_t *trash_limits_list(const struct volume *volume) nowait;
/* successors: new gfids by former ones. */
must_check int trash_limits_move(struct glusterd *glusterd, const struct volume *volume,
                                 json_t *successors);

/* health.c, findings.c */
void trash_survey(struct survey *survey, json_t *reply);
void trash_report(const struct inquiry *inquiry, json_t *surveys, json_t *report) nowait;
extern const struct finding_kind trash_findings[];
