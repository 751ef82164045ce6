/* SPDX-License-Identifier: LGPL-2.1-or-later */
/* A directory on several subvolumes has the latest of their ctimes, which need not change when one
 * of the others does. */
#pragma once

/* xdata of a directory's LOOKUP, STAT or FSTAT reply: a digest of those other ctimes. It is absent
 * if all are equal. */
#define CTIME_DIGEST_KEY "mortar.ctime-digest"
