/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The journal's and bitrot's settings, and their translators in a brick's volfile. Nothing here
 * needs a command, so the volfile generator links without them. */
#include "mgmt/config/topology.h"
#include "mgmt/features/bitrot/bitrot.h"
#include "mgmt/features/journal/journal.h"

bool volume_has(const struct volume *volume, const char *option)
{
    const char *text = volume ? volume_option(volume, option) : NULL;
    bool is_on = false;

    return text && option_parse_bool(text, &is_on) == 0 && is_on;
}

uint64_t generation_get(const struct volume *volume, const char *line)
{
    const char *text = option_set_get(&volume->others, line);
    int64_t generation = 0;

    return text && option_parse_int(text, &generation) == 0 && generation > 0 ? (uint64_t)generation
                                                                              : 0;
}

/* --- the change journal ----------------------------------------------------------------------- */

uint64_t journal_generation(const struct volume *volume)
{
    return volume_has(volume, JOURNAL_OPTION) ? generation_get(volume, JOURNAL_LINE) : 0;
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

/* --- bitrot ----------------------------------------------------------------------------------- */

enum {
    HOUR_S = 3600,
    DAY_S = 24 * HOUR_S,
};

const struct scrub_choice scrub_throttles[] = {
    { "lazy", 25 }, { "normal", 50 }, { "aggressive", 100 }, { 0 }
};
const struct scrub_choice scrub_frequencies[] = { { "biweekly", 14 * DAY_S },
                                                  { "minute", 60 },
                                                  { "hourly", HOUR_S },
                                                  { "daily", DAY_S },
                                                  { "weekly", 7 * DAY_S },
                                                  { "monthly", 30 * DAY_S },
                                                  { 0 } };

const struct scrub_choice *scrub_choice_find(const struct scrub_choice *choices, const char *word)
{
    for (; word && choices->word; choices++)
        if (strcmp(choices->word, word) == 0)
            return choices;
    return NULL;
}

const struct scrub_choice *scrub_choice(const struct volume *volume, const char *option,
                                        const struct scrub_choice *choices)
{
    return scrub_choice_find(choices, volume_option(volume, option)) ?: choices;
}

bool scrub_is_paused(const struct volume *volume)
{
    return strcmp(volume_option(volume, SCRUB_OPTION) ?: "", "pause") == 0;
}

/* A snapshot without a generation may have been healed without its checksums being kept. */
static uint64_t generation_of(const struct volume *volume)
{
    if (option_set_get(&volume->others, BITROT_KEPT_LINE))
        return generation_get(volume, BITROT_KEPT_LINE);
    return generation_get(volume, BITROT_LINE) + (uint64_t)volume_restored_epoch(volume);
}

json_t *bitrot_record(const struct volume *volume)
{
    return volume_has(volume, BITROT_OPTION)
               ? json_sprintf("%llu", (unsigned long long)generation_of(volume))
               : NULL;
}

int bitrot_inherit(struct volume *volume, const char *recorded, const char *scrub)
{
    option_set_drop(&volume->others, BITROT_KEPT_LINE);
    if (!recorded)
        return 0;
    int ret = option_set_put(&volume->others, BITROT_KEPT_LINE, recorded);
    if (ret < 0 || !scrub)
        return ret;
    return volume_set_option(volume, BITROT_OPTION, "on")
               ?: volume_set_option(volume, SCRUB_OPTION, scrub);
}

void bitrot_volgen(struct volgen *gen, const struct brick *brick, bool is_arbiter)
{
    const struct volume *volume = gen->volume;
    const bool is_on = volume_has(volume, BITROT_OPTION);
    const unsigned long long generation = generation_of(volume);
    char suffix[40] = "bitrot-stub";

    if (is_on && !is_arbiter)
        snprintf(suffix, sizeof(suffix), "bitrot-stub-%llu", generation);
    volgen_layer(gen, "features/bitrot-stub", suffix);
    volgen_put(gen, "export", "%s", brick->path);
    volgen_put(gen, "bitrot", "%s", is_on && is_arbiter ? "off" : volgen_value(gen, BITROT_OPTION));
    if (!is_on || is_arbiter)
        return;
    volgen_put(gen, "generation", "%llu", generation);
    volgen_put(gen, "signing-time", "%s", volgen_value(gen, "features.expiry-time"));
    volgen_put(gen, "scrub-period", "%u",
               scrub_choice(volume, FREQUENCY_OPTION, scrub_frequencies)->number);
    volgen_put(gen, "scrub-load", "%u",
               scrub_choice(volume, THROTTLE_OPTION, scrub_throttles)->number);
    volgen_put(gen, "scrub-paused", "%s", scrub_is_paused(volume) ? "on" : "off");
}
