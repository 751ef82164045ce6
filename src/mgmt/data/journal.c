/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/data/journal.h"

#include "mgmt/commands/recall.h"

#define GENERATION_LINE "mortar-journal"

uint64_t journal_generation(const struct volume *volume)
{
    return volume_has(volume, JOURNAL_OPTION) ? generation_get(volume, GENERATION_LINE) : 0;
}

int journal_options_check(struct change *change)
{
    AUTO(config) config = pool_get(change->glusterd->pool);

    if (!volume_has(change->volume, JOURNAL_OPTION) ||
        volume_has(config_volume(config, change->name), JOURNAL_OPTION))
        return 0;
    return data_support_check(change, "the change journal")
               ?: leases_recall(change, RECALL_WRITERS)
               ?: generation_renew(change->volume, GENERATION_LINE);
}

void journal_volgen(struct volgen *gen, const struct brick *brick)
{
    const unsigned long long generation = journal_generation(gen->volume);
    char suffix[32] = "changelog";

    if (generation)
        snprintf(suffix, sizeof(suffix), "changelog-%llu", generation);
    volgen_layer(gen, "features/changelog", suffix);
    volgen_put(gen, "changelog-brick", "%s", brick->path);
    volgen_put(gen, "changelog-dir", "%s/.glusterfs/changelogs", brick->path);
    volgen_put(gen, "changelog-notification", "%s",
               volgen_is_on(gen, "features.bitrot") ? "on" : "off");
    if (generation)
        volgen_put(gen, "generation", "%llu", generation);
}
