/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Which copies of a volume's snapshots exist. The disks are asked each time, because an old one may
 * have been put back.
 *
 *     json_auto_t *found = copies_survey(glusterd, volume, NULL);
 *     AUTO(inventory) inventory = inventory_take(config, volume, record, found); */
#pragma once

#include "mgmt/config/records/snapshot.h"
#include "mgmt/glusterd.h"

enum copy_state { /* servers exchange the numbers */
    COPY_UNKNOWN, /* its server or disk has not replied */
    COPY_PRESENT,
    COPY_FILLING,
    COPY_MISSING,
    COPY_OFFLINE, /* its brick's disk is not mounted, or has failed */
};

/* {NODE: {PATH: state}}, with null for a server that cannot be reached. id NULL: all snapshots. */
json_t *copies_survey(struct glusterd *glusterd, const struct volume *volume, const char *id);
/* This server's part. It runs no script, so a copy on a device has its recorded state. */
json_t *copies_find(const struct volume *volume, const gfid_t *node, uint64_t until_ns);
bool copies_are_on(const struct volume *volume, const gfid_t *node) nowait;
