/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/features/journal/journal.h"

#include "mgmt/command/recall.h"

int journal_options_check(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);

    if (!volume_has(change->volume, JOURNAL_OPTION) ||
        volume_has(config_volume(config, change->name), JOURNAL_OPTION))
        return 0;
    return data_support_check(change, "the change journal")
               ?: leases_recall(change, RECALL_WRITERS)
               ?: generation_renew(change->volume, JOURNAL_LINE);
}
