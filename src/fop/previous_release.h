/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* All that clients and bricks send or ask only for a rolling upgrade from release 0.8
 * (docs/spec/mortar-compat.md). Release 0.10 deletes this file and each use of it. */
#pragma once

#include "core/dict.h"
#include "core/uuid.h"
#include "fop/keys.h"

enum {
    PREVIOUS_COMPOUND_LEVEL = 6,     /* the value of COMPOUND_DONE_KEY */
    PREVIOUS_CACHE_FLAGS = 64 | 256, /* beside a brick's enum cache_flags, unless those are 0 */
    PREVIOUS_RENEWAL_EPOCH = 1,      /* in a client's CACHE_RENEW */
    PREVIOUS_JOIN_RESULT = 1,        /* of a bulk connection's JOIN, in place of 0 */
};

/* For a client's SETVOLUME. */
must_check static inline int previous_release_request(struct dict *request)
{
    return dict_set_str(request, TOPOLOGY_KEY, "1") ?: dict_set_str(request, STANDING_KEY, "1");
}

/* For the reply. */
must_check static inline int previous_release_answer(struct dict *answer, bool has_lineage)
{
    return dict_set_str(answer, TOPOLOGY_KEY, "1")
               ?: (has_lineage ? dict_set_int(answer, LINEAGE_KEY, 1) : 0);
}

/* For a JOURNAL_TELL. */
must_check static inline int previous_release_tell(struct dict *request)
{
    return dict_set_int(request, RANGES_READ_KEY, 1);
}

/* A brick of 0.8 names no release. It differs from earlier ones by answering a lineage, so a client
 * that has none makes one up. */
must_check static inline int previous_release_probe(struct dict *request)
{
    char text[UUID_TEXT_SIZE];
    gfid_t secret;

    gfid_generate(&secret);
    return dict_set_str(request, LINEAGE_KEY, gfid_format(&secret, text))
               ?: dict_set_uint(request, GENERATION_KEY, 0)
                  ?: dict_set_str(request, LINEAGE_PROBE_KEY, "1");
}

/* Such a lineage must not make a brick keep locks for a successor. */
static inline bool previous_release_is_probe(const struct dict *request)
{
    return dict_get(request, LINEAGE_PROBE_KEY);
}

static inline bool previous_release_has_answered(const struct dict *answer)
{
    return dict_get(answer, LINEAGE_KEY);
}
