/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* storage.reservation. Each brick has a part of it. What the brick's own unshared blocks leave of
 * that part is unused, and is withheld from the other volumes on its file system. */
#pragma once

#include "mgmt/command/change.h"

#define RESERVATION_OPTION "storage.reservation"

/* 0: none. */
long long reservation_of(const struct volume *volume) nowait;
/* The part of the volume's data that the brick stores. */
double brick_part(const struct volume *volume, unsigned index) nowait;
/* These take an object of file_systems.h. `except` is a volume's name, or "". */
bool file_system_has_reservation(const struct config *config, const json_t *fs) nowait;
long long reservation_unused(const struct config *config, const json_t *brick) nowait;
long long reservations_unused(const struct config *config, const json_t *fs, const char *except)
    nowait;
/* Its free space above the default reserve and all reservations. Negative: they are not covered. */
long long reservations_spare(const struct config *config, const json_t *fs) nowait;

/* Before every commit: refuses a higher one that the pool cannot honor. */
must_check int reservation_check(struct change *change);
/* The bytes that the brick's file system lacks for a snapshot, beside the reservations. */
long long reservation_snapshot_shortfall(struct glusterd *glusterd, const struct config *config,
                                         const char *brick, bool is_full_copy);
