/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* The record of former bricks that are provably not needed: they were emptied, replaced or moved,
 * and the command that did so checked that the volume lacks nothing. It lies in the volume's
 * configuration, and so ends with the volume. */
#pragma once

#include "mgmt/config/records/placement.h"

must_check int former_put(struct volume *volume, const struct pool_disk *disk, const char *path)
    nowait;
void former_drop(struct volume *volume, const struct pool_disk *disk, const char *path) nowait;
bool formers_exist(const struct volume *volume) nowait;
void formers_clear(struct volume *volume) nowait;
/* Drops the records of present bricks and of disks that have left. If is_proven, it adds the bricks
 * that only `before` has. */
must_check int formers_update(const struct config *config, const struct volume *before,
                              struct volume *after, bool is_proven) nowait;
/* Another volume's former brick that this one uses may get files that exist nowhere else. */
must_check int formers_note_reuse(struct config *next, const struct volume *user) nowait;
/* [{volume, path}], owned. */
json_t *formers_list(const struct config *config, const struct pool_disk *disk) nowait;
