/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Refuses a client that means another brick. Servers often use the same brick path, and addresses
 * get exchanged or reused, so neither identifies a brick (spec/mortar.md, "Identity of a brick").
 *
 *     if (brick_identity_check(xl, export_, request, peer, why) < 0)
 *         refuse(why);
 */
#pragma once

#include <jansson.h>

#include "core/dict.h"
#include "graph/xlator.h"

enum {
    IDENTITY_WORD_SIZE = 128,
    IDENTITY_WHY_SIZE = 512
};

/* The latest refusal, for health. Protected by the graph's `shown` mutex. */
struct mistaken_client {
    uint64_t refused_ns; /* 0: there was none */
    char address[IDENTITY_WORD_SIZE], wanted_host[IDENTITY_WORD_SIZE];
};

/* Returns 0, or -ENXIO with the reason. `request` is that of SETVOLUME. */
must_check int brick_identity_check(struct xlator *xl, const struct xlator *export_,
                                    const struct dict *request, const char *address,
                                    char ret_why[IDENTITY_WHY_SIZE]) nowait;
/* Adds "mistaken-client" to the answer while a refused client keeps trying. */
void brick_identity_report(struct xlator *xl, json_t *answer) nowait;
