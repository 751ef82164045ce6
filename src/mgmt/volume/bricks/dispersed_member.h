/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* What is checked before a brick joins or leaves a dispersed set. */
#pragma once

#include "mgmt/command/change.h"

/* Refuses a directory with files, unless they are the fragments of that place. */
must_check int dispersed_check_joining(struct change *change, const struct volume *volume,
                                       unsigned index);
/* Refuses if a deleted file that is still open needs the brick. Self-heal cannot reach those. */
must_check int dispersed_check_leaving(struct change *change, unsigned index);

/* What the two ask of a brick's server. */
json_t *brick_fits_place_here(const json_t *request, void *arg);
json_t *brick_deleted_files_here(const json_t *request, void *arg);
