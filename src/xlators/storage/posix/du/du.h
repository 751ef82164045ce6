/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A brick's part of `volume du`: a job that walks ahead of glusterd's polls by at most one page of
 * events (docs/management.md). */
#pragma once

#include "fop/du.h"
#include "xlators/storage/posix/posix.h"

/* DU_REQUEST. It never waits for a job. */
must_check int du_ask(struct posix *posix, const struct json_t *request, struct json_t *answer);
