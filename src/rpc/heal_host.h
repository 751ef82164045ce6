/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The names that glusterd and a server's heal daemon share (docs/spec/mortar-heal.md). */
#pragma once

#define HEAL_HOST_ID "gluster/glustershd" /* its --volfile-id, which names no volfile */
#define HEAL_OWN_SUFFIX ".own"            /* of shd/VOLUME: only the sets with a local brick */

/* The sets of a volume that a server heals. Any other number stands for some of them, and changes
 * when they do. */
enum {
    HEAL_NO_SETS,
    HEAL_ALL_SETS
};
