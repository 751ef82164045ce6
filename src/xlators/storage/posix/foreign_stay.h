/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* Notices that GlusterFS has served the brick since our last start. It changes files behind the
 * journal and the checksums, which learn of that through brick/continuity.h. */
#pragma once

#include "fop/keys.h"
#include "xlators/storage/posix/posix.h"

/* Before foreign_stay_note: GlusterFS or a release without the seal may have served it last. */
bool foreign_stay_may_have_ended(const struct posix *posix);
/* At the start, inside hop, and before appends_open. */
must_check int foreign_stay_note(struct posix *posix);
