/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Bitrot detection in a volume's configuration. */
#pragma once

#include "mgmt/config/volume.h"

#define BITROT_OPTION "features.bitrot"
#define BITROT_LINE "mortar-bitrot"            /* its generation */
#define BITROT_KEPT_LINE "mortar-bitrot-kept"  /* that of a snapshot, which then counts instead */
#define BITROT_DEFAULT_LINE "mortar-checksums" /* on without the option, unknown to GlusterFS */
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

/* By the owner's command, or by default. */
bool bitrot_is_on(const struct volume *volume) nowait;
/* Whether it is to be on by default, and is not yet. */
bool bitrot_is_due(const struct volume *volume) nowait;
/* Turns it on by default, in the volume's present generation. */
must_check int bitrot_default_keep(struct volume *volume) nowait;
/* The default ends with the redundancy, and when the owner decides. */
void bitrot_default_end_if_unwanted(struct volume *volume) nowait;

/* Voids all checksums. Needed whenever it is turned on, because files have changed without them. */
must_check int bitrot_generation_renew(struct volume *volume);
/* Of the checksums that its bricks use. */
uint64_t bitrot_generation(const struct volume *volume) nowait;
/* For a snapshot's record: the generation of its checksums. NULL: it has none. */
json_t *bitrot_record(const struct volume *volume) nowait;
/* For a volume that gets a snapshot's bricks. recorded: the text of bitrot_record, or NULL.
 * scrub: the state of the scrubber if bitrot detection is to be turned on for it; or NULL. */
must_check int bitrot_inherit(struct volume *volume, const char *recorded, const char *scrub);
