/* SPDX-License-Identifier: LGPL-2.1-or-later */
#include "mgmt/config/records/bitrot.h"

#include <string.h>

#include "mgmt/config/topology.h"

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

static bool is_wanted_by_default(const struct volume *volume)
{
    return volume_set_size(volume) > 1 && !volume_option(volume, BITROT_OPTION);
}

bool bitrot_is_on(const struct volume *volume)
{
    return volume_has(volume, BITROT_OPTION) ||
           (is_wanted_by_default(volume) && option_set_get(&volume->others, BITROT_DEFAULT_LINE));
}

bool bitrot_is_due(const struct volume *volume)
{
    return is_wanted_by_default(volume) && !bitrot_is_on(volume);
}

int bitrot_default_keep(struct volume *volume)
{
    assert(is_wanted_by_default(volume));
    return option_set_put(&volume->others, BITROT_DEFAULT_LINE, "on");
}

void bitrot_default_end_if_unwanted(struct volume *volume)
{
    if (!is_wanted_by_default(volume))
        option_set_drop(&volume->others, BITROT_DEFAULT_LINE);
}

int bitrot_generation_renew(struct volume *volume)
{
    option_set_drop(&volume->others, BITROT_KEPT_LINE);
    return generation_renew(volume, BITROT_LINE);
}

/* A snapshot without a generation may have been healed without its checksums being kept. */
uint64_t bitrot_generation(const struct volume *volume)
{
    if (option_set_get(&volume->others, BITROT_KEPT_LINE))
        return generation_get(volume, BITROT_KEPT_LINE);
    return generation_get(volume, BITROT_LINE) + (uint64_t)volume_restored_epoch(volume);
}

json_t *bitrot_record(const struct volume *volume)
{
    return bitrot_is_on(volume)
               ? json_sprintf("%llu", (unsigned long long)bitrot_generation(volume))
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
