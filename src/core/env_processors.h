/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* How many processors this process can keep busy. */
#pragma once

/* By its affinity mask and its CPU quota, as of the first call. At least 1. */
unsigned env_processor_count(void);
/* The lowest quota of a cgroup and its ancestors, in processors and rounded up. UINT_MAX: none.
 * `membership` is a file like /proc/self/cgroup, and `root` is where cgroup v2 is mounted. */
unsigned env_processor_quota(const char *membership, const char *root);
