/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in a volume's configuration. */
#pragma once

#include "mgmt/config/volume.h"

#define BITROT_OPTION "features.bitrot"
#define BITROT_LINE "mortar-bitrot"           /* its generation */
#define BITROT_KEPT_LINE "mortar-bitrot-kept" /* that of a snapshot, which then counts instead */
#define SCRUB_OPTION "features.scrub"
#define THROTTLE_OPTION "features.scrub-throttle"
#define FREQUENCY_OPTION "features.scrub-freq"

struct scrub_choice {
    const char *word;
    unsigned number;
};

/* The first of each is the default, and a null word ends it. */
extern const struct scrub_choice scrub_throttles[], scrub_frequencies[];
/* NULL: there is no such word. */
const struct scrub_choice *scrub_choice_find(const struct scrub_choice *choices, const char *word)
    nowait;
const struct scrub_choice *scrub_choice(const struct volume *volume, const char *option,
                                        const struct scrub_choice *choices) nowait;
bool scrub_is_paused(const struct volume *volume) nowait;

/* Of the checksums that its bricks use. */
uint64_t bitrot_generation(const struct volume *volume) nowait;
/* For a snapshot's record: the generation of its checksums. NULL: it has none. */
json_t *bitrot_record(const struct volume *volume) nowait;
/* For a volume that gets a snapshot's bricks. recorded: the text of bitrot_record, or NULL.
 * scrub: the state of the scrubber if bitrot detection is to be turned on for it; or NULL. */
must_check int bitrot_inherit(struct volume *volume, const char *recorded, const char *scrub);
