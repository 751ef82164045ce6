/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Notices that GlusterFS has served the brick since our last start. It changes files behind the
 * journal and the checksums, which learn of that through brick/continuity.h. */
#pragma once

#include "brick/evidence.h"
#include "fop/keys.h"
#include "xlators/storage/posix/posix.h"

/* At the start, inside hop. It renews the seal, so other conclusions must be on disk before it, and
 * appends_open, which renews the second seal, follows it. */
must_check int foreign_stay_note(struct posix *posix, const struct brick_evidence *evidence);
/* After appends_open: whether the brick may have been emptied or restored since its last run. That
 * leaves a file in unlink/ alone, but outdates it. */
bool brick_may_have_changed(const struct posix *posix);
