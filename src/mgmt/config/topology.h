/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A volume's topology epoch: the number of changes to its bricks and replica count since it was
 * first started. The volfiles of clients and bricks carry it, and bricks refuse older clients. */
#pragma once

#include "mgmt/config/config.h"

int64_t volume_topology_epoch(const struct volume *volume) nowait;
must_check int volume_topology_raise(struct volume *volume) nowait;
/* For a change that ends older graphs, but cannot cost a brick its files. */
must_check int volume_topology_raise_same_bricks(struct volume *volume) nowait;
/* An epoch that began in that way, or 0. */
int64_t volume_same_bricks_epoch(const struct volume *volume) nowait;
/* The epoch that began with the latest restore of a snapshot; 0 if there was none. */
int64_t volume_restored_epoch(const struct volume *volume) nowait;
/* Raises the epoch, and notes that files which were opened before it belong to other data. */
must_check int volume_topology_restore(struct volume *volume) nowait;
/* The Unix time at which a set was last removed, with its journals; 0: never. It always rises. */
int64_t volume_departed_s(const struct volume *volume) nowait;
/* The journal_bequests (fop/journal.h) of the latest departures, without a gap; or "". */
const char *volume_bequests(const struct volume *volume) nowait;
/* Adds those of the departure that this change is about to note. */
must_check int volume_note_bequests(struct volume *volume, const char *bequests) nowait;
must_check int volume_note_departure(struct volume *volume) nowait;
/* The epoch in which the brick was last replaced, or may have got a new disk; 0: never. */
int64_t brick_renewed_epoch(const struct volume *volume, unsigned index) nowait;
must_check int brick_note_renewal(struct volume *volume, unsigned index) nowait;
bool volume_topology_equal(const struct volume *a, const struct volume *b) nowait;
