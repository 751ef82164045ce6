/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The table of the change journal. */
#include "mgmt/feature.h"

#include "mgmt/command/all_servers.h"
#include "mgmt/command/recall.h"
#include "mgmt/features/journal/journal.h"

/* A journal that is turned on has a new generation, and no writer may bypass it. */
static int check(struct change *change)
{
    if (!change_turns_on(change, JOURNAL_OPTION))
        return 0;
    return all_servers_check(change, "the change journal")
               ?: leases_recall(change, RECALL_WRITERS)
               ?: generation_renew(change->volume, JOURNAL_LINE);
}

static const struct command steps[] = {
    { "journal-positions", journal_positions_here, 0 },
    { 0 },
};

const struct feature journal_feature = {
    .steps = steps,
    .check = check,
    .ask_volume = journal_health_ask,
    .is_asked = journal_is_on,
    .findings = { journal_findings },
    .metrics = journal_metrics_print,
};
