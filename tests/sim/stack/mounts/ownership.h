/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Stands for the guard and the owner word of the first machine: it keeps the ledger of the process
 * that last became the owner. The ledger itself is the real one. */
#pragma once

#include "graph/handover/codec.h"

struct fuse;

/* For each new process. */
void ownership_enable(struct fuse *fuse);
void ownership_note_death(void);
/* `state` has the device. */
int ownership_load_ledger(struct fuse *fuse, struct handover *state);
