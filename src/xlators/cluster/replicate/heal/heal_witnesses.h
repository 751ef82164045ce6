/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps one disk's damage from spreading on a volume without checksums: what a heal copies from its
 * source, the other current copies must confirm (docs/spec/mortar-heal.md). */
#pragma once

#include "cluster/witnesses.h"
#include "xlators/cluster/replicate/heal/heal_job.h"

/* The other copies that must equal the source, by the latest inspection. It needs the lock. */
brick_set heal_witnesses_of(const struct heal *heal, unsigned source) nowait;
/* Asks those bricks, if there are any, and does not wait. */
must_check int heal_witnesses_ask(struct heal *heal, brick_set bricks, uint64_t offset,
                                  uint32_t bytes, struct witnesses *ret_witnesses);
/* -ENOTUNIQ: some page of the data is not that of most copies. */
must_check int heal_witnesses_confirm(struct heal *heal, struct witnesses *witnesses,
                                      const struct payload *data);
/* For a locked file. -ENOTUNIQ: what has stopped its previous heal is still there. */
must_check int heal_witnesses_recall(struct heal *heal, unsigned source);
/* 1: the brick has a current copy, and another one differs from it. It then keeps `whole`. */
must_check int heal_witnesses_contradict(struct heal *heal, unsigned brick,
                                         struct heal_lock *whole);
