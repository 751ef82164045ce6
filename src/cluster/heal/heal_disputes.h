/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Where the current copies of files have contradicted each other. Such a heal fails at every crawl,
 * so it looks at that place first, and does not copy everything before it again. */
#pragma once

#include "cluster/heal/heal_job.h"

enum {
    DISPUTES_MAX = 64 /* then each takes the place of another */
};

struct heal_disputes {
    struct {
        gfid_t gfid;
        uint64_t offset;
    } list[DISPUTES_MAX];
    unsigned next;
};

void heal_dispute_note(const struct heal *heal, uint64_t offset) nowait;
/* Forgets the place of the job's file. false: none is known. */
bool heal_dispute_take(const struct heal *heal, uint64_t *ret_offset) nowait;
