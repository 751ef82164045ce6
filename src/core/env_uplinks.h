/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The ports through which an interface reaches other hosts. A bridge says nothing about them: one
 * guest keeps its carrier on, and its counters omit what it forwards.
 *
 *     if (env_uplinks(if_nametoindex("vmbr0"), &uplinks) == 0 && !uplinks.has_carrier) ...
 */
#pragma once

#include <stdint.h>

#include "core/auto.h"

struct env_uplinks {
    bool has_carrier;                    /* any of them */
    uint64_t received_bytes, sent_bytes; /* all of them */
};

/* Follows bridges and VLANs down. Any other interface, such as a bond, is its own uplink. */
must_check int env_uplinks(unsigned index, struct env_uplinks *ret_uplinks) nowait;
