/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Small disks. Other data takes a fixed part of each, and the brick's files take the rest. */
#pragma once

#include "hosts.h"

enum {
    CAPACITY_BYTES = 8 << 20
};

/* Of that other data. 0: disks have their real size. */
extern unsigned capacity_taken_percent;
/* Not 0: for this server, in place of that. */
extern unsigned capacity_taken_on[HOSTS];
/* Not 0: this server's disk has that size instead, and each file takes the blocks that it has. */
extern uint64_t capacity_bytes_on[HOSTS];
uint64_t capacity_free_on(unsigned host);
/* How often this server's disk has no room for a new name. */
extern unsigned capacity_refused_names_percent[HOSTS];
