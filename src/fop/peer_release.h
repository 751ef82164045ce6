/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A client's or a brick's peer is GlusterFS, or Mortar from PEER_RELEASE_MIN on. Others are refused
 * at the handshake, so nothing after it asks what a Mortar peer can do. */
#pragma once

#include <string.h>

#include "core/dict.h"
#include "fop/keys.h"

#define PEER_RELEASE_MIN "0.9"
#define RELEASE_REQUEST "release" /* glusterd asks a brick; the reply has a field of this name */
#define PEER_UPGRADE_RULE                                                                          \
    "A rolling upgrade starts from the previous release, and any other needs a stop "              \
    "(guide/upgrade.md in the manual)"

/* By their numbers: 0.9 is before 0.10. "" stands for one from before peers named theirs. */
static inline bool release_is_before(const char *release, const char *other)
{
    return strverscmp(release, other) < 0;
}

/* These take a SETVOLUME, or the reply that accepts it. */
static inline bool peer_is_mortar(const struct dict *handshake)
{
    return dict_get(handshake, SESSION_KEY);
}

static inline bool peer_is_too_old(const struct dict *handshake)
{
    return peer_is_mortar(handshake) &&
           release_is_before(dict_get_str(handshake, VERSION_KEY) ?: "", PEER_RELEASE_MIN);
}
