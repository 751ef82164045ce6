/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What the NFS server tells `gluster health`. */
#pragma once

#include "xlators/nfs/server/state.h"

/* Answers "nfs-state" with "unregistered", and with the subvolumes of the bricks that each export
 * cannot reach: "unreachable": {VOLUME: {SUBVOLUME: true}}. Also answers "exports-file". */
int nfs_report_ask(struct xlator *xl, const char *what, const struct json_t *request,
                   struct json_t *answer);
