/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Settles the directories that a brick has unsettled after a power cut
 * (docs/spec/mortar-covered-names.md).
 *
 *     dht_resettle_later(dht, &view);
 */
#pragma once

#include "xlators/cluster/distribute/directory.h"

/* Queues the directory if a range of its layout has COMMIT_INTERRUPTED. */
void dht_resettle_later(struct dht *dht, const struct dir_view *view) nowait;
