/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Notices that the contents of the brick's directory were deleted or restored since its last start.
 * The directory's own xattrs survive that, and must not vouch for the new contents. */
#pragma once

#include "brick/evidence.h"
#include "xlators/storage/posix/posix.h"

/* Records that the volume may lack files which it had. Inside hop. */
must_check int geo_void_record(struct posix *posix);
/* Notices a brick that has been emptied since the previous call, or its start. Inside hop. */
must_check int geo_void_recheck(struct posix *posix);
/* Both at the start, inside hop: the first before foreign_stay_note, the second after it. */
must_check int geo_void_check(struct posix *posix, const struct brick_evidence *evidence);
void geo_void_reset(struct posix *posix);
