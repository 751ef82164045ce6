/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The death of a mount's process: making it rarer, and clearing what it leaves. These block. */
#pragma once

#define DEAD_MOUNT_VERB "--is-dead-mount" /* for mount.glusterfs: the exit status says it */

/* Has the OOM killer prefer other processes, unless this one has inherited a score. */
void oom_score_lower(void);
/* Whether a volume is mounted at this canonical path, and its connection has ended. */
bool mount_is_dead(const char *path);
/* Does nothing to any other mount. -EBUSY: it would take those below it along. */
int dead_mount_detach(const char *mountpoint);
