/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Hands the table of locks over to a mount's next process, one descriptor at a time. */
#pragma once

#include "graph/handover/codec.h"
#include "graph/locks/table.h"

void lock_owner_transfer(struct handover *state, struct lkowner *owner) nowait;
/* The rows, and then each brick's grants, that were taken through fd. */
void lock_rows_transfer(struct handover *state, struct fd *fd) nowait;
void lock_grants_transfer(struct handover *state, struct fd *fd, struct lock_brick *brick) nowait;
