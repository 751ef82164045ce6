/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of the change journal. */
#include "mgmt/feature.h"

#include "mgmt/features/journal/journal.h"

static const struct command steps[] = {
    { "journal-positions", journal_positions_here, 0 },
    { 0 },
};

const struct feature journal_feature = {
    .steps = steps,
    .ask_volume = journal_health_ask,
    .is_asked = journal_is_on,
    .findings = { journal_findings },
    .metrics = journal_metrics_print,
};
