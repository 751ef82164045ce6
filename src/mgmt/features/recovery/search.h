/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Finds the bricks of a volume that the pool does not know, and their newest definition. */
#pragma once

#include "mgmt/command/change.h"

struct brick_search {
    struct change *change;
    struct volume *definition;
    json_t *records; /* of the volume's directories. Those that the request names have "named" */
    json_t *paths;   /* that have been searched, as keys */
};

/* Starts at the request's bricks, and asks every server for every path that a definition has. */
must_check int brick_search_run(struct brick_search *search);
void brick_search_fini(struct brick_search *search) nowait;
/* The record of the definition's brick, or NULL if it is missing. Refuses if two fit equally. */
must_check int brick_search_choose(const struct brick_search *search, unsigned index,
                                   const json_t **ret_record);
/* The record of that directory, or NULL. */
const json_t *brick_search_at(const struct brick_search *search, const gfid_t *node,
                              const char *path) nowait;
