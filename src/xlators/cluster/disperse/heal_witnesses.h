/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Keeps one disk's damage out of rebuilt fragments on a volume without checksums. If there is a
 * spare fragment, stripes count only when k + 1 fragments agree on them. */
#pragma once

#include "cluster/heal/heal_job.h"
#include "cluster/witnesses.h"
#include "xlators/cluster/disperse/burst.h"

/* Asks the first of the spare bricks about a range of its fragment, and does not wait. */
must_check int heal_spare_ask(struct heal *heal, brick_set spares, uint64_t offset, uint32_t bytes,
                              struct witnesses *ret_spare);
/* data: the stripes of that range. -EBADE: the spare's fragment does not belong to them. */
must_check int heal_spare_confirm(const struct heal *heal, struct witnesses *spare,
                                  const uint8_t *data);
/* stripes_fetch, for a rebuild. -EBADE: the current fragments contradict each other. */
must_check int heal_fetch_confirmed(struct heal *heal, struct disperse_burst *burst,
                                    uint64_t offset, uint8_t *to, uint32_t bytes);
/* -EBADE: what has stopped the file's previous heal is still there. */
must_check int heal_recall_dispute(struct heal *heal, struct disperse_burst *burst);
