/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/volgen/volgen_layers.h"

#include <stdio.h>

#include "mgmt/config/records/bitrot.h"
#include "mgmt/config/records/journal.h"
#include "mgmt/config/records/quota.h"
#include "mgmt/config/records/served.h"

enum {
    LIMITS_PER_OPTION = 16
};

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

void bitrot_volgen(struct volgen *gen, const struct brick *brick, bool is_arbiter, bool is_served)
{
    const struct volume *volume = gen->volume;
    const bool is_chosen = volume_has(volume, BITROT_OPTION);
    const bool is_on = is_served ? bitrot_is_on(volume) : is_chosen;
    const unsigned long long generation = bitrot_generation(volume);
    char suffix[40] = "bitrot-stub";

    if (is_on && !is_arbiter)
        snprintf(suffix, sizeof(suffix), "bitrot-stub-%llu", generation);
    volgen_layer(gen, "features/bitrot-stub", suffix);
    volgen_put(gen, "export", "%s", brick->path);
    volgen_put(gen, "bitrot", "%s",
               !is_on       ? volgen_value(gen, BITROT_OPTION)
               : is_arbiter ? "off"
                            : "on");
    if (!is_on || is_arbiter)
        return;
    volgen_put(gen, "generation", "%llu", generation);
    volgen_put(gen, "has-copies", "%s", volume_set_size(volume) > 1 ? "on" : "off");
    if (!is_chosen) /* or the usual ways to replace a brick would be refused */
        volgen_put(gen, "demands-scrub", "off");
    volgen_put(gen, "signing-time", "%s", volgen_value(gen, "features.expiry-time"));
    volgen_put(gen, "scrub-period", "%u",
               scrub_choice(volume, FREQUENCY_OPTION, scrub_frequencies)->number);
    volgen_put(gen, "scrub-load", "%u",
               scrub_choice(volume, THROTTLE_OPTION, scrub_throttles)->number);
    volgen_put(gen, "scrub-paused", "%s", scrub_is_paused(volume) ? "on" : "off");
    if (volume_is_only_read(volume))
        volgen_put(gen, "defers-sweeps", "on");
}

/* --- quota ------------------------------------------------------------------------------------ */

static void limits_put(struct volgen *gen, const char *prefix,
                       int (*get)(const struct volume *volume, struct quota_limits *ret_limits))
{
    char value[LIMITS_PER_OPTION * (UUID_TEXT_SIZE + QUOTA_LIMIT_TEXT_SIZE)], key[40];
    char gfid[UUID_TEXT_SIZE], text[QUOTA_LIMIT_TEXT_SIZE];
    QUOTA_LIMITS limits = { 0 };
    size_t bytes = 0;

    gen->error = gen->error ?: get(gen->volume, &limits);
    for (size_t i = 0; i < limits.count; i++) {
        struct quota_limit *limit = &limits.list[i];
        if (!quota_counts_objects(gen->volume))
            limit->hard[QUOTA_OBJECTS] = 0;
        bytes += (size_t)snprintf(value + bytes, sizeof(value) - bytes, "%s%s=%s", bytes ? "," : "",
                                  gfid_format(&limit->gfid, gfid), quota_limit_format(limit, text));
        if ((i + 1) % LIMITS_PER_OPTION != 0 && i + 1 < limits.count)
            continue;
        snprintf(key, sizeof(key), "%s-%zu", prefix, i / LIMITS_PER_OPTION);
        volgen_put(gen, key, "%s", value);
        bytes = 0;
    }
}

static void data_bricks_put(struct volgen *gen)
{
    if (gen->volume->type == VOLUME_DISPERSE)
        volgen_put(gen, "data-bricks", "%u", gen->volume->disperse - gen->volume->redundancy);
}

/* Under a new name it is a new translator, so it sees every operation from its first on. One that
 * stayed while an import is due would take its limits for removed, and delete their xattrs. */
void quota_volgen_brick(struct volgen *gen, bool is_arbiter)
{
    const bool is_on = quota_is_on(gen->volume);
    char suffix[40] = "quota";

    if (is_on)
        snprintf(suffix, sizeof(suffix), "quota-%lu%s", quota_version(gen->volume),
                 quota_awaits_import(gen->volume) ? "-unimported" : "");
    volgen_layer(gen, "features/quota", suffix);
    volgen_put(gen, "volume-uuid", "%s", gen->volume->name);
    volgen_put(gen, "server-quota", "%s", is_on ? "on" : "off");
    if (!is_on)
        return;
    volgen_put(gen, "quota-version", "%lu", quota_version(gen->volume));
    volgen_put(gen, "volume-version", "%llu", (unsigned long long)gen->volume->version);
    if (is_arbiter)
        volgen_put(gen, "arbiter", "on");
    if (gen->volume->brick_count > MAX(volume_set_size(gen->volume), 1u) ||
        volgen_is_on(gen, "features.shard") || gen->volume->type == VOLUME_DISPERSE)
        volgen_put(gen, "partial", "on");
    data_bricks_put(gen);
    limits_put(gen, "limits", quota_limits_get);
    limits_put(gen, "owner-limits", quota_owner_limits_get);
}

/* GlusterFS's clients load it too, and it does nothing there. */
void quota_volgen_client(struct volgen *gen)
{
    if (!quota_is_on(gen->volume))
        return;
    volgen_layer(gen, "features/quota", "quota");
    volgen_put(gen, "volume-uuid", "%s", gen->volume->name);
    volgen_put(gen, "sets", "%s-dht", gen->volume->name);
    if (volgen_is_on(gen, "features.shard"))
        volgen_put(gen, "sharded", "on");
    if (quota_owner_limit_count(gen->volume) > 0)
        volgen_put(gen, "owners", "on");
    data_bricks_put(gen);
}
